use super::*;

fn settings(no_proxy: &[&str]) -> ProxySettings {
    ProxySettings {
        proxy: Some(Proxy::parse("http://proxy.example:3128").unwrap()),
        no_proxy: no_proxy
            .iter()
            .map(|it| Bypass::parse(it).unwrap())
            .collect(),
        remote_dns: false,
    }
}

#[test]
fn credentials_are_decoded_for_the_proxy_and_never_printed() {
    let proxy = Proxy::parse("http://ann:hunter%402@[::1]:3128/\n").unwrap();
    let request = proxy.connect_request("a.example:443");
    let encoded = STANDARD.encode("ann:hunter@2");
    assert!(
        request
            .expose()
            .starts_with("CONNECT a.example:443 HTTP/1.1\r\n")
    );
    assert!(
        request
            .expose()
            .ends_with(&format!("Proxy-Authorization: Basic {encoded}\r\n\r\n"))
    );
    assert_eq!(proxy.to_string(), "[::1]:3128");
    let debug = format!("{proxy:?} {request:?}");
    assert!(
        !debug.contains("hunter") && !debug.contains(&encoded),
        "{debug}"
    );

    let anonymous = Proxy::parse("HTTP://proxy.example").unwrap();
    assert_eq!(anonymous.address(), "proxy.example:80");
    assert!(
        !anonymous
            .connect_request("a:1")
            .expose()
            .contains("Authorization")
    );
}

#[test]
fn only_plain_http_proxy_urls_are_accepted() {
    for text in ["proxy:3128", "https://proxy", "socks5://proxy:1080"] {
        assert_eq!(Proxy::parse(text), Err(InvalidProxy::Scheme), "{text}");
    }
    // The last three have an unencoded character in the password.
    for text in [
        "http://",
        "http://p:0",
        "http://p/x.pac",
        "http://u:1/2@p",
        "http://u:1#2@p",
        "http://u:a?b@p",
    ] {
        assert_eq!(Proxy::parse(text), Err(InvalidProxy::Malformed), "{text}");
    }
}

#[test]
fn the_no_proxy_list_matches_domains_subdomains_and_addresses() {
    let list = settings(&[
        "Corp.example",
        ".a.test",
        "*.b.test",
        "10.0.0.0/8",
        "::1",
        "[fd00::2]",
    ]);
    let is_direct = |list: &ProxySettings, host: &str| {
        let url = Url::parse(&format!("https://{host}:8441")).unwrap();
        list.proxy_for(&url).is_none()
    };
    for host in [
        "corp.example",
        "x.CORP.example.",
        "a.test",
        "x.b.test",
        "10.1.2.3",
        "[::1]",
        "[fd00::2]",
    ] {
        assert!(is_direct(&list, host), "{host}");
    }
    for host in [
        "notcorp.example",
        "corp.example.org",
        "11.0.0.1",
        "localhost",
    ] {
        assert!(!is_direct(&list, host), "{host}");
        assert!(is_direct(&settings(&["*"]), host), "{host}");
    }
    for text in [
        "a.test:443",
        "http://a.test",
        "10.0.0.0/99",
        "a*.test",
        "a,b",
        "a b",
        ".",
    ] {
        assert_eq!(Bypass::parse(text), None, "{text}");
    }
}

#[test]
fn conventional_variables_are_reported_until_the_equivalent_is_set() {
    assert!(
        ProxySettings::default()
            .ignored_variables()
            .contains(&"https_proxy")
    );
    assert_eq!(settings(&[]).ignored_variables(), ["NO_PROXY", "no_proxy"]);
    assert!(settings(&["localhost"]).ignored_variables().is_empty());
    let direct = ProxySettings {
        proxy: None,
        ..settings(&["*"])
    };
    assert!(direct.ignored_variables().is_empty());
}

#[test]
fn a_tunnel_leads_only_to_addresses_that_the_policy_allows() {
    let policy = AddressPolicy::new(vec![
        "10.0.0.0/8".parse().unwrap(),
        "fd00::/8".parse().unwrap(),
    ]);
    let targets = |remote_dns, resolved: &[&str]| {
        let resolved: Vec<IpAddr> = resolved.iter().map(|ip| ip.parse().unwrap()).collect();
        let settings = ProxySettings {
            remote_dns,
            ..settings(&[])
        };
        let targets = settings.tunnel_targets(("a.test", 443), &resolved, &policy);
        targets.ok().map(|targets| targets.join(" "))
    };
    let mixed = ["fd00::1", "127.0.0.1", "10.0.0.1", "fd00::2"];
    assert_eq!(
        targets(false, &mixed).unwrap(),
        "10.0.0.1:443 [fd00::1]:443"
    );
    assert_eq!(targets(false, &["127.0.0.1"]), None);
    assert_eq!(targets(false, &[]).unwrap(), "");

    assert_eq!(targets(true, &mixed), None);
    assert_eq!(targets(true, &["10.0.0.1"]).unwrap(), "a.test:443");
    assert_eq!(targets(true, &[]).unwrap(), "a.test:443");
}

#[test]
fn a_tunnel_is_open_only_after_the_last_byte_of_a_successful_response() {
    for response in [
        "HTTP/1.0 200 Connection established\r\nVia: x\r\n\r\n",
        "HTTP/1.1 204\n\n",
    ] {
        for end in 0..=response.len() {
            assert_eq!(
                is_tunnel_open(&response.as_bytes()[..end]),
                Ok(end == response.len())
            );
        }
    }
    assert_eq!(
        is_tunnel_open(b"HTTP/1.1 407"),
        Err(TunnelFault::Status(407))
    );
    let endless = format!("HTTP/1.1 200 {}", "x".repeat(RESPONSE_MAX));
    for response in ["S", "\x05\x00", "HTTP/1.1 abc", &endless] {
        assert_eq!(
            is_tunnel_open(response.as_bytes()),
            Err(TunnelFault::NotHttp)
        );
    }
}
