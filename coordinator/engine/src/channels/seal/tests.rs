use vigilmon_common::address::AddressPolicy;
use vigilmon_store::secret::SecretKey;

use super::*;

const HOOK: &str = "https://hooks.example.com/a";
const LONG: &str = "0123456789abcdef";

fn checker() -> Checker {
    Checker {
        key: SecretKey::from_bytes(&[1; 32]),
        addresses: AddressPolicy::new(Vec::new()),
        mail: None,
    }
}

fn webhook(url: &str, template: &str, headers: &[(&str, &str)]) -> Kind {
    let header = |(name, value): &(&str, &str)| v1::Header {
        name: (*name).to_owned(),
        value: (*value).to_owned(),
    };
    Kind::Webhook(v1::WebhookChannel {
        url: url.to_owned(),
        secret: String::new(),
        template: template.to_owned(),
        headers: headers.iter().map(header).collect(),
    })
}

fn seal(input: &Kind, stored: Option<&ChannelKind>) -> Result<ChannelKind, String> {
    let mut problems = Problems::none();
    let sealed = checker().seal(InputSource::User, Some(input), stored, &mut problems);
    let sealed = problems.or(sealed).map_err(|it| it.to_string())?;
    Ok(sealed.unwrap().0)
}

/// A webhook that was stored without validation, and with its headers in plain text.
fn stored(url: &str, template: &str, headers: &[(&str, &str)]) -> ChannelKind {
    let encrypt = |text: &str| Sealed(checker().key.seal(text.as_bytes()));
    let header = |(name, value): &(&str, &str)| {
        ((*name).to_owned(), StoredValue::Plain((*value).to_owned()))
    };
    ChannelKind::Webhook {
        shown: "https://hooks.example.com/…".to_owned(),
        url: encrypt(url),
        secret: encrypt("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"),
        template: (!template.is_empty()).then(|| encrypt(template)),
        headers: headers.iter().map(header).collect(),
    }
}

/// The plaintext of each encrypted header, in the order of their names.
fn encrypted_headers(kind: &ChannelKind) -> Vec<String> {
    let ChannelKind::Webhook { headers, .. } = kind else {
        panic!("{kind:?}");
    };
    let decrypt = |it: &Sealed| String::clone(&checker().key.unseal_text(&it.0).unwrap());
    headers
        .values()
        .filter_map(secret_of)
        .map(decrypt)
        .collect()
}

#[test]
fn every_masked_header_of_a_new_webhook_is_encrypted() {
    let headers = [
        ("AccessKey", "a"),
        ("Accept", LONG),
        ("X-Env", "prod"),
        ("X-Verify", LONG),
    ];
    let kind = seal(&webhook(HOOK, "", &headers), None).unwrap();
    assert_eq!(encrypted_headers(&kind), ["a", LONG]);
}

#[test]
fn a_stored_plain_header_is_encrypted_only_when_the_settings_change() {
    let stored = stored(HOOK, "", &[("X-Env", "prod"), ("X-Verify", LONG)]);
    for value in [LONG, "keep", MASK] {
        let headers = [("X-Env", "prod"), ("X-Verify", value)];
        let unchanged = seal(&webhook(HOOK, "", &headers), Some(&stored));
        assert_eq!(unchanged.as_ref(), Ok(&stored), "{value}");
        for edit in [
            webhook("https://hooks.example.com/b", "", &headers),
            webhook(MASK, "{}", &headers),
            webhook(MASK, "", &headers[1..]),
        ] {
            let edited = seal(&edit, Some(&stored)).unwrap();
            assert_eq!(encrypted_headers(&edited), [LONG], "{value}");
            assert_eq!(seal(&edit, Some(&edited)), Ok(edited));
        }
    }
}

#[test]
fn only_a_visible_header_is_kept_when_the_host_changes() {
    let stored = stored(HOOK, "", &[("X-Env", "prod"), ("X-Verify", LONG)]);
    let moved = |name| webhook("https://example.org/", "", &[(name, "keep")]);
    let error = seal(&moved("X-Verify"), Some(&stored)).unwrap_err();
    assert!(error.contains("cannot be reused"), "{error}");
    assert!(seal(&moved("X-Env"), Some(&stored)).is_ok());
    let error = seal(&moved("X-Env"), None).unwrap_err();
    assert!(error.contains(NO_STORED_VALUE), "{error}");
}

#[test]
fn namespace_is_rejected_in_every_branch_of_a_new_template() {
    let with = |template: &str| seal(&webhook(HOOK, template, &[]), None);
    for template in [
        "{% set ns = namespace() %}{}",
        "{% if type == 'other' %}{% set ns = namespace(a=1) %}{% endif %}{}",
        "{% set namespace = namespace () %}{}",
        "{% set namespaces = namespace(all=[]) %}{}",
        "{% set create = namespace %}{}",
    ] {
        let error = with(template).unwrap_err();
        assert!(error.contains("`selectattr`"), "{template}: {error}");
    }
    for template in [
        r#"{"namespace(s)": {{ data.monitor.labels.namespace }} }"#,
        "{% if title %}{% set namespace = 'prod' %}{% endif %}{{ namespace is string }}",
    ] {
        assert_eq!(with(template).err(), None, "{template}");
    }
    // Validation renders a stored template for every event.
    let template = "{% set ns = namespace(count=1) %}{{ ns.count }}";
    let stored = stored(HOOK, template, &[]);
    for unchanged in [template, MASK] {
        let input = webhook(HOOK, unchanged, &[]);
        assert_eq!(seal(&input, Some(&stored)).as_ref(), Ok(&stored));
    }
}

#[test]
fn an_undo_restores_values_that_are_rejected_as_new_input() {
    let url = "https://me:p%E4ss@hooks.example.com/";
    let input = webhook(url, "{% set ns = namespace() %}{}", &[]);
    assert!(seal(&input, None).is_err());
    let mut problems = Problems::none();
    let sealed = checker().seal(InputSource::Undo, Some(&input), None, &mut problems);
    assert!(sealed.is_some() && problems.is_empty(), "{problems}");
}

#[test]
fn a_login_that_is_not_utf8_is_rejected_unless_the_url_is_unchanged() {
    for (login, part) in [("me:p%E4ss", "password"), ("m%E4:pass", "username")] {
        let url = format!("https://{login}@hooks.example.com/a");
        let input = webhook(&url, "", &[]);
        let error = seal(&input, None).unwrap_err();
        assert!(
            error.contains(&format!("the {part} in the URL is not valid UTF-8")),
            "{error}"
        );
        let stored = stored(&url, "", &[]);
        assert_eq!(seal(&input, Some(&stored)), Ok(stored));
    }
    let encoded = webhook("https://me:p%C3%A4ss%25E4@hooks.example.com/", "", &[]);
    assert_eq!(seal(&encoded, None).err(), None);
}

#[test]
fn an_unencoded_password_gets_one_error_unless_the_url_is_unchanged() {
    let ntfy = |url: &str| {
        Kind::Service(v1::ServiceChannel {
            name: "ntfy".to_owned(),
            settings: [(URL.to_owned(), url.to_owned())].into(),
        })
    };
    for (login, sign) in [
        ("me:hunter#2", '#'),
        ("me:hunter/2", '/'),
        ("me:hunter@?2", '?'),
        ("me@example.org:2024#hunter", '#'),
    ] {
        let url = format!("https://{login}@example.com/topic");
        for input in [webhook(&url, "", &[]), ntfy(&url)] {
            let error = seal(&input, None).unwrap_err();
            let cause = format!("ambiguous `@`, because it follows `{sign}`");
            assert!(
                error.contains(&cause) && !error.contains("hunter"),
                "{error}"
            );
            assert_eq!(error.lines().count(), 1, "{error}");
        }
    }
    let url = "https://hooks.example.com:5678/a@b";
    let (input, stored) = (webhook(url, "", &[]), stored(url, "", &[]));
    assert!(seal(&input, None).unwrap_err().contains("write `@` as %40"));
    assert_eq!(seal(&input, Some(&stored)).err(), None);
    for url in ["https://example.com/a@b/c", "https://example.com:81/@me"] {
        assert_eq!(seal(&webhook(url, "", &[]), None).err(), None, "{url}");
    }
}
