//! Addresses, proxies, certificates and domain registrations.

pub mod address;
pub mod address_checks;
pub mod certificate;
pub mod join_token;
pub mod network_path;
pub mod proxy;
pub mod public_url;
pub mod rdap;
pub mod revocation;
pub mod server_names;
