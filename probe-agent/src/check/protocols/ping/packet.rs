//! Builds ICMP echo requests and parses the responses to them (RFC 792 and RFC 4443).

use std::net::IpAddr;

use tokio::time::Instant;

/// Enough for the headers of an error message and of the request that it quotes.
pub(super) const RESPONSE_MAX: usize = 160;
/// The same size as `ping` sends, which firewalls expect.
const REQUEST_SIZE: usize = 64;

const REQUEST_V4: u8 = 8;
const REQUEST_V6: u8 = 128;
const REPLY_V4: u8 = 0;
const REPLY_V6: u8 = 129;
const PROTOCOL_V4: u8 = 1;
const PROTOCOL_V6: u8 = 58;

/// An echo reply, or a router's error message about a request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Response {
    /// The destination of the request.
    pub(super) target: IpAddr,
    pub(super) identifier: u16,
    pub(super) sequence: u16,
    pub(super) is_reply: bool,
    pub(super) at: Instant,
}

pub(crate) fn request(target: IpAddr, identifier: u16, sequence: u16) -> [u8; REQUEST_SIZE] {
    let mut packet = [0; REQUEST_SIZE];
    packet[4..6].copy_from_slice(&identifier.to_be_bytes());
    packet[6..8].copy_from_slice(&sequence.to_be_bytes());
    if target.is_ipv6() {
        // The kernel calculates this checksum.
        packet[0] = REQUEST_V6;
        return packet;
    }
    packet[0] = REQUEST_V4;
    // The payload is all zeros, so only the header counts.
    let words = [u16::from(REQUEST_V4) << 8, identifier, sequence];
    let sum = words.into_iter().fold(0, |sum: u16, word| {
        let (sum, carry) = sum.overflowing_add(word);
        sum + u16::from(carry)
    });
    packet[2..4].copy_from_slice(&(!sum).to_be_bytes());
    packet
}

/// Returns `None` for other messages, including redirects, which do not drop the request.
pub(super) fn parse(packet: &[u8], from: IpAddr, at: Instant) -> Option<Response> {
    // Only raw IPv4 sockets deliver the IP header. No ICMP type looks like its first byte.
    let message = match from.is_ipv4() && packet.first()? >> 4 == 4 {
        true => ipv4_payload(packet)?,
        false => packet,
    };
    let (header, quoted) = message.split_first_chunk::<8>()?;
    let (target, echo, is_reply) = match (from, header[0]) {
        (IpAddr::V4(_), REPLY_V4) | (IpAddr::V6(_), REPLY_V6) => (from, header, true),
        // Destination unreachable, time exceeded and parameter problem.
        (IpAddr::V4(_), 3 | 11 | 12) => {
            let echo = ipv4_payload(quoted)?.first_chunk::<8>()?;
            let target = *quoted.get(16..)?.first_chunk::<4>()?;
            (quoted[9] == PROTOCOL_V4 && echo[0] == REQUEST_V4).then_some((
                target.into(),
                echo,
                false,
            ))?
        }
        // The same, and packet too big.
        (IpAddr::V6(_), 1..=4) => {
            let echo = quoted.get(40..)?.first_chunk::<8>()?;
            let target = *quoted[24..].first_chunk::<16>()?;
            (quoted[6] == PROTOCOL_V6 && echo[0] == REQUEST_V6).then_some((
                target.into(),
                echo,
                false,
            ))?
        }
        _ => return None,
    };
    Some(Response {
        target,
        identifier: u16::from_be_bytes([echo[4], echo[5]]),
        sequence: u16::from_be_bytes([echo[6], echo[7]]),
        is_reply,
        at,
    })
}

fn ipv4_payload(packet: &[u8]) -> Option<&[u8]> {
    packet.get(usize::from(packet.first()? & 0xf) * 4..)
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use vigilmon_runtime::clock;

    use super::*;

    const V4: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);
    const V6: Ipv6Addr = Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1);

    /// An error message of this type that quotes a request to `target`.
    fn error(kind: u8, target: IpAddr) -> Vec<u8> {
        let header = match target {
            // With one word of options.
            IpAddr::V4(ip) => [&[0x46][..], &[0; 8], &[1], &[0; 6], &ip.octets(), &[0; 4]].concat(),
            IpAddr::V6(ip) => [&[0x60][..], &[0; 5], &[58], &[0; 17], &ip.octets()].concat(),
        };
        [&[kind][..], &[0; 7], &header, &request(target, 7, 9)[..8]].concat()
    }

    #[test]
    fn the_checksum_includes_carries() {
        assert_eq!(request(V4.into(), 1, 2)[..4], [8, 0, 0xf7, 0xfc]);
        assert_eq!(request(V4.into(), 0xffff, 0xf800)[..4], [8, 0, 0xff, 0xfe]);
    }

    #[test]
    fn an_error_belongs_to_the_quoted_request_unless_it_is_truncated_or_a_redirect() {
        let at = clock::tokio_now();
        let cases: [(IpAddr, IpAddr, u8, u8); 2] = [
            (V4.into(), Ipv4Addr::LOCALHOST.into(), 3, 5),
            (V6.into(), Ipv6Addr::LOCALHOST.into(), 1, 137),
        ];
        for (target, router, unreachable, redirect) in cases {
            let packet = error(unreachable, target);
            let expected = Response {
                target,
                identifier: 7,
                sequence: 9,
                is_reply: false,
                at,
            };
            assert_eq!(parse(&packet, router, at), Some(expected));
            for length in 0..packet.len() {
                assert_eq!(parse(&packet[..length], router, at), None);
            }
            assert_eq!(parse(&error(redirect, target), router, at), None);
            assert_eq!(parse(&request(target, 7, 9), target, at), None);
        }
    }
}
