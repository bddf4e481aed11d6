//! Real third-party servers and applications.

pub mod alertmanager;
pub mod application;
pub mod blackbox;
pub mod database;
pub mod dnsmasq;
pub mod dovecot;
pub mod mail;
pub mod mariadb;
pub mod mosquitto;
pub mod nginx;
pub mod oidc;
pub mod postgres;
pub mod proxies;
pub mod redis;
pub mod sshd;
pub mod synapse;
