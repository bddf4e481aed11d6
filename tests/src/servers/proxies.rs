//! Real forward proxies on loopback: Tinyproxy and Squid for HTTP, and MicroSocks for SOCKS5.

use std::fs;
use std::net::TcpStream;
use std::os::unix::fs::chown;
use std::time::Duration;

use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder, unprivileged_account};
use crate::{ports, wait};

/// The user of a proxy that requires a login.
pub const USER: &str = "ann";
/// That user's password.
pub const PASSWORD: &str = "hunter2";

const START_TIMEOUT: Duration = Duration::from_secs(20);

/// A running proxy.
pub struct Proxy {
    _server: Process,
    directory: TempDir,
    scheme: &'static str,
    requires_login: bool,
    /// Its `host:port`.
    pub address: String,
}

impl Proxy {
    /// Starts Tinyproxy. `rules` are additional lines of its config file.
    #[must_use]
    pub fn http(requires_login: bool, rules: &str) -> Self {
        Self::start("http", requires_login, |port, directory| {
            let login = requires_login.then(|| format!("BasicAuth {USER} {PASSWORD}"));
            let config = format!(
                "Listen 127.0.0.1\nPort {port}\nTimeout 60\nLogFile \"requests\"\n\
                 LogLevel Connect\n{}\n{rules}\n",
                login.unwrap_or_default()
            );
            fs::write(directory.path().join("config"), config).expect("the directory is writable");
            ProcessBuilder::system("tinyproxy").args(["-d", "-c", "config"])
        })
    }

    /// Starts Squid with its default cache rules. It requires a login, and `rules` precede the
    /// access rule that allows it.
    #[must_use]
    pub fn squid(rules: &str) -> Self {
        let mut service = String::new();
        let proxy = Self::start("http", true, |port, directory| {
            let account = unprivileged_account();
            chown(directory.path(), account, account)
                .expect("the directory's owner can be changed");
            let helper = directory.path().join("login");
            let script = format!(
                "while read -r login; do\n\
                 [ \"$login\" = '{USER} {PASSWORD}' ] && echo OK || echo ERR\ndone\n"
            );
            fs::write(&helper, script).expect("the directory is writable");
            let config = format!(
                "http_port 127.0.0.1:{port}\npid_filename none\ncache_log /dev/null\n\
                 access_log none\nnetdb_filename none\npinger_enable off\n\
                 visible_hostname proxy.test\nshutdown_lifetime 0 seconds\n\
                 auth_param basic program /bin/sh {}\nacl users proxy_auth REQUIRED\n{rules}\n\
                 http_access allow users\n",
                helper.display()
            );
            fs::write(directory.path().join("config"), config).expect("the directory is writable");
            service = format!("vigilmon{port}");
            ProcessBuilder::system("squid")
                .args(["-N", "-n", &service, "-f", "config"])
                .account(account)
        });
        // A killed Squid would leave its shared memory behind.
        for segment in ["metadata", "queues", "readers"] {
            let _ = fs::remove_file(format!("/dev/shm/{service}-cf__{segment}.shm"));
        }
        proxy
    }

    /// Starts MicroSocks.
    #[must_use]
    pub fn socks5(requires_login: bool) -> Self {
        Self::start("socks5", requires_login, |port, _| {
            let login = requires_login.then_some(["-u", USER, "-P", PASSWORD]);
            ProcessBuilder::system("microsocks")
                .args(["-i", "127.0.0.1", "-p", &port.to_string()])
                .args(login.into_iter().flatten())
        })
    }

    fn start(
        scheme: &'static str,
        requires_login: bool,
        builder: impl FnOnce(u16, &TempDir) -> ProcessBuilder,
    ) -> Self {
        let directory =
            TempDir::with_prefix("vigilmon-proxy-").expect("a directory can be created");
        let port = ports::free();
        let mut server = builder(port, &directory)
            .directory(directory.path())
            .start(&directory.path().join("log"));
        let address = format!("127.0.0.1:{port}");
        wait::until_true("the proxy listens", START_TIMEOUT, || {
            server.must_run();
            TcpStream::connect(&address).is_ok()
        });
        Self {
            _server: server,
            directory,
            scheme,
            requires_login,
            address,
        }
    }

    /// Its URL, with the correct credentials if it requires any.
    #[must_use]
    pub fn url(&self) -> String {
        match self.requires_login {
            true => self.url_with(&format!("{USER}:{PASSWORD}@")),
            false => self.url_with(""),
        }
    }

    /// Its URL with other user info, which is empty or ends in `@`.
    #[must_use]
    pub fn url_with(&self, user_info: &str) -> String {
        format!("{}://{user_info}{}", self.scheme, self.address)
    }

    /// The request log of Tinyproxy.
    #[must_use]
    pub fn requests(&self) -> String {
        fs::read_to_string(self.directory.path().join("requests")).unwrap_or_default()
    }
}
