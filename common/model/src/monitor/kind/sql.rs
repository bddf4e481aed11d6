//! PostgreSQL and MySQL checks: a login, a query and an optional assertion on its result.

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

mod ssl_mode;

pub use ssl_mode::SslMode;

/// Maximum length of a query, in bytes.
const QUERY_MAX: usize = 16 * 1024;

const POSTGRES_URL: UrlSyntax = UrlSyntax {
    schemes: &[Scheme {
        name: "postgres",
        aliases: &["postgresql", "pgsql"],
        port: 5432,
        tls: false,
    }],
    example: "postgres://user:password@db.internal:5432/shop",
    path: Some("database name"),
};

const MYSQL_URL: UrlSyntax = UrlSyntax {
    schemes: &[Scheme {
        name: "mysql",
        aliases: &["mariadb", "mysql2"],
        port: 3306,
        tls: false,
    }],
    example: "mysql://user:password@db.internal:3306/shop",
    path: Some("database name"),
};

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum SqlProtocol {
    /// PostgreSQL, also through PgBouncer.
    #[default]
    Postgres,
    /// MySQL and MariaDB.
    Mysql,
}

/// An unvalidated `postgres` or `mysql` check.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct SqlDraft {
    /// The check type.
    pub protocol: SqlProtocol,
    /// `--postgres URL` or `--mysql URL`.
    pub url: Option<String>,
    /// `--password`. Even an empty one overrides the password in the URL.
    pub password: Option<Secret>,
    pub query: Option<String>,
    pub expect_value: Option<String>,
    pub options: OptionsDraft,
}

impl fmt::Debug for SqlDraft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The URL may contain a password.
        f.debug_struct("SqlDraft").finish_non_exhaustive()
    }
}

/// A valid `postgres` or `mysql` check.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct SqlSpec {
    /// The check type.
    pub protocol: SqlProtocol,
    /// The server, the credentials and the database.
    pub url: ServerUrl,
    /// The `sslmode` parameter of the URL.
    pub ssl_mode: SslMode,
    /// The query to run instead of [`Self::DEFAULT_QUERY`].
    pub query: Option<String>,
    /// The required value of the first column of every row.
    pub expect_value: Option<String>,
    pub options: Options,
}

impl SqlDraft {
    /// `postgres` or `mysql`.
    #[must_use]
    pub const fn type_name(&self) -> &'static str {
        self.syntax().schemes[0].name
    }

    const fn syntax(&self) -> &'static UrlSyntax {
        match self.protocol {
            SqlProtocol::Postgres => &POSTGRES_URL,
            SqlProtocol::Mysql => &MYSQL_URL,
        }
    }

    /// Validates the draft.
    ///
    /// # Errors
    /// All problems, by the names of the keys below the check type.
    pub fn check(&self, policy: Option<&AddressPolicy>) -> Result<SqlSpec, Problems> {
        let mut problems = Problems::none();
        let checked = ServerUrl::check_with_mode(
            self.syntax(),
            self.url.as_deref(),
            self.password.as_ref(),
            policy.filter(|_| !self.options.has_connect_to()),
            &mut problems,
        );
        let (url, ssl_mode) = checked.unzip();
        let ssl_mode = ssl_mode.flatten().unwrap_or_default();
        let mut ignored = url.iter().flat_map(|url| &url.ignored);
        if ignored.any(|name| SslMode::is_parameter(name)) {
            let remedy = "use disable, allow, prefer, require, verify-ca or verify-full";
            problems.add("url", "the URL has an invalid `sslmode`", remedy);
        }
        let query = self.query.as_deref().map(str::trim);
        let query = check_text("query", query, QUERY_MAX, &mut problems);
        let expected = self.expect_value.as_deref();
        let expect_value = check_text("expect_value", expected, SqlSpec::VALUE_MAX, &mut problems);
        let uses_tls = ssl_mode != SslMode::Disable;
        let tls = UsesTls::in_url(uses_tls, "remove sslmode=disable from the URL");
        let options = self.options.check(tls, policy, &mut problems);
        let Some(url) = url else {
            return Err(problems);
        };
        problems.or(SqlSpec {
            protocol: self.protocol,
            url,
            ssl_mode,
            query,
            expect_value,
            options,
        })
    }
}

fn check_text(
    field: &str,
    input: Option<&str>,
    max: usize,
    problems: &mut Problems,
) -> Option<String> {
    let text = input.filter(|text| !text.is_empty())?;
    if text.len() > max {
        let message = format!("the text is too long ({} bytes)", text.len());
        problems.add(field, message, format!("use at most {max} bytes"));
    } else if text.contains('\0') {
        problems.add(field, "the text contains a NUL character", "remove it");
    }
    Some(text.to_owned())
}

impl SqlSpec {
    /// The query of a check without `--query`.
    pub const DEFAULT_QUERY: &'static str = "SELECT 1";
    /// Maximum length of an expected value, in bytes.
    pub const VALUE_MAX: usize = 4096;

    /// The canonical URL, with `sslmode` and without the password.
    #[must_use]
    pub fn to_url(&self) -> String {
        let parameter = format!("sslmode={}", self.ssl_mode.as_str());
        let is_default = self.ssl_mode == SslMode::default();
        self.url
            .to_url_with((!is_default).then_some(parameter.as_str()))
    }

    /// The account to log in as. Without one in the URL, it is the server's initial account.
    #[must_use]
    pub fn user(&self) -> &str {
        match (self.url.user.as_str(), self.protocol) {
            ("", SqlProtocol::Postgres) => "postgres",
            ("", SqlProtocol::Mysql) => "root",
            (user, _) => user,
        }
    }
}

impl ServerCheck for SqlSpec {
    fn names(&self) -> Names {
        match self.protocol {
            SqlProtocol::Postgres => names!("postgres"),
            SqlProtocol::Mysql => names!("mysql"),
        }
    }

    fn server(&self) -> &HostPort {
        &self.url.address
    }

    fn options(&self) -> &Options {
        &self.options
    }

    fn uses_tls(&self) -> bool {
        self.ssl_mode != SslMode::Disable
    }

    fn display_target(&self) -> String {
        self.url.to_string()
    }

    fn update_own_hash(&self, hasher: &mut CheckHasher) {
        self.url.update_hash(hasher);
        hasher.text(18, self.ssl_mode.as_str());
        if let Some(query) = &self.query {
            hasher.text(19, query);
        }
        if let Some(value) = &self.expect_value {
            hasher.text(20, value);
        }
    }

    fn own_fields(&self) -> Vec<Field> {
        #[rustfmt::skip] // one check type per row
        let [url, password, query, expect_value] = match self.protocol {
            SqlProtocol::Postgres => ["postgres.url", "postgres.password", "postgres.query", "postgres.expect_value"],
            SqlProtocol::Mysql => ["mysql.url", "mysql.password", "mysql.query", "mysql.expect_value"],
        };
        vec![
            Field::new(url, self.to_url()),
            Field::hidden(password, self.url.exposed_password().as_deref()),
            Field::new(query, self.query.clone().unwrap_or_default()),
            Field::new(expect_value, self.expect_value.clone().unwrap_or_default()),
        ]
    }

    fn own_warnings(&self) -> Vec<String> {
        let mut warnings = self.url.warnings();
        if self.ssl_mode.has_fallback() && self.url.ignores_tls_parameter() {
            warnings.push("TLS is optional unless the URL has sslmode=require".to_owned());
        }
        if self.options.certificates.authorities.is_some() && !self.ssl_mode.verifies() {
            warnings.push(format!(
                "`tls_ca` has no effect because sslmode={} does not verify the certificate; add \
                 sslmode=verify-full to the URL",
                self.ssl_mode.as_str()
            ));
        }
        warnings
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn draft(protocol: SqlProtocol, url: &str) -> SqlDraft {
        SqlDraft {
            protocol,
            url: Some(url.to_owned()),
            ..SqlDraft::default()
        }
    }

    #[test]
    fn the_tls_modes_of_libpq_and_mysql_have_one_canonical_form() {
        for (query, canonical) in [
            ("", ""),
            ("?ssl-mode=PREFERRED", ""),
            ("?ssl_mode=DISABLED", "?sslmode=disable"),
            (
                "?charset=utf8&ssl-mode=REQUIRED",
                "?sslmode=require&charset",
            ),
            ("?sslMode=VERIFY_CA", "?sslmode=verify-ca"),
            ("?ssl-mode=VERIFY_IDENTITY", "?sslmode=verify-full"),
        ] {
            let input = draft(SqlProtocol::Mysql, &format!("mariadb://db/shop{query}"));
            let spec = input.check(None).unwrap();
            assert_eq!(spec.to_url(), format!("mysql://db:3306/shop{canonical}"));
            let again = draft(SqlProtocol::Mysql, &spec.to_url());
            assert_eq!(again.check(None).unwrap(), spec);
        }
    }

    #[test]
    fn an_ignored_tls_parameter_gets_a_warning_about_sslmode() {
        for (query, expected) in [
            ("useSSL", true),
            ("ssl_ca=a", true),
            ("charset=utf8", false),
        ] {
            let input = draft(SqlProtocol::Mysql, &format!("jdbc:mysql://db?{query}"));
            let warnings = input.check(None).unwrap().own_warnings().concat();
            assert_eq!(warnings.contains("sslmode=require"), expected, "{warnings}");
        }
    }

    #[test]
    fn all_problems_are_reported_together() {
        let invalid = SqlDraft {
            query: Some("SELECT 1\0".to_owned()),
            expect_value: Some("x".repeat(SqlSpec::VALUE_MAX + 1)),
            ..draft(SqlProtocol::Postgres, "postgres://10.0.0.1?sslmode=on")
        };
        let problems = invalid.check(Some(&AddressPolicy::default())).unwrap_err();
        let fields: Vec<_> = problems.as_slice().iter().map(|it| &it.field).collect();
        assert_eq!(fields, ["url", "url", "query", "expect_value"]);
    }

    #[test]
    fn tls_options_are_rejected_if_the_url_disables_tls() {
        let mut insecure = draft(SqlProtocol::Postgres, "db?sslmode=disable");
        insecure.options.insecure = Some(true);
        let error = insecure.check(None).unwrap_err().to_string();
        assert!(error.contains("remove sslmode=disable"), "{error}");
    }
}
