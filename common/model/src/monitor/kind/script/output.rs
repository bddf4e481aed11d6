//! Maps a script's exit status and output to a result.
//!
//! The exit codes of Nagios plugins are opt-in, because most other programs fail with 1, and that must
//! open an incident.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;

use super::ScriptSpec;
use crate::assertion::evaluate_latency;
use crate::duration;
use crate::outcome::{Outcome, REASON_TEXT_MAX, Reason, ReasonCode};
use crate::redact::SentSecrets;
use crate::result::{EXCERPT_MAX, Observation};
use crate::text::truncate;

/// How many bytes are kept of each end of a stream.
const KEPT_MAX: usize = 8 * 1024;
/// Shorter Base64 fragments can occur by coincidence.
const FRAGMENT_MIN: usize = 6;
const NAGIOS_WARNING: i32 = 1;
const NAGIOS_UNKNOWN: i32 = 3;

/// How a script ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Exit {
    Code(i32),
    Signal(i32),
    /// It was still running after this time limit.
    Timeout(Duration),
}

/// The start and the end of stdout or stderr.
#[derive(Default)]
pub struct Output {
    /// The first [`KEPT_MAX`] bytes, followed by the last ones.
    bytes: Vec<u8>,
    has_gap: bool,
}

impl Output {
    /// Appends bytes, and discards the middle of a long stream.
    pub fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        if self.bytes.len() > 2 * KEPT_MAX {
            self.bytes.drain(KEPT_MAX..self.bytes.len() - KEPT_MAX);
            self.has_gap = true;
        }
    }

    /// The output as printable text, without the password.
    fn text(&self, password: &str) -> String {
        let mut secrets = SentSecrets::default();
        secrets.add(password);
        secrets.add(password.trim());
        add_base64(&mut secrets, password);
        // Removing characters can both split a password and assemble one.
        let masked = |bytes| {
            let text = secrets.mask(&String::from_utf8_lossy(bytes));
            secrets.mask(&printable(&text))
        };
        if !self.has_gap {
            return masked(&self.bytes);
        }
        // The gap can split a password, whose parts are not recognized.
        let (head, tail) = self.bytes.split_at(KEPT_MAX);
        let (head, tail) = (masked(head), masked(tail));
        let encoded = password.len() * "%00".len();
        let head = &head[..head.floor_char_boundary(head.len().saturating_sub(encoded))];
        let tail = &tail[tail.ceil_char_boundary(encoded)..];
        format!("{head}\n…{tail}")
    }
}

impl std::fmt::Debug for Output {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The script may have printed its password.
        f.debug_struct("Output").finish_non_exhaustive()
    }
}

impl ScriptSpec {
    /// The outcome of a run, and its details unless it is up.
    #[must_use]
    pub fn evaluate(
        &self,
        exit: Exit,
        duration: Duration,
        stdout: &Output,
        stderr: &Output,
    ) -> (Outcome, Option<Box<Observation>>) {
        let latency = evaluate_latency(&self.options, duration).outcome;
        if exit == Exit::Code(0) && latency == Outcome::Up {
            return (Outcome::Up, None);
        }
        let password = self.password.as_ref().map_or("", |it| it.expose());
        let (stdout, stderr) = (stdout.text(password), stderr.text(password));
        let status = match exit {
            Exit::Code(code) => format!("exit code {code}"),
            Exit::Signal(signal) => format!("killed by signal {signal}"),
            Exit::Timeout(limit) => format!("timed out after {}", duration::format(limit)),
        };
        let text = self.reason_text(&status, &stdout, &stderr);
        let reason = |code| Reason::new(code, text);
        let outcome = match (exit, self.nagios) {
            (Exit::Code(0), _) => latency,
            (Exit::Code(NAGIOS_WARNING), true) if latency.is_down() => latency,
            (Exit::Code(NAGIOS_WARNING), true) => {
                Outcome::Degraded(reason(ReasonCode::ScriptWarning))
            }
            (Exit::Code(NAGIOS_UNKNOWN), true) => {
                Outcome::Inconclusive(reason(ReasonCode::ScriptUnknown))
            }
            (Exit::Code(_) | Exit::Signal(_), _) => Outcome::Down(reason(ReasonCode::ScriptFailed)),
            (Exit::Timeout(_), _) => Outcome::Down(reason(ReasonCode::Timeout)),
        };
        let both = format!("{}\n{}", stdout.trim_end(), stderr.trim_end());
        let both = both.trim_matches('\n');
        let start = both.ceil_char_boundary(both.len().saturating_sub(EXCERPT_MAX));
        let observation = Observation {
            body_excerpt: both[start..].to_owned(),
            ..Observation::default()
        };
        (outcome, Some(Box::new(observation)))
    }

    /// The status, the first line of output and the last line of stderr. Java and Go print their error
    /// first, and most other programs last.
    fn reason_text(&self, status: &str, stdout: &str, stderr: &str) -> String {
        let lines = stdout.lines().map(|line| match line.split_once('|') {
            Some((text, _performance_data)) if self.nagios => text,
            Some(_) | None => line,
        });
        let printed = lines.map(str::trim).find(|line| !line.is_empty());
        let errors = || stderr.lines().map(str::trim).filter(|it| !it.is_empty());
        let Some(first) = printed.or_else(|| errors().next()) else {
            return status.to_owned();
        };
        let uses_stderr = !self.nagios || printed.is_none();
        let last = errors().next_back();
        let text = match last.filter(|last| uses_stderr && *last != first) {
            Some(last) => {
                // Each line gets half of the room, and what the other does not need.
                let room = REASON_TEXT_MAX - status.len() - ": ; ".len();
                let first = truncate(first, room - last.len().min(room / 2));
                let last = truncate(last, room - first.len());
                format!("{status}: {first}; {last}")
            }
            None => format!("{status}: {first}"),
        };
        text.replace('\t', " ")
    }
}

/// Adds the password as it appears within Base64 text, such as the `Authorization` header that
/// `curl -v` prints. Its encoding depends on the number of bytes before it, modulo three.
fn add_base64(secrets: &mut SentSecrets, password: &str) {
    for before in 0..3_usize {
        let bytes = "\0".repeat(before) + password;
        let encoded = STANDARD_NO_PAD.encode(&bytes);
        // The characters at both ends also encode bits of the adjacent bytes.
        let (start, end) = ((before * 8).div_ceil(6), bytes.len() * 8 / 6);
        if end >= start + FRAGMENT_MIN {
            secrets.add(&encoded[start..end]);
            secrets.add(&encoded[start..]);
        }
    }
}

/// Removes ANSI escape sequences (ECMA-48) and control characters, and normalizes line endings.
fn printable(text: &str) -> String {
    let mut printable = String::with_capacity(text.len());
    let mut rest = text.chars().peekable();
    while let Some(character) = rest.next() {
        match character {
            '\u{1b}' => {
                // An operating system command, such as a link, has text up to BEL or the next escape.
                if rest.next_if_eq(&']').is_some() {
                    while rest.next_if(|c| !c.is_control()).is_some() {}
                    continue;
                }
                let last_parameter = rest.next_if_eq(&'[').map_or('/', |_| '?');
                let parameters = ' '..=last_parameter;
                while rest.next_if(|c| parameters.contains(c)).is_some() {}
                rest.next_if(char::is_ascii_graphic);
            }
            '\r' if rest.peek() != Some(&'\n') => printable.push('\n'),
            '\n' | '\t' => printable.push(character),
            _ if character.is_control() => {}
            _ => printable.push(character),
        }
    }
    printable
}
