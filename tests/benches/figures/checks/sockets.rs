//! The reference for checks: one thread with blocking sockets, HTTP/1.1, and rustls with its default
//! verifier for TLS.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustls::client::Resumption;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, NamedGroup, RootCertStore, StreamOwned};

use super::{CheckCost, Workload, https_site};
use crate::usage;

const READ_BYTES: usize = 16 * 1024;

pub(super) fn check(workload: &Workload<'_>, span: Duration) -> CheckCost {
    let tls = workload.https.map(|site| Arc::new(tls(&site.ca_file())));
    // A delayed response is read after this many further requests, when it has already arrived.
    let pending_max = workload.https.map_or(0, |_| {
        workload.checks_in(https_site::DELAY + https_site::DELAY / 5)
    });
    let checks = workload.checks_in(span);
    let mut duration = Vec::with_capacity(checks as usize);
    let mut pending = VecDeque::new();
    let mut buffer = vec![0; READ_BYTES];
    let mut finish = |(started, response): (Instant, Box<dyn Read>)| {
        read_response(response, &mut buffer).expect("the site responds");
        duration.push(started.elapsed());
    };
    let (start, before) = (Instant::now(), usage::cpu_of_thread());
    for n in 0..checks {
        let due = start + Duration::from_secs(1) * n / workload.rate;
        std::thread::sleep(due.saturating_duration_since(Instant::now()));
        let started = Instant::now();
        let response = send_request(workload.address(n), tls.as_ref());
        pending.push_back((started, response.expect("the site accepts the request")));
        if n >= pending_max {
            finish(pending.pop_front().expect("a request is pending"));
        }
    }
    pending.into_iter().for_each(finish);
    let cpu = usage::cpu_of_thread() - before;
    CheckCost {
        checks: checks.into(),
        span: start.elapsed().as_secs_f64(),
        cpu,
        duration,
    }
}

/// Matches the agent's TLS settings: full handshakes and certificate verification.
fn tls(ca_file: &Path) -> ClientConfig {
    let cas = CertificateDer::pem_file_iter(ca_file).expect("the file exists");
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(cas.flatten());
    let mut provider = rustls::crypto::aws_lc_rs::default_provider();
    // The same key exchange as the other clients.
    let groups = &mut provider.kx_groups;
    groups.sort_by_key(|group| group.name() == NamedGroup::secp384r1);
    let mut tls = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .expect("the provider supports the default TLS versions")
        .with_root_certificates(roots)
        .with_no_client_auth();
    tls.resumption = Resumption::disabled();
    tls.alpn_protocols = vec![b"http/1.1".to_vec()];
    tls
}

fn send_request(address: SocketAddr, tls: Option<&Arc<ClientConfig>>) -> io::Result<Box<dyn Read>> {
    // The same request that the agent sends.
    let request = format!(
        "GET / HTTP/1.1\r\nHost: {address}\r\n\
         User-Agent: Vigilmon/0.1.0 (region=load; +https://vigilmon.org)\r\n\
         Accept: */*\r\nAccept-Encoding: gzip,deflate\r\nConnection: close\r\n\r\n"
    );
    let mut stream = TcpStream::connect(address)?;
    let Some(tls) = tls else {
        stream.write_all(request.as_bytes())?;
        return Ok(Box::new(stream));
    };
    // Send the request right after the handshake, without waiting for a TCP ACK.
    stream.set_nodelay(true)?;
    let name = ServerName::IpAddress(address.ip().into());
    let connection = ClientConnection::new(Arc::clone(tls), name).map_err(io::Error::other)?;
    let mut stream = StreamOwned::new(connection, stream);
    stream.write_all(request.as_bytes())?;
    Ok(Box::new(stream))
}

fn read_response(mut response: Box<dyn Read>, buffer: &mut [u8]) -> io::Result<()> {
    let length = response.read(buffer)?;
    if !buffer[..length].starts_with(b"HTTP/1.1 200") {
        return Err(ErrorKind::InvalidData.into());
    }
    while response.read(buffer)? > 0 {}
    Ok(())
}
