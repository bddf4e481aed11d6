//! One check of a port: a connection, over TLS if that is wanted, and a text that the server answers.
//!
//! To close a connection on which something waits to be read resets it. MySQL takes clients that do so for attackers
//! and, after 100 of them, refuses everybody from their host. So a check stops sending, reads what is left, and then
//! closes.

use std::io;
use std::time::Duration;

use bytes::BufMut;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::{Instant, timeout_at};
use vigilmon_common::assertion;
use vigilmon_common::duration;
use vigilmon_common::monitor::{Escaped, HostPort, Options, TcpSpec, TlsSpec};
use vigilmon_common::outcome::ReasonCode;
use vigilmon_common::result::EXCERPT_MAX;
use vigilmon_runtime::clock::{self, Stopwatch};

use super::failure::{self, Failure};
use super::pause::Ran;
use super::protocol::Protocol;
use super::tls::Peer;
use super::trace::{Phase, Trace};
use super::{Checker, connect, pause, tls};
use crate::probe::Checked;

/// How much of an answer is read to find a text in it.
const ANSWER_MAX: usize = 64 * 1024;
/// How much is read at once.
const PIECE: usize = 4 * 1024;
/// How long and how much is read before a connection is closed.
const REST_TIME: Duration = Duration::from_secs(1);
const REST_MAX: usize = 64 * 1024;
/// How much of an answer a reason repeats, in characters.
const SHOWN_MAX: usize = 60;

/// What a monitor asks of a port.
struct Question<'a> {
    address: &'a HostPort,
    over_tls: bool,
    send: Option<&'a Escaped>,
    expect: Option<&'a Escaped>,
    options: &'a Options,
}

/// Makes one check of kind `tcp`.
pub(super) async fn check(checker: &Checker, spec: &TcpSpec, timeout: Duration) -> Checked {
    let question = Question {
        address: &spec.address,
        over_tls: spec.over_tls,
        send: spec.send.as_ref(),
        expect: spec.expect.as_ref(),
        options: &spec.options,
    };
    question.ask(checker, timeout).await
}

/// Makes one check of kind `tls`: a connection over TLS is all that it wants.
pub(super) async fn check_tls(checker: &Checker, spec: &TlsSpec, timeout: Duration) -> Checked {
    let question = Question {
        address: &spec.address,
        over_tls: true,
        send: None,
        expect: None,
        options: &spec.options,
    };
    question.ask(checker, timeout).await
}

impl Question<'_> {
    async fn ask(&self, checker: &Checker, timeout: Duration) -> Checked {
        let deadline = clock::by_timers() + timeout;
        let mut trace = Trace::begin();
        // Outside of the future, so that it tells what came when the timeout drops that.
        let mut answer = Vec::new();
        let talk = Box::pin(self.connect(checker, deadline, &mut trace, &mut answer));
        let ran = pause::until(deadline, checker.bounds.late, talk).await;
        let wrong_answer = || {
            let within = format!("within {}", duration::format(timeout));
            (!answer.is_empty()).then(|| Err(self.not_answered(&answer, &within)))
        };
        let ran = Ran {
            done: ran.done.or_else(wrong_answer),
            ..ran
        };
        let mut checked = match trace.conclude(ran, timeout) {
            Ok(took) => Checked {
                took: Some(took),
                ..trace.judged(assertion::judge_latency(self.options, took))
            },
            Err(checked) => *checked,
        };
        if let Some(seen) = checked.observation.as_mut()
            && seen.hint.is_empty()
            && trace.phase() == Phase::FirstByte
            && self.waits_for_a_line()
        {
            r"many servers wait for a line ending; try --send 'PING\r\n'"
                .clone_into(&mut seen.hint);
        }
        if let Some(seen) = checked.observation.as_mut().filter(|_| !answer.is_empty()) {
            let beginning = &answer[..answer.len().min(EXCERPT_MAX)];
            seen.body_excerpt = cut(&String::from_utf8_lossy(beginning), EXCERPT_MAX);
        }
        checked
    }

    /// Whether something is sent that a server may take for half a line.
    fn waits_for_a_line(&self) -> bool {
        let sent = self.send.map(Escaped::as_bytes);
        self.expect.is_some() && sent.is_some_and(|sent| !sent.ends_with(b"\n"))
    }

    /// Connects and talks; how long it took until all was there that is wanted.
    async fn connect(
        &self,
        checker: &Checker,
        deadline: Instant,
        trace: &mut Trace,
        answer: &mut Vec<u8>,
    ) -> Result<Duration, Failure> {
        let watch = Stopwatch::start();
        let stream = connect::to_server(self.address, self.options, checker, deadline, trace);
        let stream = stream.await?;
        if !self.over_tls {
            return self.talk(stream, &watch, deadline, trace, answer).await;
        }
        // Whoever offers a protocol is refused by servers that speak another one.
        let peer = Peer::of(self.address, self.options);
        let stream = checker.tls.handshake_for(Vec::new(), stream, peer, trace);
        let stream = stream.await?;
        self.talk(stream, &watch, deadline, trace, answer).await
    }

    async fn talk(
        &self,
        mut stream: impl AsyncRead + AsyncWrite + Unpin,
        watch: &Stopwatch,
        deadline: Instant,
        trace: &mut Trace,
        answer: &mut Vec<u8>,
    ) -> Result<Duration, Failure> {
        let answered = self.exchange(&mut stream, trace, answer).await;
        let took = watch.elapsed();
        let left = deadline.saturating_duration_since(clock::by_timers());
        let until = clock::by_timers() + REST_TIME.min(left / 2);
        let closed = timeout_at(until, close(&mut stream)).await;
        answered?;
        match closed {
            // Over TLS 1.3 it says so only after the handshake.
            Ok(Err(error)) => match tls::wants_certificate(&error) {
                Some(failure) => Err(failure),
                None => Ok(took),
            },
            Ok(Ok(())) | Err(_) => Ok(took),
        }
    }

    /// Sends, and reads until the answer has what is expected.
    async fn exchange(
        &self,
        stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
        trace: &mut Trace,
        answer: &mut Vec<u8>,
    ) -> Result<(), Failure> {
        if self.send.is_some() || self.expect.is_some() {
            trace.enter(Phase::FirstByte);
        }
        if let Some(send) = self.send {
            let sent = async {
                stream.write_all(send.as_bytes()).await?;
                stream.flush().await
            };
            // A server that hung up may have said why.
            if let Err(error) = sent.await
                && self.expect.is_none()
            {
                return Err(broken(&error, "while sending data"));
            }
        }
        let Some(expect) = self.expect.map(Escaped::as_bytes) else {
            return Ok(());
        };
        loop {
            let before = answer.len();
            let room = PIECE.min(ANSWER_MAX - before);
            answer.reserve(room);
            match stream.read_buf(&mut (&mut *answer).limit(room)).await {
                Ok(1..) if before == 0 => {
                    trace.leave();
                    trace.enter(Phase::Transfer);
                }
                Ok(1..) => {}
                Err(error) if before == 0 && error.kind() != io::ErrorKind::UnexpectedEof => {
                    return Err(broken(&error, "before a response was received"));
                }
                // Many servers end TLS without saying so.
                Ok(0) | Err(_) if before == 0 => {
                    let text = "the server closed the connection without a response";
                    return Err(Failure::down(ReasonCode::TcpExpect, text));
                }
                Ok(0) | Err(_) => {
                    return Err(self.not_answered(answer, "before the connection closed"));
                }
            }
            // The text may have begun in what came before.
            let new = &answer[before.saturating_sub(expect.len() - 1)..];
            if new.windows(expect.len()).any(|part| part == expect) {
                trace.leave();
                return Ok(());
            }
            if answer.len() == ANSWER_MAX {
                let within = format!("in the first {} KiB", ANSWER_MAX / 1024);
                return Err(self.not_answered(answer, &within));
            }
        }
    }

    /// The answer does not have what is expected.
    fn not_answered(&self, answer: &[u8], within: &str) -> Failure {
        let shown = |bytes: &[u8]| {
            let beginning = &bytes[..bytes.len().min(4 * SHOWN_MAX)];
            cut_letters(&Escaped::of(beginning).to_string())
        };
        let expected = self.expect.map_or(&[][..], Escaped::as_bytes);
        let hint = match Protocol::of(answer) {
            Protocol::Tls if !self.over_tls => {
                "the server expects TLS on this port; set --over-tls"
            }
            Protocol::Tls | Protocol::Http1 | Protocol::Http2 | Protocol::Unknown => "",
        };
        let (expected, answer) = (shown(expected), shown(answer));
        let text = format!("`{expected}` not found {within}; received `{answer}`");
        Failure::down(ReasonCode::TcpExpect, text).with_hint(hint)
    }
}

/// Stops sending and reads what is left.
async fn close(stream: &mut (impl AsyncRead + AsyncWrite + Unpin)) -> io::Result<()> {
    stream.shutdown().await?;
    let mut piece = [0; PIECE];
    let mut left = REST_MAX;
    while left > 0 {
        match stream.read(&mut piece).await? {
            0 => break,
            read => left = left.saturating_sub(read),
        }
    }
    Ok(())
}

/// A connection that broke; nobody spoke HTTP on it.
fn broken(error: &io::Error, doing: &str) -> Failure {
    let failure = failure::broken(error, doing);
    match failure.outcome.reason() {
        Some(reason) if reason.code == ReasonCode::HttpProtocol => {
            Failure::down(ReasonCode::TcpReset, reason.text.as_str())
        }
        Some(_) | None => failure,
    }
}

fn cut_letters(text: &str) -> String {
    let mut shown: String = text.chars().take(SHOWN_MAX).collect();
    if shown.len() < text.len() {
        shown.push('…');
    }
    shown
}

/// At most `max` bytes.
fn cut(text: &str, max: usize) -> String {
    text[..text.floor_char_boundary(max)].to_owned()
}
