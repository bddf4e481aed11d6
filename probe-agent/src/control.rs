//! Lets the host process test a running agent's liveness and reload its connection settings.

use tokio::sync::{mpsc, oneshot};
use vigilmon_model::redact::Secret;

use crate::link::{Dialer, InvalidLink};
use crate::options::Options;

/// The capacity of the command queue. Senders wait when it is full.
pub(crate) const COMMANDS_MAX: usize = 4;

/// A command for the runner.
#[derive(Debug)]
pub(crate) enum ControlCommand {
    /// Requests a reply as proof of liveness.
    Ping(oneshot::Sender<()>),
    /// Replaces the dialer and its token for future connections.
    SetDialer(Box<Dialer>, Secret),
}

/// A handle for controlling a running agent. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Control(mpsc::Sender<ControlCommand>);

impl Control {
    pub(crate) const fn new(commands: mpsc::Sender<ControlCommand>) -> Self {
        Self(commands)
    }

    /// A liveness check: whether the runner still responds.
    pub async fn is_responsive(&self) -> bool {
        let (reply, response) = oneshot::channel();
        self.0.send(ControlCommand::Ping(reply)).await.is_ok() && response.await.is_ok()
    }

    /// Uses the token and CAs in `options` for future connections. An established session
    /// continues.
    ///
    /// # Errors
    /// The options are invalid. The previous ones stay in effect.
    pub async fn change(&self, options: &Options) -> Result<(), InvalidLink> {
        let dialer = Box::new(Dialer::new(options)?);
        // Sending fails only if the agent has stopped.
        let _ = self
            .0
            .send(ControlCommand::SetDialer(dialer, options.token.clone()))
            .await;
        Ok(())
    }
}
