//! Replaces the CLI commands, flags and syntax in the API layer's errors with their REST equivalents.
//! Server flags such as `--allow-net` have no equivalent and remain.

use vigilmon_proto::keys::without_flags;

/// Applied in order, so a phrase comes before any part of it.
#[rustfmt::skip]
const REPLACEMENTS: &[(&str, &str)] = &[
    ("`vigilmon agent token add --region R --join`", "`POST /api/v1/agent-tokens`"),
    ("`vigilmon agent token add --join`", "`POST /api/v1/agent-tokens`"),
    ("`vigilmon channel add`", "`POST /api/v1/channels`"),
    ("run `vigilmon channel test`", "use `POST /api/v1/channels/{ref}/test`"),
    ("`vigilmon heartbeat add`", "`POST /api/v1/heartbeats`"),
    ("run `vigilmon heartbeat key --rotate`", "use `POST /api/v1/ping-key/rotate`"),
    ("run `vigilmon heartbeat rotate`", "use `POST /api/v1/heartbeats/{ref}/rotate`"),
    ("`vigilmon heartbeat`", "`/api/v1/heartbeats`"),
    ("run `vigilmon incident show`", "use `GET /api/v1/incidents/{ref}`"),
    ("`vigilmon monitor`", "`/api/v1/monitors`"),
    ("`vigilmon token add --role admin`", "`POST /api/v1/tokens`"),
    ("`vigilmon token list`", "`GET /api/v1/tokens`"),
    ("`incident ack`", "`POST /api/v1/incidents/{ref}/acknowledge`"),
    ("`region unassign`", "`POST /api/v1/config/reassign-region`"),
    ("`agent revoke`", "`DELETE /api/v1/agents/{ref}`"),
    ("`agent token revoke`", "`DELETE /api/v1/agent-tokens/{ref}`"),
    ("`update_mask` includes", "the body changes"),
    ("specify `every` or `cron`", "specify `spec.every_seconds` or `spec.cron`"),
    ("specify `after`, such as 5m", "specify `after_seconds`"),
    ("a time in the past, or a duration", "a time in the past"),
    ("use the format 'Accept: text/html'", "use a name such as Accept"),
    ("use `Name: value`", "use a name such as Accept"),
    ("use the `list` command", "list the collection"),
    ("--http URL or --tcp HOST:PORT", "`spec.http` or `spec.check.tcp`"),
    ("--every 25h", "`spec.every_seconds`"),
    ("--cron '0 2 * * *'", "`spec.cron.expression`"),
    ("--for 2h or --until 07:00", "`duration_seconds` or `until`"),
    ("--at 22:00", "22:00"),
    ("--overlap 0s", "`\"overlap_seconds\": 0`"),
    ("--force", "`\"force\": true`"),
    ("--for", "`duration_seconds`"),
    ("--at", "`at`"),
    ("--tz", "`time_zone`"),
    ("--address HOST[:PORT]", "`addresses`"),
    ("--client-cert FILE", "`client_cert`"),
    ("--client-key FILE", "`client_key`"),
];

pub(super) fn in_rest_terms(text: &str) -> String {
    let mut text = text.to_owned();
    for (cli, rest) in REPLACEMENTS {
        if text.contains(cli) {
            text = text.replace(cli, rest);
        }
    }
    without_flags(&text)
}
