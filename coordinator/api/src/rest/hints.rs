//! Replaces the CLI commands, flags and syntax in the API layer's errors with their REST equivalents.
//! Server flags such as `--allow-net` have no equivalent and remain.

use vigilmon_proto::keys::{without_clearing_note, without_flags};

/// The fixed endings of messages. The rest of a message can contain the caller's values.
#[rustfmt::skip]
pub(super) const ENDINGS: &[(&str, &str)] = &[
    ("cannot be combined with --for", "cannot be combined with `duration_seconds`"),
    ("cannot be combined with --at or --every", "cannot be combined with `at` or `every`"),
    ("use `vigilmon heartbeat`", "use `/api/v1/heartbeats`"),
    ("use `vigilmon monitor`", "use `/api/v1/monitors`"),
    ("use the `list` command to find the ID", "list the collection to find the ID"),
];

/// Phrases of remedies. The first match applies, so a phrase comes before its own beginning.
#[rustfmt::skip]
pub(super) const PHRASES: &[(&str, &str)] = &[
    ("`vigilmon agent token add --region R --join`", "`POST /api/v1/agent-tokens`"),
    ("`vigilmon apply`", "`POST /api/v1/config/apply`"),
    ("`vigilmon changes`", "`GET /api/v1/config/changes`"),
    ("`vigilmon channel add`", "`POST /api/v1/channels`"),
    ("`vigilmon channel edit --report`", "`report` in `PATCH /api/v1/channels/{ref}`"),
    ("`vigilmon channel edit`", "`PATCH /api/v1/channels/{ref}`"),
    ("run `vigilmon channel test`", "use `POST /api/v1/channels/{ref}/test`"),
    ("`vigilmon heartbeat add`", "`POST /api/v1/heartbeats`"),
    ("run `vigilmon incoming url --rotate`", "use `POST /api/v1/incoming-url/rotate`"),
    ("run `vigilmon heartbeat key --rotate`", "use `POST /api/v1/ping-key/rotate`"),
    ("run `vigilmon heartbeat rotate`", "use `POST /api/v1/heartbeats/{ref}/rotate`"),
    ("run `vigilmon incident exclude`", "use `POST /api/v1/incidents/{ref}/exclude`"),
    ("run `vigilmon incident show`", "use `GET /api/v1/incidents/{ref}`"),
    ("`vigilmon member invite`", "`POST /api/v1/members`"),
    ("`vigilmon on-call list`", "`GET /api/v1/channels`"),
    ("`vigilmon token add --role admin`", "`POST /api/v1/tokens`"),
    ("`vigilmon region set --private`", "`PATCH /api/v1/regions/{ref}`"),
    ("`vigilmon token list`", "`GET /api/v1/tokens`"),
    ("`incident ack`", "`POST /api/v1/incidents/{ref}/acknowledge`"),
    ("`--project NAME region unassign`", "`POST /api/v1/config/reassign-region?project=NAME`"),
    ("a `vigilmon watch` command, an event stream", "an event stream"),
    ("`region unassign`", "`POST /api/v1/config/reassign-region`"),
    ("`agent revoke`", "`DELETE /api/v1/agents/{ref}`"),
    ("`agent token revoke`", "`DELETE /api/v1/agent-tokens/{ref}`"),
    ("specify `every` or `cron`", "specify `spec.every_seconds` or `spec.cron`"),
    ("specify `after`, such as 5m", "specify `after_seconds`"),
    ("a time in the past, or a duration", "a time in the past"),
    ("use the format 'Accept: text/html'", "use a name such as Accept"),
    ("use `Name: value`", "use a name such as Accept"),
    ("--http URL or --tcp HOST:PORT", "`spec.http` or `spec.check.tcp`"),
    ("--every 25h", "`spec.every_seconds`"),
    ("--cron '0 2 * * *'", "`spec.cron.expression`"),
    ("--for 2h or --until 07:00", "`duration_seconds` or `until`"),
    ("--at 22:00", "22:00"),
    ("--overlap 0s", "`\"overlap_seconds\": 0`"),
    ("remove it with --force", "add `?force=true` to remove it"),
    ("`--report-only=false`", "`report.only` to false"),
    ("--force", "`\"force\": true`"),
    ("--for", "`duration_seconds`"),
    ("--at", "`at`"),
    ("--tz", "`time_zone`"),
    ("--address HOST[:PORT]", "`addresses`"),
    ("--client-cert FILE", "`client_cert`"),
    ("--client-key FILE", "`client_key`"),
    ("--client-cert ''", "`\"client_cert\": null`"),
    ("--client-key ''", "`\"client_key\": null`"),
    ("--topic, or `topic` in a configuration file", "`topic`"),
    ("to read the template from a file, use @FILE", "send the text of the template, not a file name"),
];

pub(super) fn message(text: &str) -> String {
    let replace = |(cli, rest): &(&str, &str)| Some(format!("{}{rest}", text.strip_suffix(cli)?));
    ENDINGS
        .iter()
        .find_map(replace)
        .unwrap_or_else(|| text.to_owned())
}

/// Replaces only whole words, and skips code spans, which can contain the caller's values.
pub(super) fn remedy(text: &str) -> String {
    if let Some((kind, _)) = text
        .strip_prefix("use `--")
        .and_then(|it| it.split_once(" URL`"))
    {
        return format!("use the key `{}` instead", kind.replace('-', "_"));
    }
    // The commands that follow contain names.
    if text.starts_with("to rename it, first run ") {
        return "first rename the stored one with `PATCH`, or remove it with `DELETE`".to_owned();
    }
    if let Some(text) = without_clearing_note(text) {
        return remedy(text).replace("remove this option", "set this key to null");
    }
    let is_word = |c: char| !c.is_whitespace() && !"`(),;".contains(c);
    let (mut out, mut text) = (String::new(), text);
    while let Some(first) = text.chars().next() {
        let starts_with = |(cli, rest): &(&str, &'static str)| {
            let after = text.strip_prefix(cli).filter(|it| !it.starts_with(is_word));
            after.map(|after| (*rest, after))
        };
        if let Some((rest, after)) = PHRASES.iter().find_map(starts_with) {
            out.push_str(rest);
            text = after;
            continue;
        }
        let end = match first {
            '`' => text[1..].find('`').map(|end| end + 2),
            _ => text
                .find(|c| !is_word(c))
                .map(|end| end.max(first.len_utf8())),
        };
        let (word, after) = text.split_at(end.unwrap_or(text.len()));
        match word.starts_with("--") {
            true => out.push_str(&without_flags(word)),
            false => out.push_str(word),
        }
        text = after;
    }
    out
}
