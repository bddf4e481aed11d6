//! Name resolution, sockets, proxies and TLS.

pub(crate) mod connect;
pub(crate) mod proxy;
pub(crate) mod resolve;
pub(crate) mod sockets;
pub(crate) mod tls;
