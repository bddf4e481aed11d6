//! Redis and Valkey checks: a login and a `PING`.

use std::fmt;

use super::address::HostPort;
use super::options::{Options, OptionsDraft, UsesTls};
use super::server::{Names, ServerCheck, names};
use super::server_url::{Scheme, ServerUrl, UrlSyntax};
use crate::address::AddressPolicy;
use crate::difference::Field;
use crate::monitor::check_hash::CheckHasher;
use crate::problem::Problems;
use crate::redact::Secret;

const SYNTAX: UrlSyntax = UrlSyntax {
    schemes: &[
        Scheme {
            name: "redis",
            aliases: &["valkey"],
            port: 6379,
            tls: false,
        },
        Scheme {
            name: "rediss",
            aliases: &["valkeys"],
            port: 6379,
            tls: true,
        },
    ],
    example: "redis://user:password@cache.internal:6379/0",
    path: Some("database number"),
};

/// An unvalidated `redis` check.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct RedisDraft {
    /// `--redis URL`.
    pub url: Option<String>,
    /// `--password`. Even an empty one overrides the password in the URL.
    pub password: Option<Secret>,
    pub options: OptionsDraft,
}

impl fmt::Debug for RedisDraft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The URL may contain a password.
        f.debug_struct("RedisDraft").finish_non_exhaustive()
    }
}

/// A valid `redis` check.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct RedisSpec {
    /// The server and the credentials.
    pub url: ServerUrl,
    /// The database number in the URL's path, or 0.
    pub database: u32,
    pub options: Options,
}

impl RedisDraft {
    /// Validates the draft.
    ///
    /// # Errors
    /// All problems, by the names of the keys below `redis`.
    pub fn check(&self, policy: Option<&AddressPolicy>) -> Result<RedisSpec, Problems> {
        let mut problems = Problems::none();
        let url = ServerUrl::check(
            &SYNTAX,
            self.url.as_deref(),
            self.password.as_ref(),
            policy.filter(|_| !self.options.has_connect_to()),
            &mut problems,
        );
        let database = match url.as_ref().map_or("", |url| url.path.as_str()) {
            "" => 0,
            path => path.parse().unwrap_or_else(|_| {
                let message = "the URL's path is not a database number";
                problems.add("url", message, "use a path such as /0, or omit it");
                0
            }),
        };
        let uses_tls = url.as_ref().is_none_or(|url| url.scheme.tls);
        let tls = UsesTls::in_url(uses_tls, "use rediss://");
        let options = self.options.check(tls, policy, &mut problems);
        let Some(url) = url else {
            return Err(problems);
        };
        problems.or(RedisSpec {
            url,
            database,
            options,
        })
    }
}

impl RedisSpec {
    /// Whether the username may be a password: redis-cli and some libraries read `redis://TEXT@HOST` as one.
    pub(in crate::monitor) fn has_username_only(&self) -> bool {
        !matches!(self.url.user.as_str(), "" | "default") && self.url.password.is_empty()
    }
}

impl ServerCheck for RedisSpec {
    fn names(&self) -> Names {
        names!("redis")
    }

    fn server(&self) -> &HostPort {
        &self.url.address
    }

    fn options(&self) -> &Options {
        &self.options
    }

    fn uses_tls(&self) -> bool {
        self.url.scheme.tls
    }

    fn display_target(&self) -> String {
        self.url.to_string()
    }

    fn update_own_hash(&self, hasher: &mut CheckHasher) {
        self.url.update_hash(hasher);
    }

    fn own_fields(&self) -> Vec<Field> {
        self.url.fields("redis.url", "redis.password")
    }

    fn own_warnings(&self) -> Vec<String> {
        let mut warnings = self.url.warnings_with_tls();
        // Only a stored username gets here, because a new one is rejected.
        if self.has_username_only() {
            let warning = "the text before `@` is used as a username, which is not secret; if it \
                           is a password, use redis://:PASSWORD@HOST";
            warnings.push(warning.to_owned());
        }
        warnings
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(url: &str) -> Result<RedisSpec, Problems> {
        let mut draft = RedisDraft {
            url: Some(url.to_owned()),
            ..RedisDraft::default()
        };
        draft.options.insecure = Some(true);
        draft.check(None)
    }

    #[test]
    fn a_username_without_a_password_gets_a_warning() {
        let warnings = |login| {
            let spec = check(&format!("rediss://{login}cache")).unwrap();
            spec.own_warnings().len()
        };
        let logins = ["hunter2@", "", "default@", ":hunter2@", "me:hunter2@"];
        assert_eq!(logins.map(warnings), [1, 0, 0, 0, 0]);
    }

    #[test]
    fn the_url_selects_tls_and_the_database() {
        let spec = check("valkeys://:hunter2@cache/2").unwrap();
        assert_eq!(spec.display_target(), "rediss://cache:6379/2");
        assert_eq!(spec.database, 2);
        let error = check("redis://cache/sessions").unwrap_err().to_string();
        for expected in ["not a database number", "use rediss://"] {
            assert!(error.contains(expected), "{error}");
        }
    }
}
