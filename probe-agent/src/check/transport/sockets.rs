//! Opens the sockets of checks, without using the descriptors that the rest of the process needs.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;

use futures_util::future::poll_immediate;
use tokio::net::{TcpSocket, TcpStream, UdpSocket};
use vigilmon_runtime::descriptors::admit_check_socket;

pub(crate) async fn connect_tcp(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    let mut connecting = pin!(admit_check_socket(socket)?.connect(address));
    match poll_immediate(&mut connecting).await {
        // A local policy, such as SELinux, denies it immediately. Its code is dropped, because a remote firewall has the same.
        Some(Err(error)) if error.kind() == io::ErrorKind::PermissionDenied => {
            Err(error.kind().into())
        }
        Some(connected) => connected,
        None => connecting.await,
    }
}

pub(crate) async fn bind_udp(address: SocketAddr) -> io::Result<UdpSocket> {
    admit_check_socket(UdpSocket::bind(address).await?)
}
