//! The summary that `vigilmon up` prints once it is ready.

use std::path::Path;

use vigilmon_common::address::AddressPolicy;
use vigilmon_common::name::Region;
use vigilmon_common::shell::shell_word;
use vigilmon_coordinator::app::App;

use super::output_target::OutputTarget;
use super::setup::Offer;
use crate::{context, output};

/// The column at which values start.
const INDENT: usize = 17;
const WIDTH: usize = 80;

/// The README's first command builds the `dev` profile, which is meant only for the demo.
const UNOPTIMIZED: &str =
    "Unoptimized build. For real use: cargo install --locked --path coordinator/cli";

const DEMO_DATA: [&str; 3] = [
    "This data directory holds demo data. For a real installation, start Vigilmon in",
    "an empty directory, or select another data directory with --data.",
    "",
];

pub(super) fn print(app: &App, regions: &[Region], addresses: &AddressPolicy, setup: &Offer) {
    let target = OutputTarget::detect();
    let public = app.public_url.as_str().trim_end_matches('/');
    let grpc = match app.grpc.ip().is_unspecified() {
        true => format!("https://localhost:{} (all interfaces)", app.grpc.port()),
        false => format!("https://{}", app.grpc),
    };
    let mut lines = vec!["Vigilmon is ready.".to_owned(), String::new()];
    if app.demo.is_some() {
        lines.extend(row("Demo", &format!("{public}/demo")));
    }
    if let Some(url) = super::demo::status_page_url(app) {
        lines.extend(row("Status page", &url));
    }
    lines.extend(row("Dashboard", &format!("{public}/")));
    match setup {
        Offer::None => {}
        Offer::Specified => lines.extend(row("Setup", "enter your setup code in the dashboard")),
        // The only credential that may appear in a log. It expires with this process or its first use.
        Offer::Generated(code) => lines.extend(row("Setup code", code)),
    }
    lines.extend(sign_in(app, target));
    lines.extend(row("gRPC", &grpc));
    lines.extend(row("Regions", &local_regions(regions)));
    lines.extend(row("Can reach", &reaches(addresses)));
    lines.extend(row("Data directory", &app.data.display().to_string()));
    lines.push(String::new());
    if vigilmon_runtime::IS_DEV_BUILD && app.demo.is_none() {
        lines.extend([UNOPTIMIZED.to_owned(), String::new()]);
    }
    if super::demo::has_leftovers(app) {
        lines.extend(DEMO_DATA.map(str::to_owned));
    }
    lines.extend(next_steps(&app.context, target, setup));
    output::lines(&lines);
}

/// The link is a credential, so it is printed only where no log stores it.
fn sign_in(app: &App, target: OutputTarget) -> Vec<String> {
    let (text, below) = match target {
        OutputTarget::Terminal => match app.sign_in_link() {
            Ok(link) => ("single-use link, valid for 10 minutes:", link),
            Err(error) => return row("Sign in", &format!("{error:#}")),
        },
        OutputTarget::Log | OutputTarget::Container(_) => {
            let command = command(&app.context, target, "sign-in");
            ("to get a single-use link, run:", command)
        }
    };
    let mut lines = row("Sign in", text);
    lines.push(format!("    {below}"));
    lines
}

fn next_steps(context: &Path, target: OutputTarget, setup: &Offer) -> Vec<String> {
    let mut lines = vec!["In another terminal:".to_owned()];
    let example = |arguments: &str| match target {
        OutputTarget::Terminal | OutputTarget::Log => format!("  vigilmon {arguments}"),
        OutputTarget::Container(_) => format!("  {}", command(context, target, arguments)),
    };
    if !matches!(target, OutputTarget::Container(_)) {
        lines.push(format!("  export VIGILMON_CONTEXT={}", quoted(context)));
    }
    // Adding a monitor ends the setup, and with it the code.
    if !matches!(setup, Offer::Generated(_)) {
        lines.push(example("monitor add my-site --http https://example.com"));
    }
    lines.push(example("monitor list"));
    let last = match target {
        OutputTarget::Terminal => "Press Ctrl-C to stop. Your data is kept for the next start.",
        OutputTarget::Log => "Your data is kept for the next start.",
        OutputTarget::Container(_) => "Keep the data directory on a volume to preserve your data.",
    };
    lines.extend([String::new(), last.to_owned()]);
    lines
}

/// A command that reaches this server from any directory.
fn command(context: &Path, target: OutputTarget, arguments: &str) -> String {
    let exec = match target {
        OutputTarget::Container(exec) => format!("{exec} "),
        OutputTarget::Terminal | OutputTarget::Log => String::new(),
    };
    match context == Path::new(context::SYSTEM) {
        true => format!("{exec}vigilmon {arguments}"),
        false => format!("{exec}vigilmon {arguments} --context {}", quoted(context)),
    }
}

fn quoted(path: &Path) -> String {
    shell_word(&path.to_string_lossy())
}

fn local_regions(regions: &[Region]) -> String {
    let names: Vec<&str> = regions.iter().map(Region::as_str).collect();
    match names.as_slice() {
        [name] => format!("{name} (on this machine)"),
        names => format!("{} (all on this machine)", names.join(", ")),
    }
}

fn reaches(addresses: &AddressPolicy) -> String {
    match addresses.allowed() {
        [] => "public addresses only; to allow private networks, use Settings in the dashboard or add \
               `private` to --allow-net (VIGILMON_ALLOW_NET)"
            .to_owned(),
        nets => {
            let nets: Vec<String> = nets.iter().map(ToString::to_string).collect();
            format!("public addresses and {}", nets.join(", "))
        }
    }
}

/// Formats a label and its value. Long values wrap at spaces, with a hanging indent.
fn row(label: &str, value: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = format!("  {label:width$}", width = INDENT - 2);
    for (index, word) in value.split(' ').enumerate() {
        if index > 0 && line.len() + 1 + word.len() > WIDTH {
            lines.push(line);
            line = " ".repeat(INDENT);
        } else if index > 0 {
            line.push(' ');
        }
        line.push_str(word);
    }
    lines.push(line);
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adding_a_monitor_is_not_suggested_during_setup() {
        let suggests = |setup: &Offer| {
            let lines = next_steps(Path::new("context.toml"), OutputTarget::Log, setup);
            lines.concat().contains("monitor add")
        };
        assert!(suggests(&Offer::None));
        assert!(!suggests(&Offer::Generated("code".to_owned())));
    }

    #[test]
    fn a_command_names_the_context_file_unless_the_cli_finds_it() {
        let container = OutputTarget::Container("docker exec NAME");
        assert_eq!(
            command(Path::new(context::SYSTEM), container, "sign-in"),
            "docker exec NAME vigilmon sign-in"
        );
        assert_eq!(
            command(
                Path::new("/my data/context.toml"),
                OutputTarget::Log,
                "sign-in"
            ),
            "vigilmon sign-in --context '/my data/context.toml'"
        );
    }

    #[test]
    fn a_long_value_wraps_with_a_hanging_indent() {
        let rows = row("Can reach", &reaches(&AddressPolicy::local()));
        assert!(rows.len() > 1, "{rows:?}");
        assert!(rows.iter().all(|line| line.len() <= WIDTH), "{rows:?}");
        assert!(rows[0].starts_with("  Can reach      public addresses and 127"));
        assert!(rows[1].starts_with(&" ".repeat(INDENT)));
        assert_eq!(row("Data", "/a b"), ["  Data           /a b"]);
    }
}
