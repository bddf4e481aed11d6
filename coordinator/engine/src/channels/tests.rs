use super::*;

fn smtp(port: u16) -> Smtp {
    let url = format!("smtp://127.0.0.1:{port}?tls=none");
    Smtp::parse(
        &vigilmon_common::redact::Secret::new(url),
        "vigilmon@example.org",
    )
    .unwrap()
}

fn checker() -> Checker {
    Checker {
        key: SecretKey::from_bytes(&[1; 32]),
        addresses: AddressPolicy::new(Vec::new()),
        mail: Some(smtp(25)),
    }
}

fn error_text<T: std::fmt::Debug>(result: Result<T, Problems>) -> String {
    result.unwrap_err().to_string()
}

#[test]
fn a_displayed_webhook_url_omits_possible_secrets() {
    let (shown, sealed) = checker()
        .url(
            "webhook",
            "https://user:pw@hooks.example.com:8443/services/T0/B1?key=abc",
        )
        .unwrap();
    assert_eq!(shown, "https://hooks.example.com:8443/…");
    let opened = checker().key.unseal_text(&sealed.0).unwrap();
    assert!(opened.ends_with("/services/T0/B1?key=abc"));
    let (shown, _) = checker()
        .url("webhook", "http://hooks.example.com")
        .unwrap();
    assert_eq!(shown, "http://hooks.example.com/");
}

#[test]
fn invalid_webhook_urls_are_rejected_with_a_remedy() {
    for (url, part) in [
        ("", "is not a valid URL"),
        ("hooks.example.com/x", "is not a valid URL"),
        ("ftp://example.com/", "`ftp`"),
        ("file:///etc/passwd", "`file`"),
        ("http://127.0.0.1/x", "a loopback address"),
        ("http://localhost:9000/x", "a loopback address"),
        ("http://[::1]/x", "a loopback address"),
        ("http://10.1.2.3/x", "add 10.1.2.3/32"),
        ("http://169.254.169.254/latest", "metadata"),
    ] {
        let error = error_text(checker().url("webhook", url));
        assert!(error.starts_with("webhook.url: "), "{error}");
        assert!(error.contains(part), "{url}: {error}");
    }
    let long = format!("https://example.com/{}", "x".repeat(URL_MAX));
    assert!(error_text(checker().url("webhook", &long)).contains("at most 2048"));
}

#[test]
fn addresses_in_allowed_networks_are_accepted() {
    let local = Checker {
        addresses: AddressPolicy::local(),
        ..checker()
    };
    assert!(local.url("webhook", "http://127.0.0.1:9000/x").is_ok());
    assert!(local.url("webhook", "http://localhost:9000/x").is_ok());
    assert!(local.url("webhook", "http://169.254.169.254/").is_err());
}

#[test]
fn a_missing_signing_secret_is_generated() {
    let (sealed, generated) = checker().webhook_secret(None, [7; 32]).unwrap();
    let generated = generated.unwrap();
    assert!(check_secret(&generated).is_ok(), "{generated}");
    assert_eq!(*checker().key.unseal_text(&sealed.0).unwrap(), generated);
}

#[test]
fn an_invalid_signing_secret_is_rejected() {
    let good = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
    let (_, generated) = checker().webhook_secret(Some(good), [7; 32]).unwrap();
    assert_eq!(generated, None);
    for bad in [
        "",
        "whsec_",
        "whsec_abcd",
        "whsec_!!!!",
        "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw",
    ] {
        let error = error_text(checker().webhook_secret(Some(bad), [7; 32]));
        assert!(
            error.contains("whsec_ followed by 24 to 64 bytes in base64"),
            "{error}"
        );
        assert!(
            bad.len() < 8 || !error.contains(bad),
            "the message contains no secret"
        );
    }
}

#[test]
fn recipients_are_all_validated_and_deduplicated() {
    let to = |list: &[&str]| list.iter().map(|t| (*t).to_owned()).collect::<Vec<_>>();
    let kept = checker().email(&to(&["ops@example.com", " OPS@example.com "]));
    assert_eq!(kept.unwrap(), ["ops@example.com"]);
    let error = error_text(checker().email(&to(&["no", "a@b@c", "x@example.com\r\nBcc: y@z.org"])));
    assert_eq!(
        error
            .lines()
            .filter(|l| l.contains("is not a valid email"))
            .count(),
        3
    );
    assert!(error_text(checker().email(&[])).contains("specify 1 to 50"));
}

#[test]
fn email_without_an_smtp_server_is_rejected_with_the_ways_to_add_one() {
    let without = Checker {
        mail: None,
        ..checker()
    };
    let error = error_text(without.email(&["ops@example.com".to_owned()]));
    assert!(error.contains("under Settings"), "{error}");
    assert!(error.contains("VIGILMON_SMTP_URL"), "{error}");
}

#[test]
fn a_url_error_has_the_channel_type_in_its_field() {
    for kind in ["webhook", "slack", "discord"] {
        let error = error_text(checker().url(kind, "nowhere"));
        assert_eq!(
            error,
            format!("{kind}.url: is not a valid URL; use an http:// or https:// URL")
        );
    }
}

#[tokio::test]
async fn an_address_unsupported_by_the_smtp_server_is_rejected_with_cause_and_remedy() {
    let relay = crate::smtp::testkit::Relay::start().await;
    let checker = Checker {
        mail: Some(smtp(relay.port)),
        ..checker()
    };
    let task = tokio::task::spawn_blocking(move || {
        let kept =
            checker.email(&["Ops@Bücher.example", "ops@xn--bcher-kva.example"].map(str::to_owned));
        assert_eq!(kept.unwrap(), ["Ops@Bücher.example"]);
        error_text(checker.email(&["käthe@example.com".to_owned()]))
    });
    let error = task.await.unwrap();
    assert!(error.contains("does not support SMTPUTF8"), "{error}");
    assert!(error.contains("an ASCII address"), "{error}");
}

#[test]
fn a_url_without_a_scheme_is_rejected_with_a_remedy() {
    for url in [
        "hooks.example.com/x",
        "hooks.example.com:9000/x",
        "localhost:9000/x",
    ] {
        let error = error_text(checker().url("webhook", url));
        let expected = "webhook.url: is not a valid URL; prefix it with https://, or with http:// if \
            the server has no TLS";
        assert_eq!(error, expected, "{url}");
    }
}

#[test]
fn pasted_recipients_are_stored_as_plain_addresses() {
    let pasted = "Ana <ana@example.com>; mailto:bob@example.com".to_owned();
    let kept = checker().email(&[pasted]).unwrap();
    assert_eq!(kept, ["ana@example.com", "bob@example.com"]);
}
