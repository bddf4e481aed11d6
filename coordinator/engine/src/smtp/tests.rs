use vigilmon_common::redact::Secret;

use super::*;

fn smtp(url: &str) -> Smtp {
    Smtp::parse(&Secret::new(url), "Vigilmon <vigilmon@example.org>").unwrap()
}

fn parse_error(url: &str, from: &str) -> String {
    Smtp::parse(&Secret::new(url), from)
        .unwrap_err()
        .to_string()
}

#[test]
fn an_ehlo_name_is_a_host_name_or_a_bracketed_address() {
    for valid in [
        "mail.example.org",
        "mail",
        "[192.0.2.1]",
        "[IPv6:2001:db8::1]",
    ] {
        assert!(Hello::parse(valid).is_some(), "{valid}");
    }
    for invalid in [
        "",
        "a b",
        "a..b",
        "-a.example",
        "[mail]",
        "[2001:db8::1]",
        "192.0.2.1",
        "db_1.example",
        "a\r\nMAIL",
    ] {
        assert!(Hello::parse(invalid).is_none(), "{invalid}");
    }
}

#[test]
fn an_smtp_url_is_parsed_and_defaults_to_tls() {
    for (url, encryption) in [
        ("smtps://user:p%40ss@mail.example.org", Encryption::Wrapped),
        ("smtp://mail.example.org", Encryption::Required),
        ("smtp://mail.example.org?tls=required", Encryption::Required),
        (
            "smtp://mail.example.org:25?tls=opportunistic",
            Encryption::Opportunistic,
        ),
        ("smtp://[::1]:2525/?tls=none", Encryption::None),
    ] {
        assert_eq!(smtp(url).encryption(), encryption, "{url}");
    }
    let shown = format!("{:?}", smtp("smtps://user:hunter2@mail.example.org"));
    assert!(!shown.contains("hunter2"), "{shown}");
}

#[test]
fn invalid_smtp_settings_are_rejected_with_all_problems() {
    for (url, part) in [
        (
            "mail.example.org",
            "is not a valid URL; use smtp://mail.example.org",
        ),
        (
            "localhost:2525",
            "is not a valid URL; use smtp://localhost:2525",
        ),
        ("mail.example.org:465", "use smtps://mail.example.org:465"),
        ("smtp:mail.example.org", "use smtp://mail.example.org"),
        (
            "user:hunter2@mail.example.org",
            "use smtps://user:password@host",
        ),
        (
            "smtp://ana@example.org:hunter/2@mail.example.org",
            "contains `/` in the username or password; encode the username and password, using \
             %40 for @, %2F for /",
        ),
        ("smtp://ana:12/hunter2@mail.example.org", "contains `/`"),
        ("smtp://ana:12?hunter2@mail.example.org", "contains `?`"),
        ("smtp://ana:12#hunter2@mail.example.org", "contains `#`"),
        ("http://mail.example.org", "`http`"),
        ("smtp://", "has no host"),
        ("smtp://h?tls=maybe", "`tls=maybe`"),
        ("smtps://h?tls=none", "always uses TLS"),
        ("smtp://h?starttls=1", "`starttls`"),
        ("smtp://h/inbox", "`/inbox`"),
    ] {
        let error = parse_error(url, "vigilmon@example.org");
        assert!(error.starts_with("VIGILMON_SMTP_URL: "), "{url}: {error}");
        assert!(error.contains(part), "{url}: {error}");
        assert_eq!(error.matches("VIGILMON_SMTP_URL").count(), 1, "{error}");
        assert!(!error.contains("hunter"), "{url}: {error}");
    }
    let both = parse_error("smtp://u:hunter2@h?tls=maybe", "nobody");
    assert!(both.contains("VIGILMON_SMTP_FROM: `nobody`"), "{both}");
    assert!(
        both.contains("VIGILMON_SMTP_URL: ") && !both.contains("hunter2"),
        "{both}"
    );
    assert!(parse_error("smtp://h", "").contains("VIGILMON_SMTP_FROM: is not set"));
}

#[tokio::test]
async fn a_rejected_login_is_quoted_without_the_credentials() {
    let relay = testkit::Relay::start().await;
    // The quoted part of the reply ends within the longer one.
    for password in ["hunter2".to_owned(), "hunter2".repeat(40)] {
        let url = format!("smtp://ann:{password}@127.0.0.1:{}?tls=none", relay.port);
        assert_eq!(
            smtp(&url).reach().await.unwrap_err(),
            "the SMTP server returned 535 rejected AUTH PLAIN …; check the username and password in \
             the SMTP settings"
        );
    }
}
