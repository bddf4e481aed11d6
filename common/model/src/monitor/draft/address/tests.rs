use super::*;
use crate::monitor::{
    DnsDraft, HttpDraft, Kind, MailDraft, MailTls, MqttDraft, PingDraft, RedisDraft, SqlDraft,
    SqlProtocol, SshDraft, TcpDraft,
};

#[rustfmt::skip] // one check type per row
fn draft(check_type: &str, text: &str) -> KindDraft {
    let text = Some(text.to_owned());
    match check_type {
        "postgres" => SqlDraft { url: text, ..SqlDraft::default() }.into(),
        "mysql" => SqlDraft { url: text, protocol: SqlProtocol::Mysql, ..SqlDraft::default() }.into(),
        "redis" => RedisDraft { url: text, ..RedisDraft::default() }.into(),
        "mqtt" => MqttDraft { url: text, ..MqttDraft::default() }.into(),
        "http" => HttpDraft { url: text, ..HttpDraft::default() }.into(),
        "smtp" => MailDraft { address: text, ..MailDraft::default() }.into(),
        "ssh" => SshDraft { address: text, ..SshDraft::default() }.into(),
        "dns" => DnsDraft { name: text, ..DnsDraft::default() }.into(),
        "ping" => PingDraft { host: text, ..PingDraft::default() }.into(),
        _ => TcpDraft { address: text, ..TcpDraft::default() }.into(),
    }
}

fn validate(check_type: &str, text: &str) -> Result<Kind, String> {
    let draft = draft(check_type, text);
    let checked = check(&draft).and_then(|()| draft.check(None));
    checked.map_err(|problems| problems.to_string())
}

#[test]
fn a_url_that_requests_tls_is_stored_in_the_form_that_every_agent_honors() {
    #[rustfmt::skip] // one case per row
    let cases = [
        ("postgres", "db?ssl=true", "db?sslmode=require"),
        ("postgres", "db?SSL=Require", "db?sslmode=require"),
        ("postgres", "db?sslmode=no-verify", "db?sslmode=require"),
        ("postgres", "db?sslmode=verify-ca&ssl=1", "db?sslmode=verify-ca"),
        ("postgres", "db?sslaccept=strict&sslmode=require", "db?sslmode=verify-full"),
        ("postgres", "db?ssl=false", "db?sslmode=disable"),
        ("postgres", "postgres+ssl://db", "db?sslmode=require"),
        ("mysql", "db?tls=true", "db?sslmode=verify-full"),
        ("mysql", "db?tls=skip-verify", "db?sslmode=require"),
        ("mysql", "db?tls=preferred", "db"),
        ("mysql", "db?ssl={\"rejectUnauthorized\":true}", "db?sslmode=verify-full"),
        ("mysql", "jdbc:mysql://db?useSSL=true&verifyServerCertificate=true", "db?sslmode=verify-ca"),
        ("redis", "redis://db?ssl=True", "rediss://db"),
        ("redis", "redis+tls://db", "rediss://db"),
        ("redis", "redis://db?ssl=false", "redis://db"),
        ("mqtt", "mqtt://db?ssl=true", "mqtts://db:8883"),
        ("tcp", "redis://db?ssl=true", "tls://db:6379"),
    ];
    for (check_type, input, stored) in cases {
        let expected = validate(check_type, stored).unwrap();
        assert_eq!(validate(check_type, input), Ok(expected), "{input}");
    }
}

#[test]
fn a_mail_address_selects_starttls_or_implicit_tls() {
    for (input, port, tls) in [
        ("STARTTLS://mx:587", 587, MailTls::StartTls),
        ("smtp+tls://mx:2525", 2525, MailTls::StartTls),
        ("smtp+tls://mx:465", 465, MailTls::Implicit),
        ("smtp+ssl://mx", 465, MailTls::Implicit),
        ("smtps://mx", 465, MailTls::Implicit),
        ("tls://mx:1", 1, MailTls::Implicit),
        ("smtp://mx?secure=true", 465, MailTls::Implicit),
        ("smtp://mx:587?ssl=true", 587, MailTls::StartTls),
        ("smtp://mx:1?requireTLS=true", 1, MailTls::StartTls),
        ("smtp://mx?tls=none", 25, MailTls::None),
    ] {
        let kind = validate("smtp", input).unwrap();
        assert_eq!(kind.warnings(), [""; 0], "{input}");
        let Kind::Mail(spec) = kind else {
            panic!("{input}");
        };
        assert_eq!((spec.address.port(), spec.tls), (port, tls), "{input}");
    }
}

#[test]
fn unused_parts_cause_a_warning_without_their_values() {
    #[rustfmt::skip] // one case per row
    let cases = [
        ("smtp", "smtp://me:hunter2@mx:25", "ignores the login of"),
        ("smtp", "smtp://mx/a?from=hunter2@b#c", "the path, the parameter `from` and the fragment"),
        ("smtp", "smtps://mx?secure=false", "the parameter `secure`"),
        ("smtp", "imap://mx", "consider the `imap` check type"),
        ("redis", "redis+cluster://db", "suffix"),
        ("postgres", "db?port=1&host=hunter2", "`host` is ignored; move its value into the address"),
        ("postgres", "db?dbname=hunter2&a=1", "`a` is ignored; remove it"),
        ("redis", "redis://db?db=99", "`db` is ignored; move its value"),
        ("ssh", "git@host:22", "the login"),
        ("ping", "https://host", "the scheme"),
        ("tcp", "postgres://db?sslmode=require", "does not use TLS; consider the `postgres`"),
        ("redis", "redis://db?tls=preferred", "rediss://"),
    ];
    for (check_type, input, expected) in cases {
        let warnings = validate(check_type, input).unwrap().warnings().concat();
        assert!(warnings.contains(expected), "{input}: {warnings}");
        assert!(!warnings.contains("hunter2"), "{input}: {warnings}");
    }
}

#[test]
fn an_address_that_would_be_misread_is_rejected_without_quoting_it() {
    #[rustfmt::skip] // one case per row
    let cases = [
        ("postgres", "Host=db;Username=me;Password=P@hunter2", "key=value"),
        ("postgres", "host = db password = 'a:b@hunter2'", "key=value"),
        ("postgres", "db?user=me;password=hunter2", "key=value"),
        ("mysql", "jdbc:mysql://db:3306/shop;Pwd=P@hunter2", "key=value"),
        ("redis", "cache:6379,password=P@hunter2", "key=value"),
        ("tcp", "Server=db;Password=hunter2", "key=value"),
        ("smtp", "smtp://me:123/hunter2@mx:25", "ambiguous"),
        ("smtp", "smtp://me:hunter2", "not a valid port"),
        ("tcp", "me:hunter2", "not a valid port"),
        ("tcp", "redis://:P@hunter2#1@cache", "ambiguous"),
        ("dns", "example.com @ns1.example.net", "--server"),
        ("postgres", "db?application_name=hunter2;sslmode=require", "with `&`"),
        ("postgres", "db?connect_timeout=5?sslmode=require", "with `&`"),
        ("mysql", "mysql://db/?charset=utf8;ssl=true", "with `&`"),
        ("redis", "redis://db?a=1,ssl=true", "with `&`"),
        ("smtp", "smtp://mx?a=1;starttls=true", "with `&`"),
        ("postgres", "DATABASE_URL=postgres://me:hunter2@db", "`DATABASE_URL=`"),
        ("http", "http://admin:2024#hunter2@127.0.0.1:47154/", "percent-encode"),
        ("tcp", "starttls://mx:587", "--smtp"),
        ("postgres", "db?ssl=true&sslmode=disable", "requires and disables"),
        ("redis", "rediss://db?ssl=false", "requires and disables"),
    ];
    for (check_type, input, expected) in cases {
        let error = validate(check_type, input).unwrap_err();
        assert!(error.contains(expected), "{input}: {error}");
        assert!(!error.contains("hunter2"), "{input}: {error}");
    }
}

#[test]
fn stored_urls_and_passwords_with_an_equals_sign_remain_valid() {
    for url in [
        "postgres://Host%3Ddb%3BPassword%3DP@ssw0rd:5432",
        "postgres://db:5432?sslmode=disable&ssl",
        "postgres://me:a;b=c==@db",
        "postgres://db/shop?user=me&password=a@b",
    ] {
        assert!(validate("postgres", url).is_ok(), "{url}");
    }
}
