//! What PostgreSQL and MySQL checks share: the TLS modes and the evaluation of the result.

mod mysql;
mod postgres;

use vigilmon_model::monitor::{SqlProtocol, SqlSpec, SslMode};
use vigilmon_model::outcome::ReasonCode;

use crate::check::driver::{Exchange, Session, Target};
use crate::check::failure::Failure;
use crate::check::protocol::{other_server_hint, quote_unmasked};

/// The maximum number of bytes that are read from one connection. The description of a result with
/// the maximum number of columns fits.
const READ_LIMIT: usize = 1024 * 1024;
/// How much of a message is kept. The start of a row then holds any value that can be expected.
const MESSAGE_MAX: usize = 8 * SqlSpec::VALUE_MAX;

/// The first column of a row.
#[derive(Debug, Eq, PartialEq)]
enum Value {
    Null,
    /// The value as text. One that is longer than [`SqlSpec::VALUE_MAX`] may be truncated.
    Text(Vec<u8>),
}

impl Value {
    /// The value of `length` bytes at the start of `row`, which may be truncated. `None` if the row
    /// is too short.
    fn text(row: &[u8], length: usize) -> Option<Self> {
        let truncated = Some(row).filter(|row| row.len() > SqlSpec::VALUE_MAX);
        Some(Self::Text(row.get(..length).or(truncated)?.to_vec()))
    }
}

/// Compares each row of a result with the expected value as it arrives.
struct Rows<'a> {
    spec: &'a SqlSpec,
    count: usize,
}

impl Rows<'_> {
    fn push(&mut self, session: &Session<'_>, value: Value) -> Result<(), Failure> {
        self.count += 1;
        let Some(expected) = &self.spec.expect_value else {
            return Ok(());
        };
        let actual = match value {
            Value::Text(text) if text == expected.as_bytes() => return Ok(()),
            Value::Text(text) => session.quote(&text),
            Value::Null => "NULL".to_owned(),
        };
        let is_boolean = matches!(expected.as_str(), "true" | "false");
        let hint = match (self.spec.protocol, actual.as_str()) {
            (SqlProtocol::Postgres, "`t`" | "`f`") if is_boolean => "PostgreSQL returns t or f",
            (SqlProtocol::Mysql, "`1`" | "`0`") if is_boolean => "MySQL returns 1 or 0",
            (_, "NULL") => "NULL matches no value; use IS NULL or COALESCE in the query",
            _ if self.count > 1 => "every row must match; use WHERE or LIMIT to select fewer",
            _ => "",
        };
        Err(mismatch(expected, &format!("{actual} in row {}", self.count)).with_hint(hint))
    }
}

fn mismatch(expected: &str, actual: &str) -> Failure {
    let expected = quote_unmasked(expected.as_bytes());
    let text = format!("expected {expected}, but the query returned {actual}");
    Failure::down(ReasonCode::ReplyMismatch, text)
}

enum ConnectionError {
    /// A connection with the other transport may succeed.
    Transport {
        used_tls: bool,
        failure: Failure,
    },
    Other(Failure),
}

impl From<Failure> for ConnectionError {
    fn from(failure: Failure) -> Self {
        Self::Other(failure)
    }
}

impl Exchange for SqlSpec {
    fn target(&self) -> Target<'_> {
        let code = match self.protocol {
            SqlProtocol::Postgres => ReasonCode::PostgresReply,
            SqlProtocol::Mysql => ReasonCode::MysqlReply,
        };
        Target {
            insecure: self.options.insecure || !self.ssl_mode.verifies(),
            accepts_any_host: self.ssl_mode == SslMode::VerifyCa,
            read_limit: READ_LIMIT,
            enable_tls_hint: "this port expects a TLS handshake; check the port number",
            disable_tls_hint: "check the server's TLS configuration",
            ..Target::new(&self.url.address, &self.options, code)
        }
    }

    async fn run(&self, session: &mut Session<'_>) -> Result<(), Failure> {
        session.trace.secrets.add(self.url.password.expose());
        let requests_tls = self.ssl_mode.requests_tls_first();
        match connect_and_query(self, session, requests_tls).await {
            Ok(()) => Ok(()),
            Err(ConnectionError::Transport { used_tls, failure })
                if self.ssl_mode.has_fallback() && used_tls == requests_tls =>
            {
                match connect_and_query(self, session, !requests_tls).await {
                    Ok(()) => Ok(()),
                    Err(ConnectionError::Transport { .. }) => Err(failure),
                    Err(ConnectionError::Other(failure)) => Err(failure),
                }
            }
            Err(ConnectionError::Transport { failure, .. } | ConnectionError::Other(failure)) => {
                Err(failure)
            }
        }
    }

    fn hint(&self, code: ReasonCode, session: &Session<'_>) -> Option<&'static str> {
        match code == ReasonCode::AuthFailed && self.url.password.is_empty() {
            true => Some("specify the password with --password, or in the URL"),
            false => other_server_hint(&session.received(), self),
        }
    }
}

async fn connect_and_query(
    spec: &SqlSpec,
    session: &mut Session<'_>,
    requests_tls: bool,
) -> Result<(), ConnectionError> {
    session.connect().await?;
    match spec.protocol {
        SqlProtocol::Postgres => postgres::run(spec, session, requests_tls).await,
        SqlProtocol::Mysql => mysql::run(spec, session, requests_tls).await,
    }
}

async fn start_tls(session: &mut Session<'_>) -> Result<(), ConnectionError> {
    let started = session.start_tls().await;
    started.map_err(|failure| ConnectionError::Transport {
        used_tls: true,
        failure,
    })
}

fn tls_unavailable(spec: &SqlSpec) -> Failure {
    let mode = spec.ssl_mode.as_str();
    let text = format!("sslmode={mode} is set, but the server does not support TLS");
    Failure::down(ReasonCode::TlsUnavailable, text)
        .with_hint("enable TLS on the server, or use sslmode=prefer")
}

/// Ends the latency measurement, and evaluates how the query ended.
async fn evaluate(
    rows: &Rows<'_>,
    session: &mut Session<'_>,
    result: Result<(), Failure>,
) -> Result<(), Failure> {
    // The server's timeout expires just after the deadline, and its effect must not become the
    // result: MySQL returns a row from an interrupted `SLEEP`. The driver reports the timeout.
    if session.remaining().is_zero() {
        std::future::pending::<()>().await;
    }
    session.stop_latency();
    match (result, &rows.spec.expect_value) {
        // A large result is evaluated up to the read limit.
        (Err(_), _) if rows.count > 0 && session.is_at_read_limit() => Ok(()),
        (Ok(()), Some(expected)) if rows.count == 0 => Err(mismatch(expected, "no row")),
        (result, _) => result,
    }
}
