//! Tests of database URL parsing, with URLs as users paste them.

use std::assert_matches;

use proptest::prelude::*;

use super::*;

fn parse(text: &str) -> Result<DatabaseUrl, String> {
    DatabaseUrl::parse(text, "--store").map_err(|problems| problems.to_string())
}

#[test]
fn provider_urls_are_parsed() {
    for (input, expected) in [
        ("postgres://u:p@db/app", "db:5432/app"),
        (" 'PostgreSQL://u:p@db'\r\n", "db:5432/u"),
        (
            "postgres://u:p@a:1,[::1]:2,[::2],c/app?target_session_attrs=read-write",
            "a:1,[::1]:2,[::2]:5432,c:5432/app",
        ),
        (
            "postgresql://u:p@db/app?sslmode=Require&channel_binding=require&options=endpoint%3Da",
            "db:5432/app",
        ),
        ("postgres://db/app?user=u@server&password=p", "db:5432/app"),
        ("postgres://u:p@/app?host=a,b&port=1,2", "a:1,b:2/app"),
        (
            "postgres://u:p@/app?host=/cloudsql/a:b",
            "%2Fcloudsql%2Fa%3Ab:5432/app",
        ),
        (
            "postgres://u:%70@%2Frun%2Fpostgresql/app",
            "%2Frun%2Fpostgresql:5432/app",
        ),
    ] {
        let url = parse(input).unwrap();
        assert_eq!(url.to_string(), format!("postgres://{expected}"));
        assert_eq!(url.password.unwrap().expose(), "p", "{input}");
    }
}

#[test]
fn a_socket_directory_is_separated_from_its_port_and_displayed_as_a_valid_url() {
    for (input, host, port) in [
        ("%2Frun%2Fpostgresql:5433/db", "/run/postgresql", 5433),
        ("%2frun:/db?port=7", "/run", 7),
        ("%2Frun%3A5433/db", "/run:5433", 5432),
        ("%2Fcloudsql%2Fa:b:c/db", "/cloudsql/a:b:c", 5432),
        ("%2Fcloudsql%2Fa:b:c:7/db", "/cloudsql/a:b:c", 7),
        ("%2Fa%20%25%3F%40:7,db:8/db", "/a %?@", 7),
        ("/db?host=/run:1", "/run:1", 5432),
        (":5433/db?host=/run", "/run", 5433),
    ] {
        let url = parse(&format!("postgres://u@{input}")).unwrap();
        let displayed = parse(&url.to_string()).unwrap();
        for server in [&url.servers[0], &displayed.servers[0]] {
            assert_eq!((server.host.as_str(), server.port), (host, port), "{input}");
        }
    }
    assert!(
        parse("postgres://u@%2Frun:70000/db")
            .unwrap_err()
            .contains("port")
    );
}

#[test]
fn libpq_parameters_are_accepted_unless_they_cannot_be_honored() {
    let with = |query: &str| parse(&format!("postgres://u@localhost/db?{query}"));
    for query in [
        "sslnegotiation=postgres&gssencmode=disable&client_encoding=UTF8",
        "keepalives=1&keepalives_idle=30&keepalives_interval=5&keepalives_count=3",
        "tcp_user_timeout=1000",
    ] {
        assert_matches!(
            with(query).unwrap().servers[0].tls.requirement,
            Requirement::Prefer
        );
    }
    for query in ["ssl=true", "sslnegotiation=direct"] {
        assert_matches!(
            with(query).unwrap().servers[0].tls.requirement,
            Requirement::Require
        );
    }
    for (query, problem) in [
        ("gssencmode=require", "`require`"),
        ("client_encoding=latin1", "`latin1`"),
        ("ssl=true&sslmode=disable", "ssl=true conflicts"),
        (
            "sslnegotiation=direct&sslmode=prefer",
            "sslnegotiation=direct conflicts",
        ),
    ] {
        assert!(with(query).unwrap_err().contains(problem), "{query}");
    }
}

#[test]
fn without_sslmode_only_local_hosts_skip_verification() {
    for host in ["db.internal", "10.0.0.5", "localhost.example.org"] {
        assert_eq!(ssl_mode(None, host), "verify-full");
    }
    for host in ["localhost", "127.0.0.2", "::1"] {
        assert_eq!(ssl_mode(None, host), "prefer");
    }
}

#[test]
fn all_problems_are_reported_without_the_password() {
    let error =
        parse("postgres://u:hunter2@db:0/app?sslmode=on&pool=5&sslrootcert=none.pem").unwrap_err();
    for part in ["port", "`on`", "`pool`", "none.pem"] {
        assert!(error.contains(part), "{part}: {error}");
    }
    for invalid in [
        "mysql://u:hunter2@db/app",
        "postgres://db/app&password=hunter2",
        "postgres://db/app?sslrootcert=ca.pem;password=hunter2",
        "host=db password=hunter2",
        "postgres://u:hunter2/app",
        "postgres://u:hunter2.db:5432/app",
        "postgres://db/app?password=a&hunter2",
        "postgres://db/app?sslmode=require;password=hunter2",
    ] {
        assert!(
            !parse(invalid).unwrap_err().contains("hunter2"),
            "{invalid}"
        );
    }
}

proptest! {
    #[test]
    fn a_password_needs_no_escapes_and_is_never_shown(odd in "[@/?#:&=,ä \\[\\]]{0,8}") {
        let password = format!("hunter2{odd}hunter2");
        let url = parse(&format!("postgres://u:{password}@localhost/app?sslmode=disable")).unwrap();
        let shown = format!("{url} {url:?}");
        prop_assert!(!shown.contains("hunter2"));
        let read = url.password.unwrap();
        prop_assert_eq!(read.expose(), password);
    }
}
