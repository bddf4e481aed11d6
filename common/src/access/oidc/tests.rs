use serde_json::{Value, json};
use vigilmon_model::problem::Problems;
use vigilmon_model::time::Time;

use super::claims::{Expected, InvalidClaims, Profile};
use super::decision::{Decision, Purpose, Rejection, decide};
use super::discovery::{ClientAuth, Discovery, InvalidDiscovery};
use super::join::JoinRules;
use super::*;
use crate::account::{Account, Email, Identity};

const NOW: i64 = 1_800_000_000;

fn issuer() -> Issuer {
    Issuer::parse("https://id.example.org/realm").unwrap()
}

fn email(text: &str) -> Email {
    Email::parse(text).unwrap()
}

fn merged(mut base: Value, changes: Value) -> Value {
    for (name, value) in changes.as_object().unwrap() {
        base[name] = value.clone();
    }
    base
}

fn profile(changes: Value) -> Result<Profile, InvalidClaims> {
    let claims = json!({
        "iss": "https://id.example.org/realm", "aud": "vigilmon", "sub": "1", "nonce": "n",
        "exp": NOW + 300,
    });
    let expected = Expected {
        issuer: &issuer(),
        client_id: "vigilmon",
        nonce: "n",
    };
    Profile::from_id_token(&merged(claims, changes), expected, Time::from_secs(NOW))
}

fn discovery(changes: Value) -> Result<Discovery, InvalidDiscovery> {
    let document = json!({
        "issuer": "https://id.example.org/realm/",
        "authorization_endpoint": "https://id.example.org/auth",
        "token_endpoint": "https://tokens.example.org/token",
        "jwks_uri": "https://id.example.org/keys",
    });
    Discovery::parse(&merged(document, changes), &issuer())
}

fn rules(texts: &[&str]) -> Result<JoinRules, Problems> {
    let (mut rules, mut problems) = (JoinRules::default(), Problems::none());
    for text in texts {
        rules.add(text, "--oidc-join", &mut problems);
    }
    problems.or(rules)
}

fn account(address: &str, identity: Option<(&str, &str)>) -> Account {
    Account {
        email: email(address),
        password_hash: None,
        totp: None,
        identity: identity.map(|(issuer, subject)| Identity {
            issuer: issuer.to_owned(),
            subject: subject.to_owned(),
        }),
        email_verified: true,
        created_at: Time::EPOCH,
        version: 1,
    }
}

fn invitation(email: &Email) -> Purpose<'_> {
    Purpose::Invitation { email, secret: "s" }
}

#[test]
fn an_issuer_is_normalized_and_uses_https_except_on_loopback() {
    for text in [
        " https://ID.example.org:443/realm/\r\n",
        "https://id.example.org/realm/.well-known/openid-configuration",
    ] {
        assert_eq!(Issuer::parse(text), Ok(issuer()), "{text}");
    }
    for text in ["http://localhost:81", "http://127.0.0.2", "http://[::1]:81"] {
        assert_eq!(Issuer::parse(text).unwrap().as_str(), text);
    }
    for (text, error) in [
        ("id.example.org", InvalidIssuer::Malformed),
        ("ftp://id.example.org", InvalidIssuer::Malformed),
        ("http://10.0.0.1", InvalidIssuer::Insecure),
        ("http://localhost.example.org", InvalidIssuer::Insecure),
        ("https://:secret@id.example.org", InvalidIssuer::ExtraParts),
        ("https://id.example.org?a=b", InvalidIssuer::ExtraParts),
    ] {
        assert_eq!(Issuer::parse(text), Err(error), "{text}");
    }
    let google = Issuer::parse("https://accounts.google.com/").unwrap();
    assert!(google.matches("accounts.google.com"));
    assert!(!issuer().matches("id.example.org/realm"));
}

#[test]
fn a_discovery_document_must_match_the_issuer_and_use_https() {
    assert_eq!(discovery(json!({})).unwrap().userinfo_endpoint, None);
    let other = InvalidDiscovery::OtherIssuer("https://id.example.org".to_owned());
    for (changes, error) in [
        (json!({"issuer": "https://id.example.org"}), other),
        (
            json!({"jwks_uri": null}),
            InvalidDiscovery::Missing("jwks_uri"),
        ),
        (
            json!({"token_endpoint": "http://id.example.org/token"}),
            InvalidDiscovery::Insecure("token_endpoint"),
        ),
        (
            json!({"authorization_endpoint": "javascript:alert(1)"}),
            InvalidDiscovery::Insecure("authorization_endpoint"),
        ),
    ] {
        assert_eq!(discovery(changes), Err(error));
    }
    assert_eq!(
        Discovery::parse(&json!([]), &issuer()),
        Err(InvalidDiscovery::Missing("issuer"))
    );
}

#[test]
fn client_authentication_follows_the_discovery_document() {
    let methods = |listed: Value| {
        let changes = json!({"token_endpoint_auth_methods_supported": listed});
        discovery(changes).map(|it| it.client_auth)
    };
    let both = Ok(vec![ClientAuth::Basic, ClientAuth::Post]);
    assert_eq!(methods(json!(null)), both);
    assert_eq!(
        methods(json!(["client_secret_post", "client_secret_basic"])),
        both
    );
    assert_eq!(
        methods(json!(["none", "client_secret_post"])),
        Ok(vec![ClientAuth::Post])
    );
    assert_eq!(
        methods(json!(["private_key_jwt"])),
        Err(InvalidDiscovery::NoClientAuth)
    );
}

#[test]
fn an_id_token_must_be_for_this_issuer_client_time_and_sign_in() {
    for valid in [
        json!({"iss": "https://id.example.org/realm/"}),
        json!({"aud": ["api", "vigilmon"]}),
        json!({"aud": ["api", "vigilmon"], "azp": "vigilmon"}),
        json!({"exp": NOW - 59, "nbf": NOW + 60}),
        json!({"exp": 1_800_000_300.5}),
    ] {
        let identity = profile(valid).unwrap().identity;
        assert_eq!(identity.issuer, "https://id.example.org/realm");
    }
    for (changes, error) in [
        (
            json!({"iss": "https://id.example.org/other"}),
            InvalidClaims::Issuer,
        ),
        (json!({"iss": null}), InvalidClaims::Issuer),
        (json!({"aud": "api"}), InvalidClaims::Audience),
        (
            json!({"aud": [], "azp": "vigilmon"}),
            InvalidClaims::Audience,
        ),
        (
            json!({"aud": ["api", "vigilmon"], "azp": "api"}),
            InvalidClaims::Audience,
        ),
        (json!({"exp": NOW - 60}), InvalidClaims::Expired),
        (json!({"exp": null}), InvalidClaims::Expired),
        (json!({"nbf": NOW + 61}), InvalidClaims::NotYetValid),
        (json!({"nonce": "other"}), InvalidClaims::Nonce),
        (json!({"nonce": null}), InvalidClaims::Nonce),
        (json!({"sub": ""}), InvalidClaims::Subject),
        (json!({"sub": "x".repeat(256)}), InvalidClaims::Subject),
    ] {
        assert_eq!(profile(changes.clone()), Err(error), "{changes}");
    }
}

#[test]
fn verification_is_read_from_booleans_strings_and_the_entra_claim() {
    for (claims, verified) in [
        (json!({"email_verified": true}), Some(true)),
        (json!({"email_verified": "true"}), Some(true)),
        (json!({"xms_edov": "1"}), Some(true)),
        (json!({"email_verified": "false"}), Some(false)),
        (
            json!({"email_verified": false, "xms_edov": true}),
            Some(false),
        ),
        (json!({}), None),
    ] {
        assert_eq!(
            profile(claims.clone()).unwrap().email_verified,
            verified,
            "{claims}"
        );
    }
}

#[test]
fn userinfo_must_match_the_subject_and_never_verifies_another_address() {
    let partial = profile(json!({"email": "A@example.org"})).unwrap();
    assert!(partial.needs_userinfo());
    let with = |claims: Value| {
        let profile = partial.clone().with_userinfo(&claims);
        profile.map(|it| (it.email.unwrap(), it.email_verified))
    };
    assert_eq!(
        with(json!({"sub": "1", "email": "b@example.org", "email_verified": true})),
        Ok((email("b@example.org"), Some(true)))
    );
    assert_eq!(
        with(json!({"sub": "1", "email_verified": true})),
        Ok((email("a@example.org"), None))
    );
    assert_eq!(
        with(json!({"sub": "2"})),
        Err(InvalidClaims::UserinfoSubject)
    );
}

#[test]
fn join_rules_match_whole_domains_and_report_every_problem() {
    let valid = [
        " @Example.ORG = acme : Editor\r",
        "example.org=acme:editor",
        "example.org=default:viewer",
    ];
    let valid = rules(&valid).unwrap();
    assert_eq!(valid.roles_for(&email("a@EXAMPLE.org")).len(), 2);
    for other in [
        "a@sub.example.org",
        "a@notexample.org",
        "example.org@example.com",
    ] {
        assert!(valid.roles_for(&email(other)).is_empty(), "{other}");
    }
    let count = |texts: &[&str]| rules(texts).unwrap_err().as_slice().len();
    assert_eq!(count(&["*.example.org=a b:owner"]), 3);
    assert_eq!(
        count(&["example.org", "example.org=acme", "=acme:admin"]),
        3
    );
    assert_eq!(
        count(&["example.org=acme:admin", "example.org=acme:viewer"]),
        1
    );
}

#[test]
fn a_new_identity_joins_only_with_a_verified_address_that_has_no_account() {
    let rules = rules(&["example.org=acme:editor"]).unwrap();
    let taken = email("taken@example.org");
    let sign_in = |address: Option<&str>, verified: Option<bool>| {
        let profile = profile(json!({"email": address, "email_verified": verified})).unwrap();
        decide(Purpose::SignIn, &profile, None, &rules, |it| *it == taken)
    };
    let created = sign_in(Some("new@example.org"), Some(true));
    assert!(matches!(created, Ok(Decision::Create(_, roles)) if roles.len() == 1));
    for (address, verified, rejection) in [
        (None, Some(true), Rejection::NoEmail),
        (Some("new@example.com"), Some(true), Rejection::Unknown),
        (
            Some("new@example.org"),
            None,
            Rejection::Unverified(email("new@example.org")),
        ),
        (
            Some("taken@example.org"),
            Some(false),
            Rejection::Unverified(taken.clone()),
        ),
        (
            Some("Taken@example.org"),
            Some(true),
            Rejection::AccountExists(taken.clone()),
        ),
    ] {
        assert_eq!(sign_in(address, verified).err(), Some(rejection));
    }
}

#[test]
fn invitations_and_links_never_move_or_replace_an_identity() {
    let issuer = issuer();
    let profile = profile(json!({})).unwrap();
    let owner = account("owner@example.org", Some((issuer.as_str(), "1")));
    let other = account("other@example.org", Some((issuer.as_str(), "2")));
    let migrating = account("old@example.org", Some(("https://old.example.org", "1")));
    let (new, rules) = (email("new@example.org"), JoinRules::default());
    let run = |purpose, linked| decide(purpose, &profile, linked, &rules, |it| *it != new);
    assert!(matches!(
        run(invitation(&new), None),
        Ok(Decision::CreateInvited { .. })
    ));
    assert!(matches!(
        run(invitation(&owner.email), Some(&owner)),
        Ok(Decision::Accept { .. })
    ));
    assert!(matches!(
        run(Purpose::Link(&migrating), None),
        Ok(Decision::Link(_))
    ));
    for purpose in [Purpose::SignIn, Purpose::Link(&owner)] {
        assert!(matches!(
            run(purpose, Some(&owner)),
            Ok(Decision::SignIn(_))
        ));
    }
    let in_use = Rejection::IdentityInUse(owner.email.clone());
    let exists = Rejection::AccountExists(other.email.clone());
    for (purpose, linked, rejection) in [
        (Purpose::SignIn, None, Rejection::Unknown),
        (invitation(&other.email), None, exists),
        (invitation(&new), Some(&owner), in_use.clone()),
        (Purpose::Link(&migrating), Some(&owner), in_use),
        (Purpose::Link(&other), None, Rejection::AlreadyLinked),
    ] {
        assert_eq!(run(purpose, linked).err(), Some(rejection));
    }
}
