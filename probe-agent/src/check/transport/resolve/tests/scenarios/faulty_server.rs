//! Name servers with one fixed zone and any combination of faults.

use std::cell::RefCell;
use std::collections::HashMap;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::thread;

use hickory_proto::op::Message;
use hickory_proto::rr::rdata::CNAME;
use hickory_proto::rr::{RData, Record};

use super::*;

const AAAA: u16 = 28;
const HEADER: usize = 12;
const TRUNCATED: u8 = 2;

/// Times are in milliseconds. A string selects the names that end with it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Fault {
    /// Its port is closed.
    Stopped,
    StartsAfter(u64),
    Delays(u64, &'static str),
    Ignores(&'static str),
    IgnoresAaaa,
    /// Ignores the first transmissions of each query.
    LosesPackets(usize),
    Returns(u8, &'static str),
    /// Returns SERVFAIL for the first transmission of each query.
    FailsOnce,
    /// Answers only over TCP.
    Truncates,
    /// Sends more than 512 bytes without EDNS, like the forwarder of WSL.
    ExceedsSizeLimit,
    /// An NXDOMAIN response with another ID precedes the real one.
    SendsOtherId,
    /// An NXDOMAIN response for another name precedes the real one.
    SendsOtherQuestion,
    /// Only the header of a response is valid.
    SendsGarbage,
}

/// Starts one or two servers. Returns their lines for `resolv.conf`, and their port.
pub(super) fn start(faults: &[&'static [Fault]]) -> (String, u16) {
    loop {
        let (sockets, conf, port) = servers::<2>();
        if faults[0].contains(&Truncates) {
            let Ok(listener) = TcpListener::bind(sockets[0].local_addr().unwrap()) else {
                continue;
            };
            thread::spawn(move || serve_tcp(&listener));
        }
        for (socket, &faults) in sockets.into_iter().zip(faults) {
            if matches!(faults, [Stopped | StartsAfter(_)]) {
                // A connected socket reserves its port, but the kernel rejects all other senders.
                socket.connect(socket.local_addr().unwrap()).unwrap();
            }
            thread::spawn(move || serve_udp(socket, faults));
        }
        return (
            conf.split_inclusive('\n').take(faults.len()).collect(),
            port,
        );
    }
}

fn zone(name: &str, _: u16) -> ScriptedReply {
    match name {
        "naslantest" | "apiprodcorptest" | "shopexampleorg" => address(TARGET),
        "aliasexampleorg" => ScriptedReply::Alias(b"\x04shop\x07example\x03org\0"),
        "loopexampleorg" => ScriptedReply::Alias(b"\x04loop\x07example\x03org\0"),
        _ => ScriptedReply::Code(NXDOMAIN),
    }
}

fn serve_tcp(listener: &TcpListener) -> std::io::Result<()> {
    loop {
        let (mut stream, mut length) = (listener.accept()?.0, [0; 2]);
        while stream.read_exact(&mut length).is_ok() {
            let mut query = vec![0; u16::from_be_bytes(length).into()];
            stream.read_exact(&mut query)?;
            let response = respond(&query, &zone).unwrap();
            let length = u16::try_from(response.len()).unwrap().to_be_bytes();
            stream.write_all(&[&length[..], &response].concat())?;
        }
    }
}

fn serve_udp(mut socket: UdpSocket, faults: &[Fault]) {
    if let [StartsAfter(millis)] = *faults {
        thread::sleep(Duration::from_millis(millis));
        let address = socket.local_addr().unwrap();
        drop(socket);
        socket = UdpSocket::bind(address).unwrap();
    }
    let (socket, mut buffer, mut received) = (&socket, [0; 1500], HashMap::new());
    thread::scope(|scope| {
        while let Ok((length, client)) = socket.recv_from(&mut buffer) {
            let query = &buffer[..length];
            let count = received.entry(query[HEADER..].to_vec()).or_insert(0);
            *count += 1;
            let (delay, packets) = packets(query, *count, faults);
            scope.spawn(move || {
                thread::sleep(delay);
                for packet in packets {
                    let _ = socket.send_to(&packet, client);
                }
            });
        }
    });
}

/// The delay and the packets with which a server responds to a transmission of a query.
fn packets(query: &[u8], transmission: usize, faults: &[Fault]) -> (Duration, Vec<Vec<u8>>) {
    let question = RefCell::default();
    let answer = respond(query, &|name, kind| {
        question.replace((name.to_owned(), kind));
        zone(name, kind)
    });
    let (name, kind): (String, u16) = question.into_inner();
    let selects = |suffix: &str| name.ends_with(&suffix.replace('.', ""));
    let error = |code| respond(query, &|_, _| ScriptedReply::Code(code)).unwrap();
    let flipped = |mut packet: Vec<u8>, at: usize, bits: u8| {
        packet[at] ^= bits;
        packet
    };
    let (mut delay, mut packets) = (Duration::ZERO, vec![answer.unwrap()]);
    for &fault in faults {
        match fault {
            Delays(millis, suffix) if selects(suffix) => delay = Duration::from_millis(millis),
            Ignores(suffix) if selects(suffix) => packets.clear(),
            IgnoresAaaa if kind == AAAA => packets.clear(),
            LosesPackets(count) if transmission <= count => packets.clear(),
            Returns(code, suffix) if selects(suffix) => packets = vec![error(code)],
            FailsOnce if transmission == 1 => packets = vec![error(2)],
            Truncates => packets = vec![flipped(error(0), 2, TRUNCATED)],
            ExceedsSizeLimit => packets[0] = with_long_aliases(&packets[0]),
            SendsOtherId => packets.insert(0, flipped(error(NXDOMAIN), 0, 1)),
            SendsOtherQuestion => packets.insert(0, flipped(error(NXDOMAIN), HEADER + 1, 1)),
            SendsGarbage => packets[0][HEADER..].fill(0xff),
            _ => {}
        }
    }
    (delay, packets)
}

/// Moves the address in a response to the end of a chain of four CNAME records.
fn with_long_aliases(response: &[u8]) -> Vec<u8> {
    let mut response = Message::from_vec(response).unwrap();
    if let Some(mut address) = response.answers.pop() {
        for label in ["a", "b", "c", "d"].map(|it| it.repeat(63)) {
            let target = Name::from_ascii(format!("{label}.{label}.test.")).unwrap();
            let owner = std::mem::replace(&mut address.name, target.clone());
            response.add_answer(Record::from_rdata(owner, 60, RData::CNAME(CNAME(target))));
        }
        assert!(response.add_answer(address).to_vec().unwrap().len() > 512);
    }
    response.to_vec().unwrap()
}
