//! A real MQTT broker, Mosquitto, with an anonymous port, a port with a login and a TLS port.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use tempfile::TempDir;

use crate::authority::Authority;
use crate::process::{Process, ProcessBuilder};
use crate::{ports, wait};

/// The user of the ports that require a login.
pub const USER: &str = "ann";
/// That user's password. It has characters that must be percent-encoded in a URL.
pub const PASSWORD: &str = "canary p@ss/word";

const START_TIMEOUT: Duration = Duration::from_secs(20);

/// A running broker. It publishes `$SYS/broker/uptime` every second.
pub struct Mosquitto {
    _server: Process,
    directory: TempDir,
    /// The port that accepts anonymous clients.
    pub open_port: u16,
    /// The port that requires a login.
    pub login_port: u16,
    /// The port that requires TLS and a login.
    pub tls_port: u16,
}

impl Mosquitto {
    #[must_use]
    pub fn start() -> Self {
        let directory = TempDir::with_prefix("vigilmon-mqtt-").expect("a directory can be created");
        let write = |name: &str, text: &str| {
            fs::write(directory.path().join(name), text).expect("the directory is writable");
        };
        let authority = Authority::new();
        write("ca.pem", authority.pem());
        let [certificate, key] = authority.issue(directory.path(), |_| {});
        let (certificate, key) = (certificate.display(), key.display());
        let hashed = ProcessBuilder::system("mosquitto_passwd")
            .args(["-c", "-b", "passwords", USER, PASSWORD])
            .directory(directory.path())
            .command()
            .status();
        assert!(hashed.expect("mosquitto_passwd is installed").success());
        let [open_port, login_port, tls_port] = [(); 3].map(|()| ports::free());
        // Only root changes its user, and the default one could not read these files.
        let config = format!(
            "per_listener_settings true\nuser root\nsys_interval 1\n\
             listener {open_port} 127.0.0.1\nallow_anonymous true\n\
             listener {login_port} 127.0.0.1\npassword_file passwords\n\
             listener {tls_port} 127.0.0.1\npassword_file passwords\n\
             certfile {certificate}\nkeyfile {key}\n"
        );
        write("config", &config);
        let mut server = ProcessBuilder::system("mosquitto")
            .args(["-c", "config"])
            .directory(directory.path())
            .start(&directory.path().join("log"));
        wait::until_true("Mosquitto listens", START_TIMEOUT, || {
            server.must_run();
            server.log().contains(" running")
        });
        Self {
            _server: server,
            directory,
            open_port,
            login_port,
            tls_port,
        }
    }

    /// The path of the CA certificate that issued the broker's certificate.
    #[must_use]
    pub fn ca_file(&self) -> String {
        self.directory.path().join("ca.pem").display().to_string()
    }

    /// Publishes a short retained message, and waits until the broker has stored it.
    pub fn retain(&self, topic: &str, message: &str) {
        const CONNECT: &[u8] = b"\x10\x0c\0\x04MQTT\x04\x02\0\x3c\0\0";
        const PINGREQ: &[u8] = b"\xc0\0";
        const CONNACK_AND_PINGRESP: [u8; 6] = *b"\x20\x02\0\0\xd0\0";
        let length = |length: usize| u8::try_from(length).expect("the message is short");
        let total = length(2 + topic.len() + message.len());
        let header = [0x31, total, 0, length(topic.len())];
        let packets = [
            CONNECT,
            &header,
            topic.as_bytes(),
            message.as_bytes(),
            PINGREQ,
        ];
        let mut replies = [0; 6];
        let exchanged = TcpStream::connect(("127.0.0.1", self.open_port)).and_then(|mut broker| {
            broker.set_read_timeout(Some(START_TIMEOUT))?;
            broker.write_all(&packets.concat())?;
            broker.read_exact(&mut replies)
        });
        exchanged.expect("the broker responds");
        assert_eq!(replies, CONNACK_AND_PINGRESP);
    }
}
