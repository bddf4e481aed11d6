//! A connection to the server that takes writes: the only file that names `tokio_postgres`.
//!
//! The library waits for ever on a dead network, so each call has a bound. A call that times out or is
//! cancelled takes its connection with it; the next one connects anew. The caller drives the socket: no
//! task is needed, and a warning is known to be of its statement.

use std::error::Error as _;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream, FuturesUnordered};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::{sleep, timeout};
use tokio_postgres::config::{ChannelBinding, SslMode};
use tokio_postgres::tls::MakeTlsConnect;
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{AsyncMessage, Client, Config, Error};
use tokio_postgres_rustls::MakeRustlsConnect;
use tokio_util::either::Either;

use super::tls::Demand;
use super::url::{DatabaseUrl, Server};

/// The oldest version of PostgreSQL that will do.
const VERSION_MIN: i64 = 14;
/// The server that answered last is asked so much earlier than the others.
const HEAD_START: Duration = Duration::from_millis(250);
const CANCEL_TIMEOUT: Duration = Duration::from_millis(500);

pub(super) const UNIQUE_VIOLATION: &str = "23505";
pub(super) const UNDEFINED_TABLE: &str = "42P01";
pub(super) const LOCK_NOT_AVAILABLE: &str = "55P03";

/// Why the database did not do something. No text has the password.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum DatabaseError {
    /// It is away, starting or read-only: worth another attempt.
    #[error("the database is not available: {0}")]
    Unavailable(String),
    #[error("the database is not responding")]
    Timeout,
    /// An operator has to change something; the text says what.
    #[error("the database cannot be used: {0}")]
    Refused(String),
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
    pub(super) fn is(&self, state: &str) -> bool {
        matches!(self, Self::Statement { code, .. } if code == state)
    }
}

/// A parameter of a statement.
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

/// A row of an answer. Statements select neither NULL nor numbers other than `bigint`.
pub(super) struct Row(tokio_postgres::Row);

impl Row {
    pub(super) fn int(&self, column: &str) -> i64 {
        self.0.get(column)
    }

    pub(super) fn is(&self, column: &str) -> bool {
        self.0.get(column)
    }

    pub(super) fn text(&self, column: &str) -> &str {
        self.0.get(column)
    }

    pub(super) fn bytes(&self, column: &str) -> &[u8] {
        self.0.get(column)
    }
}

/// What the connections of a process share.
pub(super) struct Database {
    pub(super) url: DatabaseUrl,
    /// Which of the URL's servers took writes last.
    primary: AtomicUsize,
}

/// See the module.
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

    /// Connects unless it is connected; the address of this end.
    pub(super) async fn connect(&mut self) -> Result<IpAddr, DatabaseError> {
        let open = self.take().await?;
        Ok(self.open.insert(open).local)
    }

    /// Runs one statement, unnamed and as a transaction of its own.
    pub(super) async fn query(
        &mut self,
        sql: &str,
        values: &[Value<'_>],
        within: Duration,
    ) -> Result<Vec<Row>, DatabaseError> {
        let mut open = self.take().await?;
        let done = timeout(within, open.query(sql, values, &self.database.url)).await;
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
        let mut answer = Box::pin(self.client.query_typed(sql, &values));
        loop {
            let message = tokio::select! {
                biased;
                rows = &mut answer => {
                    let rows = rows.map_err(|error| classify(&error, url))?;
                    return Ok(rows.into_iter().map(Row).collect());
                }
                message = self.messages.next() => message,
            };
            match message {
                // A commit that is cancelled while it waits for a synchronous standby reports
                // success, with this warning. It may be lost.
                Some(Ok(AsyncMessage::Notice(said)))
                    if said.file() == Some("syncrep.c") && said.detail().is_some() =>
                {
                    return Err(DatabaseError::Refused(format!(
                        "{}; check the database's synchronous standby",
                        said.message()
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
            url,
            primary: AtomicUsize::new(0),
        })
    }

    /// A connection that is made when it is first used.
    pub(super) fn connection(self: &Arc<Self>) -> Connection {
        Connection {
            database: Arc::clone(self),
            open: None,
            cancels: false,
        }
    }

    /// Asks all servers side by side: a dead one must not use up the lease.
    async fn connect(&self) -> Result<Open, DatabaseError> {
        let primary = self.primary.load(Ordering::Relaxed);
        let attempt = |at: usize| async move {
            if at != primary {
                sleep(HEAD_START).await;
            }
            let open = timeout(
                self.url.connect_timeout,
                self.connect_to(&self.url.servers[at]),
            )
            .await;
            (
                at,
                open.unwrap_or_else(|_| Err(unavailable("connection timed out"))),
            )
        };
        let mut attempts: FuturesUnordered<_> = (0..self.url.servers.len()).map(attempt).collect();
        let (mut reasons, mut refusal) = (Vec::new(), None);
        while let Some((at, open)) = attempts.next().await {
            match open {
                Ok(open) => {
                    self.primary.store(at, Ordering::Relaxed);
                    return Ok(open);
                }
                Err(DatabaseError::Unavailable(why)) => reasons.push(why),
                Err(other) => refusal = Some(other),
            }
        }
        reasons.sort();
        reasons.dedup();
        Err(refusal.unwrap_or_else(|| unavailable(reasons.join("; "))))
    }

    async fn connect_to(&self, server: &Server) -> Result<Open, DatabaseError> {
        let url = &self.url;
        let (socket, local) = socket(server).await.map_err(unavailable)?;
        let connected = config(url, server).connect_raw(socket, tls(server)).await;
        let (client, mut connection) = connected.map_err(|error| classify(&error, url))?;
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
            if row.is("read_only") {
                return Err(unavailable("it is read-only"));
            }
            let version = row.int("version");
            if version < VERSION_MIN {
                return Err(DatabaseError::Refused(format!(
                    "it is PostgreSQL {version}; use {VERSION_MIN} or newer"
                )));
            }
            if row.is("unsynced") {
                let [role, _] = url.sql_names();
                return Err(DatabaseError::Refused(format!(
                    "synchronous_commit is off, so a crash could lose acknowledged writes; run: \
                     ALTER ROLE {role} SET synchronous_commit = on;"
                )));
            }
        }
        Ok(open)
    }
}

type Socket = Either<TcpStream, UnixStream>;

async fn socket(Server { host, port, .. }: &Server) -> std::io::Result<(Socket, IpAddr)> {
    if host.starts_with('/') {
        let socket = UnixStream::connect(format!("{host}/.s.PGSQL.{port}")).await?;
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
    config.ssl_mode(match server.tls.demand {
        Demand::Disable => SslMode::Disable,
        Demand::Prefer => SslMode::Prefer,
        Demand::Require => SslMode::Require,
    });
    config.channel_binding(match url.channel_binding {
        Demand::Disable => ChannelBinding::Disable,
        Demand::Prefer => ChannelBinding::Prefer,
        Demand::Require => ChannelBinding::Require,
    });
    config
}

fn unavailable(why: impl ToString) -> DatabaseError {
    DatabaseError::Unavailable(why.to_string())
}

/// Tells what passes by itself from what needs an operator.
fn classify(error: &Error, url: &DatabaseUrl) -> DatabaseError {
    let Some(said) = error.as_db_error() else {
        return classify_local(error);
    };
    let [role, database] = url.sql_names();
    let (code, text) = (said.code().code(), said.message());
    let password = format!("correct the URL, or run: ALTER ROLE {role} PASSWORD '…';");
    let remedy = match code {
        "28P01" => password,
        // PgBouncer has one code for all that it refuses.
        "08P01" if text.contains("authentication failed") => password,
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
    DatabaseError::Refused(format!("{text}; {remedy}"))
}

/// The same of errors that the library makes itself; it tells them apart by their texts alone.
fn classify_local(error: &Error) -> DatabaseError {
    let text = error
        .source()
        .map_or_else(|| error.to_string(), ToString::to_string);
    let remedy = match &text {
        text if text.contains("UnsupportedCertVersion") => {
            "configure the server with an X.509 version 3 certificate"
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
    DatabaseError::Refused(format!("{text}; {remedy}"))
}
