use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;

use super::InvalidJoinToken::{
    Altered, Malformed, NewerVersion, NotAJoinToken, TooLong, Truncated,
};
use super::*;

const SECRET: &str = "vta_0123456789abcdef0123456789abcdef";

fn token(addresses: &[&str], ca: Vec<u8>, name: Option<&str>) -> JoinToken {
    let addresses = parse_addresses(addresses, 8441, "--address").unwrap();
    let region = Region::parse("eu-west").unwrap();
    let name = name.map(|name| Name::parse(name).unwrap());
    JoinToken::new(addresses, region, SECRET.into(), ca, name).unwrap()
}

fn example() -> JoinToken {
    token(&["a.example", "[::1]:443"], vec![7; 50], Some("Zürich 1"))
}

fn text_of(token: &JoinToken) -> String {
    token.encode().expose().to_owned()
}

fn any_token() -> impl Strategy<Value = JoinToken> {
    let address = "[a-w]{1,20}\\.example(:[1-9][0-9]{0,3})?";
    let addresses = prop::collection::vec(address, 1..=ADDRESSES_MAX);
    let ca = prop::collection::vec(any::<u8>(), 1..600);
    let name = prop::option::of("[a-zé]{1,30}");
    (addresses, ca, name, any::<bool>()).prop_map(|(addresses, ca, name, system_ca)| {
        let addresses: Vec<_> = addresses.iter().map(String::as_str).collect();
        token(&addresses, ca, name.as_deref()).with_system_ca(system_ca)
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 64,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn a_token_survives_line_wrapping(
        token in any_token(),
        width in 1..120_usize,
        separator in prop::sample::select(vec!["\n", "\r\n", " ", "\n    ", "\n> ", " \\\n", "\u{200b}"]),
    ) {
        let text = text_of(&token);
        let lines = text.as_bytes().chunks(width).map(|line| str::from_utf8(line).unwrap());
        let wrapped = lines.collect::<Vec<_>>().join(separator);
        prop_assert_eq!(JoinToken::parse(&wrapped), Ok(token));
    }

    #[test]
    fn any_replaced_character_is_rejected(
        token in any_token(),
        at in any::<prop::sample::Index>(),
        replacement in any::<char>(),
    ) {
        let mut chars: Vec<_> = text_of(&token).chars().collect();
        let at = at.index(chars.len());
        prop_assume!(chars[at] != replacement);
        chars[at] = replacement;
        let result = JoinToken::parse(&String::from_iter(chars));
        prop_assert!(matches!(result, Err(Altered | Truncated)), "{:?}", result);
    }

    #[test]
    fn arbitrary_text_and_payloads_are_rejected(
        text in "(vtj_)?\\PC{0,40}",
        payload in prop::collection::vec(0..4_u8, 0..40),
    ) {
        prop_assert!(JoinToken::parse(&text).is_err());
        let text = envelope::wrap(envelope::VERSION, &payload);
        prop_assert_eq!(JoinToken::parse(&text), Err(Malformed));
    }
}

#[test]
fn quotes_and_a_byte_order_mark_are_ignored() {
    let text = text_of(&example());
    for (before, after) in [
        ("\u{feff}", "\r\n"),
        (" \"", "\"\n"),
        ("“", "”"),
        ("`", "`"),
    ] {
        let pasted = format!("{before}{text}{after}");
        assert_eq!(JoinToken::parse(&pasted), Ok(example()), "{before}");
    }
}

#[test]
fn a_token_cut_at_any_position_is_reported_as_truncated() {
    let text = text_of(&example());
    for end in "vtj".len()..text.len() {
        assert_eq!(JoinToken::parse(&text[..end]), Err(Truncated), "{end}");
    }
    for start in 1..=PREFIX.len() {
        assert_eq!(JoinToken::parse(&text[start..]), Err(Truncated), "{start}");
    }
}

#[test]
fn a_change_at_any_position_is_reported_as_altered() {
    // The three lengths cover the unused bits that the last Base64 character can have.
    for ca_length in 1..=3 {
        let text = text_of(&token(&["a.example"], vec![7; ca_length], None));
        for at in 0..text.len() {
            let is_last = at + 1 == text.len();
            let replacements = ('A'..='Z').filter(|c| is_last || *c < 'C');
            for replacement in replacements.chain(['a', 'k', '!', 'é']) {
                let changed = format!("{}{replacement}{}", &text[..at], &text[at + 1..]);
                if changed != text {
                    assert!(JoinToken::resembles(&changed), "{at} {replacement}");
                    assert_eq!(JoinToken::parse(&changed), Err(Altered), "{at}");
                }
            }
        }
        assert_eq!(JoinToken::parse(&format!("{text}A")), Err(Altered));
        assert_eq!(JoinToken::parse(&text.repeat(2)), Err(Altered));
    }
}

#[test]
fn a_newer_or_oversized_token_is_reported_as_such() {
    let newer = envelope::wrap(envelope::VERSION + 1, b"anything");
    assert_eq!(JoinToken::parse(&newer), Err(NewerVersion));
    let oversized = text_of(&example()) + &"A".repeat(envelope::TEXT_MAX);
    assert_eq!(JoinToken::parse(&oversized), Err(TooLong));
}

#[test]
fn other_tokens_are_not_mistaken_for_join_tokens() {
    for text in [SECRET, "vtk_0123456789abcdef", "", "vt"] {
        assert!(!JoinToken::resembles(text), "{text}");
        assert_eq!(JoinToken::parse(text), Err(NotAJoinToken));
    }
}

#[test]
fn the_largest_token_can_be_parsed() {
    let label = "a".repeat(61);
    let hosts = (0..ADDRESSES_MAX).map(|n| format!("{label}.{label}.{label}.{label}.b{n}"));
    let hosts: Vec<_> = hosts.collect();
    let hosts: Vec<_> = hosts.iter().map(String::as_str).collect();
    let largest = token(&hosts, vec![0; CA_MAX], Some(&"語".repeat(100)));
    assert_eq!(JoinToken::parse(&text_of(&largest)), Ok(largest));
}

#[test]
fn only_one_trailing_field_selects_the_system_cas() {
    let payload = |token: &JoinToken| envelope::open(&text_of(token)).unwrap();
    let ordinary = payload(&example());
    assert!(ordinary.ends_with(SECRET.as_bytes()));
    let with = |trailer: &[u8]| [&ordinary, trailer].concat();
    assert_eq!(payload(&example().with_system_ca(true)), with(&[0, 1, 1]));
    for (trailer, expected) in [
        (&[][..], false),
        (&[0, 0], false),
        (&[0, 1], false),
        (&[0, 1, 0], false),
        (&[0, 1, 2], false),
        (&[0, 2, 1, 1], false),
        (&[0, 0, 0, 1, 1], false),
        (&[0, 1, 1], true),
        (&[0, 1, 1, 0, 1, 9], true),
    ] {
        let token = JoinToken::parse(&envelope::wrap(envelope::VERSION, &with(trailer)));
        assert_eq!(token.unwrap().uses_system_ca(), expected, "{trailer:?}");
    }
}

#[test]
fn debug_output_hides_the_secret() {
    let shown = format!("{:?} {:?}", example(), example().encode());
    assert!(
        !shown.contains("vta_") && !shown.contains(PREFIX),
        "{shown}"
    );
}

#[test]
fn the_ca_converts_to_pem() {
    let parsed = CertificateDer::from_pem_slice(example().ca_pem().as_bytes()).unwrap();
    assert_eq!(parsed.as_ref(), example().ca());
}

#[test]
fn addresses_are_accepted_in_the_usual_forms() {
    for (text, expected) in [
        (" Mon.Example.org ", "mon.example.org:8441"),
        ("mon.example.org/", "mon.example.org:8441"),
        ("mon.example.org:443", "mon.example.org:443"),
        ("HTTPS://mon.example.org", "mon.example.org:443"),
        ("https://10.0.0.1:9000/", "10.0.0.1:9000"),
        ("2001:db8::1", "[2001:db8::1]:8441"),
        ("[2001:db8::1]", "[2001:db8::1]:8441"),
        ("[2001:db8::1]:9000", "[2001:db8::1]:9000"),
    ] {
        assert_eq!(authority(&parse_address(text, 8441).unwrap()), expected);
    }
}

#[test]
fn unusable_addresses_are_rejected_with_the_cause() {
    for (text, expected) in [
        ("", InvalidAddress::Syntax),
        ("a b", InvalidAddress::Syntax),
        ("a:", InvalidAddress::Syntax),
        ("a:0", InvalidAddress::Syntax),
        ("a:65536", InvalidAddress::Syntax),
        ("*.example", InvalidAddress::Syntax),
        ("http://a:8441", InvalidAddress::NotHttps),
        ("a/path", InvalidAddress::NotAnOrigin),
        ("https://user:password@a", InvalidAddress::NotAnOrigin),
        ("0.0.0.0", InvalidAddress::NotAHost),
        ("[::]:8441", InvalidAddress::NotAHost),
    ] {
        assert_eq!(parse_address(text, 8441), Err(expected), "{text}");
    }
    let problems = parse_addresses(&["https://u:hunter2@a,ok", "::"], 1, "--address").unwrap_err();
    assert_eq!(problems.as_slice().len(), 2);
    assert!(!problems.to_string().contains("hunter2"));
}

#[test]
fn loopback_and_link_local_addresses_are_local_only() {
    let is_local = |text: &str| is_local_only(&parse_address(text, 8441).unwrap());
    for text in ["localhost", "a.localhost.", "127.0.0.2", "::1", "fe80::1"] {
        assert!(is_local(text), "{text}");
    }
    assert!(!is_local("10.0.0.1") && !is_local("localhost.example"));
}
