//! `vigilmon doctor`: checks the connection, version and clock, and prints the coordinator's
//! diagnostics.

use std::time::Duration;

use serde_json::{Value, json};
use vigilmon_common::phrase::ONLY_OPERATORS;
use vigilmon_common::time::Time;
use vigilmon_proto::v1;

use crate::client::Client;
use crate::context::ContextFlags;
use crate::failure::{Failure, exit};
use crate::format;
use crate::output::{self, Format};

/// A larger clock skew causes a warning.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(5);

struct Line {
    check: String,
    level: &'static str,
    text: String,
    remedy: String,
}

impl Line {
    fn new(check: &str, level: &'static str, text: impl Into<String>, remedy: &str) -> Self {
        Self {
            check: check.to_owned(),
            level,
            text: text.into(),
            remedy: remedy.to_owned(),
        }
    }

    fn failed(check: &str, failure: &Failure) -> Self {
        Self::new(check, "fail", failure.messages.join("; "), &failure.hint)
    }
}

/// Exits with 1 if a check fails, and with 5 for the admin of a project other than `default`.
pub(crate) async fn run(flags: &ContextFlags, format: Format) -> u8 {
    let mut lines = Vec::new();
    let is_denied = run_checks(flags, &mut lines).await.is_err();
    match format {
        Format::Json | Format::Yaml => {
            output::data(format, &lines.iter().map(to_json).collect::<Value>());
        }
        Format::Table => output::lines(&lines.iter().flat_map(format_line).collect::<Vec<_>>()),
    }
    if is_denied {
        return exit::DENIED;
    }
    let failed = lines.iter().any(|line| line.level == "fail");
    if failed { exit::FAILED } else { exit::DONE }
}

/// The token's project does not allow the checks.
struct Denied;

async fn run_checks(flags: &ContextFlags, lines: &mut Vec<Line>) -> Result<(), Denied> {
    let context = match flags.resolve() {
        Ok(context) => context,
        Err(failure) => {
            lines.push(Line::failed("context", &failure));
            return Ok(());
        }
    };
    let client = match Client::connect(&context).await {
        Ok(client) => client,
        Err(failure) => {
            lines.push(Line::failed("connection", &failure));
            return Ok(());
        }
    };
    let sent_at = format::now();
    let response = client.admin().diagnose(v1::DiagnoseRequest {}).await;
    let response = match response {
        Ok(response) => response.into_inner(),
        Err(status) => {
            // A role that is too low exits with 1, which scripts may rely on.
            let is_denied = status.code() == tonic::Code::PermissionDenied
                && status.message().contains(ONLY_OPERATORS);
            lines.push(Line::failed("connection", &Failure::from(status)));
            return if is_denied { Err(Denied) } else { Ok(()) };
        }
    };
    let received_at = format::now();
    let text = format!("{} (TLS, admin token)", context.endpoint);
    lines.push(Line::new("connection", "ok", text, ""));
    lines.push(check_version(&response.version));
    if let Some(remote) = format::time(response.time.as_ref()) {
        lines.push(check_clock(remote, sent_at, received_at));
    }
    lines.extend(response.findings.into_iter().map(finding_line));
    Ok(())
}

fn check_version(remote: &str) -> Line {
    let local = env!("CARGO_PKG_VERSION");
    if remote == local {
        return Line::new("version", "ok", local, "");
    }
    let text = format!("the coordinator is version {remote}, but the CLI is version {local}");
    Line::new(
        "version",
        "warn",
        text,
        "use the same version for the CLI and the coordinator",
    )
}

/// Reports the minimum clock skew, allowing for the round-trip time.
fn check_clock(remote: Time, sent_at: Time, received_at: Time) -> Line {
    let skew = match (remote < sent_at, remote > received_at) {
        (true, _) => sent_at.since(remote),
        (_, true) => remote.since(received_at),
        _ => Duration::ZERO,
    };
    let text = format!(
        "differs from the coordinator's clock by {}",
        format::elapsed_text(skew)
    );
    if skew <= CLOCK_SKEW_MAX {
        return Line::new("clock", "ok", text, "");
    }
    let remedy = "synchronize both clocks with NTP; displayed times come from the coordinator, \
                  and agents compensate for their own offset";
    Line::new("clock", "warn", text, remedy)
}

fn finding_line(finding: v1::Finding) -> Line {
    let level = match finding.level() {
        v1::FindingLevel::Ok => "ok",
        v1::FindingLevel::Warn => "warn",
        v1::FindingLevel::Fail | v1::FindingLevel::Unspecified => "fail",
    };
    Line::new(&finding.check, level, finding.text, &finding.remedy)
}

fn format_line(line: &Line) -> Vec<String> {
    let mut lines = format::wrapped(
        &format!("{:<4}  {:<10}  ", line.level, line.check),
        &line.text,
    );
    if !line.remedy.is_empty() {
        lines.extend(format::wrapped(&format!("{:16}→ ", ""), &line.remedy));
    }
    lines
}

fn to_json(line: &Line) -> Value {
    json!({
        "check": line.check,
        "level": line.level,
        "text": line.text,
        "remedy": format::text(&line.remedy),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_line_wraps_with_an_indent() {
        let text = "word ".repeat(30);
        let line = Line::new("store", "warn", text.trim(), "do something about it");
        let output = format_line(&line);
        assert!(
            output
                .iter()
                .all(|line| line.chars().count() <= format::COLUMNS),
            "{output:#?}"
        );
        assert!(
            output[0].starts_with("warn  store       word word"),
            "{output:#?}"
        );
        assert!(
            output[1].starts_with("                  word"),
            "{output:#?}"
        );
        assert_eq!(
            output.last().unwrap(),
            "                → do something about it"
        );
    }

    #[test]
    fn round_trip_time_does_not_count_as_clock_skew() {
        let at = Time::from_secs;
        let level = |remote, sent, received| check_clock(at(remote), at(sent), at(received)).level;
        assert_eq!(level(105, 100, 110), "ok");
        assert_eq!(level(94, 100, 101), "warn");
        assert_eq!(level(130, 100, 101), "warn");
        assert_eq!(level(97, 100, 101), "ok");
    }
}
