//! A real IMAP and POP3 server, Dovecot, without mailboxes.

use std::fs;
use std::os::unix::fs::chown;
use std::path::PathBuf;
use std::time::Duration;

use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder, unprivileged_account};
use crate::{ports, wait};

const START_TIMEOUT: Duration = Duration::from_secs(30);

/// An unprivileged server on loopback.
pub struct Dovecot {
    // Dropped in this order: the server before its directory.
    _server: Process,
    _directory: TempDir,
    /// The IMAP port with STARTTLS, and the one with implicit TLS.
    pub imap: [u16; 2],
    /// The POP3 port with STLS, and the one with implicit TLS.
    pub pop3: [u16; 2],
}

impl Dovecot {
    /// Starts a server with a certificate and its key.
    #[must_use]
    pub fn start(identity: &[PathBuf; 2]) -> Self {
        let directory = TempDir::with_prefix("vigilmon-dovecot-").expect("a directory is created");
        let account = unprivileged_account();
        chown(directory.path(), account, account).expect("root may change the owner");
        for (file, name) in identity.iter().zip(["cert.pem", "key.pem"]) {
            fs::copy(file, directory.path().join(name)).expect("the directory is writable");
        }
        let [imap, pop3] = [(); 2].map(|()| [ports::free(), ports::free()]);
        let [user, group] = ["-un", "-gn"].map(|flag| {
            let output = ProcessBuilder::new("id")
                .args([flag])
                .account(account)
                .command()
                .output();
            String::from_utf8_lossy(&output.expect("id runs").stdout)
                .trim()
                .to_owned()
        });
        let path = directory.path().display();
        let listeners = |protocol: &str, [plain, tls]: [u16; 2]| {
            format!(
                "service {protocol}-login {{\n chroot =\n inet_listener {protocol} {{\n port = {plain}\n }}\n \
                 inet_listener {protocol}s {{\n port = {tls}\n }}\n}}\n"
            )
        };
        let configuration = format!(
            "base_dir = {path}/run\nstate_dir = {path}/state\nlog_path = /dev/stderr\n\
             protocols = imap pop3\nlisten = 127.0.0.1\n\
             default_internal_user = {user}\ndefault_login_user = {user}\ndefault_internal_group = {group}\n\
             ssl_cert = <{path}/cert.pem\nssl_key = <{path}/key.pem\n\
             passdb {{\n driver = static\n}}\nservice anvil {{\n chroot =\n}}\n{}{}",
            listeners("imap", imap),
            listeners("pop3", pop3)
        );
        let file = directory.path().join("dovecot.conf");
        fs::write(&file, configuration).expect("the directory is writable");
        let mut server = ProcessBuilder::system("dovecot")
            .args(["-F", "-c"])
            .args([file])
            .account(account)
            .start(&directory.path().join("log"));
        wait::until_true("Dovecot has started", START_TIMEOUT, || {
            server.must_run();
            server.log().contains("starting up")
        });
        Self {
            _server: server,
            _directory: directory,
            imap,
            pop3,
        }
    }
}
