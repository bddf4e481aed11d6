//! A lookup inherits no fault from earlier lookups.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};

use super::*;

const OVER_UDP: &str = "192.0.2.1";
const OVER_TCP: &str = "192.0.2.2";
/// The shortest interval of a monitor.
const INTERVAL: Duration = Duration::from_secs(1);

async fn address_of(resolver: &Resolver, host: &str) -> Option<IpAddr> {
    let found = resolver.resolve(host, IpFamily::V4, None, RESOLVE_TIMEOUT);
    found.await.ok().map(|found| found[0])
}

/// Truncates UDP responses for `large.`, never answers for `dead.`, and answers up to `answers_max`
/// queries on each TCP connection before it silently drops the rest.
fn udp_and_tcp_server(answers_max: usize) -> SocketAddr {
    const TRUNCATED: u8 = 2;
    let script = |found| {
        move |name: &str, _| match name {
            "dead" => ScriptedReply::Nothing,
            _ => address(found),
        }
    };
    let (udp, tcp) = loop {
        let tcp = TcpListener::bind("127.0.0.1:0").unwrap();
        if let Ok(udp) = UdpSocket::bind(tcp.local_addr().unwrap()) {
            break (udp, tcp);
        }
    };
    let server = tcp.local_addr().unwrap();
    std::thread::spawn(move || {
        let mut buffer = [0; 1500];
        while let Ok((length, from)) = udp.recv_from(&mut buffer) {
            if let Some(mut response) = respond(&buffer[..length], &script(OVER_UDP)) {
                if response[13..].starts_with(b"large") {
                    response[2] |= TRUNCATED;
                }
                let _ = udp.send_to(&response, from);
            }
        }
    });
    let answer = move |mut stream: TcpStream| {
        let (mut length, mut answers) = ([0; 2], 0);
        while stream.read_exact(&mut length).is_ok() {
            let mut query = vec![0; u16::from_be_bytes(length).into()];
            stream.read_exact(&mut query).unwrap();
            if let Some(response) = respond(&query, &script(OVER_TCP))
                && answers < answers_max
            {
                let length = u16::try_from(response.len()).unwrap().to_be_bytes();
                let _ = stream.write_all(&[&length[..], &response].concat());
                answers += 1;
            }
        }
    };
    std::thread::spawn(move || {
        for stream in tcp.incoming().flatten() {
            std::thread::spawn(move || answer(stream));
        }
    });
    server
}

/// As when a router has lost the connection's NAT entry.
#[tokio::test]
async fn a_tcp_connection_that_became_silent_does_not_fail_the_next_lookup() {
    let resolver = resolver_of(udp_and_tcp_server(1), QUERY_TIMEOUT_LONG);
    assert_eq!(address_of(&resolver, "large.").await, Some(ip(OVER_TCP)));
    tokio::time::sleep(INTERVAL).await;
    assert_eq!(address_of(&resolver, "large.").await, Some(ip(OVER_TCP)));
}

/// Forwarders answer the queries of one connection in order, so the dead domain would block others.
#[tokio::test]
async fn a_dead_domain_does_not_move_other_lookups_to_a_shared_tcp_connection() {
    let query_timeout = Source::default().query_timeout;
    let resolver = resolver_of(udp_and_tcp_server(usize::MAX), query_timeout);
    assert_eq!(address_of(&resolver, "large.").await, Some(ip(OVER_TCP)));
    assert_eq!(address_of(&resolver, "dead.").await, None);
    assert_eq!(address_of(&resolver, "small.").await, Some(ip(OVER_UDP)));
}

#[tokio::test]
async fn negative_answers_for_one_name_do_not_prevent_retransmissions_for_another() {
    let queries = AtomicUsize::new(0);
    let resolver = name_server(move |name, _| match name {
        "missing" => ScriptedReply::Code(3),
        _ if queries.fetch_add(1, Ordering::Relaxed) == 0 => ScriptedReply::Nothing,
        _ => address(OVER_UDP),
    });
    for _ in 0..40 {
        assert_eq!(address_of(&resolver, "missing.").await, None);
    }
    assert_eq!(address_of(&resolver, "lossy.").await, Some(ip(OVER_UDP)));
}

#[tokio::test]
async fn a_lookup_does_not_wait_for_a_query_that_was_lost_before_it_started() {
    const TRANSMISSIONS: usize = 3;
    let queries = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&queries);
    let resolver = name_server(move |name, _| match name {
        "api" if counter.fetch_add(1, Ordering::Relaxed) < TRANSMISSIONS => ScriptedReply::Nothing,
        _ => address(OVER_UDP),
    });
    let after_the_outage = async {
        while queries.load(Ordering::Relaxed) < TRANSMISSIONS {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        address_of(&resolver, "api.").await
    };
    let found = tokio::select! {
        found = address_of(&resolver, "api.") => found,
        found = after_the_outage => found,
    };
    assert_eq!(found, Some(ip(OVER_UDP)));
}

#[tokio::test]
async fn retransmissions_open_no_further_socket() {
    let server = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let resolver = resolver_of(server.local_addr().unwrap(), QUERY_TIMEOUT_LONG);
    let clients = async {
        let (mut buffer, mut clients) = ([0; 512], Vec::new());
        while clients.len() < 3 {
            let (_, client) = server.recv_from(&mut buffer).await.unwrap();
            clients.extend(buffer[13..].starts_with(b"dead").then_some(client));
        }
        clients
    };
    tokio::select! {
        clients = clients => assert_eq!(clients, [clients[0]; 3]),
        found = address_of(&resolver, "dead.") => panic!("the lookup ended with {found:?}"),
    }
}

/// Otherwise, the monitors of one unresponsive domain would use up the agent's descriptors.
#[tokio::test]
async fn concurrent_lookups_of_one_name_share_queries() {
    const LOOKUPS: usize = 100;
    let queries = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&queries);
    let resolver = name_server(move |_, _| {
        counter.fetch_add(1, Ordering::Relaxed);
        address(OVER_UDP)
    });
    let lookups = (0..LOOKUPS).map(|_| address_of(&resolver, "api."));
    let found = futures_util::future::join_all(lookups).await;
    assert_eq!(found, [Some(ip(OVER_UDP)); LOOKUPS]);
    assert!(queries.load(Ordering::Relaxed) < LOOKUPS);
}

#[tokio::test]
async fn a_file_that_could_not_be_read_is_read_again_although_it_has_not_changed() {
    let port = server(|_, _| address(OVER_UDP)).port();
    for (file, text, expected) in [
        ("resolv.conf", "nameserver 127.0.0.1", OVER_UDP),
        ("hosts", "192.0.2.3 api", "192.0.2.3"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let source = source(directory.path(), "", port, QUERY_TIMEOUT_LONG);
        // Not even root can read a directory. Its entries make it at least as large as the text.
        let path = directory.path().join(file);
        let _ = fs::remove_file(&path);
        for entry in 0..text.len() {
            fs::create_dir_all(path.join(entry.to_string())).unwrap();
        }
        let unreadable = fs::metadata(&path).unwrap();
        let resolver = Resolver::of(source, QUERY_TIMEOUT_LONG);
        assert_eq!(address_of(&resolver, "api").await, None);

        fs::remove_dir_all(&path).unwrap();
        let size = usize::try_from(unreadable.len()).unwrap();
        let mut readable = fs::File::create(&path).unwrap();
        write!(readable, "{text:\n<size$}").unwrap();
        readable
            .set_modified(unreadable.modified().unwrap())
            .unwrap();
        assert_eq!(address_of(&resolver, "api").await, Some(ip(expected)));
    }
}
