//! The single sign-on settings: `--oidc-*` and the `[oidc]` section.

use std::path::PathBuf;

use clap::Args;
use vigilmon_api::oidc::Oidc;
use vigilmon_common::oidc::Issuer;
use vigilmon_common::oidc::join::JoinRules;
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::Secret;
use vigilmon_common::text;
use vigilmon_runtime::files;
use vigilmon_runtime::settings::{Settings, Sourced, all_over};

#[derive(Args, Clone, Debug, Default)]
pub struct OidcFlags {
    /// Issuer URL of an OpenID Connect provider for single sign-on, such as
    /// https://accounts.google.com [default: disabled]
    #[arg(long, value_name = "URL", env = "VIGILMON_OIDC_ISSUER")]
    pub oidc_issuer: Option<String>,
    /// Client ID at the provider; register PUBLIC_URL/account/oidc/callback as its redirect URI
    #[arg(long, value_name = "ID", env = "VIGILMON_OIDC_CLIENT_ID")]
    pub oidc_client_id: Option<String>,
    /// Client secret at the provider
    #[arg(
        long,
        value_name = "SECRET",
        env = "VIGILMON_OIDC_CLIENT_SECRET",
        hide_env_values = true,
        allow_hyphen_values = true
    )]
    pub oidc_client_secret: Option<String>,
    /// Read the client secret from a file
    #[arg(long, value_name = "FILE", env = "VIGILMON_OIDC_CLIENT_SECRET_FILE")]
    pub oidc_client_secret_file: Option<PathBuf>,
    /// Create an account with this role for each new user who has a verified email address in this
    /// domain, such as example.org=default:viewer [default: none]
    #[arg(
        long,
        value_name = "DOMAIN=PROJECT:ROLE",
        env = "VIGILMON_OIDC_JOIN",
        value_delimiter = ','
    )]
    pub oidc_join: Vec<String>,
}

/// Returns `None` if single sign-on is disabled or a setting is invalid.
pub(super) fn check(
    flags: &OidcFlags,
    file: &mut Settings,
    problems: &mut Problems,
) -> Option<Oidc> {
    let issuer = file.text_under("--oidc-issuer", &flags.oidc_issuer, "oidc.issuer");
    let client_id = file.text_under("--oidc-client-id", &flags.oidc_client_id, "oidc.client_id");
    let (secret, secret_file) = secret_sources(flags, file);
    let rules = all_over("--oidc-join", &flags.oidc_join, file.texts("oidc.join"));
    let required = [
        (issuer.is_some(), "issuer", "issuer"),
        (client_id.is_some(), "client-id", "client_id"),
        (
            secret.is_some() || secret_file.is_some(),
            "client-secret",
            "client_secret",
        ),
    ];
    if rules.is_empty() && required.iter().all(|(is_set, ..)| !is_set) {
        return None;
    }
    for (_, flag, key) in required.iter().filter(|(is_set, ..)| !is_set) {
        problems.add(
            format!("--oidc-{flag}"),
            "is required for single sign-on",
            format!("specify this flag or oidc.{key}, or remove the other OIDC settings"),
        );
    }
    let issuer = issuer.and_then(|Sourced { value, place }| {
        let remedy = "use the provider's issuer URL, such as https://accounts.google.com";
        Issuer::parse(text::value(&value).unwrap_or_default())
            .map_err(|error| problems.add(place, error.to_string(), remedy))
            .ok()
    });
    let client_id = client_id.and_then(|setting| credential(setting, problems));
    let secret = read_secret(secret, secret_file, problems);
    let mut join = JoinRules::default();
    for rule in rules.iter().filter(|rule| !rule.value.trim().is_empty()) {
        join.add(&rule.value, &rule.place, problems);
    }
    Some(Oidc {
        issuer: issuer?,
        client_id: client_id?,
        client_secret: Secret::new(secret?),
        join,
    })
}

/// Either flag overrides both keys of the config file.
fn secret_sources(
    flags: &OidcFlags,
    file: &mut Settings,
) -> (Option<Sourced<String>>, Option<Sourced<PathBuf>>) {
    let in_file = (
        file.text("oidc.client_secret"),
        file.path("oidc.client_secret_file"),
    );
    match (&flags.oidc_client_secret, &flags.oidc_client_secret_file) {
        (None, None) => in_file,
        (secret, path) => (
            secret
                .clone()
                .map(|it| Sourced::flag("--oidc-client-secret", it)),
            path.clone()
                .map(|it| Sourced::flag("--oidc-client-secret-file", it)),
        ),
    }
}

fn read_secret(
    secret: Option<Sourced<String>>,
    path: Option<Sourced<PathBuf>>,
    problems: &mut Problems,
) -> Option<String> {
    match (secret, path) {
        (secret, None) => credential(secret?, problems),
        (Some(secret), Some(path)) => {
            let message = format!("conflicts with {}", path.place);
            problems.add(secret.place, message, "specify only one of them");
            None
        }
        // The path is not shown, because it could be the secret itself.
        (None, Some(Sourced { value, place })) => {
            let remedy = "specify a file that contains the client secret";
            files::value(&value)
                .map_err(|error| {
                    problems.add(place, format!("cannot read the file: {error}"), remedy)
                })
                .ok()
        }
    }
}

fn credential(
    Sourced { value, place }: Sourced<String>,
    problems: &mut Problems,
) -> Option<String> {
    let remedy = "copy the value from the client's settings at the provider";
    text::value(&value)
        .map(str::to_owned)
        .map_err(|error| problems.add(place, error.to_string(), remedy))
        .ok()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    const FILE: &str = "[oidc]\nissuer = 'https://id.example.org/'\nclient_id = 'vigilmon'\n\
                        client_secret = 'hunter2'\njoin = ['example.org=default:viewer']";

    fn read(flags: &OidcFlags, text: &str) -> Result<Option<Oidc>, Problems> {
        let mut file = Settings::parse(Path::new("coordinator.toml"), text);
        let mut problems = Problems::none();
        let oidc = check(flags, &mut file, &mut problems);
        problems.extend(file.finish());
        problems.or(oidc)
    }

    #[test]
    fn a_secret_file_from_a_flag_overrides_the_secret_in_the_config_file() {
        assert!(read(&OidcFlags::default(), "").unwrap().is_none());
        let oidc = read(&OidcFlags::default(), FILE).unwrap().unwrap();
        assert_eq!(oidc.client_secret.expose(), "hunter2");
        assert!(!oidc.join.is_empty() && !format!("{oidc:?}").contains("hunter2"));
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "\u{feff}from-file\r\n").unwrap();
        let flags = OidcFlags {
            oidc_client_secret_file: Some(file.path().to_owned()),
            ..OidcFlags::default()
        };
        let oidc = read(&flags, FILE).unwrap().unwrap();
        assert_eq!(oidc.client_secret.expose(), "from-file");
    }

    #[test]
    fn a_missing_client_id_does_not_make_the_secret_an_unexpected_argument() {
        let command = OidcFlags::augment_args(clap::Command::new("test"));
        let arguments = [
            "test",
            "--oidc-client-id",
            "--oidc-client-secret",
            "hunter2",
        ];
        let error = command
            .try_get_matches_from(arguments)
            .unwrap_err()
            .to_string();
        assert!(
            error.contains("--oidc-client-id") && !error.contains("hunter2"),
            "{error}"
        );
    }

    #[test]
    fn all_problems_are_listed_without_the_secret() {
        let flags = OidcFlags {
            oidc_issuer: Some("https://user:hunter2@id.example.org".to_owned()),
            oidc_client_secret_file: Some("hunter2".into()),
            oidc_join: vec!["example.org=default:owner".to_owned()],
            ..OidcFlags::default()
        };
        let problems = read(&flags, "").unwrap_err();
        let fields: Vec<_> = problems.as_slice().iter().map(|it| &it.field).collect();
        let expected = [
            "--oidc-client-id",
            "--oidc-issuer",
            "--oidc-client-secret-file",
            "--oidc-join",
        ];
        assert_eq!(fields, expected);
        assert!(!problems.to_string().contains("hunter2"), "{problems}");
        let only_rules = read(
            &OidcFlags::default(),
            "[oidc]\njoin = 'example.org=acme:admin'",
        );
        assert_eq!(only_rules.unwrap_err().as_slice().len(), 3);
    }
}
