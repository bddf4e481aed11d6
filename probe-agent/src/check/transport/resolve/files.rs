//! Parses the hosts file, and the name servers in `resolv.conf`.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::str::SplitWhitespace;

use hickory_proto::rr::Name;

use super::shown;

/// The addresses of each name. Names are in the form of [`shown`].
pub(super) type Hosts = HashMap<String, Vec<IpAddr>>;

pub(super) fn hosts(text: &str) -> Hosts {
    let mut hosts = Hosts::new();
    for mut words in text.lines().map(words) {
        let Some(Ok(ip)) = words.next().map(str::parse::<IpAddr>) else {
            continue;
        };
        for name in words.flat_map(Name::from_str_relaxed) {
            hosts.entry(shown(&name)).or_default().push(ip);
        }
    }
    hosts
}

/// The `resolv-conf` crate would omit a server whose zone has punctuation, as in `fe80::1%br-lan`.
pub(super) fn name_servers(text: &str, port: u16) -> impl Iterator<Item = SocketAddr> {
    text.lines().map(words).filter_map(move |mut words| {
        words.next().filter(|key| *key == "nameserver")?;
        let server = words.next()?;
        let ip: IpAddr = server.split('%').next()?.parse().ok()?;
        // For an IPv6 address, the C library converts the zone without a DNS query.
        let scoped = ip
            .is_ipv6()
            .then(|| (server, port).to_socket_addrs().ok()?.next());
        scoped.flatten().or(Some((ip, port).into()))
    })
}

/// The words of a line, without its comment.
fn words(line: &str) -> SplitWhitespace<'_> {
    line[..line.find(['#', ';']).unwrap_or(line.len())].split_whitespace()
}
