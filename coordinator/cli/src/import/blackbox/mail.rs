//! Recognizes the `query_response` dialogues that a mail check can replace.

use vigilmon_common::assertion::Pattern;

use super::tcp::Step;
use crate::import::{Object, pattern, units};

/// What the mail check of a protocol sends and requires.
pub(super) struct Protocol {
    check_type: &'static str,
    ports: &'static [&'static str],
    /// Commands that identify the protocol.
    commands: &'static [&'static str],
    /// The start of the greeting, if no other protocol uses it.
    greeting: Option<&'static str>,
    /// The shortest replies that pass the check. An `expect` that matches none requires more.
    replies: &'static [&'static str],
    /// Further such replies when the check uses STARTTLS.
    starttls_replies: &'static [&'static str],
}

static PROTOCOLS: [Protocol; 3] = [
    Protocol {
        check_type: "smtp",
        ports: &["25", "465", "587"],
        commands: &["EHLO", "HELO"],
        greeting: None,
        replies: &["220 host", "250-host", "250 host", "221 host"],
        starttls_replies: &["250-STARTTLS", "250 STARTTLS"],
    },
    Protocol {
        check_type: "imap",
        ports: &["143", "993"],
        commands: &["CAPABILITY", "LOGOUT"],
        greeting: Some("* OK"),
        replies: &["* OK ready", "* CAPABILITY IMAP4rev1", "* BYE"],
        starttls_replies: &["* OK [CAPABILITY IMAP4rev1 STARTTLS]"],
    },
    Protocol {
        check_type: "pop3",
        ports: &["110", "995"],
        commands: &["CAPA", "STLS"],
        greeting: Some("+OK"),
        replies: &["+OK ready"],
        starttls_replies: &["STLS"],
    },
];

/// Commands of any of the protocols whose success a mail check implies.
const COMMON_COMMANDS: [&str; 3] = ["STARTTLS", "NOOP", "QUIT"];

/// A frequent mistake for `^\+OK`. In Go it repeats the anchor, and requires a leading `OK`.
const UNESCAPED_POP3_GREETING: &str = "^+OK";

impl Protocol {
    pub(super) fn of(steps: &[Step<'_>], address: &str) -> Option<&'static Self> {
        let [Step::Expect(greeting), rest @ ..] = steps else {
            return None;
        };
        let port = units::split_host_port(address).1.unwrap_or_default();
        let unescaped = greeting.replace(['\\', '^'], "");
        let is_anchored = greeting.starts_with('^');
        PROTOCOLS.iter().find(|protocol| {
            let mut commands = rest.iter().filter_map(|step| protocol.command(*step));
            let has_command = commands.any(|(_, name)| protocol.commands.contains(&name.as_str()));
            let has_greeting = protocol
                .greeting
                .is_some_and(|text| unescaped.starts_with(text));
            // A TCP check is exact for a single unanchored text.
            let needs_mail_check = is_anchored || !rest.is_empty();
            has_command || (needs_mail_check && (has_greeting || protocol.ports.contains(&port)))
        })
    }

    /// The IMAP tag, if any, and the name of the command that a step sends.
    fn command<'a>(&self, step: Step<'a>) -> Option<(Option<&'a str>, String)> {
        let Step::Send(line) = step else {
            return None;
        };
        let mut words = line.split_whitespace();
        let tag = if self.check_type == "imap" {
            words.next()
        } else {
            None
        };
        Some((tag, words.next().unwrap_or_default().to_ascii_uppercase()))
    }

    pub(super) fn convert(&self, monitor: &mut Object, steps: &[Step<'_>]) {
        monitor.set_type(self.check_type);
        let mut replies: Vec<String> = self.replies.iter().map(ToString::to_string).collect();
        if steps.contains(&Step::StartTls) {
            monitor.options.set("starttls", true);
            replies.extend(self.starttls_replies.iter().map(ToString::to_string));
        }
        let mut unchecked = Vec::new();
        for step in steps {
            if let Some((tag, name)) = self.command(*step) {
                replies.extend(tag.map(|tag| format!("{tag} OK done")));
                let name = name.as_str();
                if !self.commands.contains(&name) && !COMMON_COMMANDS.contains(&name) {
                    // The command is not quoted, because it can be a password.
                    monitor.drop_assertion("the replies to the other commands of query_response", format!(
                        "the {} check does not log in or send other commands of `query_response`",
                        self.check_type
                    ));
                }
            }
            match *step {
                Step::Expect(UNESCAPED_POP3_GREETING) => monitor.warn(format!(
                    "`{UNESCAPED_POP3_GREETING}` never matches a POP3 greeting, so this probe \
                     always failed; the monitor is up if the server is healthy"
                )),
                Step::Expect(regex) if !matches_any(regex, &replies) => {
                    unchecked.push(regex);
                }
                Step::Expect(_) | Step::Send(_) | Step::StartTls => {}
            }
        }
        let warning = format!(
            "the {} check requires positive replies, but does not compare them with `{}`",
            self.check_type,
            unchecked.join("` or `")
        );
        for regex in unchecked {
            // Only a server without the standard's extensions fails this greeting, which is no outage.
            match matches_any(regex, &["220 host ESMTP ready".to_owned()]) {
                true => monitor.warn(&warning),
                false => monitor.drop_assertion(&format!("expect: {regex}"), &warning),
            }
        }
    }
}

fn matches_any(regex: &str, lines: &[String]) -> bool {
    let compiled = pattern::from_go(regex)
        .ok()
        .and_then(|regex| Pattern::parse(&regex).ok());
    compiled.is_some_and(|regex| lines.iter().any(|line| regex.is_match(line)))
}
