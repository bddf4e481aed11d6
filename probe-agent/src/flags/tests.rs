use vigilmon_runtime::capacity;

use super::*;

mod join;

fn token(text: &str) -> Environment {
    Environment {
        token: Some(text.to_owned()),
        host_name: Some("probe-7\n".to_owned()),
        state_directory: None,
    }
}

fn parse(line: &[&str]) -> Flags {
    Flags::try_parse_from(std::iter::once("vigilmon-agent").chain(line.iter().copied())).unwrap()
}

#[test]
fn a_coordinator_a_region_and_a_token_are_sufficient() {
    let flags = parse(&[
        "--coordinator",
        "https://localhost:8441",
        "--region",
        "eu-west",
    ]);
    let plan = flags.check(&token("vta_0123\n")).unwrap();
    assert_eq!(plan.options.name.as_str(), "probe-7");
    assert_eq!(plan.options.region.as_str(), "eu-west");
    assert_eq!(plan.options.token.expose(), "vta_0123");
    assert_eq!(plan.options.limits, capacity::standalone());
    assert!(plan.options.addresses.allowed().is_empty());
}

#[test]
fn all_problems_are_reported_together() {
    let flags = parse(&[
        "--coordinator=http://localhost:8441",
        "--region=EU",
        "--name=-x-",
        "--ca-file=/nowhere/ca.pem",
        "--token-file=/nowhere/token",
        "--allow-net=10.0.0.0/8,fish",
        "--checks=none",
        "--log-format=xml",
    ]);
    let problems = flags.check(&Environment::default()).unwrap_err();
    let fields: Vec<_> = problems
        .as_slice()
        .iter()
        .map(|p| p.field.as_str())
        .collect();
    let expected = [
        "--token-file",
        "--coordinator",
        "--region",
        "--name",
        "--ca-file",
        "--allow-net",
        "--checks",
        "--log-format",
    ];
    assert_eq!(fields, expected);
    assert!(problems.as_slice().iter().all(|p| !p.remedy.is_empty()));
}

#[test]
fn an_agent_token_requires_a_coordinator_a_region_and_a_name() {
    let environment = Environment {
        host_name: None,
        ..token("vta_0123")
    };
    let problems = parse(&[]).check(&environment).unwrap_err();
    let fields: Vec<_> = problems.as_slice().iter().map(|p| &p.field).collect();
    assert_eq!(fields, ["--coordinator", "--region", "--name"]);
    assert!(problems.to_string().contains("or use a join token"));
}

#[test]
fn the_data_directory_comes_from_the_flag_then_the_file_then_systemd() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("agent.toml");
    std::fs::write(&path, "data_dir = \"state\"\n").unwrap();
    let config = format!("--config={}", path.display());
    let data = |arguments: &[&str], state: Option<&str>| {
        let environment = Environment {
            state_directory: state.map(PathBuf::from),
            ..token("vta_0123")
        };
        let required = ["--coordinator=https://localhost:8441", "--region=eu-west"];
        let flags = parse(&[&required[..], arguments].concat());
        flags.check(&environment).unwrap().data
    };
    assert_eq!(data(&[], None), None);
    assert_eq!(data(&[], Some("/systemd")), Some("/systemd".into()));
    let in_file = directory.path().join("state");
    assert_eq!(data(&[&config], Some("/systemd")), Some(in_file));
    assert_eq!(data(&[&config, "--data=/flag"], None), Some("/flag".into()));
}

#[test]
fn a_token_of_the_wrong_type_is_rejected_and_not_shown() {
    let flags = parse(&["--coordinator=https://localhost:8441", "--region=eu-west"]);
    let problems = flags.check(&token("vtk_hunter2")).unwrap_err();
    assert!(!problems.to_string().contains("hunter2"));
}

#[test]
fn ranges_and_single_addresses_are_allowed() {
    let flags = parse(&[
        "--coordinator=https://localhost:8441",
        "--region=eu-west",
        "--allow-net=10.0.0.0/8",
        "--allow-net=127.0.0.1,::1",
    ]);
    let plan = flags.check(&token("vta_0123")).unwrap();
    let allowed = plan
        .options
        .addresses
        .allowed()
        .iter()
        .map(ToString::to_string);
    assert_eq!(
        allowed.collect::<Vec<_>>(),
        ["10.0.0.0/8", "127.0.0.1/32", "::1/128"]
    );
}

#[test]
fn scripts_need_an_existing_directory_and_a_valid_limit() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("agent.toml");
    std::fs::create_dir(directory.path().join("bin")).unwrap();
    std::fs::write(&path, "scripts = \"bin\"\n[limits]\nscripts = 3\n").unwrap();
    let config = format!("--config={}", path.display());
    let check = |arguments: &[&str]| {
        let required = ["agent", "--coordinator=https://a:8441", "--region=eu"];
        let flags = Flags::parse_from([&required, arguments].concat());
        flags.check(&token("vta_0123")).map(|it| it.checks.scripts)
    };
    assert!(check(&[]).unwrap().is_none());
    let scripts = check(&[&config]).unwrap().unwrap();
    assert_eq!(scripts.directory, directory.path().join("bin"));
    assert_eq!(scripts.limit, 3);
    let scripts = check(&[&config, "--scripts=.", "--max-scripts=5"]);
    let scripts = scripts.unwrap().unwrap();
    assert!(scripts.directory.is_absolute() && scripts.limit == 5);
    for (flag, value) in [
        ("--scripts", "/nowhere"),
        ("--scripts", path.to_str().unwrap()),
        ("--max-scripts", "0"),
    ] {
        let error = check(&[flag, value]).unwrap_err().to_string();
        assert!(error.contains(flag) && error.contains(value), "{error}");
    }
}

#[test]
fn revocation_checks_are_enabled_unless_a_flag_or_the_file_disables_them() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("agent.toml");
    for (text, flags, expected) in [
        ("", &[][..], false),
        ("no_revocation_checks = true", &[], true),
        (
            "no_revocation_checks = false",
            &["--no-revocation-checks"],
            true,
        ),
    ] {
        std::fs::write(&path, text).unwrap();
        let config = format!("--config={}", path.display());
        let required = [
            "agent",
            "--coordinator=https://a:8441",
            "--region=eu",
            &config,
        ];
        let flags = Flags::parse_from([&required, flags].concat());
        let options = flags.check(&token("vta_0123")).unwrap().checks;
        assert_eq!(options.no_revocation_checks, expected, "{text}");
    }
}

#[test]
fn flags_override_the_config_file() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("agent.toml");
    std::fs::write(directory.path().join("agent.token"), "vta_file\n").unwrap();
    let text = r#"
        coordinator = ["https://a.example:8441", "https://b.example:8441"]
        region = "eu-west"
        name = "eu-west-1"
        token_file = "agent.token"
        [addresses]
        allow = ["10.0.0.0/8"]
        [limits]
        checks = 64
        [metrics]
        listen = "127.0.0.1:9464"
        [log]
        filter = "debug"
        format = "json"
    "#;
    std::fs::write(&path, text).unwrap();
    let config = format!("--config={}", path.display());
    let nothing = Environment::default();
    let plan = parse(&[&config]).check(&nothing).unwrap();
    assert_eq!(plan.options.name.as_str(), "eu-west-1");
    assert_eq!(
        plan.options.token.expose(),
        "vta_file",
        "the token comes from the token file"
    );
    assert_eq!(plan.options.limits.checks, 64);
    assert_eq!(plan.metrics.unwrap().port(), 9464);
    assert_eq!(
        (plan.log_filter.as_str(), plan.log_format),
        ("debug", Format::Json)
    );

    let flags = parse(&[&config, "--name=other", "--checks=65"]);
    let plan = flags.check(&token("vta_environment")).unwrap();
    assert_eq!(plan.options.name.as_str(), "other");
    assert_eq!(plan.options.limits.checks, 65);
    assert_eq!(plan.options.token.expose(), "vta_environment");
}

#[test]
fn all_config_file_problems_are_reported_with_line_numbers() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("agent.toml");
    let text = "coordinator = [\n\"http://a\",\n\"fish\"]\nregion = \"EU\"\ndata_dri = \"/x\"\n\
                token_file = \"nowhere\"\n[limits]\nchecks = \"many\"\n[metrics]\nlisten = \"x\"\n";
    std::fs::write(&path, text).unwrap();
    let flags = parse(&[&format!("--config={}", path.display()), "--name=p-1"]);
    let problems = flags.check(&Environment::default()).unwrap_err();
    let message = problems.to_string();
    for place in [
        "2: coordinator",
        "3: coordinator",
        "4: region",
        "5: data_dri",
        "6: token_file",
        "8: limits.checks",
        "10: metrics.listen",
    ] {
        let field = format!("{}:{place}: ", path.display());
        assert!(message.contains(&field), "{field} in\n{message}");
    }
    assert_eq!(problems.as_slice().len(), 7, "{message}");
}
