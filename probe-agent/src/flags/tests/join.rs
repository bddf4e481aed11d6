//! Join tokens in the agent's settings.

use vigilmon_model::join_token::JoinToken;
use vigilmon_model::name::{Name, Region};
use vigilmon_model::problem::Problem;
use vigilmon_model::redact::Secret;
use vigilmon_runtime::tls;

use super::*;
use crate::link::Dialer;
use crate::tests::fake::{Fake, TOKEN};

const ADDRESS: &str = "https://a.example:8441";

fn join_token(address: &str, ca: Vec<u8>, name: Option<&str>) -> String {
    let join = JoinToken::new(
        vec![address.parse().unwrap()],
        Region::parse("eu-west").unwrap(),
        Secret::new(TOKEN),
        ca,
        name.map(|name| Name::parse(name).unwrap()),
    );
    join.unwrap().encode().expose().to_owned()
}

fn sample(name: Option<&str>) -> String {
    join_token(ADDRESS, vec![7; 400], name)
}

fn ca_of(fake: &Fake) -> Vec<u8> {
    tls::certificates(&fake.ca, "the test CA").unwrap()[0].to_vec()
}

#[track_caller]
fn only_problem(arguments: &[&str], environment: &Environment) -> Problem {
    let problems = parse(arguments).check(environment).unwrap_err();
    assert_eq!(problems.as_slice().len(), 1, "{problems}");
    problems.as_slice()[0].clone()
}

async fn connect(arguments: &[&str], join: &str) -> Result<(), String> {
    let plan = parse(arguments).check(&token(join)).unwrap();
    let endpoint = Dialer::new(&plan.options).unwrap().next();
    endpoint.open().await.map(drop)
}

#[test]
fn a_join_token_is_the_only_required_setting() {
    for (bound, name) in [(None, "probe-7"), (Some("eu-1"), "eu-1")] {
        let options = parse(&[]).check(&token(&sample(bound))).unwrap().options;
        assert_eq!(options.coordinators.as_slice(), [ADDRESS.parse().unwrap()]);
        assert_eq!(options.region.as_str(), "eu-west");
        assert_eq!(options.name.as_str(), name);
        assert_eq!(options.token.expose(), TOKEN);
    }
}

#[test]
fn the_sample_config_file_works_unchanged_with_a_wrapped_join_token() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("agent.toml");
    let shipped = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/config/agent.toml");
    std::fs::copy(shipped, &path).unwrap();
    let text = sample(Some("eu-1"));
    let wrapped = format!("\u{feff}{}\r\n{}\r\n", &text[..80], &text[80..]);
    std::fs::write(directory.path().join("agent.token"), wrapped).unwrap();
    let flags = parse(&[&format!("--config={}", path.display())]);
    let plan = flags.check(&Environment::default()).unwrap();
    assert_eq!(plan.options.token.expose(), TOKEN);
}

#[test]
fn a_missing_or_damaged_token_is_the_only_problem_and_is_not_shown() {
    let missing = only_problem(&[], &Environment::default());
    assert_eq!(
        missing.message,
        "a join token or an agent token is required"
    );
    let text = sample(None);
    for (damaged, cause) in [
        (text[..text.len() - 1].to_owned(), "truncated"),
        (text.replacen("BwcH", "BwcI", 1), "altered"),
        (text.replacen("vtj_", "vta_", 1), "altered"),
        (text[40..].to_owned(), "not a valid join token"),
    ] {
        let problem = only_problem(&[], &token(&damaged));
        assert!(problem.message.contains(cause), "{problem}");
        assert!(problem.remedy.contains("--join"), "{problem}");
        assert!(!problem.to_string().contains(&text[40..60]), "{problem}");
    }
}

#[test]
fn a_problem_with_a_token_file_gives_the_file_to_fix() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, &sample(None)[..100]).unwrap();
    let path = file.path().to_str().unwrap();
    for (path, expected) in [
        (path, format!("truncated in {path}")),
        (
            "/run/credentials/missing.service/agent.token",
            "LoadCredential=".to_owned(),
        ),
    ] {
        let problem = only_problem(&[&format!("--token-file={path}")], &Environment::default());
        assert!(problem.message.contains(&expected), "{problem}");
    }
}

#[test]
fn a_region_or_name_that_the_token_does_not_permit_is_a_configuration_error() {
    let environment = token(&sample(Some("eu-1")));
    let region = only_problem(&["--region=us-east"], &environment);
    assert!(region.message.contains("region eu-west, not us-east"));
    let name = only_problem(&["--name=eu-2"], &environment);
    assert!(name.message.contains("agent eu-1, not eu-2"));
    let same = parse(&["--region=eu-west", "--name=eu-1"]);
    assert!(same.check(&environment).is_ok());
    let unbound = parse(&["--name=eu-2"]).check(&token(&sample(None)));
    assert_eq!(unbound.unwrap().options.name.as_str(), "eu-2");
}

#[test]
fn a_token_in_the_wrong_setting_is_not_shown() {
    let text = sample(None);
    for flag in [
        "token-file",
        "coordinator",
        "region",
        "ca-file",
        "config",
        "data",
        "name",
    ] {
        let problem = only_problem(&[&format!("--{flag}={text}")], &token(&text));
        let shown = vigilmon_runtime::settings::settings_error("", &problem.into());
        assert!(!shown.contains(&text[4..24]), "{shown}");
    }
    let name = only_problem(&[&format!("--name=vta_{}", "0".repeat(32))], &token(&text));
    assert_eq!(name.message, "must not contain a token");
}

#[tokio::test]
async fn the_ca_of_a_join_token_is_trusted_at_an_address_that_is_not_in_the_certificate() {
    let fake = Fake::start_named(&["localhost"]).await;
    let address = format!("https://{}", fake.address);
    let join = join_token(&address, ca_of(&fake), None);
    assert_eq!(connect(&[], &join).await, Ok(()));
    let elsewhere = join_token("https://127.0.0.1:1", ca_of(&fake), None);
    let coordinator = format!("--coordinator={address}");
    assert_eq!(connect(&[&coordinator], &elsewhere).await, Ok(()));
}

#[tokio::test]
async fn a_proxy_that_terminates_tls_requires_ca_file_and_is_verified_by_its_host() {
    let coordinator = Fake::start().await;
    let proxy = Fake::start_named(&["127.0.0.1"]).await;
    let address = format!("https://{}", proxy.address);
    let join = join_token(&address, ca_of(&coordinator), None);
    let error = connect(&[], &join).await.unwrap_err();
    assert!(error.contains("the CA in the join token"), "{error}");
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, &proxy.ca).unwrap();
    let ca_file = format!("--ca-file={}", file.path().display());
    assert_eq!(connect(&[&ca_file], &join).await, Ok(()));
}

#[tokio::test]
async fn a_system_ca_token_ignores_its_own_ca_and_verifies_the_host() {
    let fake = Fake::start_named(&["localhost"]).await;
    let join = join_token(&format!("https://{}", fake.address), ca_of(&fake), None);
    let join = JoinToken::parse(&join)
        .unwrap()
        .with_system_ca(true)
        .encode();
    let options = parse(&[]).check(&token(join.expose())).unwrap().options;
    assert_eq!(options.ca, None);
    assert!(!options.coordinators.has_join_ca());

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, &fake.ca).unwrap();
    let ca_file = format!("--ca-file={}", file.path().display());
    let error = connect(&[&ca_file], join.expose()).await.unwrap_err();
    assert!(error.contains("is not valid for 127.0.0.1"), "{error}");
}
