//! Opens the sockets of checks, without using the descriptors that the rest of the process needs.

use std::io;
use std::net::SocketAddr;

use tokio::net::{TcpSocket, TcpStream, UdpSocket};
use vigilmon_runtime::descriptors::admit_check_socket;

pub(crate) async fn connect_tcp(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    admit_check_socket(socket)?.connect(address).await
}

pub(crate) async fn bind_udp(address: SocketAddr) -> io::Result<UdpSocket> {
    admit_check_socket(UdpSocket::bind(address).await?)
}
