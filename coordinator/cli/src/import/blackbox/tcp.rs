//! The `tcp` prober and its `query_response` dialogues.

use super::literal::{Extent, Literal};
use super::scrape::Probe;
use super::{connection, is_true, mail, nonempty, target_text, warn_unsupported};
use crate::import::{Object, Value, pattern};

#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum Step<'a> {
    /// Reads lines until one matches the regular expression.
    Expect(&'a str),
    /// Sends the text and a line feed.
    Send(&'a str),
    StartTls,
}

pub(super) fn monitor(probe: &Probe, settings: &Value) -> Object {
    let mut monitor = Object::monitor(&probe.title(), "tcp");
    monitor.options.set("address", target_text(&probe.target));
    let steps = steps(&mut monitor, settings);
    let over_tls = is_true(settings.get("tls"));
    let mut uses_tls = over_tls;
    if over_tls && steps.is_empty() {
        monitor.set_type("tls");
    } else {
        if over_tls {
            monitor.options.set("over_tls", true);
        }
        if let Some(protocol) = mail::Protocol::of(&steps, &probe.target) {
            protocol.convert(&mut monitor, &steps);
            uses_tls |= steps.contains(&Step::StartTls);
        } else if over_tls || !ssh(&mut monitor, &steps) {
            first_exchange(&mut monitor, &steps);
        }
    }
    if uses_tls {
        let (config, hostname) = (settings.get("tls_config"), probe.hostname.as_deref());
        connection::tls_to_address(&mut monitor, config, &probe.target, hostname);
    }
    let handled = ["query_response", "tls", "tls_config"];
    warn_unsupported(&mut monitor, settings, &[&handled, connection::IP_KEYS]);
    monitor
}

/// The steps in the order in which the exporter runs them, without those that cannot fail.
fn steps<'a>(monitor: &mut Object, settings: &'a Value) -> Vec<Step<'a>> {
    let mut steps = Vec::new();
    for entry in settings.get("query_response").items() {
        steps.extend(nonempty(entry.get("expect")).map(Step::Expect));
        steps.extend(nonempty(entry.get("send")).map(Step::Send));
        steps.extend(is_true(entry.get("starttls")).then_some(Step::StartTls));
        warn_unsupported(monitor, entry, &[&["expect", "send", "starttls", "labels"]]);
    }
    if let Some(last) = steps
        .iter()
        .rposition(|step| !matches!(step, Step::Send(_)))
    {
        steps.truncate(last + 1);
    }
    steps
}

/// Converts a dialogue that only waits for an SSH identification. Returns whether it is one.
fn ssh(monitor: &mut Object, steps: &[Step<'_>]) -> bool {
    let [Step::Expect(regex)] = steps else {
        return false;
    };
    // The dot of the version is rarely escaped.
    let literal = Literal::of(&regex.replace("SSH-2.0", r"SSH-2\.0"));
    if literal.extent != Extent::Prefix || !literal.text.starts_with("SSH-") {
        return false;
    }
    monitor.set_type("ssh");
    monitor.options.set("expect", literal.text);
    true
}

/// Converts the steps up to the first `expect`, which is all that a TCP check can do.
fn first_exchange(monitor: &mut Object, steps: &[Step<'_>]) {
    let mut request = String::new();
    let mut rest = steps;
    while let [Step::Send(line), tail @ ..] = rest {
        request.extend([*line, "\n"]);
        rest = tail;
    }
    if !request.is_empty() {
        monitor.options.set("send", pattern::escape_bytes(&request));
    }
    if let [Step::Expect(regex), tail @ ..] = rest {
        expect(monitor, regex);
        rest = tail;
    }
    let warning = match rest.contains(&Step::StartTls) {
        true => {
            "`starttls` is supported only for SMTP, IMAP and POP3, so the check ends before it and \
             does not verify the certificate"
        }
        false => "the steps of `query_response` after the first `expect` are not run",
    };
    for step in rest {
        match step {
            Step::Expect(regex) => monitor.drop_assertion(&format!("expect: {regex}"), warning),
            Step::Send(_) | Step::StartTls => monitor.warn(warning),
        }
    }
}

fn expect(monitor: &mut Object, regex: &str) {
    let Literal { text, extent } = Literal::of(regex);
    if text.is_empty() {
        monitor.drop_assertion(
            &format!("expect: {regex}"),
            format!("`expect` accepts only text, so the response is not compared with `{regex}`"),
        );
        return;
    }
    let text = pattern::escape_bytes(&text);
    let warning = format!(
        "`expect` accepts only text, so `{text}` anywhere in the response is up, even if no \
             line matches `{regex}`"
    );
    match extent {
        Extent::Anywhere => {}
        Extent::Prefix | Extent::Whole => monitor.warn(warning),
        Extent::Partial => monitor.drop_assertion(&format!("expect: {regex}"), warning),
    }
    monitor.options.set("expect", text);
}
