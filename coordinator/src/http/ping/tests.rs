mod bodies;
mod connections;
mod forms;
mod secrets;
mod slugs;

#[test]
fn only_a_local_proxy_can_report_the_senders_address() {
    for (peer, values, expected) in [
        ("127.0.0.1", &["192.0.2.1, 192.0.2.2"][..], "192.0.2.2"),
        ("10.0.0.1", &["192.0.2.1", "2001:db8::2"], "2001:db8::2"),
        ("::ffff:10.0.0.1", &["192.0.2.1"], "192.0.2.1"),
        ("127.0.0.1", &["192.0.2.1, unknown"], "127.0.0.1"),
        ("127.0.0.1", &["192.0.2.1:4455"], "192.0.2.1"),
        ("198.51.100.1", &["192.0.2.1"], "198.51.100.1"),
    ] {
        let mut headers = http::HeaderMap::new();
        for value in values {
            headers.append("x-forwarded-for", value.parse().unwrap());
        }
        assert_eq!(
            super::sender(peer.parse().unwrap(), &headers).to_string(),
            expected
        );
    }
}
