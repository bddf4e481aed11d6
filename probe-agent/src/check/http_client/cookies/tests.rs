use http::HeaderValue;

use super::*;

const NOW: Time = Time::from_secs(1_800_000_000);

fn url(text: &str) -> Url {
    Url::parse(text).unwrap()
}

fn set(cookies: &mut Cookies, at: &str, lines: &[&str]) {
    let mut headers = HeaderMap::new();
    for line in lines {
        headers.append(SET_COOKIE, HeaderValue::from_str(line).unwrap());
    }
    cookies.store(&url(at), &headers, NOW);
}

/// The `Cookie` header sent to `to` after `https://a.example/shop/cart` set the cookies in `lines`.
fn sent(lines: &[&str], to: &str) -> String {
    let mut cookies = Cookies::default();
    set(&mut cookies, "https://a.example/shop/cart", lines);
    header(&cookies, to)
}

fn header(cookies: &Cookies, to: &str) -> String {
    String::from_utf8(cookies.header(&url(to), None).unwrap_or_default()).unwrap()
}

#[test]
fn domain_and_secure_select_the_recipients_of_a_cookie() {
    let www = "https://www.a.example";
    #[rustfmt::skip] // one case per row
    let cases = [
        (www, "", "http://WWW.a.example:81", true),
        (www, "", "https://x.www.a.example", false),
        (www, "", "https://a.example", false),
        (www, "Domain=", "https://www.a.example:81", true),
        (www, "Domain=.", "https://www.a.example:81", true),
        (www, "Domain=a.example", "https://a.example", true),
        (www, "domain = .A.Example", "http://x.y.a.example:81", true),
        (www, "Domain=b.example; Domain=a.example", "https://a.example", true),
        (www, "Domain=a.example", "https://nota.example", false),
        (www, "Domain=b.example", "https://b.example", false),
        (www, "Domain=id.a.example", "https://id.a.example", false),
        (www, "Domain=example", "https://b.example", false),
        (www, "Secure", "https://www.a.example:81", true),
        (www, "Secure", "http://www.a.example", false),
        (www, "Domain=a.example; secure=1", "http://a.example", false),
        ("https://a.example.", "Domain=example.", "https://b.example.", false),
        ("http://localhost", "Domain=localhost", "http://localhost:81", true),
        ("http://localhost", "Domain=localhost", "http://a.localhost", false),
        ("http://192.0.2.1", "Domain=192.0.2.1", "http://192.0.2.1:81", true),
        ("http://192.0.2.1", "Domain=0.2.1", "http://10.0.2.1", false),
        ("http://[2001:db8::1]", "", "http://[2001:db8::1]:81", true),
        ("http://[2001:db8::1]", "", "http://[2001:db8::2]", false),
    ];
    for (from, attributes, to, is_sent) in cases {
        for mut cookies in [Cookies::default(), Cookies::strict()] {
            set(&mut cookies, from, &[&format!("a=1; {attributes}")]);
            let expected = if is_sent { "a=1" } else { "" };
            assert_eq!(header(&cookies, to), expected, "{from} {attributes} {to}");
        }
    }
}

#[test]
fn only_the_default_jar_returns_every_cookie_to_its_origin() {
    let backend = "http://192.0.2.1:8000";
    let lines = [
        "a=1; Domain=a.example",
        "b=1; Secure",
        "a=2; Domain=a.example",
    ];
    let (mut lenient, mut strict) = (Cookies::default(), Cookies::strict());
    set(&mut lenient, backend, &lines);
    set(&mut strict, backend, &lines);
    assert_eq!(header(&lenient, backend), "a=2; b=1");
    assert_eq!(header(&lenient, "https://192.0.2.1"), "a=2; b=1");
    assert_eq!(header(&lenient, "http://192.0.2.1:8001"), "");
    assert_eq!(header(&strict, backend), "");
}

#[test]
fn cookies_are_ordered_by_path_length_and_then_by_creation() {
    let lines = [
        "s=root; Path=/",
        "t=1; Path=/",
        "s=app; Path=/app",
        "s=new; Path=/",
    ];
    assert_eq!(sent(&lines, "https://a.example/app/x"), "s=app; s=new; t=1");
}

#[test]
fn a_cookie_expires_during_a_check() {
    let (mut cookies, site) = (Cookies::strict(), "https://a.example/");
    set(&mut cookies, site, &["a=1; Max-Age=2", "b=1; Max-Age=3"]);
    cookies.store(&url(site), &HeaderMap::new(), NOW.moved(2000));
    assert_eq!(header(&cookies, site), "b=1");
}

#[test]
fn a_cookie_is_sent_only_under_its_path() {
    for (line, to, is_sent) in [
        ("a=1; path=/shop", "/shop", true),
        ("a=1; path=/shop", "/shop/x", true),
        ("a=1; path=/shop", "/shopping", false),
        ("a=1; path=/shop/", "/shop/x", true),
        ("a=1", "/shop/till", true),
        ("a=1", "/", false),
        ("a=1; path=nonsense", "/shop/till", true),
    ] {
        let sent = sent(&[line], &format!("https://a.example{to}"));
        assert_eq!(sent, if is_sent { "a=1" } else { "" }, "{line} {to}");
    }
}

#[test]
fn an_expired_cookie_is_removed() {
    for (attributes, is_kept) in [
        ("; Max-Age=60", true),
        ("; Max-Age=0", false),
        ("; Max-Age=-1", false),
        ("; Expires=Thu, 01 Jan 1970 00:00:00 GMT", false),
        ("; Expires=Thu, 01-Jan-1970 00:00:01 GMT", false),
        ("; Expires=Fri, 01 Jan 2100 00:00:00 GMT", true),
        ("; Expires=Thu, 01 Jan 1970 00:00:00 GMT; Max-Age=9", true),
        ("; Expires=tomorrow", true),
        ("; Expires=Mon, 01-Jan-70 00:00:01 UTC", false),
        ("; Expires=Wed, 31 Dec 1969 23:59:59 +0000", false),
        ("; Expires=Sunday November 6 8:49:37 1994", false),
        ("; Expires=01-Jan-69 00:00:00", true),
        ("; Expires=31 Feb 2001 00:00:00", true),
        (
            "; Expires=1 Jan 2001 0:0:0; Expires=31 Dec 9999 23:59:59",
            true,
        ),
        (
            "; Max-Age=99999999999999999999; Expires=1 Jan 2001 0:0:0",
            true,
        ),
        ("; Max-Age=soon; Expires=1 Jan 2001 0:0:0", false),
    ] {
        let lines = ["a=1; Path=/", &format!("a=2; Path=/{attributes}")];
        let expected = if is_kept { "a=2" } else { "" };
        assert_eq!(sent(&lines, "https://a.example/"), expected, "{attributes}");
    }
}

#[test]
fn configured_cookies_take_precedence_over_stored_ones() {
    let mut cookies = Cookies::default();
    set(&mut cookies, "https://a.example/", &["a=2", "seen=1"]);
    let header = |configured: &[u8]| cookies.header(&url("https://a.example/"), Some(configured));
    assert_eq!(header(b"b=3; a=1").unwrap(), b"b=3; a=1; seen=1");
    assert_eq!(header(b"seen=0;a=1"), None);
}

#[test]
fn the_cookie_jar_is_bounded() {
    let mut cookies = Cookies::default();
    for n in 0..1000 {
        let line = format!("n{n}=1; Path=/");
        set(&mut cookies, "https://a.example/", &[&line]);
    }
    let long = format!("long={}", "x".repeat(COOKIE_MAX));
    set(
        &mut cookies,
        "https://a.example/",
        &[&long, "none", "=1", ""],
    );
    let header = cookies.header(&url("https://a.example/"), None).unwrap();
    let header = String::from_utf8(header).unwrap();
    assert_eq!(header.split("; ").count(), COOKIES_MAX);
    assert!(header.ends_with("n999=1"), "{header}");
}

#[test]
fn a_cookie_follows_an_upgrade_to_https_and_can_be_replaced_there() {
    let mut cookies = Cookies::default();
    set(&mut cookies, "http://a.example/", &["a=1", "b=1"]);
    set(&mut cookies, "https://a.example/", &["b=2"]);
    let to = |to| cookies.header(&url(to), None).unwrap_or_default();
    assert_eq!(to("https://a.example/"), b"a=1; b=2");
    assert_eq!(to("http://a.example/"), b"a=1; b=2");
    assert_eq!(to("https://b.example/"), b"");
}

#[test]
fn only_a_recipient_of_a_cookie_can_replace_or_delete_it() {
    let (www, api) = ("https://www.a.example/", "https://api.a.example/");
    let other = "https://nota.example/";
    for mut cookies in [Cookies::default(), Cookies::strict()] {
        let lines = ["host=1", "shared=1; Domain=.A.example", "gone=1"];
        set(&mut cookies, www, &lines);
        set(&mut cookies, api, &["shared=2; Domain=a.example", "host=2"]);
        set(
            &mut cookies,
            other,
            &["shared=; Domain=a.example; Max-Age=0"],
        );
        set(
            &mut cookies,
            www,
            &["host=; Domain=www.a.example; Max-Age=0"],
        );
        set(
            &mut cookies,
            "https://www.a.example:81",
            &["gone=; Max-Age=0"],
        );
        assert_eq!(header(&cookies, www), "host=1; shared=2");
        assert_eq!(cookies.value("host", &url(www)).unwrap(), "1");
        assert_eq!(cookies.value("host", &url(other)).unwrap(), "2");
    }
}

/// Each line of `input` is a `Set-Cookie` header.
fn assert_jar_is_limited_and_secure(input: &[u8]) {
    let origin = url("https://example.com/");
    let jar_with = |suffix: &[u8]| {
        let lines = input.split(|it| *it == b'\n');
        let values = lines.filter_map(|it| HeaderValue::from_bytes(&[it, suffix].concat()).ok());
        let mut jar = Cookies::strict();
        jar.store(&origin, &values.map(|it| (SET_COOKIE, it)).collect(), NOW);
        jar
    };
    let jar = jar_with(b"");
    assert!(jar.pairs().count() <= COOKIES_MAX);
    assert!(
        jar.pairs()
            .all(|(name, value)| name.len() + value.len() <= COOKIE_MAX)
    );
    HeaderValue::from_bytes(&jar.header(&origin, None).unwrap_or_default()).unwrap();
    assert_eq!(
        jar_with(b"; Secure").header(&url("http://example.com/"), None),
        None
    );
}

#[cfg(fuzz_target = "cookies")]
libfuzzer_sys::fuzz_target!(|input: &[u8]| assert_jar_is_limited_and_secure(input));

#[test]
fn a_full_jar_with_unclosed_quotes_sends_no_secure_cookie_over_http() {
    let lines: Vec<_> = (0..90)
        .map(|n| format!("c{n}=\"{}", "ä".repeat(n * 30)))
        .collect();
    assert_jar_is_limited_and_secure(lines.join("\n").as_bytes());
}
