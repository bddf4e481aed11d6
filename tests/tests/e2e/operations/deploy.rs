//! Validates the sample config files, the systemd units and the operators' manual against the
//! binaries. The `deploy` suite runs the packages, the images and the chart.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;
use vigilmon_common::join_token::JoinToken;
use vigilmon_common::name::Region;
use vigilmon_common::redact::Secret;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::programs;

/// The highest allowed exposure score of `systemd-analyze security`, in tenths. The worst score is
/// 10.0.
const EXPOSURE_TENTHS_MAX: u32 = 20;

fn root() -> &'static Path {
    programs::tests().parent().unwrap()
}

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|e| panic!("{path}: {e}"))
}

fn program(name: &str) -> PathBuf {
    programs::vigilmon(name)
}

fn directory() -> TempDir {
    TempDir::with_prefix("vigilmon-deploy-").unwrap()
}

fn help(name: &str) -> String {
    help_of(name, &[])
}

fn help_of(name: &str, subcommand: &[&str]) -> String {
    let mut command = Command::new(program(name));
    let done = command.args(subcommand).arg("--help").output().unwrap();
    String::from_utf8(done.stdout).unwrap()
}

#[track_caller]
fn assert_valid_config(name: &str, file: &Path) {
    let done = ProcessBuilder::new(program(name))
        .args([Path::new("--check-config"), Path::new("--config"), file])
        .command()
        .output()
        .unwrap();
    let stderr = String::from_utf8_lossy(&done.stderr);
    assert_eq!(done.status.code(), Some(0), "{stderr}");
}

/// Uncomments the settings of a sample file: `#key = …` and `#[section]`. Prose comments have a
/// space after the `#`.
fn uncomment_settings(example: &str) -> String {
    let lines = example.lines().map(|line| match line.strip_prefix('#') {
        Some(setting) if setting.starts_with(|c: char| c == '[' || c.is_ascii_lowercase()) => {
            setting
        }
        _ => line,
    });
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn sample_config_files_are_valid_as_shipped_and_uncommented() {
    let directory = directory();
    let certificate = rcgen::generate_simple_self_signed(["mon.example.org".to_owned()]).unwrap();
    let write = |name: &str, text: &str| fs::write(directory.path().join(name), text).unwrap();
    fs::create_dir(directory.path().join("tls")).unwrap();
    fs::create_dir(directory.path().join("scripts")).unwrap();
    write("tls/cert.pem", &certificate.cert.pem());
    write("tls/key.pem", &certificate.signing_key.serialize_pem());
    write("smtp.url", "smtps://user:password@mail.example.org\n");
    write("oidc.secret", "client-secret\n");
    write("ca.pem", &certificate.cert.pem());
    write("channels-ca.pem", &certificate.cert.pem());
    let join = JoinToken::new(
        vec!["https://coordinator.example.org:8441".parse().unwrap()],
        Region::parse("frankfurt").unwrap(),
        Secret::new("vta_0123"),
        certificate.cert.der().to_vec(),
        None,
    );
    write("agent.token", join.unwrap().encode().expose());
    for (name, example) in [
        ("vigilmon-coordinator", "deploy/config/coordinator.toml"),
        ("vigilmon-agent", "deploy/config/agent.toml"),
    ] {
        let example = read(example);
        let full = uncomment_settings(&example);
        assert_ne!(example, full);
        for text in [example, full] {
            write("settings.toml", &text);
            assert_valid_config(name, &directory.path().join("settings.toml"));
        }
    }
}

#[test]
fn systemd_accepts_the_units_and_rates_them_as_hardened() {
    let directory = directory();
    for name in ["vigilmon-coordinator", "vigilmon-agent"] {
        let unit = read(&format!("deploy/systemd/{name}.service"));
        let installed = format!("/usr/local/bin/{name}");
        assert!(
            unit.contains(&format!("ExecStart={installed} --config /etc/vigilmon/")),
            "{unit}"
        );
        let built = unit.replace(&installed, program(name).to_str().unwrap());
        let file = directory.path().join(format!("{name}.service"));
        fs::write(&file, built).unwrap();
        let verified = Command::new(vigilmon_tests::programs::system("systemd-analyze"))
            .arg("verify")
            .arg(&file)
            .output()
            .unwrap();
        let stderr = String::from_utf8_lossy(&verified.stderr);
        assert!(
            verified.status.success() && stderr.is_empty(),
            "{name}: {stderr}"
        );
        let security = Command::new(vigilmon_tests::programs::system("systemd-analyze"))
            .args([
                "security",
                "--offline=true",
                &format!("--threshold={EXPOSURE_TENTHS_MAX}"),
            ])
            .arg(&file)
            .output()
            .unwrap();
        assert!(
            security.status.success(),
            "{}",
            String::from_utf8_lossy(&security.stdout)
        );
    }
}

const SETTINGS_PAGE: &str = "docs/reference/server-settings.md";

fn init_help() -> String {
    help_of("vigilmon-coordinator", &["init"])
}

/// The help of both daemons, `init` and `vigilmon up`.
fn server_help() -> String {
    let daemons = help("vigilmon-coordinator") + &help("vigilmon-agent");
    daemons + &init_help() + &help_of("vigilmon", &["up"])
}

/// The words of a text, with paths, flags and environment variables kept whole.
fn words(text: &str) -> BTreeSet<&str> {
    let is_of_word = |c: char| c.is_ascii_alphanumeric() || "_-./".contains(c);
    text.split(|c| !is_of_word(c))
        .map(|word| word.trim_end_matches(['.', '-']))
        .collect()
}

/// The path and text of each page that explains how to install or operate Vigilmon.
fn operator_pages() -> Vec<(String, String)> {
    let operations = fs::read_dir(root().join("docs/operations")).unwrap();
    let operations = operations.map(|entry| {
        let name = entry.unwrap().file_name();
        format!("docs/operations/{}", name.to_str().unwrap())
    });
    let others = [
        "README.md",
        "docs/getting-started/installation.md",
        "docs/development/releasing.md",
        SETTINGS_PAGE,
    ];
    operations
        .chain(others.map(str::to_owned))
        .map(|page| {
            let text = read(&page);
            (page, text)
        })
        .collect()
}

#[test]
fn the_pages_for_operators_refer_to_existing_files_and_variables() {
    // The help does not list these.
    let hidden = ["VIGILMON_CONTEXT", "VIGILMON_OWNERS", "VIGILMON_PROJECT"];
    let created_by_the_user = ["deploy/docker/.env"];
    let help = server_help();
    let known = words(&help);
    for (page, text) in operator_pages() {
        for word in words(&text) {
            if word.starts_with("deploy/") && !created_by_the_user.contains(&word) {
                assert!(root().join(word).exists(), "{page}: {word}");
            }
            if word.starts_with("VIGILMON_") && !hidden.contains(&word) {
                assert!(known.contains(word), "{page}: {word}");
            }
        }
    }
}

#[test]
fn the_documented_init_commands_use_existing_flags() {
    let help = init_help();
    let known = words(&help);
    let mut checked = 0;
    for (page, text) in operator_pages() {
        let text = text.replace("\\\n", " ");
        for rest in text.split("vigilmon-coordinator init ").skip(1) {
            let arguments = rest.split(['\n', '`']).next().unwrap();
            for flag in words(arguments).into_iter().filter(|w| w.starts_with("--")) {
                assert!(known.contains(flag), "{page}: init {flag}");
                checked += 1;
            }
        }
    }
    assert!(checked > 0, "no page has an init command");
}

#[test]
fn every_server_flag_and_variable_is_documented() {
    // `vigilmon up` also has the global options of the CLI.
    let pages = read(SETTINGS_PAGE) + &read("docs/reference/cli.md");
    let (documented, help) = (words(&pages), server_help());
    for word in words(&help) {
        let is_setting = word.starts_with("--") || word.starts_with("VIGILMON_");
        if is_setting && word != "--version" {
            assert!(documented.contains(word), "{SETTINGS_PAGE} lacks {word}");
        }
    }
}
