//! SMTP, IMAP and POP3 checks: the greeting, the capabilities and optionally STARTTLS. No login.

mod reply;

use vigilmon_model::monitor::{MailProtocol, MailSpec, MailTls};
use vigilmon_model::outcome::ReasonCode;

use self::reply::{Progress, Reply, Step};
use crate::check::driver::{Exchange, Session, Target};
use crate::check::failure::Failure;
use crate::check::protocol::other_server_hint;
use crate::check::trace::Phase;

const SMTP_PORT: u16 = 25;

impl Exchange for MailSpec {
    fn target(&self) -> Target<'_> {
        let over_tls = self.tls == MailTls::Implicit;
        Target {
            over_tls,
            is_text: true,
            disable_tls_hint: match over_tls {
                true => "if this port uses STARTTLS, set --starttls instead of --over-tls",
                false => "the server accepted the upgrade; check its TLS settings and its logs",
            },
            ..Target::new(&self.address, &self.options, ReasonCode::MailReply)
        }
    }

    async fn run(&self, session: &mut Session<'_>) -> Result<(), Failure> {
        let protocol = self.protocol;
        session.connect().await?;
        let greeting = request(protocol, Step::Greeting, session).await?;
        session.quit_with(reply::quit_command(protocol));
        require_positive(&greeting, session)?;
        let capabilities = request(protocol, Step::Capabilities, session).await?;
        // CAPA is an extension of POP3. Without it, only trying STLS shows whether it is supported.
        if protocol != MailProtocol::Pop3 {
            require_positive(&capabilities, session)?;
        }
        if self.tls != MailTls::StartTls {
            return Ok(());
        }
        let command = Step::StartTls.command_name(protocol);
        let unavailable = |text: String| {
            Failure::down(ReasonCode::TlsUnavailable, text)
                .with_hint("enable TLS on the server, or set --starttls=false to check without TLS")
        };
        if capabilities.is_positive() && !capabilities.offers_starttls() {
            return Err(unavailable(format!("the server does not offer {command}")));
        }
        let upgrade = request(protocol, Step::StartTls, session).await?;
        if !upgrade.is_positive() && !capabilities.is_positive() {
            let error = session.quote(upgrade.error());
            return Err(unavailable(format!(
                "the server does not offer {command}: {error}"
            )));
        }
        require_positive(&upgrade, session)?;
        session.start_tls().await
    }

    fn hint(&self, code: ReasonCode, session: &Session<'_>) -> Option<&'static str> {
        let is_silent = session.trace.phase() == Phase::FirstByte;
        if code == ReasonCode::Timeout && self.address.port() == SMTP_PORT {
            Some(
                "hosting providers often block outgoing connections to port 25; try port 587 or 465",
            )
        } else if is_silent && self.tls != MailTls::Implicit {
            Some("if this port uses implicit TLS, as 465, 993 and 995 do, set --over-tls")
        } else {
            other_server_hint(&session.received(), self)
        }
    }
}

/// Sends the command of a step, and reads the complete reply. A negative reply is not a failure.
async fn request(
    protocol: MailProtocol,
    step: Step,
    session: &mut Session<'_>,
) -> Result<Reply, Failure> {
    session.waiting_for(step.awaited(protocol));
    if let Some(command) = step.command(protocol) {
        session.write(command).await?;
    }
    let mut reply = Reply::new(protocol, step);
    loop {
        let line = session.read_line().await?;
        match reply.push(&line) {
            Progress::Incomplete => {}
            Progress::Complete => return Ok(reply),
            Progress::Malformed => return Err(session.unexpected(step.awaited(protocol), &line)),
        }
    }
}

fn require_positive(reply: &Reply, session: &Session<'_>) -> Result<(), Failure> {
    if reply.is_positive() {
        return Ok(());
    }
    let error = session.quote(reply.error());
    let text = format!("the server rejected {}: {error}", reply.command_name());
    Err(Failure::down(ReasonCode::MailReply, text))
}
