//! Ends a session: closes the connection and builds the result.
//!
//! Closing a socket with unread data resets the connection, which servers log as an error. So a
//! check stops sending, reads what is left, and only then closes.

use std::io;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::{assertion, duration};

use super::{READ_SIZE, Session};
use crate::check::driver::stream::RECORDED_MAX;
use crate::check::failure::Failure;
use crate::check::pause::RunResult;
use crate::check::trace::Phase;
use crate::check::transport::tls;
use crate::probe::CheckOutput;

/// The maximum time for closing a connection.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum number of bytes that are read while closing.
const DRAIN_MAX: usize = 64 * 1024;

impl Session<'_> {
    pub(in crate::check::driver) async fn finish(
        &mut self,
        ran: RunResult<Result<(), Failure>>,
    ) -> CheckOutput {
        let duration = self.latency.unwrap_or_else(|| self.watch.elapsed());
        self.record_first_byte();
        if matches!(ran.done, Some(Ok(()))) && self.trace.phase() == Phase::Transfer {
            self.record_transfer();
        }
        // Closing reads further bytes, which are not part of the result.
        let received = self.received();
        let done = match ran.done {
            Some(exchanged) => Some(exchanged.and(self.close().await)),
            None => {
                // No time is left to wait for the socket or for a reply.
                let _ = self.stream.write_all(&self.quit).now_or_never();
                self.timed_out().map(Err)
            }
        };
        self.stream.state().recorded.truncate(received.len());
        let mut ran = RunResult {
            done,
            paused: ran.paused,
        };
        let stall = ran.take_stall_of_response();
        let checked = match self.trace.conclude(ran, self.timeout) {
            Ok(()) => CheckOutput {
                duration: Some(duration),
                ..self
                    .trace
                    .to_checked(assertion::evaluate_latency(self.target.options, duration))
            },
            Err(checked) => *checked,
        };
        let mut checked = self.trace.unless_stalled(checked, stall);
        if let Some(seen) = checked.observation.as_mut().filter(|_| self.target.is_text) {
            let is_partial = received.len() == RECORDED_MAX;
            let text = String::from_utf8_lossy(&received);
            seen.body_excerpt = self.trace.secrets.excerpt(&text, is_partial);
        }
        checked
    }

    fn record_transfer(&mut self) {
        let elapsed = self.stream.state().watch.elapsed();
        let phases = &mut self.trace.phases;
        if let (Some(first_byte), None) = (phases.first_byte, phases.transfer) {
            phases.transfer = Some(elapsed.saturating_sub(first_byte + self.upgrade));
        }
    }

    /// The failure for a timeout during the exchange. The trace describes all others.
    fn timed_out(&mut self) -> Option<Failure> {
        let what = match self.trace.phase() {
            Phase::Dns | Phase::Connect | Phase::Tls => return None,
            _ if self.timeout_failure.is_some() => return self.timeout_failure.take(),
            Phase::FirstByte => self.awaited?,
            Phase::Transfer => self.awaited.unwrap_or("the rest of the response"),
        };
        let (timeout, received) = (duration::format(self.timeout), self.quote_buffered());
        let text = format!("timeout after {timeout} waiting for {what}{received}");
        Some(Failure::down(ReasonCode::Timeout, text))
    }

    /// Fails only if the server sends a fatal TLS alert. TLS 1.3 rejects a client certificate after
    /// the handshake, so a check that reads nothing sees it only now.
    async fn close(&mut self) -> Result<(), Failure> {
        let limit = CLOSE_TIMEOUT.min(self.remaining() / 2);
        match timeout(limit, self.quit_and_drain(limit / 2)).await {
            Ok(Err(error)) => fatal_alert(&error).map_or(Ok(()), Err),
            Ok(Ok(())) | Err(_) => Ok(()),
        }
    }

    async fn quit_and_drain(&mut self, reply_timeout: Duration) -> io::Result<()> {
        let mut discarded = vec![0; READ_SIZE];
        self.stream.state().remaining = DRAIN_MAX;
        // A write fails if the server has closed the connection, but its alert can still be read.
        if !self.quit.is_empty() {
            let _ = self.stream.write_all(&self.quit).await;
            let _ = self.stream.flush().await;
            // Some servers drop a pending command when the client stops sending.
            let replied = timeout(reply_timeout, self.stream.read(&mut discarded)).await;
            replied.unwrap_or(Ok(0))?;
        }
        let _ = self.stream.shutdown().await;
        while self.stream.read(&mut discarded).await? > 0 {}
        Ok(())
    }
}

fn fatal_alert(error: &io::Error) -> Option<Failure> {
    let rustls::Error::AlertReceived(alert) = error.get_ref()?.downcast_ref::<rustls::Error>()?
    else {
        return None;
    };
    tls::client_certificate_alert(error).or_else(|| {
        let alert = u8::from(*alert);
        let text =
            format!("the server aborted the connection after the handshake (TLS alert {alert})");
        Some(Failure::down(ReasonCode::TlsHandshake, text))
    })
}
