//! Runs a check of one server, so that a protocol supplies only its [`Exchange`].
//!
//! The driver enforces the deadline, detects pauses, evaluates the latency, closes the connection
//! and builds the result. The exchange connects, reads and writes through its [`Session`].

mod session;
mod stream;

use std::time::Duration;

use futures_util::future::BoxFuture;
use vigilmon_model::monitor::{HostPort, Options};
use vigilmon_model::outcome::ReasonCode;

pub(super) use self::session::Session;
pub(super) use self::stream::Stream;
use super::failure::Failure;
use super::{Checker, pause};
use crate::check::transport::tls;
use crate::probe::CheckOutput;

/// The default for [`Target::read_limit`].
pub(super) const READ_LIMIT: usize = 64 * 1024;

/// The protocol of a check type.
pub(super) trait Exchange: Sync {
    fn target(&self) -> Target<'_>;

    /// Connects and runs the protocol. The future is dropped at the deadline.
    fn run(&self, session: &mut Session<'_>) -> impl Future<Output = Result<(), Failure>> + Send;

    /// A hint for a down result that has none, such as a timeout.
    fn hint(&self, _code: ReasonCode, _session: &Session<'_>) -> Option<&'static str> {
        None
    }
}

/// The server of a check, and how to connect to it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Target<'a> {
    pub(super) address: &'a HostPort,
    pub(super) options: &'a Options,
    /// The reason for a malformed, oversized or truncated reply.
    pub(super) code: ReasonCode,
    /// Whether TLS starts immediately after connecting.
    pub(super) over_tls: bool,
    /// Whether every certificate is accepted.
    pub(super) insecure: bool,
    /// Whether a trusted certificate is accepted for any hostname.
    pub(super) accepts_any_host: bool,
    /// The protocols to offer with ALPN. A server rejects a client that offers only other ones.
    pub(super) alpn: &'static [&'static [u8]],
    /// The maximum number of bytes that the whole check reads.
    pub(super) read_limit: usize,
    /// Whether the first bytes received are readable enough to be the result's excerpt.
    pub(super) is_text: bool,
    /// The hint when a plain connection receives a TLS record.
    pub(super) enable_tls_hint: &'static str,
    /// The hint when the server does not respond to the handshake with TLS.
    pub(super) disable_tls_hint: &'static str,
}

impl<'a> Target<'a> {
    pub(super) const fn new(address: &'a HostPort, options: &'a Options, code: ReasonCode) -> Self {
        Self {
            address,
            options,
            code,
            over_tls: false,
            insecure: options.insecure,
            accepts_any_host: false,
            alpn: &[],
            read_limit: READ_LIMIT,
            is_text: false,
            enable_tls_hint: "the server expects TLS on this port; set --over-tls",
            disable_tls_hint: tls::STARTTLS_HINT,
        }
    }
}

/// Runs one check. The future is boxed, so that it does not enlarge those of other check types.
pub(super) fn check<'a>(
    checker: &'a Checker,
    exchange: &'a impl Exchange,
    timeout: Duration,
) -> BoxFuture<'a, CheckOutput> {
    Box::pin(async move {
        let mut session = Session::new(checker, exchange.target(), timeout);
        let deadline = session.deadline;
        let running: BoxFuture<'_, _> = Box::pin(exchange.run(&mut session));
        let ran = pause::until(deadline, checker.limits.stall_threshold, running).await;
        let mut checked = session.finish(ran).await;
        if checked.outcome.is_down()
            && let (Some(reason), Some(seen)) = (checked.outcome.reason(), &mut checked.observation)
            && seen.hint.is_empty()
            && let Some(hint) = exchange.hint(reason.code, &session)
        {
            hint.clone_into(&mut seen.hint);
        }
        checked
    })
}
