//! A real Matrix homeserver, Synapse, that listens on loopback and contacts no other server.

use std::time::Duration;

use http::{HeaderMap, header};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder};
use crate::{background, ports, programs, wait};

/// The number of events that a user can send before the rate limit applies, in effect permanently.
pub const EVENT_LIMIT: usize = 12;
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// A homeserver with open registration. It stops when dropped.
pub struct Synapse {
    process: Process,
    port: u16,
    _directory: TempDir,
}

impl Synapse {
    /// Starts it without waiting, because that takes several seconds.
    #[must_use]
    pub fn start() -> Self {
        let directory = TempDir::with_prefix("vigilmon-synapse-").expect("a temporary directory");
        let port = ports::free();
        let config = json!({
            "server_name": "localhost",
            "listeners": [{
                "type": "http",
                "port": port,
                "bind_addresses": ["127.0.0.1"],
                "resources": [{ "names": ["client"] }],
            }],
            "database": { "name": "sqlite3", "args": { "database": ":memory:" } },
            "signing_key": format!("ed25519 test {}", "A".repeat(43)),
            "macaroon_secret_key": "test",
            "federation_domain_whitelist": [],
            "send_federation": false,
            "trusted_key_servers": [],
            "report_stats": false,
            "enable_media_repo": false,
            "enable_registration": true,
            "enable_registration_without_verification": true,
            "bcrypt_rounds": 4,
            "rc_message": { "per_second": 0.001, "burst_count": EVENT_LIMIT },
        });
        let file = directory.path().join("homeserver.yaml");
        std::fs::write(&file, config.to_string()).expect("the directory is writable");
        let process = ProcessBuilder::new(programs::python("python"))
            .args(["-m", "synapse.app.homeserver", "--config-path"])
            .args([file])
            .directory(directory.path())
            .start(&directory.path().join("log"));
        Self {
            process,
            port,
            _directory: directory,
        }
    }

    /// Waits until it responds to requests.
    pub fn wait_until_ready(&mut self) {
        let url = format!("{}/_matrix/client/versions", self.url());
        wait::until_true("Synapse responds", START_TIMEOUT, || {
            self.process.must_run();
            background::get(&url).is_some_and(|response| response.status == 200)
        });
    }

    /// The URL of the homeserver.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// Registers a user and returns the access token.
    #[must_use]
    pub fn register(&self, name: &str) -> String {
        let user =
            json!({ "username": name, "password": name, "auth": { "type": "m.login.dummy" } });
        self.post("register", &HeaderMap::new(), &user, "access_token")
    }

    /// Creates a private room and returns its ID.
    #[must_use]
    pub fn create_room(&self, token: &str) -> String {
        let bearer = format!("Bearer {token}").parse().expect("a valid header");
        let headers = HeaderMap::from_iter([(header::AUTHORIZATION, bearer)]);
        self.post("createRoom", &headers, &json!({}), "room_id")
    }

    /// The contents of a room's messages, oldest first.
    #[must_use]
    pub fn messages(&self, token: &str, room: &str) -> Vec<Value> {
        let path = format!("rooms/{room}/messages?dir=f&limit=100&access_token={token}");
        let page = json_of(background::get(&self.endpoint(&path)));
        let events = page["chunk"].as_array().expect("a list of events").iter();
        let messages = events.filter(|event| event["type"] == "m.room.message");
        messages.map(|event| event["content"].clone()).collect()
    }

    fn post(&self, path: &str, headers: &HeaderMap, body: &Value, field: &str) -> String {
        let response = background::post(&self.endpoint(path), headers, body.to_string().as_bytes());
        let value = &json_of(response)[field];
        value.as_str().expect("a string").to_owned()
    }

    fn endpoint(&self, path: &str) -> String {
        format!("{}/_matrix/client/v3/{path}", self.url())
    }
}

fn json_of(response: Option<background::Response>) -> Value {
    let response = response.expect("Synapse responds");
    assert_eq!(response.status, 200, "{}", response.body);
    serde_json::from_str(&response.body).expect("the response is JSON")
}
