use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

const SYNTAX: UrlSyntax = UrlSyntax {
    schemes: &[Scheme {
        name: "postgres",
        aliases: &["postgresql"],
        port: 5432,
        tls: false,
    }],
    example: "postgres://db",
    path: Some("database name"),
};

fn check(url: &str, password: Option<&str>) -> Result<ServerUrl, String> {
    let (mut problems, password) = (Problems::none(), password.map(Secret::new));
    let url = ServerUrl::check(&SYNTAX, Some(url), password.as_ref(), None, &mut problems);
    let url = problems.or(url).map_err(|problems| problems.to_string())?;
    Ok(url.unwrap())
}

#[test]
fn common_forms_are_normalized_and_lose_their_password() {
    #[rustfmt::skip] // one case per row
    let cases = [
        ("db", "postgres://db:5432", ""),
        ("postgres://db/shop?port=6432", "postgres://db:6432/shop", ""),
        ("postgres://db:1?password=pw&PORT=2", "postgres://db:2", "pw"),
        ("postgres://db/shop?port", "postgres://db:5432/shop?port", ""),
        ("postgres://db?port=1,2", "postgres://db:5432?port", ""),
        ("me:pw@db:6432/shop", "postgres://me@db:6432/shop", "pw"),
        ("\u{feff} \"PostgreSQL://me@DB/shop/\"\r\n", "postgres://me@db:5432/shop", ""),
        ("postgresql+psycopg://me:@db:/", "postgres://me@db:5432", ""),
        ("postgres://:pw@[2001:DB8::1]", "postgres://[2001:db8::1]:5432", "pw"),
        ("postgres://[::1]:6432/a%20b", "postgres://[::1]:6432/a%20b", ""),
        ("postgres://me%40corp:p%40ss%2Fw%25+@db", "postgres://me%40corp@db:5432", "p@ss/w%+"),
        ("postgres://me@corp:p@s:s/w?o#r d%@db/shop", "postgres://me%40corp@db:5432/shop", "p@s:s/w?o#r d%"),
        ("postgres://me:123/456@db", "postgres://me@db:5432", "123/456"),
        ("jdbc:postgresql://db/shop?user=me@corp&password=p@s#s'", "postgres://me%40corp@db:5432/shop", "p@s#s'"),
        ("postgres://me:old@db?password=n@w", "postgres://me@db:5432", "n@w"),
        ("postgres://me:pw@db/shop?a=x@y&sslpassword=s&a=2", "postgres://me@db:5432/shop?a&sslpassword", "pw"),
    ];
    for (input, canonical, password) in cases {
        let url = check(input, None).unwrap();
        assert_eq!(url.to_url(), canonical, "{input}");
        assert_eq!(url.password.expose(), password, "{input}");
        assert_eq!(check(canonical, Some(password)).unwrap(), url);
    }
}

#[test]
fn the_target_has_no_credentials_or_parameters() {
    let url = check("postgres://me:hunter2@db/shop?pool=5&x=1", None).unwrap();
    assert_eq!(url.to_string(), "postgres://db:5432/shop");
    assert!(!format!("{url:?}").contains("hunter2"));
    let warning = "the URL parameters `pool`, `x` are ignored; remove them";
    assert_eq!(url.warnings(), [warning]);
}

#[test]
fn a_separate_password_overrides_the_url_and_is_not_decoded() {
    for password in ["", " 100%41 "] {
        let url = check("postgres://me:%ff@db", Some(password)).unwrap();
        assert_eq!(url.password.expose(), password);
    }
    let error = check("db", Some("a\0b")).unwrap_err();
    assert!(error.starts_with("password: "), "{error}");
}

#[test]
fn an_empty_password_counts_as_specified() {
    for url in ["redis://:@db", "me:pw@db", "postgres://db?password="] {
        assert!(ServerUrl::contains_password(url), "{url}");
    }
    for url in ["", "postgres://me@db:5432", "postgres://db/a?user=b:c@d"] {
        assert!(!ServerUrl::contains_password(url), "{url}");
    }
}

#[test]
fn other_check_types_do_not_quote_an_unencoded_password() {
    let shown = crate::redact::url_like("postgres://me:hunter2?#@db/shop");
    assert!(!shown.contains("hunter2"), "{shown}");
}

#[test]
fn errors_give_the_cause_and_never_the_password() {
    for (input, expected) in [
        (" ", "the URL is missing"),
        ("mysql://me:hunter2@db", "does not support `mysql://`"),
        ("postgres+srv://db", "does not support `postgres+srv://`"),
        ("me:hunter2://x@db", "unsupported scheme"),
        ("postgres://me:hunter2@a:1,b:2/shop", "several hosts"),
        ("postgres://me:hunter2@/shop?host=/run/pg", "Unix sockets"),
        ("postgres://me:hunter2@%2Frun%2Fpg/shop", "Unix sockets"),
        ("unix:///run/pg?password=hunter2", "Unix sockets"),
        ("/run/pg", "Unix sockets"),
        ("postgres://me:hunter2@/shop", "no host"),
        ("postgres://me:hunter2/shop", "port is not a number"),
        ("postgres://db:0", "port is not a number"),
        ("postgres://2001:db8::1/shop", "in brackets"),
        ("host=db password=hunter2", "key=value connection strings"),
        ("mysql://me:hunter2@db", "use the `mysql` check type"),
        ("me:hunter2@tcp(db:3306)/shop", "invalid host"),
        ("postgres://db/shop;password=hunter2", "contains `=`"),
        ("postgres://db/shop?password=a&hunter2", "`&` in the URL"),
        ("postgres://me:a@hunter2?b=c@db", "`@` in the URL"),
        ("postgres://me:hunter2%ff@db", "write `%` as `%25`"),
        ("postgres://me:hunter2%00@db", "NUL"),
        ("postgres://me:hunter2@db\npostgres://b", "line break"),
    ] {
        let error = check(input, None).unwrap_err();
        assert!(error.contains(expected), "{input}: {error}");
        assert!(!error.contains("hunter2"), "{input}: {error}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 1024, ..ProptestConfig::default() })]

    #[test]
    fn any_text_is_rejected_or_has_a_stable_canonical_form(
        bytes in any::<Vec<u8>>(),
        text in "(postgres://)?[ab1é:@/?&=%#\\[\\] ]{0,16}",
    ) {
        for text in [String::from_utf8_lossy(&bytes).into_owned(), text] {
            if let Ok(url) = check(&text, None) {
                prop_assert_eq!(check(&url.to_url(), Some(url.password.expose())), Ok(url));
            }
        }
    }

    #[test]
    fn an_unencoded_password_stays_out_of_the_url(password in "[Z1:@/?&#\\[\\] ]{0,12}") {
        let url = check(&format!("postgres://me:{password}@db/shop?a=b"), None).unwrap();
        prop_assert_eq!(url.to_url(), "postgres://me@db:5432/shop?a");
        prop_assert_eq!(url.password.expose(), password);
    }
}
