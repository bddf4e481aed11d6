//! Connections to the PostgreSQL primary. No other file in this crate uses `tokio_postgres`.
//!
//! The library waits indefinitely on a dead network, so every call has a timeout. A call that times
//! out or is canceled drops its connection, and the next call reconnects. The caller polls the
//! socket, which needs no extra task and ties each warning to its statement.

use std::collections::BTreeMap;
use std::error::Error as _;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream, FuturesUnordered};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::{sleep, timeout};
use tokio_postgres::config::{ChannelBinding, SslMode, SslNegotiation};
use tokio_postgres::tls::MakeTlsConnect;
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{AsyncMessage, Client, Config, Error};
use tokio_postgres_rustls::MakeRustlsConnect;
use tokio_util::either::Either;

use super::credentials::Credentials;
use super::tls::Requirement;
use super::url::{DatabaseUrl, Server};

/// The oldest supported major version of PostgreSQL.
const VERSION_MIN: i64 = 14;
/// How much earlier the last known primary is tried than the other servers.
const HEAD_START: Duration = Duration::from_millis(250);
/// How long the other servers may still respond before a new primary replaces the previous one.
/// Short, because a lease renewal may be waiting.
const SWITCH_GRACE: Duration = Duration::from_millis(500);
/// The value of `Database::primary` before the first connection.
const NO_PRIMARY: usize = usize::MAX;
const CANCEL_TIMEOUT: Duration = Duration::from_millis(500);

pub(super) const UNIQUE_VIOLATION: &str = "23505";
pub(super) const UNDEFINED_TABLE: &str = "42P01";
pub(super) const LOCK_NOT_AVAILABLE: &str = "55P03";

/// A failed database operation. Messages never contain the password.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum DatabaseError {
    /// The database is unreachable, starting or read-only. The operation can be retried.
    #[error("the database is not available: {0}")]
    Unavailable(String),
    #[error("the database is not responding")]
    Timeout,
    /// A problem that an operator must fix, as described in the message.
    #[error("the database cannot be used: {0}")]
    Rejected(String),
    /// A statement failed, with this SQLSTATE.
    #[error("database error: {text} ({code})")]
    Statement { code: String, text: String },
    #[error(
        "the leader lost its lease: the database is unavailable, or another coordinator became \
         the leader"
    )]
    TermOver,
}

impl DatabaseError {
    pub(super) fn has_code(&self, state: &str) -> bool {
        matches!(self, Self::Statement { code, .. } if code == state)
    }
}

pub(super) enum Value<'a> {
    Int(i64),
    Ints(Vec<i64>),
    Text(&'a str),
    Bytes(&'a [u8]),
    List(Vec<&'a [u8]>),
}

impl Value<'_> {
    fn typed(&self) -> (&(dyn ToSql + Sync), Type) {
        match self {
            Self::Int(value) => (value, Type::INT8),
            Self::Ints(value) => (value, Type::INT8_ARRAY),
            Self::Text(value) => (value, Type::TEXT),
            Self::Bytes(value) => (value, Type::BYTEA),
            Self::List(value) => (value, Type::BYTEA_ARRAY),
        }
    }
}

/// A result row. Statements must not select NULL or numeric types other than `bigint`.
pub(super) struct Row(tokio_postgres::Row);

impl Row {
    pub(super) fn int(&self, column: &str) -> i64 {
        self.0.get(column)
    }

    pub(super) fn flag(&self, column: &str) -> bool {
        self.0.get(column)
    }

    pub(super) fn text(&self, column: &str) -> &str {
        self.0.get(column)
    }

    pub(super) fn bytes(&self, column: &str) -> &[u8] {
        self.0.get(column)
    }
}

/// The state shared by all connections of a process.
pub(super) struct Database {
    credentials: Credentials,
    /// The index of the last known primary among the URL's servers.
    primary: AtomicUsize,
}

/// A connection to the primary that is established on demand.
pub(super) struct Connection {
    database: Arc<Database>,
    open: Option<Open>,
    cancels: bool,
}

struct Open {
    client: Client,
    /// Drives the socket.
    messages: BoxStream<'static, Result<AsyncMessage, Error>>,
    local: IpAddr,
    server: Server,
}

impl Connection {
    /// Cancels statements that time out. Otherwise each attempt leaves a server process waiting, as for
    /// a synchronous standby that is down. Not for data: a commit that is cancelled stays, unreplicated.
    pub(super) fn cancelling(self) -> Self {
        Self {
            cancels: true,
            ..self
        }
    }

    /// Connects if necessary, and returns the local IP address.
    pub(super) async fn connect(&mut self) -> Result<IpAddr, DatabaseError> {
        let open = self.take().await?;
        Ok(self.open.insert(open).local)
    }

    /// Runs one unnamed statement in its own transaction.
    pub(super) async fn query(
        &mut self,
        sql: &str,
        values: &[Value<'_>],
        time_limit: Duration,
    ) -> Result<Vec<Row>, DatabaseError> {
        let mut open = self.take().await?;
        let url = self.database.credentials.url();
        let done = timeout(time_limit, open.query(sql, values, &url)).await;
        let done = done.unwrap_or(Err(DatabaseError::Timeout));
        if matches!(done, Ok(_) | Err(DatabaseError::Statement { .. })) {
            self.open = Some(open);
        } else if self.cancels && matches!(done, Err(DatabaseError::Timeout)) {
            let _ = timeout(CANCEL_TIMEOUT, Box::pin(open.cancel())).await;
        }
        done
    }

    async fn take(&mut self) -> Result<Open, DatabaseError> {
        match self.open.take() {
            Some(open) => Ok(open),
            None => Box::pin(self.database.connect()).await,
        }
    }
}

impl Open {
    async fn cancel(self) -> Option<()> {
        let (socket, _) = socket(&self.server).await.ok()?;
        self.client
            .cancel_token()
            .cancel_query_raw(socket, tls(&self.server))
            .await
            .ok()
    }

    async fn query(
        &mut self,
        sql: &str,
        values: &[Value<'_>],
        url: &DatabaseUrl,
    ) -> Result<Vec<Row>, DatabaseError> {
        let values: Vec<_> = values.iter().map(Value::typed).collect();
        let mut response = Box::pin(self.client.query_typed(sql, &values));
        loop {
            let message = tokio::select! {
                biased;
                rows = &mut response => {
                    let rows = rows.map_err(|error| classify(&error, url))?;
                    return Ok(rows.into_iter().map(Row).collect());
                }
                message = self.messages.next() => message,
            };
            match message {
                // A commit that is cancelled while it waits for a synchronous standby reports
                // success, with this warning. It may be lost.
                Some(Ok(AsyncMessage::Notice(notice)))
                    if notice.file() == Some("syncrep.c") && notice.detail().is_some() =>
                {
                    return Err(DatabaseError::Rejected(format!(
                        "{}; check the database's synchronous standby",
                        notice.message()
                    )));
                }
                Some(Ok(_)) => {}
                Some(Err(error)) => return Err(classify(&error, url)),
                None => return Err(unavailable("connection closed")),
            }
        }
    }
}

impl Database {
    pub(super) fn new(url: DatabaseUrl) -> Arc<Self> {
        Arc::new(Self {
            credentials: Credentials::new(url),
            primary: AtomicUsize::new(NO_PRIMARY),
        })
    }

    /// Creates a connection that is established on first use.
    pub(super) fn connection(self: &Arc<Self>) -> Connection {
        Connection {
            database: Arc::clone(self),
            open: None,
            cancels: false,
        }
    }

    /// Connects to the primary. A failed attempt is repeated immediately if the credentials were rotated.
    async fn connect(&self) -> Result<Open, DatabaseError> {
        let url = self.credentials.url();
        match self.connect_with(&url).await {
            Err(error) => {
                let rotated = self.credentials.reload(&url).await.ok_or(error)?;
                self.connect_with(&rotated).await
            }
            connected => connected,
        }
    }

    /// Connects to the primary, trying all servers concurrently so that a dead one does not use
    /// up the lease.
    ///
    /// A process stays with its primary while that accepts writes. Without one, it cannot know
    /// which of two writable servers has the current data, so it uses neither.
    async fn connect_with(&self, url: &DatabaseUrl) -> Result<Open, DatabaseError> {
        let primary = self.primary.load(Ordering::Relaxed);
        let attempt = |at: usize| async move {
            if primary != NO_PRIMARY && at != primary {
                sleep(HEAD_START).await;
            }
            let open = timeout(url.connect_timeout, Self::connect_to(url, &url.servers[at])).await;
            (
                at,
                open.unwrap_or_else(|_| Err(unavailable("connection timed out"))),
            )
        };
        let mut attempts: FuturesUnordered<_> = (0..url.servers.len()).map(attempt).collect();
        let (mut reasons, mut rejection) = (Vec::new(), None);
        let mut writable = Vec::new();
        let mut grace = None;
        loop {
            let next = match &mut grace {
                None => attempts.next().await,
                Some(grace) => tokio::select! {
                    biased;
                    next = attempts.next() => next,
                    () = grace => None,
                },
            };
            match next {
                None => break,
                Some((at, Ok(open))) if at == primary => return Ok(open),
                Some((at, Ok(open))) => {
                    writable.push((at, open));
                    if primary != NO_PRIMARY && grace.is_none() {
                        grace = Some(Box::pin(sleep(SWITCH_GRACE)));
                    }
                }
                Some((_, Err(DatabaseError::Unavailable(reason)))) => reasons.push(reason),
                Some((_, Err(other))) => rejection = Some(other),
            }
        }
        if writable.len() > 1 {
            timeout(
                url.connect_timeout,
                Self::ensure_same_server(url, &mut writable),
            )
            .await
            .unwrap_or(Err(DatabaseError::Timeout))?;
        }
        if let Some((at, open)) = writable.into_iter().next() {
            self.primary.store(at, Ordering::Relaxed);
            return Ok(open);
        }
        reasons.sort();
        reasons.dedup();
        Err(rejection.unwrap_or_else(|| unavailable(reasons.join("; "))))
    }

    /// Rejects a split brain, but allows several addresses or poolers for one server.
    async fn ensure_same_server(
        url: &DatabaseUrl,
        writable: &mut [(usize, Open)],
    ) -> Result<(), DatabaseError> {
        // A promoted replica keeps its primary's system identifier, so compare start times (in µs).
        let sql = "SELECT extract(epoch FROM pg_postmaster_start_time())::text AS started";
        let mut servers = BTreeMap::new();
        for (_, open) in writable {
            for row in open.query(sql, &[], url).await? {
                servers.insert(row.text("started").to_owned(), open.server.to_string());
            }
        }
        if servers.len() < 2 {
            return Ok(());
        }
        let servers: Vec<String> = servers.into_values().collect();
        Err(DatabaseError::Rejected(format!(
            "more than one server accepts writes ({}), which could result in two leaders; stop \
             the former primary, or rebuild it as a replica",
            servers.join(", ")
        )))
    }

    async fn connect_to(url: &DatabaseUrl, server: &Server) -> Result<Open, DatabaseError> {
        let mut config = config(url, server);
        let (stream, local) = socket(server).await.map_err(unavailable)?;
        let mut connected = config.connect_raw(stream, tls(server)).await;
        // As in libpq, optional TLS falls back to plaintext for a `hostnossl` rule.
        if matches!(server.tls.requirement, Requirement::Prefer)
            && !matches!(url.channel_binding, Requirement::Require)
            && connected.as_ref().is_err_and(is_hba_rejection)
        {
            let (stream, _) = socket(server).await.map_err(unavailable)?;
            config.ssl_mode(SslMode::Disable);
            let plain = config.connect_raw(stream, tls(server)).await;
            if !plain.as_ref().is_err_and(is_hba_rejection) {
                connected = plain;
            }
        }
        let (client, mut connection) = connected.map_err(|error| match classify(&error, url) {
            DatabaseError::Unavailable(reason)
                if server.tls.direct && error.to_string().contains("TLS handshake") =>
            {
                unavailable(format!(
                    "{reason}; sslnegotiation=direct requires PostgreSQL 17 or later"
                ))
            }
            other => other,
        })?;
        let messages = stream::poll_fn(move |context| connection.poll_message(context)).boxed();
        let mut open = Open {
            client,
            messages,
            local,
            server: server.clone(),
        };
        let settings = "SELECT current_setting('transaction_read_only') = 'on' AS read_only,
            current_setting('synchronous_commit') = 'off' AS unsynced,
            current_setting('server_version_num')::bigint / 10000 AS version";
        for row in open.query(settings, &[], url).await? {
            if row.flag("read_only") {
                return Err(unavailable("it is read-only"));
            }
            let version = row.int("version");
            if version < VERSION_MIN {
                return Err(DatabaseError::Rejected(format!(
                    "it is PostgreSQL {version}; use {VERSION_MIN} or newer"
                )));
            }
            if row.flag("unsynced") {
                let [role, _] = url.sql_names();
                return Err(DatabaseError::Rejected(format!(
                    "synchronous_commit is off, so a crash could lose acknowledged writes; run: \
                     ALTER ROLE {role} SET synchronous_commit = on;"
                )));
            }
        }
        Ok(open)
    }
}

type Socket = Either<TcpStream, UnixStream>;

async fn socket(Server { host, port, .. }: &Server) -> io::Result<(Socket, IpAddr)> {
    if host.starts_with('/') {
        let path = format!("{host}/.s.PGSQL.{port}");
        let socket = UnixStream::connect(&path)
            .await
            .map_err(|error| io::Error::new(error.kind(), format!("{path}: {error}")))?;
        return Ok((Either::Right(socket), Ipv4Addr::LOCALHOST.into()));
    }
    let socket = TcpStream::connect((host.as_str(), *port)).await?;
    socket.set_nodelay(true)?;
    let local = socket.local_addr()?.ip();
    Ok((Either::Left(socket), local))
}

fn tls(server: &Server) -> <MakeRustlsConnect as MakeTlsConnect<Socket>>::TlsConnect {
    let mut make = MakeRustlsConnect::new(server.tls.config.clone());
    let Ok(tls) = MakeTlsConnect::<Socket>::make_tls_connect(&mut make, &server.host);
    tls
}

fn config(url: &DatabaseUrl, server: &Server) -> Config {
    let mut config = Config::new();
    config.application_name(&url.application_name);
    if let Some(user) = &url.user {
        config.user(user);
    }
    if let Some(password) = &url.password {
        config.password(password.expose());
    }
    if let Some(database) = &url.database {
        config.dbname(database);
    }
    if let Some(options) = &url.options {
        config.options(options);
    }
    config.ssl_mode(match server.tls.requirement {
        Requirement::Disable => SslMode::Disable,
        Requirement::Prefer => SslMode::Prefer,
        Requirement::Require => SslMode::Require,
    });
    if server.tls.direct {
        config.ssl_negotiation(SslNegotiation::Direct);
    }
    config.channel_binding(match url.channel_binding {
        Requirement::Disable => ChannelBinding::Disable,
        Requirement::Prefer => ChannelBinding::Prefer,
        Requirement::Require => ChannelBinding::Require,
    });
    config
}

fn unavailable(reason: impl ToString) -> DatabaseError {
    DatabaseError::Unavailable(reason.to_string())
}

/// Whether `pg_hba.conf` has no rule that allows the connection. Failed authentication can have
/// the same SQLSTATE, and must not cause the password to be sent again without TLS.
fn is_hba_rejection(error: &Error) -> bool {
    error.as_db_error().is_some_and(|error| {
        error.code().code() == "28000" && error.message().contains("pg_hba.conf")
    })
}

/// Distinguishes transient errors from those that an operator must fix.
fn classify(error: &Error, url: &DatabaseUrl) -> DatabaseError {
    let Some(db_error) = error.as_db_error() else {
        return classify_local(error);
    };
    let [role, database] = url.sql_names();
    let (code, text) = (db_error.code().code(), db_error.message());
    let password = format!("correct the URL, or run: ALTER ROLE {role} PASSWORD '…';");
    let remedy = match code {
        "28P01" => password,
        // PgBouncer uses one code for all rejections.
        "08P01" if text.contains("authentication failed") => password,
        _ if is_hba_rejection(error) => "allow the connection in pg_hba.conf, or match its rule: \
             use sslmode=disable for hostnossl, and sslmode=require or stricter for hostssl"
            .to_owned(),
        "28000" => format!(
            "allow the role in pg_hba.conf; if the role does not exist, run: CREATE ROLE {role} \
             LOGIN PASSWORD '…';"
        ),
        "3D000" => format!("run: CREATE DATABASE {database} OWNER {role};"),
        "42501" => format!("run: GRANT CONNECT, CREATE ON DATABASE {database} TO {role};"),
        // Connection, read-only, serialization and deadlock, resources, shutdown and start.
        _ if ["08", "25006", "40", "53", "57"]
            .iter()
            .any(|class| code.starts_with(class)) =>
        {
            return unavailable(text);
        }
        _ => {
            return DatabaseError::Statement {
                code: code.to_owned(),
                text: text.to_owned(),
            };
        }
    };
    DatabaseError::Rejected(format!("{text}; {remedy}"))
}

/// Classifies client-side errors, which the library distinguishes only by their messages.
fn classify_local(error: &Error) -> DatabaseError {
    let text = error
        .source()
        .map_or_else(|| error.to_string(), ToString::to_string);
    let remedy = match &text {
        text if text.contains("UnsupportedCertVersion") => {
            "configure the server with an X.509 version 3 certificate, or use sslmode=require \
             without sslrootcert to encrypt without verification"
        }
        text if text.contains("not valid for name") => {
            "use a hostname listed in the server's certificate, or sslmode=verify-ca with \
             sslrootcert"
        }
        text if text.contains("invalid peer certificate") => {
            "add sslrootcert=FILE with the CA certificate to the URL, or use sslmode=require to \
             encrypt without verification"
        }
        text if text.contains("does not support TLS") => {
            "enable ssl on the server or, on a trusted network, add sslmode=disable to the URL"
        }
        text if text.contains("password missing") => "use postgres://USER:PASSWORD@HOST/DATABASE",
        text if text.contains("channel binding") => "remove channel_binding from the URL",
        text if text.contains("unsupported authentication") => {
            "allow password or certificate authentication for the role in pg_hba.conf"
        }
        _ => return unavailable(text),
    };
    DatabaseError::Rejected(format!("{text}; {remedy}"))
}

#[cfg(test)]
mod tests {
    use rustls::server::Acceptor;
    use tokio::net::TcpListener;
    use tokio_rustls::LazyConfigAcceptor;

    use super::*;

    async fn connection_error(url: &str) -> String {
        let database = Database::new(DatabaseUrl::parse(url, "--store").unwrap());
        database
            .connection()
            .connect()
            .await
            .unwrap_err()
            .to_string()
    }

    #[tokio::test]
    async fn the_error_for_a_missing_socket_contains_its_path() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().display().to_string();
        let url = format!("postgres://u@{}:7/db", path.replace('/', "%2F"));
        let error = connection_error(&url).await;
        assert!(error.contains(&format!("{path}/.s.PGSQL.7: ")), "{error}");
    }

    #[tokio::test]
    async fn direct_negotiation_starts_with_a_client_hello_that_offers_alpn() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let url = format!("postgres://u@{address}/db?sslnegotiation=direct");
        let server = async {
            let (stream, _) = listener.accept().await.unwrap();
            let start = LazyConfigAcceptor::new(Acceptor::default(), stream)
                .await
                .unwrap();
            assert!(start.client_hello().alpn().unwrap().eq([b"postgresql"]));
        };
        let (error, ()) = tokio::join!(connection_error(&url), server);
        assert!(error.contains("PostgreSQL 17"), "{error}");
    }
}
