use super::*;

const SERVER: &str = "smtps://me%40example.org:p%25ss%20%2F@mail.example.org";

fn key() -> SecretKey {
    SecretKey::from_bytes(&[7; 32])
}

fn configured() -> Configured {
    Configured {
        public_url: None,
        default_url: Url::parse("http://localhost:8440").unwrap(),
        smtp: None,
        smtp_hello: None,
        smtp_authorities: CaCertificates::default(),
        allow_net: None,
        private_by_default: false,
        sign_up: None,
    }
}

fn smtp(url: &str) -> Edit {
    Edit {
        smtp_url: Some(Secret::new(url)),
        smtp_from: Some("Vigilmon <alerts@example.org>".to_owned()),
        ..Edit::default()
    }
}

fn everything() -> Edit {
    Edit {
        public_url: Some(" http://nas.lan:8440 ".to_owned()),
        private_networks: Some(true),
        sign_up: Some(true),
        ..smtp(SERVER)
    }
}

fn stored() -> StoredSettings {
    let revised = configured().revise(&StoredSettings::default(), &everything(), &key());
    revised.unwrap().settings
}

fn rejected(configured: &Configured, edit: &Edit) -> Vec<String> {
    let problems = configured.revise(&stored(), edit, &key()).unwrap_err();
    let fields = problems.as_slice().iter().map(|it| it.field.clone());
    fields.collect()
}

#[test]
fn stored_values_apply_and_the_password_is_never_shown() {
    let revised = configured().revise(&StoredSettings::default(), &everything(), &key());
    let Revision { settings, detail } = revised.unwrap();
    assert_eq!(
        detail,
        "public_url: http://localhost:8440 → http://nas.lan:8440; \
         smtp_url: none → smtps://me%40example.org@mail.example.org:465; \
         smtp_from: none → Vigilmon <alerts@example.org>; \
         private_networks: false → true; sign_up: false → true"
    );
    let effective = configured().resolve(&settings, &key());
    assert_eq!(effective.smtp.unwrap().password(), "p%ss /");
    let allows = |ip: &str| effective.addresses.check(ip.parse().unwrap()).is_ok();
    assert!(allows("192.168.1.2") && allows("127.0.0.1") && allows("fd12::1"));
    for denied in ["169.254.1.1", "169.254.169.254", "fe80::1", "fd00:ec2::254"] {
        assert!(!allows(denied), "{denied}");
    }
}

#[test]
fn the_password_is_kept_only_for_the_same_server_and_user() {
    let stored = stored();
    let same = smtp("smtps://me%40example.org@mail.example.org:465");
    let revised = configured().revise(&stored, &same, &key()).unwrap();
    assert_eq!((revised.settings, revised.detail.as_str()), (stored, ""));
    for other in [
        "smtps://me%40example.org@evil.example",
        "smtps://me%40example.org@mail.example.org:2465",
        "smtp://me%40example.org@mail.example.org:465?tls=none",
        "smtps://you@mail.example.org",
    ] {
        assert_eq!(rejected(&configured(), &smtp(other)), ["smtp_url"]);
    }
}

#[test]
fn flags_override_and_lock_stored_values() {
    let configured = Configured {
        public_url: Url::parse("https://example.org/status/").ok(),
        smtp: Smtp::parse(&Secret::new("smtp://relay"), "a@example.org").ok(),
        allow_net: Some(AddressPolicy::new(vec!["10.1.0.0/16".parse().unwrap()])),
        sign_up: Some(false),
        ..configured()
    };
    let effective = configured.resolve(&stored(), &key());
    assert_eq!(effective.link_base(), "https://example.org/status");
    assert_eq!(effective.smtp_text().0, "smtp://relay:587?tls=required");
    assert_eq!(effective.addresses.allowed().len(), 1);
    assert!(!effective.sign_up);
    let edit = Edit {
        private_networks: Some(false),
        ..everything()
    };
    let locked: Vec<_> = configured.locked().map(|(field, _)| field).collect();
    assert_eq!(rejected(&configured, &edit), locked);
    let repeated = Edit {
        public_url: Some(effective.link_base().to_owned()),
        sign_up: Some(false),
        ..Edit::default()
    };
    assert!(configured.revise(&stored(), &repeated, &key()).is_ok());
}

#[test]
fn all_problems_are_listed_and_sign_up_needs_a_server() {
    let invalid = Edit {
        public_url: Some("nas".to_owned()),
        smtp_from: Some("me".to_owned()),
        ..smtp("mail.example.org")
    };
    let fields = rejected(&configured(), &invalid);
    assert_eq!(fields, ["public_url", "smtp_from", "smtp_url"]);
    assert_eq!(rejected(&configured(), &smtp("")), ["sign_up"]);
}

#[test]
fn allowing_one_network_does_not_restore_a_disabled_default() {
    let configured = Configured {
        allow_net: Some(AddressPolicy::new(vec!["10.1.0.0/16".parse().unwrap()])),
        private_by_default: true,
        ..configured()
    };
    let stored = StoredSettings {
        private_networks: Some(false),
        ..StoredSettings::default()
    };
    let addresses = configured.resolve(&stored, &key()).addresses;
    assert_eq!(Some(addresses), configured.allow_net);
}

#[test]
fn a_password_that_grows_when_it_is_encoded_is_kept() {
    let password = "!".repeat(1000);
    let edit = smtp(&format!("smtps://me:{password}@mail.example.org"));
    let revised = configured().revise(&stored(), &edit, &key()).unwrap();
    let effective = configured().resolve(&revised.settings, &key());
    assert_eq!(effective.smtp.unwrap().password(), password);
}

#[test]
fn a_server_that_cannot_be_decrypted_is_ignored_and_can_be_removed() {
    let other_key = SecretKey::from_bytes(&[8; 32]);
    let removed = configured().revise(&stored(), &smtp(""), &other_key);
    assert_eq!(removed.unwrap().settings.smtp, None);
    let effective = configured().resolve(&stored(), &other_key);
    assert!(effective.smtp.is_none() && !effective.sign_up);
    assert_eq!(effective.link_base(), "http://nas.lan:8440");
}
