use proptest::prelude::*;

use super::*;

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn policy(allow: &[&str]) -> AddressPolicy {
    AddressPolicy::new(allow.iter().map(|net| net.parse().unwrap()).collect())
}

#[test]
fn public_addresses_are_reachable_by_default() {
    for public in [
        "93.184.215.14",
        "1.1.1.1",
        "2606:4700::1111",
        "2a00:1450::1",
        "64:ff9b::1.1.1.1",
    ] {
        assert_eq!(
            AddressPolicy::default().check(ip(public)),
            Ok(()),
            "{public}"
        );
    }
}

#[test]
fn every_other_address_is_denied_by_default() {
    let denied = [
        ("127.0.0.1", AddressClass::Loopback),
        ("127.255.0.9", AddressClass::Loopback),
        ("::1", AddressClass::Loopback),
        ("10.1.2.3", AddressClass::Private),
        ("172.31.255.255", AddressClass::Private),
        ("192.168.0.1", AddressClass::Private),
        ("100.64.0.1", AddressClass::Private),
        ("fd12::1", AddressClass::Private),
        ("fec0::1", AddressClass::Private),
        ("64:ff9b:1::1", AddressClass::Private),
        ("169.254.1.1", AddressClass::LinkLocal),
        ("fe80::1", AddressClass::LinkLocal),
        ("169.254.169.254", AddressClass::Metadata),
        ("100.100.100.200", AddressClass::Metadata),
        ("168.63.129.16", AddressClass::Metadata),
        ("fd00:ec2::254", AddressClass::Metadata),
        ("224.0.0.1", AddressClass::Multicast),
        ("ff02::1", AddressClass::Multicast),
        ("0.0.0.0", AddressClass::Unspecified),
        ("::", AddressClass::Unspecified),
        ("255.255.255.255", AddressClass::Reserved),
        ("240.0.0.1", AddressClass::Reserved),
        ("192.0.2.1", AddressClass::Reserved),
        ("2001:db8::1", AddressClass::Reserved),
        ("2001::1", AddressClass::Reserved),
        ("100::1", AddressClass::Reserved),
    ];
    for (address, class) in denied {
        let error = AddressPolicy::default().check(ip(address)).unwrap_err();
        assert_eq!(error.class, class, "{address}");
    }
}

#[test]
fn an_embedded_ipv4_address_determines_the_class() {
    for hidden in [
        "::ffff:127.0.0.1",
        "::127.0.0.1",
        "64:ff9b::7f00:1",
        "2002:7f00:1::",
        "2606::5efe:7f00:1",
    ] {
        let error = AddressPolicy::default().check(ip(hidden)).unwrap_err();
        assert_eq!(
            (error.ip, error.class),
            (ip("127.0.0.1"), AddressClass::Loopback),
            "{hidden}"
        );
    }
    assert_eq!(
        policy(&["127.0.0.0/8"]).check(ip("::ffff:127.0.0.1")),
        Ok(())
    );
}

#[test]
fn a_wide_range_allows_neither_metadata_nor_link_local() {
    let wide = policy(&["0.0.0.0/0", "::/0"]);
    assert_eq!(wide.check(ip("10.0.0.1")), Ok(()));
    assert_eq!(wide.check(ip("::1")), Ok(()));
    for closed in [
        "169.254.169.254",
        "169.254.1.1",
        "fe80::1",
        "fd00:ec2::254",
        "224.0.0.1",
        "0.0.0.0",
    ] {
        assert!(wide.check(ip(closed)).is_err(), "{closed}");
    }
    let exact = policy(&["169.254.169.254/32", "fe80::1/128"]);
    assert_eq!(exact.check(ip("169.254.169.254")), Ok(()));
    assert_eq!(exact.check(ip("fe80::1")), Ok(()));
}

#[test]
fn the_public_only_policy_ignores_allowed_networks() {
    let everything = || policy(&["0.0.0.0/0", "::/0"]);
    for policy in [
        everything().and(AddressPolicy::public_only()),
        AddressPolicy::public_only().and(everything()),
        AddressPolicy::public_only().with(everything().allow),
    ] {
        assert!(policy.is_public_only());
        assert_eq!(policy.check(ip("1.1.1.1")), Ok(()));
        for address in [
            "127.0.0.1",
            "10.0.0.1",
            "::ffff:10.0.0.1",
            "64:ff9b::10.0.0.1",
            "2002:a00:1::",
            "fd00::1",
            "fd00::5efe:1.1.1.1",
        ] {
            let denied = policy.check(ip(address)).expect_err(address);
            assert_eq!(policy.remedy(&denied), PUBLIC_ONLY_REMEDY);
        }
    }
}

#[test]
fn single_labels_and_reserved_domains_are_local_names() {
    for name in [
        "db",
        "db.",
        "a.LOCALHOST.",
        "db.internal",
        "home.arpa",
        "nas.lan",
    ] {
        assert!(is_local_name(name), "{name}");
    }
    for name in ["example.com", "local.example.com.", "example.notlocal"] {
        assert!(!is_local_name(name), "{name}");
    }
}

#[test]
fn combined_policies_allow_only_their_intersection() {
    let both = policy(&["10.0.0.0/8", "127.0.0.0/8"]).and(policy(&["10.0.0.0/8"]));
    assert_eq!(both.check(ip("10.1.1.1")), Ok(()));
    assert!(both.check(ip("127.0.0.1")).is_err());
    assert!(
        both.and(AddressPolicy::default())
            .check(ip("10.1.1.1"))
            .is_err()
    );
}

#[test]
fn the_local_policy_allows_loopback_and_private_addresses_only() {
    let local = AddressPolicy::local();
    for open in [
        "127.0.0.1",
        "::1",
        "10.0.0.1",
        "172.20.0.1",
        "192.168.1.1",
        "fd00::1",
    ] {
        assert_eq!(local.check(ip(open)), Ok(()), "{open}");
    }
    for closed in [
        "169.254.169.254",
        "fe80::1",
        "100.100.100.200",
        "fd00:ec2::254",
    ] {
        assert!(local.check(ip(closed)).is_err(), "{closed}");
    }
}

#[test]
fn a_denial_explains_how_to_allow_the_address() {
    let error = AddressPolicy::default().check(ip("10.0.0.7")).unwrap_err();
    assert_eq!(error.to_string(), "10.0.0.7 is a private address");
    assert!(
        error
            .remedy()
            .contains("add 10.0.0.7/32 or `private` to --allow-net"),
        "{}",
        error.remedy()
    );
}

#[test]
fn the_private_keyword_allows_only_rfc_1918_and_unique_local_addresses() {
    let policy = AddressPolicy::new(parse_networks("private").unwrap());
    for allowed in [
        "10.255.255.255",
        "172.16.0.1",
        "172.31.255.254",
        "192.168.1.1",
        "fc00::1",
        "fd12:3456::1",
        "::ffff:10.0.0.1",
    ] {
        assert_eq!(policy.check(ip(allowed)), Ok(()), "{allowed}");
    }
    let others = ["127.0.0.1", "::1", "169.254.1.1", "fe80::1", "100.64.0.1"];
    for denied in others.map(ip).into_iter().chain(METADATA) {
        assert!(policy.check(denied).is_err(), "{denied}");
    }
}

#[test]
fn network_entries_ignore_case_whitespace_and_quotes() {
    for private in ["PRIVATE", " Private\r", "\"private"] {
        assert_eq!(parse_networks(private), Some(PRIVATE.to_vec()));
    }
    for (entry, network) in [(" 10.0.0.0/8", "10.0.0.0/8"), ("::1'", "::1/128")] {
        assert_eq!(parse_networks(entry), Some(vec![network.parse().unwrap()]));
    }
    assert_eq!(parse_networks(" "), Some(Vec::new()));
    for invalid in ["privat", "private/8", "10.0.0.0/33"] {
        assert_eq!(parse_networks(invalid), None, "{invalid}");
    }
}

#[test]
fn a_hint_suggests_the_private_keyword_only_where_it_helps() {
    for (address, value) in [
        ("192.168.1.5", "192.168.1.5/32 or `private`"),
        ("fd12::1", "fd12::1/128 or `private`"),
        ("100.64.0.1", "100.64.0.1/32"),
        ("127.0.0.1", "127.0.0.1/32"),
        ("fd00:ec2::254", "fd00:ec2::254/128"),
    ] {
        let hint = AddressPolicy::default()
            .check(ip(address))
            .unwrap_err()
            .remedy();
        assert!(
            hint.contains(&format!("add {value} to --allow-net (VIGILMON_ALLOW_NET")),
            "{hint}"
        );
    }
}

#[test]
fn a_hint_lists_what_the_flag_replaces_unless_the_setting_is_enough() {
    let (_, list) = REPLACES_SETTING.rsplit_once(' ').unwrap();
    let mut listed: Vec<_> = list.split(',').flat_map(parse_networks).flatten().collect();
    let mut setting = AddressPolicy::local().allowed().to_vec();
    listed.sort();
    setting.sort();
    assert_eq!(listed, setting);
    for (address, is_covered) in [
        ("100.64.0.1", true),
        ("fdff:ffff:ffff:ffff:ffff:ffff:ffff:ffff", true),
        ("198.18.0.7", false),
        ("100.100.100.200", false),
        ("fec0::1", false),
        ("fe80:ffff:ffff:ffff:ffff:ffff:ffff:ffff", false),
    ] {
        let denied = AddressPolicy::default().check(ip(address)).unwrap_err();
        let text = format!("{denied}; {}", denied.remedy());
        assert_eq!(text.contains("under Settings"), is_covered, "{text}");
        assert_eq!(text.ends_with(list), !is_covered, "{text}");
        // An agent reports this text as a reason, and a truncated list would remove access.
        assert!(text.len() <= crate::outcome::REASON_TEXT_MAX, "{text}");
    }
}

proptest! {
    #[test]
    fn a_policy_combined_with_another_allows_no_more_than_either(
        address in any::<IpAddr>(), base in any::<Ipv4Addr>(), prefix in 0_u8..=32,
    ) {
        let one = AddressPolicy::new(vec![IpNet::new(base.into(), prefix).unwrap()]);
        let both = one.clone().and(AddressPolicy::local());
        if both.check(address).is_ok() {
            prop_assert!(one.check(address).is_ok() && AddressPolicy::local().check(address).is_ok());
        }
    }

    #[test]
    fn a_mapped_address_is_classified_like_its_ipv4_address(address in any::<Ipv4Addr>()) {
        let policy = AddressPolicy::default();
        prop_assert_eq!(
            policy.check(address.into()),
            policy.check(address.to_ipv6_mapped().into())
        );
    }
}
