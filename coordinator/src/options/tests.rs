use std::path::Path;

use super::*;

fn file(text: &str) -> Settings {
    Settings::parse(Path::new("/etc/vigilmon/coordinator.toml"), text)
}

fn validate(daemon: &DaemonFlags, file: Settings) -> Result<(Options, Logging), Problems> {
    check::check(daemon, &StorageFlags::default(), file, false)
}

fn options(text: &str) -> Result<Options, Problems> {
    validate(&DaemonFlags::default(), file(text)).map(|(options, _)| options)
}

fn flag_problems(flags: Flags, regions: Vec<String>) -> Problems {
    let daemon = DaemonFlags {
        flags,
        regions,
        ..DaemonFlags::default()
    };
    daemon.check(&StorageFlags::default(), false).unwrap_err()
}

fn fields(problems: &Problems) -> Vec<&str> {
    problems
        .as_slice()
        .iter()
        .map(|p| p.field.as_str())
        .collect()
}

#[test]
fn all_invalid_flags_are_reported_together() {
    let flags = Flags {
        http: Some("127.0.0.1:99999".to_owned()),
        grpc: Some("nowhere".to_owned()),
        grpc_names: vec!["https://mon.example.org".to_owned()],
        public_url: Some("ftp://x".to_owned()),
        allow_net: vec!["10.0.0.0/99".to_owned()],
        log_filter: Some("a=b=c".to_owned()),
        log_format: Some("xml".to_owned()),
        owners: Some(0),
        ..Flags::default()
    };
    let problems = flag_problems(flags, vec!["US".to_owned()]);
    let all = [
        "--http",
        "--grpc",
        "--grpc-names",
        "--public-url",
        "--regions",
        "--allow-net",
        "--log-filter",
        "--log-format",
        "--owners",
    ];
    assert_eq!(fields(&problems), all);
}

#[test]
fn storage_alert_settings_have_defaults_and_limits() {
    let check = |text| validate(&DaemonFlags::default(), file(text));
    let values =
        |text| check(text).map(|(it, _)| (it.min_free_space, it.store_alert_after.as_secs()));
    assert_eq!(values("").unwrap(), (MinFree::Percent(10), 60));
    assert!(options("").unwrap().has_default_min_free);
    let explicit = options("[store]\nmin_free_space = '10%'").unwrap();
    assert!(!explicit.has_default_min_free);
    let valid = "[store]\nmin_free_space = '2GB'\nalert_after = '5m'";
    assert_eq!(values(valid).unwrap(), (MinFree::Bytes(2_000_000_000), 300));
    let invalid = "[store]\nmin_free_space = '90%'\nalert_after = '1s'";
    assert_eq!(fields(&values(invalid).unwrap_err()).len(), 2);
}

#[test]
fn logs_are_kept_forever_unless_a_period_of_at_least_a_day_is_set() {
    let days = |text| {
        let it = options(text).unwrap().retention;
        [it.audit, it.deliveries, it.incidents].map(|it| it.map(|it| it.as_secs() / 86_400))
    };
    assert_eq!(days(""), [None; 3]);
    let set = "[store]\naudit_retention = '365d'\ndelivery_retention = '1d'\nincident_retention = 'forever'";
    assert_eq!(days(set), [Some(365), Some(1), None]);
    let invalid = "[store]\naudit_retention = '6m'\ndelivery_retention = '0'";
    assert_eq!(fields(&options(invalid).unwrap_err()).len(), 2);
}

#[test]
fn the_api_rate_has_a_default_and_zero_disables_it() {
    let rate = |flag: Option<&str>, text| {
        let mut daemon = DaemonFlags::default();
        daemon.flags.api_rate = flag.map(str::to_owned);
        validate(&daemon, file(text)).map(|(it, _)| it.api_rate.map(NonZeroU32::get))
    };
    assert_eq!(rate(None, ""), Ok(Some(60)));
    assert_eq!(rate(None, "[api]\nrate = 600"), Ok(Some(600)));
    assert_eq!(rate(Some("0"), "[api]\nrate = 600"), Ok(None));
    assert_eq!(fields(&rate(Some("fast"), "").unwrap_err()), ["--api-rate"]);
    assert!(rate(None, "[api]\nrate = -1").is_err());
}

#[test]
fn sign_up_is_disabled_by_default_and_requires_an_smtp_server() {
    let sign_up = |flag, text: &str| {
        let mut daemon = DaemonFlags::default();
        daemon.flags.sign_up = flag;
        validate(&daemon, file(text)).map(|(it, _)| it.sign_up)
    };
    let smtp = "[smtp]\nurl = \"smtp://h\"\nfrom = \"a@example.org\"\n";
    let enabled = format!("{smtp}[accounts]\nsign_up = true");
    assert_eq!(sign_up(None, smtp), Ok(false));
    assert_eq!(sign_up(Some(true), smtp), Ok(true));
    assert_eq!(sign_up(None, &enabled), Ok(true));
    assert_eq!(sign_up(Some(false), &enabled), Ok(false));
    assert_eq!(fields(&sign_up(Some(true), "").unwrap_err()), ["--sign-up"]);
}

#[test]
fn smtp_settings_without_a_url_apply_to_the_stored_server_or_name_its_command() {
    let hello = options("[smtp]\nhello = 'mon.example.org'").unwrap();
    assert!(hello.smtp_hello.is_some());
    for (text, expected) in [
        ("[smtp]\nhello = 'a b'", "is not a valid hostname"),
        ("[smtp]\nca_file = '/nowhere'", "specify the PEM file"),
        ("[smtp]\nfrom = 'a@example.org'", "settings set --smtp-from"),
        ("[accounts]\nsign_up = true", "settings set --sign-up"),
    ] {
        let problems = options(text).unwrap_err().to_string();
        assert!(problems.contains(expected), "{problems}");
    }
}

#[test]
fn a_complete_config_file_is_parsed() {
    let text = r#"
        data_dir = "/var/lib/vigilmon"
        public_url = "https://status.example.org"
        [[regions]]
        name = "us-east"
        [[regions]]
        name = "eu-west"
        display_name = "Frankfurt"
        [http]
        listen = "0.0.0.0:80"
        [grpc]
        listen = "[::]:8441"
        names = ["Mon.example.org", "203.0.113.5", "mon.example.org"]
        reflection = false
        [metrics]
        listen = "127.0.0.1:9090"
        [addresses]
        allow = ["10.0.0.0/8"]
        [smtp]
        url = "smtps://user:hunter2@mail.example.org"
        from = "vigilmon@example.org"
        hello = "monitor.example.org"
        [store]
        on_damage = "stop"
        [log]
        filter = "debug"
        format = "json"
    "#;
    let (options, logging) = validate(&DaemonFlags::default(), file(text)).unwrap();
    assert_eq!(options.data, Path::new("/var/lib/vigilmon"));
    assert_eq!(options.http.to_string(), "0.0.0.0:80");
    assert_eq!(options.grpc_names, ["203.0.113.5", "mon.example.org"]);
    assert_eq!(options.regions.len(), 2);
    assert_eq!(options.display_names[0].1, "Frankfurt");
    assert!(!options.reflection && options.smtp.is_some() && options.metrics.is_some());
    assert_eq!(
        (logging.filter.as_str(), logging.format),
        ("debug", Format::Json)
    );
}

#[test]
fn flags_override_the_file_which_overrides_defaults() {
    let mut daemon = DaemonFlags::default();
    let text = "[http]\nlisten = \"127.0.0.1:1\"\n[smtp]\nurl_file = \"/nowhere\"\n";
    daemon.flags.grpc = Some("127.0.0.1:2".to_owned());
    daemon.flags.smtp_url = Some("smtp://h".to_owned());
    daemon.flags.smtp_from = Some("a@example.org".to_owned());
    let (options, _) = validate(&daemon, file(text)).unwrap();
    assert_eq!((options.http.port(), options.grpc.port()), (1, 2));
    daemon.flags.http = Some("127.0.0.1:3".to_owned());
    let (options, _) = validate(&daemon, file(text)).unwrap();
    assert_eq!(options.http.port(), 3);
    assert_eq!(options.data, Path::new(DATA_DEFAULT));
}

#[test]
fn all_file_errors_are_reported_with_line_numbers() {
    let text = r#"data = "/var/lib/vigilmon"
[[regions]]
name = "US"
[[regions]]
display_name = ""
[http]
listen = "here"
tls_cert_file = "/nowhere/cert.pem"
[smtp]
url = "imap://user:hunter2@h"
from = "nobody"
hello = "a b"
ca_file = "/nowhere/ca.pem"
[store]
on_damage = "restore"
[log]
format = 3
"#;
    let problems = validate(&DaemonFlags::default(), file(text)).unwrap_err();
    let message = problems.to_string();
    for place in [
        "1: data",
        "3: regions[0].name",
        "4: regions[1]",
        "5: regions[1].display_name",
        "7: http.listen",
        "8: http.tls_cert_file",
        "10: smtp.url",
        "11: smtp.from",
        "12: smtp.hello",
        "13: smtp.ca_file",
        "15: store.on_damage",
        "17: log.format",
    ] {
        let field = format!("/etc/vigilmon/coordinator.toml:{place}: ");
        assert!(message.contains(&field), "{field} in\n{message}");
    }
    assert_eq!(problems.as_slice().len(), 12, "{message}");
    assert!(!message.contains("hunter2"), "{message}");
}

#[test]
fn too_many_certificate_names_are_rejected() {
    let flags = Flags {
        grpc_names: (0..=50).map(|n| format!("n{n}.example")).collect(),
        ..Flags::default()
    };
    let problems = flag_problems(flags, Vec::new());
    assert_eq!(fields(&problems), ["--grpc-names"]);
    assert!(problems.to_string().contains("at most 50"), "{problems}");
}

/// The `Debug` output of the options parsed from a config file.
fn outcome(text: &str) -> String {
    let checked = validate(&DaemonFlags::default(), file(text));
    format!(
        "{:?}",
        checked.unwrap_or_else(|wrong| panic!("{wrong}:\n{text}"))
    )
}

/// Introduces the default value in a line of the example file.
const DEFAULT: &str = " # default: ";

#[test]
fn the_example_states_the_default_of_each_non_default_value() {
    let example = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../deploy/config/coordinator.toml"
    );
    let example = std::fs::read_to_string(example).unwrap();
    let lines: Vec<&str> = example.lines().collect();
    let with = |at: usize, line: &str| {
        let mut lines = lines.clone();
        lines[at] = line;
        // A region requires a name, so remove its table header too.
        if line.is_empty() && lines[at - 1] == "[[regions]]" {
            lines[at - 1] = "";
        }
        outcome(&lines.join("\n"))
    };
    let as_shown = outcome(&example);
    let mut marked = 0;
    for (at, line) in lines.iter().enumerate() {
        if line.starts_with(['#', '[']) || line.is_empty() {
            continue;
        }
        let without = with(at, "");
        match line.split_once(DEFAULT) {
            None => assert_eq!(without, as_shown, "omitting `{line}` changes the options"),
            Some((setting, default)) => {
                assert_ne!(without, as_shown, "`{line}` must differ from the default");
                if default != "none" {
                    let (key, _) = setting.split_once('=').unwrap();
                    let written = with(at, &format!("{key}= {default}"));
                    // A relative path is resolved against the config file's directory.
                    let written = written.replace("/etc/vigilmon/./", "./");
                    assert_eq!(written, without, "{line}");
                }
                marked += 1;
            }
        }
    }
    assert!(marked > 0);
}

#[test]
fn the_ca_file_for_channels_is_read_and_validated() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("ca.pem");
    let text = format!("[channels]\nca_file = '{}'\n", path.display());
    let check = || validate(&DaemonFlags::default(), file(&text));
    assert!(
        check()
            .unwrap_err()
            .to_string()
            .contains(":2: channels.ca_file: cannot read")
    );
    std::fs::write(&path, "no certificate").unwrap();
    assert!(check().unwrap_err().to_string().contains("no PEM-encoded"));
    let self_signed = rcgen::generate_simple_self_signed(["ca.test".to_owned()]).unwrap();
    std::fs::write(&path, self_signed.cert.pem()).unwrap();
    assert_eq!(
        check().unwrap().0.channel_authorities.certificates().len(),
        1
    );
}
