//! Stores the entries of `init --kubernetes-secret` in a Secret, using the pod's service account.
//!
//! An update sends back the whole object that was read. That keeps foreign keys and metadata, and
//! its `resourceVersion` makes the API server reject the update if the Secret changed meanwhile.

use std::net::Ipv6Addr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use reqwest::{Certificate, Client, Method, StatusCode, redirect};
use serde_json::{Value, json};
use url::Url;
use vigilmon_common::redact::Secret;
use vigilmon_common::text;
use vigilmon_runtime::{environment, files, volume};

use super::{Destination, Entries};

const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// The longest object name that Kubernetes accepts.
const NAME_MAX: usize = 253;
/// The size limit for the cluster's CA bundle, which is that of a ConfigMap.
const CA_MAX: u64 = 1024 * 1024;

pub(super) struct KubernetesSecret {
    client: Client,
    /// The origin of the API server.
    server: String,
    token: Secret,
    namespace: String,
    name: String,
    /// The object as last read, if it existed.
    current: Option<Value>,
}

/// Whether the text is a DNS subdomain, as object names must be.
pub(super) fn is_valid_name(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    let is_label = |label: &str| {
        !label.is_empty() && label.chars().all(is_allowed) && label.trim_matches('-') == label
    };
    name.len() <= NAME_MAX && name.split('.').all(is_label)
}

impl KubernetesSecret {
    pub(super) fn in_cluster(name: &str) -> anyhow::Result<Self> {
        let Some(host) = environment::var("KUBERNETES_SERVICE_HOST") else {
            bail!(
                "--kubernetes-secret works only inside a pod, and KUBERNETES_SERVICE_HOST is not \
                 set; elsewhere, use --out DIR and then run `kubectl create secret generic {name} \
                 --from-file DIR`"
            );
        };
        let port = environment::var("KUBERNETES_SERVICE_PORT");
        let server = server_origin(&host, port.as_deref().unwrap_or("443"))?;
        let token = service_account_file("token", files::value)?;
        let namespace = service_account_file("namespace", files::value)?;
        let ca = service_account_file("ca.crt", |path| files::text(path, CA_MAX))?;
        let ca =
            vigilmon_runtime::tls::certificates(ca.as_bytes(), "the service account's ca.crt")?;
        let ca: Result<Vec<_>, _> = ca.iter().map(|der| Certificate::from_der(der)).collect();
        vigilmon_runtime::tls::install_provider();
        let client = Client::builder()
            .tls_certs_only(ca?)
            // Proxy variables that are injected into pods are meant for traffic to the internet.
            .no_proxy()
            .redirect(redirect::Policy::none())
            .timeout(REQUEST_TIMEOUT)
            .user_agent(concat!("vigilmon-init/", env!("CARGO_PKG_VERSION")))
            .build()
            .context("cannot use the service account's ca.crt")?;
        Ok(Self {
            client,
            server,
            token: Secret::new(token),
            namespace,
            name: name.to_owned(),
            current: None,
        })
    }

    async fn send(
        &self,
        method: Method,
        body: Option<&Value>,
    ) -> anyhow::Result<(StatusCode, Value)> {
        let mut url = format!(
            "{}/api/v1/namespaces/{}/secrets",
            self.server, self.namespace
        );
        if method != Method::POST {
            url = format!("{url}/{}", self.name);
        }
        let mut request = self
            .client
            .request(method, url)
            .bearer_auth(self.token.expose());
        if let Some(body) = body {
            request = request.json(body);
        }
        let exchange = async {
            let response = request.send().await?;
            Ok::<_, reqwest::Error>((response.status(), response.bytes().await?))
        };
        let (status, body) = exchange.await.map_err(|error| {
            anyhow!(
                "no response from the Kubernetes API server at {}: {:#}; check that the server is \
                 running and that network policies allow this pod to reach it",
                self.server,
                anyhow::Error::from(error.without_url())
            )
        })?;
        Ok((status, serde_json::from_slice(&body).unwrap_or_default()))
    }

    fn rejected(&self, verb: &str, status: StatusCode, response: &Value) -> anyhow::Error {
        let Self {
            namespace, name, ..
        } = self;
        let message = response["message"].as_str().unwrap_or("no details");
        let is_immutable = self
            .current
            .as_ref()
            .is_some_and(|it| it["immutable"] == true);
        let fix = match status {
            StatusCode::UNAUTHORIZED => {
                "the service account token is invalid or expired, so recreate the pod".to_owned()
            }
            StatusCode::FORBIDDEN => format!(
                "bind the pod's service account to a Role in {namespace} that allows `create` on \
                 secrets, and `get` and `update` on the secret {name}"
            ),
            StatusCode::UNPROCESSABLE_ENTITY if is_immutable => {
                "recreate the Secret with the same data but without `immutable`".to_owned()
            }
            _ => "resolve the error and run this command again".to_owned(),
        };
        anyhow!(
            "cannot {verb} the Secret {namespace}/{name}: the API server returned {status} \
             ({message}); {fix}"
        )
    }
}

impl Destination for KubernetesSecret {
    fn locate(&self, name: &str) -> String {
        format!("{name} in Secret {}/{}", self.namespace, self.name)
    }

    fn delete_command(&self, name: &str) -> String {
        let patch = json!({"data": {name: null}});
        let (namespace, secret) = (&self.namespace, &self.name);
        format!("kubectl -n {namespace} patch secret {secret} --type merge -p '{patch}'")
    }

    async fn read(&mut self) -> anyhow::Result<Entries> {
        self.current = match self.send(Method::GET, None).await? {
            (StatusCode::OK, object) if is_secret(&object) => Some(object),
            (StatusCode::NOT_FOUND, _) => None,
            (status, response) => return Err(self.rejected("get", status, &response)),
        };
        let data = self.current.as_ref().and_then(|it| it["data"].as_object());
        let entries = data.into_iter().flatten().map(|(name, value)| {
            // An undecodable entry counts as empty: invalid if it is needed, and never replaced.
            let bytes = STANDARD.decode(value.as_str().unwrap_or_default());
            let bytes = bytes.unwrap_or_default();
            let contents = text::decode(&bytes).unwrap_or_default();
            (name.clone(), Secret::new(contents))
        });
        Ok(entries.collect())
    }

    async fn add(&self, entries: &[(String, Secret)]) -> anyhow::Result<bool> {
        let (method, verb, mut object) = match &self.current {
            Some(object) => (Method::PUT, "update", object.clone()),
            None => (Method::POST, "create", new_secret(&self.name)),
        };
        for (name, contents) in entries {
            object["data"][name] = STANDARD.encode(contents.expose()).into();
        }
        match self.send(method, Some(&object)).await? {
            (status, _) if status.is_success() => Ok(true),
            (StatusCode::CONFLICT, _) => Ok(false),
            // The Secret was deleted after it was read.
            (StatusCode::NOT_FOUND, _) if self.current.is_some() => Ok(false),
            (status, response) => Err(self.rejected(verb, status, &response)),
        }
    }
}

fn is_secret(object: &Value) -> bool {
    object["kind"] == "Secret" && matches!(object["data"], Value::Null | Value::Object(_))
}

/// It has no instance label, because Argo CD would then prune it as part of the application.
fn new_secret(name: &str) -> Value {
    let labels = json!({
        "app.kubernetes.io/name": "vigilmon",
        "app.kubernetes.io/managed-by": "vigilmon-init",
    });
    json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "type": "Opaque",
        "metadata": {"name": name, "labels": labels},
    })
}

fn server_origin(host: &str, port: &str) -> anyhow::Result<String> {
    let (host, port) = (host.trim(), port.trim());
    let origin = match host.parse::<Ipv6Addr>() {
        Ok(_) => format!("https://[{host}]:{port}"),
        Err(_) => format!("https://{host}:{port}"),
    };
    if port.parse::<u16>().is_err() || !Url::parse(&origin).is_ok_and(|url| url.path() == "/") {
        bail!(
            "KUBERNETES_SERVICE_HOST (`{host}`) and KUBERNETES_SERVICE_PORT (`{port}`) are not a \
             host and a port; remove them from the pod's `env`, because the kubelet sets them"
        );
    }
    Ok(origin)
}

fn service_account_file(
    name: &str,
    read: impl FnOnce(&Path) -> std::io::Result<String>,
) -> anyhow::Result<String> {
    let path = Path::new(SERVICE_ACCOUNT).join(name);
    read(&path).map_err(|error| {
        anyhow!(
            "cannot read {}: {}; --kubernetes-secret must run in a pod with \
             `automountServiceAccountToken: true`",
            path.display(),
            volume::explain_unreadable(&path, &error)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_api_server_may_have_an_ipv6_address() {
        for (host, origin) in [
            ("192.0.2.1", "https://192.0.2.1:443"),
            ("2001:db8::1", "https://[2001:db8::1]:443"),
            ("[2001:db8::1]", "https://[2001:db8::1]:443"),
            ("api.example.org", "https://api.example.org:443"),
        ] {
            assert_eq!(server_origin(host, "443").unwrap(), origin);
        }
        assert!(server_origin("192.0.2.1", "https").is_err());
        assert!(server_origin("https://192.0.2.1", "443").is_err());
    }

    #[test]
    fn a_secret_name_must_be_a_dns_subdomain() {
        assert!(is_valid_name("vigilmon-keys.v2"));
        for name in ["", "Keys", "a/b", "..", "-a", "a-", "a b", &"a".repeat(254)] {
            assert!(!is_valid_name(name), "{name}");
        }
    }
}
