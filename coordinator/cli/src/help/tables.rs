//! What `-h` shows. A command that is not listed here gets defaults.

/// The top-level commands by topic. `vigilmon -h` describes only the first group.
pub(super) const GROUPS: [(&str, &str); 4] = [
    (
        "Common commands",
        "up sign-in monitor heartbeat channel incident status-page doctor",
    ),
    (
        "Alerting and reports",
        "route on-call maintenance silence uptime objective watch policy",
    ),
    (
        "Configuration and discovery",
        "apply diff changes undo export import schema discover",
    ),
    ("Projects and access", "project member user token audit"),
];
/// The title of the remaining commands.
pub(super) const LAST_GROUP: &str = "Administration and tools";

/// The options that `-h` shows for commands that have many.
pub(super) const COMMON_OPTIONS: &[(&str, &str)] = &[
    ("up", "data http regions allow-net demo"),
    ("monitor add", "tcp ping every down-after contains label"),
    (
        "monitor edit",
        "rename http every down-after label add-label",
    ),
    ("monitor check", "tcp ping contains expect-status timeout"),
    ("heartbeat add", "every cron tz grace max-run"),
    ("heartbeat edit", "rename every cron tz grace max-run"),
    (
        "discover kubernetes",
        "source all namespace defaults dry-run api-url",
    ),
    ("discover docker", "source all defaults dry-run api-url"),
    (
        "channel add",
        "email slack discord ntfy webhook rotation tz",
    ),
    ("channel edit", "rename email slack webhook fallback tz"),
    ("route add", "to severity label monitor then"),
    ("route edit", "rename to severity label then remind"),
    ("silence add", "monitor label for at until reason"),
    ("maintenance add", "monitor label at for every announce"),
    ("maintenance edit", "at for until monitor announce"),
    ("status-page add", "title monitors logo host password"),
    (
        "status-page edit",
        "rename title monitors logo host password",
    ),
];

/// The arguments in the example of a command that defines none. The entry of a group applies to
/// each of its commands that has a positional argument.
pub(super) const SAMPLE_ARGUMENTS: &[(&str, &str)] = &[
    ("agent", "eu-1"),
    ("agent token", "0199f2c4"),
    ("audit", "--since 24h"),
    ("channel", "on-call"),
    ("completion", "bash"),
    ("heartbeat", "backup"),
    ("heartbeat body", "backup 12"),
    ("heartbeat edit", "backup --grace 30m"),
    ("incident", "36cc48ca"),
    ("incident comment", "36cc48ca 'Restarted the database'"),
    ("maintenance", "db-upgrade"),
    ("man", "/usr/local/share/man/man1"),
    ("member", "ana@example.com"),
    ("member set", "ana@example.com --role editor"),
    ("monitor", "api"),
    ("objective", "api"),
    ("objective edit", "api --target 99.95"),
    ("on-call", "primary"),
    ("project", "acme"),
    ("region", "eu-west"),
    ("region replace", "eu-west eu-central"),
    ("region set", "eu-west --display-name Ireland"),
    ("route", "urgent"),
    ("route edit", "urgent --remind 1h"),
    ("route explain", "api"),
    ("route test", "api"),
    ("silence", "0199f2c4"),
    ("status-page", "acme"),
    ("status-page edit", "acme --title 'Acme status'"),
    (
        "status-page post",
        "acme --status investigating --text 'Slow logins'",
    ),
    ("token", "ci"),
    ("user", "ana@example.com"),
];

pub(super) fn get(table: &[(&str, &'static str)], path: &str) -> Option<&'static str> {
    let found = table.iter().find(|(key, _)| *key == path);
    found.map(|(_, value)| *value)
}
