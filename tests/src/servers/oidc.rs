//! A real OpenID Connect provider, the npm package `oidc-provider`, with a client for sign-in and
//! optional ones for the client credentials grant.

use std::time::Duration;

use reqwest::Url;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::process::{Process, ProcessBuilder};
use crate::up::Options;
use crate::visitor::Visitor;
use crate::{ports, programs, wait};

/// The registered client's secret. It has characters that must be escaped.
pub const CLIENT_SECRET: &str = "-canary+client:secret/100%";
const CLIENT_ID: &str = "vigilmon";
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The differences between providers that a client must support.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Dialect {
    /// `client_secret_basic`, and the email address only at the userinfo endpoint.
    Userinfo,
    /// `client_secret_post`, the email address in the ID token, and an issuer that ends with `/`.
    IdToken,
}

/// The provider's address is known before it starts, because it needs the coordinator's.
pub struct Provider {
    running: Option<(Process, TempDir)>,
    port: u16,
    machine_clients: Vec<Value>,
}

impl Provider {
    /// Reserves an address.
    #[must_use]
    pub fn stopped() -> Self {
        Self {
            running: None,
            port: ports::free(),
            machine_clients: Vec::new(),
        }
    }

    /// Registers a client that may request the scope `read` with the client credentials grant. Its
    /// secret is [`CLIENT_SECRET`], and `auth_method` is a value such as `client_secret_post`.
    #[must_use]
    pub fn with_machine_client(mut self, id: &str, auth_method: &str) -> Self {
        self.machine_clients.push(json!({
            "client_id": id,
            "client_secret": CLIENT_SECRET,
            "token_endpoint_auth_method": auth_method,
        }));
        self
    }

    /// Its output, with the lines `issued CLIENT TOKEN`, `accepted CLIENT` and `rejected`.
    #[must_use]
    pub fn log(&self) -> String {
        let running = self.running.as_ref();
        running
            .map(|(process, _)| process.log())
            .unwrap_or_default()
    }

    /// The issuer URL, without a trailing slash.
    #[must_use]
    pub fn issuer(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// Configures a coordinator to use it, with variables that flags can override.
    #[must_use]
    pub fn configure(&self, options: Options) -> Options {
        options
            .env("VIGILMON_OIDC_ISSUER", &self.issuer())
            .env("VIGILMON_OIDC_CLIENT_ID", CLIENT_ID)
            .env("VIGILMON_OIDC_CLIENT_SECRET", CLIENT_SECRET)
    }

    /// Starts or restarts it with a new signing key, for the dashboard at `public_url`.
    pub fn start(&mut self, public_url: &str, dialect: Dialect) {
        self.stop();
        let (slash, client_auth) = match dialect {
            Dialect::Userinfo => ("", "client_secret_basic"),
            Dialect::IdToken => ("/", "client_secret_post"),
        };
        let settings = json!({
            "issuer": self.issuer() + slash,
            "client_id": CLIENT_ID,
            "client_secret": CLIENT_SECRET,
            "client_auth": client_auth,
            "redirect_uri": format!("{public_url}/account/oidc/callback"),
            "machine_clients": self.machine_clients,
            "email_in_id_token": dialect == Dialect::IdToken,
        });
        let directory = TempDir::with_prefix("vigilmon-oidc-").expect("a directory can be created");
        let mut process = ProcessBuilder::new(programs::system("node"))
            .args([programs::tests().join("apps/oidc/provider.mjs")])
            .args([settings.to_string()])
            .directory(programs::node_packages())
            .start(&directory.path().join("log"));
        wait::until_true("the provider listens", START_TIMEOUT, || {
            process.must_run();
            process.log().contains("listening")
        });
        self.running = Some((process, directory));
    }

    pub fn stop(&mut self) {
        drop(self.running.take());
    }

    /// Signs in the user with these claims, or cancels for null. Returns the callback URL.
    #[track_caller]
    #[must_use]
    pub fn authorize(&self, authorization_url: &str, claims: &Value) -> String {
        let browser = Visitor::at(&self.issuer());
        let next = |url: &str| -> Url {
            let page = browser.get(url).expect(303);
            let location = page.location().expect("a redirect has a target");
            page.url.join(location).expect("a valid redirect")
        };
        let mut interaction = next(authorization_url);
        assert!(
            interaction.path().starts_with("/interaction/"),
            "{interaction}"
        );
        interaction
            .query_pairs_mut()
            .append_pair("claims", &claims.to_string());
        next(next(interaction.as_str()).as_str()).into()
    }
}
