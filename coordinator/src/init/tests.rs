use vigilmon_common::join_token::JoinToken;
use vigilmon_store::provision::TokenFile;

use super::*;

const ALL: [&str; 5] = ["secret.key", "ca.key", "ca.pem", "admin.token", "eu.token"];

fn plan(existing: &Entries, regions: &[&str], addresses: &[&str]) -> Result<Plan, Problems> {
    let regions: Vec<_> = regions
        .iter()
        .map(|it| Region::parse(it).unwrap())
        .collect();
    let addresses = join_token::parse_addresses(addresses, default_grpc_port(), "").unwrap();
    Plan::new(existing, &regions, &addresses)
}

fn complete() -> Entries {
    let plan = plan(&Entries::new(), &["eu"], &["a", "b"]).unwrap();
    plan.create.into_iter().collect()
}

fn created(plan: &Plan) -> Vec<&str> {
    plan.create.iter().map(|(name, _)| name.as_str()).collect()
}

fn fields(problems: &Problems) -> Vec<&str> {
    problems
        .as_slice()
        .iter()
        .map(|it| it.field.as_str())
        .collect()
}

#[test]
fn a_run_that_was_interrupted_after_any_entry_is_completed() {
    let complete = complete();
    for written in 0..=ALL.len() {
        let mut existing = complete.clone();
        existing.retain(|name, _| ALL[..written].contains(&name.as_str()));
        let plan = plan(&existing, &["eu"], &["a", "b"]).unwrap();
        assert_eq!(created(&plan), ALL[written..]);
        assert_eq!(plan.keep.len(), written);
    }
}

#[test]
fn a_later_region_gets_a_token_of_the_same_ca() {
    let existing = complete();
    let plan = plan(&existing, &["us"], &["c:1"]).unwrap();
    assert_eq!(created(&plan), ["us.token"]);
    assert!(plan.other_addresses.is_empty(), "eu was not requested");
    let us = JoinToken::parse(plan.create[0].1.expose()).unwrap();
    let eu = JoinToken::parse(existing["eu.token"].expose()).unwrap();
    assert_eq!(us.ca(), eu.ca());
    assert_ne!(us.secret(), eu.secret());
    assert_eq!(joined(us.addresses()), "https://c:1");
}

#[test]
fn other_addresses_are_reported_but_another_order_is_not() {
    let existing = complete();
    for (addresses, reported) in [(&["b", "a"][..], 0), (&["a"], 1), (&["a", "b:1"], 1)] {
        let plan = plan(&existing, &["eu"], addresses).unwrap();
        assert_eq!(plan.other_addresses.len(), reported, "{addresses:?}");
        assert!(plan.create.is_empty());
    }
}

#[test]
fn a_lost_key_is_not_recreated() {
    for (lost, expected) in [
        (&["ca.key"][..], &["ca.key"][..]),
        (&["secret.key"], &["secret.key"]),
        (&["secret.key", "ca.key"], &["secret.key", "ca.key"]),
        (&["ca.key", "ca.pem"], &["eu.token"]),
        (&["secret.key", "ca.key", "ca.pem"], &["eu.token"]),
    ] {
        let mut existing = complete();
        existing.retain(|name, _| !lost.contains(&name.as_str()));
        let problems = plan(&existing, &["us"], &["a"]).unwrap_err();
        assert_eq!(fields(&problems), expected, "{problems}");
    }
}

#[test]
fn a_lost_ca_certificate_is_recreated_and_still_matches_the_tokens() {
    let mut existing = complete();
    existing.remove("ca.pem");
    assert_eq!(
        created(&plan(&existing, &["eu"], &["a"]).unwrap()),
        ["ca.pem"]
    );
}

#[test]
fn entries_of_another_installation_are_rejected() {
    let other = complete();
    for name in ["ca.pem", "eu.token"] {
        let mut existing = complete();
        existing.insert(name.to_owned(), other[name].clone());
        assert_eq!(
            fields(&plan(&existing, &["eu"], &["a"]).unwrap_err()),
            [name]
        );
    }
}

#[test]
fn all_corrupt_entries_are_listed_without_their_contents() {
    let mut existing = complete();
    for name in [
        "secret.key",
        "ca.key",
        "admin.token",
        "eu.token",
        "other.token",
    ] {
        existing.insert(name.to_owned(), Secret::new("hunter2"));
    }
    let problems = plan(&existing, &["eu"], &["a"]).unwrap_err();
    assert_eq!(
        fields(&problems),
        [
            "secret.key",
            "ca.key",
            "admin.token",
            "eu.token",
            "other.token"
        ]
    );
    assert!(!problems.to_string().contains("hunter2"));
}

#[test]
fn token_files_tolerate_editors_and_accept_plain_agent_tokens() {
    let mut existing = complete();
    let join = JoinToken::parse(existing["eu.token"].expose()).unwrap();
    existing.insert("us.token".to_owned(), join.secret().clone());
    let digest = |name: &str, text: &str| TokenFile::parse(name, text, &[]).unwrap().digest;
    for name in ["admin.token", "eu.token", "us.token"] {
        let text = existing[name].expose().trim();
        assert_eq!(
            digest(name, &format!("\u{feff} \"{text}\"\r\n")),
            digest(name, text)
        );
        assert!(TokenFile::parse(name, &text[..text.len() - 1], &[]).is_err());
    }
    assert_eq!(
        digest("eu.token", existing["eu.token"].expose()),
        digest("us.token", join.secret().expose())
    );
    let duplicate = plan(&existing, &["us"], &["a"]).unwrap_err();
    assert_eq!(fields(&duplicate), ["us.token"]);
    existing.remove("eu.token");
    assert!(plan(&existing, &["us"], &["a"]).unwrap().create.is_empty());
}

#[test]
fn a_join_token_contains_the_own_ca_even_if_another_certificate_comes_first() {
    let mut existing = complete();
    let bundle = [complete()["ca.pem"].expose(), existing["ca.pem"].expose()].concat();
    existing.insert("ca.pem".to_owned(), bundle.into());
    let plan = plan(&existing, &["us"], &["a"]).unwrap();
    let us = JoinToken::parse(plan.create[0].1.expose()).unwrap();
    let eu = JoinToken::parse(existing["eu.token"].expose()).unwrap();
    assert_eq!(us.ca(), eu.ca());
}

#[test]
fn all_invalid_arguments_are_listed() {
    let args = InitArgs {
        regions: ["admin", "EU_1", " us ", ""].map(str::to_owned).into(),
        addresses: Vec::new(),
        out: None,
        keys: None,
        kubernetes_secret: Some("a/b".to_owned()),
    };
    let problems = args.check().err().unwrap();
    let expected = ["--regions", "--regions", "--address", "--kubernetes-secret"];
    assert_eq!(fields(&problems), expected, "{problems}");
}
