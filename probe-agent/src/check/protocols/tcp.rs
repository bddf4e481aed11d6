//! TCP and TLS checks: a connection, optionally with text to send and text to expect.

use vigilmon_model::duration;
use vigilmon_model::monitor::{Escaped, TcpSpec, TlsSpec};
use vigilmon_model::outcome::ReasonCode;

use crate::check::addresses::Server;
use crate::check::driver::{Exchange, READ_LIMIT, Session, Target};
use crate::check::failure::Failure;
use crate::check::protocol;
use crate::check::protocol::Protocol;
use crate::check::trace::Phase;
use crate::probe::RunContext;

impl Exchange for TlsSpec {
    fn target(&self) -> Target<'_> {
        Target {
            over_tls: true,
            ..Target::new(&self.address, &self.options, ReasonCode::TlsHandshake)
        }
    }

    async fn run(&self, session: &mut Session<'_>) -> Result<(), Failure> {
        session.connect().await
    }
}

/// A TLS check that records its server in the context.
pub(crate) struct TlsCheck<'a>(pub(crate) &'a TlsSpec, pub(crate) &'a RunContext);

impl Exchange for TlsCheck<'_> {
    fn target(&self) -> Target<'_> {
        Exchange::target(self.0)
    }

    async fn run(&self, session: &mut Session<'_>) -> Result<(), Failure> {
        self.0.run(session).await?;
        let host = self.0.address.host_str();
        let server = Server::of(host, || host.to_owned(), true, &session.trace);
        self.1.set_servers(Vec::from_iter(server));
        Ok(())
    }
}

impl Exchange for TcpSpec {
    fn target(&self) -> Target<'_> {
        Target {
            over_tls: self.over_tls,
            is_text: true,
            ..Target::new(&self.address, &self.options, ReasonCode::TcpExpect)
        }
    }

    async fn run(&self, session: &mut Session<'_>) -> Result<(), Failure> {
        session.connect().await?;
        let sent = match &self.send {
            Some(send) => session.write(send.as_bytes()).await,
            None => Ok(()),
        };
        match &self.expect {
            // A server that closed the connection may have sent the reason.
            Some(expect) => read_until(self, expect.as_bytes(), session).await,
            None => sent,
        }
    }

    fn hint(&self, _: ReasonCode, session: &Session<'_>) -> Option<&'static str> {
        let sent = self.send.as_ref().map(Escaped::as_bytes);
        let lacks_line_ending = sent.is_some_and(|sent| !sent.ends_with(b"\n"));
        (lacks_line_ending && self.expect.is_some() && session.trace.phase() == Phase::FirstByte)
            .then_some(r"many servers wait for a line ending; try --send 'PING\r\n'")
    }
}

async fn read_until(
    spec: &TcpSpec,
    expect: &[u8],
    session: &mut Session<'_>,
) -> Result<(), Failure> {
    let failure = |session: &Session<'_>, within: &str| {
        let received = session.buffered();
        let failure = Failure::down(
            ReasonCode::TcpExpect,
            protocol::not_found(expect, within, received),
        );
        match Protocol::of(received) == Protocol::Tls && !spec.over_tls {
            true => failure.with_hint(Exchange::target(spec).enable_tls_hint),
            false => failure,
        }
    };
    let within_timeout = format!("within {}", duration::format(session.timeout));
    loop {
        let searched = session.buffered().len();
        if let Err(ended) = session.fill().await {
            let within = match searched {
                0 => return Err(ended),
                READ_LIMIT => format!("in the first {} KiB", READ_LIMIT / 1024),
                _ => "before the connection closed".to_owned(),
            };
            return Err(failure(session, &within));
        }
        // A match may start in the bytes that were already searched.
        let start = searched.saturating_sub(expect.len());
        if protocol::contains(&session.buffered()[start..], expect) {
            return Ok(());
        }
        let timed_out = failure(session, &within_timeout);
        session.on_timeout(timed_out);
    }
}
