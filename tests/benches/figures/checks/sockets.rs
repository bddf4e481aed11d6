//! The baseline for checks: one thread with blocking sockets, and rustls for TLS.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustls::client::Resumption;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};

use super::CheckCost;
use crate::site::{Scheme, Site};
use crate::usage;

const RESPONSE_BYTES_MAX: usize = 4096;

pub(super) fn check(site: &Site, scheme: Scheme, span: Duration) -> CheckCost {
    let tls = Arc::new(tls(site));
    let checks = scheme.check_rate() * u32::try_from(span.as_secs()).expect("it is not that long");
    let mut took = Vec::with_capacity(checks as usize);
    let (start, before) = (Instant::now(), usage::cpu_of_thread());
    for n in 0..checks {
        let due = start + Duration::from_secs(1) * n / scheme.check_rate();
        std::thread::sleep(due.saturating_duration_since(Instant::now()));
        let started = Instant::now();
        let address = site.address(scheme, n as usize);
        send_request(address, (scheme == Scheme::Https).then_some(&tls)).expect("the site answers");
        took.push(started.elapsed());
    }
    let cpu = usage::cpu_of_thread() - before;
    CheckCost {
        checks: checks.into(),
        span: start.elapsed().as_secs_f64(),
        cpu,
        took,
    }
}

/// Matches the agent's TLS settings: full handshakes and certificate verification.
fn tls(site: &Site) -> ClientConfig {
    let ca = CertificateDer::from_pem_file(site.ca_file()).expect("it is a certificate");
    let mut roots = RootCertStore::empty();
    roots.add(ca).expect("it is an authority");
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let mut tls = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("it has the usual suites")
        .with_root_certificates(roots)
        .with_no_client_auth();
    tls.resumption = Resumption::disabled();
    tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    tls
}

fn send_request(address: SocketAddr, tls: Option<&Arc<ClientConfig>>) -> io::Result<()> {
    // The same request that the agent sends.
    let request = format!(
        "GET / HTTP/1.1\r\nuser-agent: Vigilmon/0.1.0 (region=load; +https://vigilmon.org)\r\n\
         accept: */*\r\naccept-encoding: gzip,deflate\r\nhost: {address}\r\nconnection: close\r\n\r\n"
    );
    let stream = TcpStream::connect(address)?;
    let Some(tls) = tls else {
        return exchange(stream, &request);
    };
    // Send the request right after the handshake, without waiting for a TCP ACK.
    stream.set_nodelay(true)?;
    let name = ServerName::IpAddress(address.ip().into());
    let connection = ClientConnection::new(Arc::clone(tls), name).map_err(io::Error::other)?;
    exchange(StreamOwned::new(connection, stream), &request)
}

fn exchange(mut stream: impl Read + Write, request: &str) -> io::Result<()> {
    stream.write_all(request.as_bytes())?;
    let mut response = [0; RESPONSE_BYTES_MAX];
    let mut length = 0;
    loop {
        match stream.read(&mut response[length..])? {
            0 => break,
            more => length += more,
        }
    }
    if response[..length].starts_with(b"HTTP/1.1 200") {
        Ok(())
    } else {
        Err(ErrorKind::InvalidData.into())
    }
}
