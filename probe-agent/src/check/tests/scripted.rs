//! Scripted and broken servers, for the tests of protocols that use the driver.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use futures_util::future::join_all;
use rcgen::SanType;
use rustls::{ServerConfig, ServerConnection};
use vigilmon_model::address::AddressPolicy;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_model::schedule::CheckSpec;

use super::secure::{authority, config, identity};
use super::support::{TEST_TIMEOUT, checker, checker_of, down, serve};
use crate::check::Checker;

/// The timeout of a check that is expected to time out.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_millis(700);

pub(super) struct Scripted {
    pub(super) address: SocketAddr,
    transcripts: Receiver<Vec<u8>>,
}

impl Scripted {
    /// Waits for the script of the next connection to end, and returns what it read.
    pub(super) fn received(&self) -> Vec<u8> {
        self.transcripts.recv_timeout(TEST_TIMEOUT).unwrap()
    }
}

/// The server's end of a connection. Its helpers ignore I/O errors, because the client may be gone.
pub(super) struct Peer {
    tcp: TcpStream,
    tls: Option<ServerConnection>,
    transcript: Vec<u8>,
}

impl Peer {
    pub(super) fn send(&mut self, bytes: impl AsRef<[u8]>) {
        let _ = self.write_all(bytes.as_ref());
    }

    /// Reads a line, and returns it without its line ending.
    pub(super) fn line(&mut self) -> String {
        let (mut line, mut byte) = (Vec::new(), [0]);
        while self.read_exact(&mut byte).is_ok() && byte != *b"\n" {
            line.push(byte[0]);
        }
        String::from_utf8_lossy(&line)
            .trim_end_matches('\r')
            .to_owned()
    }

    pub(super) fn bytes(&mut self, length: usize) -> Vec<u8> {
        let mut bytes = Vec::new();
        let _ = self.take(length as u64).read_to_end(&mut bytes);
        bytes
    }

    pub(super) fn start_tls(&mut self, config: &Arc<ServerConfig>) {
        let mut tls = ServerConnection::new(Arc::clone(config)).unwrap();
        let _ = tls.complete_io(&mut self.tcp);
        self.tls = Some(tls);
    }

    /// Sends a fatal TLS alert, by giving the server's own TLS stack a record that it cannot decrypt.
    pub(super) fn send_alert(&mut self) {
        let tls = self.tls.as_mut().unwrap();
        let record = [&[23, 3, 3, 0, 32][..], &[0; 32]].concat();
        tls.read_tls(&mut record.as_slice()).unwrap();
        tls.process_new_packets().unwrap_err();
        let _ = tls.write_tls(&mut self.tcp);
    }

    /// Reads until the client closes the connection.
    pub(super) fn drain(&mut self) {
        let _ = self.read_to_end(&mut Vec::new());
    }
}

impl Read for Peer {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = match &mut self.tls {
            Some(tls) => rustls::Stream::new(tls, &mut self.tcp).read(buffer)?,
            None => self.tcp.read(buffer)?,
        };
        self.transcript.extend(&buffer[..length]);
        Ok(length)
    }
}

impl Write for Peer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &mut self.tls {
            Some(tls) => {
                let mut stream = rustls::Stream::new(tls, &mut self.tcp);
                let length = stream.write(bytes)?;
                stream.flush().map(|()| length)
            }
            None => self.tcp.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Runs `script` for each connection, in a thread of its own.
pub(super) fn scripted(script: impl Fn(&mut Peer) + Send + Sync + 'static) -> Scripted {
    let script = Arc::new(script);
    let (sender, transcripts) = channel();
    let address = serve(move |tcp| {
        let (script, sender) = (Arc::clone(&script), sender.clone());
        std::thread::spawn(move || {
            let mut peer = Peer {
                tcp,
                tls: None,
                transcript: Vec::new(),
            };
            script(&mut peer);
            let _ = sender.send(peer.transcript);
        });
    });
    Scripted {
        address,
        transcripts,
    }
}

/// A server configuration for `localhost` and 127.0.0.1, and a checker that trusts it.
pub(super) fn tls_for_localhost() -> (Arc<ServerConfig>, Checker) {
    let root = authority();
    let identity = identity(&root, "localhost", |params| {
        let loopback = SanType::IpAddress([127, 0, 0, 1].into());
        params.subject_alt_names.push(loopback);
    });
    let checker = checker_of(AddressPolicy::local(), vec![root.der().clone()]);
    (Arc::new(config(identity, &[])), checker)
}

/// Runs a check against servers that stall, send garbage, send without end and close early. Each
/// result must be down, with one of `codes` unless it is a timeout or a reset.
pub(super) async fn assert_survives_broken_servers(
    spec_for: impl Fn(SocketAddr) -> CheckSpec,
    codes: &[ReasonCode],
) {
    let endless = |piece: Vec<u8>| scripted(move |peer| while peer.write_all(&piece).is_ok() {});
    let garbage: Vec<u8> = (0..=u8::MAX).rev().cycle().take(1000).collect();
    let sends_garbage = scripted(move |peer| {
        peer.send(&garbage);
        peer.drain();
    });
    let trickles = scripted(|peer| {
        while peer.write_all(b"x").is_ok() {
            std::thread::sleep(Duration::from_millis(50));
        }
    });
    // A check that may not time out has to stop at its read limit or at the end of the stream.
    let servers = [
        ("stalls", scripted(Peer::drain), true),
        ("trickles", trickles, true),
        ("sends garbage", sends_garbage, true),
        ("sends an endless line", endless(vec![b'x'; 4096]), false),
        (
            "sends endless lines",
            endless(b"xx\r\n".repeat(1024)),
            false,
        ),
        ("closes immediately", scripted(|_| {}), false),
        ("closes in a reply", scripted(|peer| peer.send("x")), false),
    ];
    let (checker, spec_for) = (&checker(), &spec_for);
    join_all(
        servers
            .iter()
            .map(|(name, server, may_time_out)| async move {
                let timeout = if *may_time_out {
                    STALL_TIMEOUT
                } else {
                    TEST_TIMEOUT
                };
                let spec = spec_for(server.address);
                let checked = tokio::time::timeout(
                    timeout + TEST_TIMEOUT,
                    checker.check_once(&spec, timeout),
                )
                .await;
                let checked =
                    checked.unwrap_or_else(|_| panic!("a server that {name} blocks the check"));
                let (code, text) = down(&checked);
                let is_expected = match code {
                    ReasonCode::Timeout => *may_time_out,
                    code => code == ReasonCode::TcpReset || codes.contains(&code),
                };
                assert!(is_expected, "a server that {name}: {code}: {text}");
                assert!(
                    !text.contains(char::is_control),
                    "a server that {name}: {text:?}"
                );
            }),
    )
    .await;
}
