//! The exchange with a MySQL or MariaDB server.

mod auth;
mod packet;

use bytes::BytesMut;
use mysql_common::proto::codec::PacketCodec;
use mysql_common::proto::codec::error::PacketCodecError;
use vigilmon_model::monitor::SqlSpec;
use vigilmon_model::outcome::ReasonCode;

use self::auth::{AuthError, Authentication};
use self::packet::{Greeting, LoginReply, ServerError};
use super::{ConnectionError, MESSAGE_MAX, Value, evaluate, start_tls, tls_unavailable};
use crate::check::driver::Session;
use crate::check::failure::Failure;

/// The longest login has four replies: a plugin switch, a cache miss, a public key and the result.
const LOGIN_REPLIES_MAX: usize = 4;
/// A 24-bit length and a sequence number.
const HEADER_LENGTH: usize = 4;

// Error numbers.
const ACCESS_DENIED: u16 = 1045;
const SYNTAX_ERROR: u16 = 1064;
const HOST_BLOCKED: u16 = 1129;
const UNKNOWN_VARIABLE: u16 = 1193;
const ACCESS_DENIED_NO_PASSWORD: u16 = 1698;
const READ_ONLY_TRANSACTION: u16 = 1792;
const TLS_REQUIRED: u16 = 3159;

pub(super) async fn run(
    spec: &SqlSpec,
    session: &mut Session<'_>,
    requests_tls: bool,
) -> Result<(), ConnectionError> {
    let mut connection = Connection::new(session);
    let greeting = connection.read_greeting().await?;
    if requests_tls && greeting.supports_tls() {
        connection.write(&greeting.tls_request(spec)).await?;
        connection.input.clear();
        start_tls(connection.session).await?;
    } else if spec.ssl_mode.requires_tls() {
        return Err(tls_unavailable(spec).into());
    }
    connection.log_in(spec, &greeting).await?;
    connection.session.quit_with(packet::QUIT);
    connection.session.waiting_for("the result of the query");
    let result = match &spec.query {
        Some(query) => connection.query_read_only(query, &greeting).await,
        None => connection.query(SqlSpec::DEFAULT_QUERY).await,
    };
    Ok(evaluate(spec, session, result).await?)
}

struct Connection<'s, 'a> {
    session: &'s mut Session<'a>,
    codec: PacketCodec,
    /// Bytes that the codec has not consumed.
    input: BytesMut,
}

impl<'s, 'a> Connection<'s, 'a> {
    fn new(session: &'s mut Session<'a>) -> Self {
        let mut codec = PacketCodec::default();
        codec.max_allowed_packet = MESSAGE_MAX;
        Self {
            session,
            codec,
            input: BytesMut::new(),
        }
    }

    async fn read_greeting(&mut self) -> Result<Greeting, Failure> {
        const EXPECTED: &str = "a MySQL greeting";
        self.session.waiting_for(EXPECTED);
        let packet = self.read(EXPECTED).await?;
        if let Some(error) = ServerError::decode(&packet) {
            return Err(self.failure("connection", &error));
        }
        Greeting::decode(&packet).ok_or_else(|| self.session.unexpected(EXPECTED, &packet))
    }

    async fn log_in(&mut self, spec: &SqlSpec, greeting: &Greeting) -> Result<(), ConnectionError> {
        const EXPECTED: &str = "the result of the login";
        self.session.waiting_for(EXPECTED);
        let used_tls = self.session.is_tls();
        let mut auth = Authentication::new(spec.url.password.expose(), used_tls);
        let proof = auth.start(greeting.plugin.as_bytes(), &greeting.nonce);
        let proof = proof.map_err(|error| self.auth_failure(error))?;
        self.write(&greeting.response(spec, &proof, used_tls))
            .await?;
        for _ in 0..LOGIN_REPLIES_MAX {
            let packet = self.read(EXPECTED).await?;
            let response = match LoginReply::decode(&packet) {
                Some(LoginReply::Accepted) => return Ok(()),
                Some(LoginReply::Rejected(error)) => {
                    let failure = self.failure("login", &error);
                    // An account with `REQUIRE SSL` gets the same error as a wrong password.
                    return Err(match error.number {
                        ACCESS_DENIED | TLS_REQUIRED if !used_tls => {
                            ConnectionError::Transport { used_tls, failure }
                        }
                        _ => ConnectionError::Other(failure),
                    });
                }
                Some(LoginReply::Switch { plugin, nonce }) => auth.start(plugin, nonce).map(Some),
                Some(LoginReply::MoreData(data)) => auth.proceed(data),
                None => return Err(self.session.unexpected(EXPECTED, &packet).into()),
            };
            if let Some(response) = response.map_err(|error| self.auth_failure(error))? {
                self.write(&response).await?;
            }
        }
        Err(self.auth_failure(AuthError::Malformed).into())
    }

    /// The server rejects several statements in one query, because the login does not enable them.
    async fn query_read_only(
        &mut self,
        query: &str,
        greeting: &Greeting,
    ) -> Result<Value, Failure> {
        let timeout = self.session.timeout;
        let mut settings = [
            format!("max_execution_time = {}", timeout.as_millis()),
            format!("max_statement_time = {}", timeout.as_secs_f64()),
        ];
        // Only a preference: a proxy may announce the other product.
        if greeting.is_mariadb {
            settings.reverse();
        }
        for setting in settings {
            let statement = format!("SET SESSION sql_select_limit = 1, {setting}");
            match self.request(&statement).await? {
                Ok(_) => break,
                Err(error) if error.number == UNKNOWN_VARIABLE => {}
                Err(error) => return Err(self.failure("query", &error)),
            }
        }
        // DDL commits the transaction before it runs, so the session must be read-only too.
        self.query("SET SESSION TRANSACTION READ ONLY").await?;
        self.query("START TRANSACTION READ ONLY").await?;
        self.query(query).await
    }

    async fn query(&mut self, query: &str) -> Result<Value, Failure> {
        let result = self.request(query).await?;
        result.map_err(|error| self.failure("query", &error))
    }

    /// Sends a query, and reads its reply up to the first row or error.
    async fn request(&mut self, query: &str) -> Result<Result<Value, ServerError>, Failure> {
        const EXPECTED: &str = "a MySQL result";
        self.codec.reset_seq_id();
        self.write(&packet::query(query)).await?;
        let mut packet = self.read(EXPECTED).await?;
        if packet::is_ok(&packet) {
            return Ok(Ok(Value::NoRow));
        }
        // The column count and the column definitions.
        while !packet::is_eof(&packet) {
            if let Some(error) = ServerError::decode(&packet) {
                return Ok(Err(error));
            }
            packet = self.read(EXPECTED).await?;
        }
        let row = match self.read_if_small(EXPECTED).await? {
            Some(row) => row,
            None => self.read_start().await?,
        };
        if let Some(error) = ServerError::decode(&row) {
            return Ok(Err(error));
        }
        let value = packet::first_column(&row);
        value
            .map(Ok)
            .ok_or_else(|| self.session.unexpected(EXPECTED, &row))
    }

    async fn read(&mut self, expected: &str) -> Result<Vec<u8>, Failure> {
        let packet = self.read_if_small(expected).await?;
        packet.ok_or_else(|| self.session.unexpected(expected, &self.input))
    }

    /// Reads a packet. `None` if it is longer than [`MESSAGE_MAX`]; it then remains unread.
    async fn read_if_small(&mut self, expected: &str) -> Result<Option<Vec<u8>>, Failure> {
        let mut packet = Vec::new();
        loop {
            match self.codec.decode(&mut self.input, &mut packet) {
                Ok(true) => return Ok(Some(packet)),
                Ok(false) => self.fill().await?,
                Err(PacketCodecError::PacketTooLarge) => return Ok(None),
                Err(_) => return Err(self.session.unexpected(expected, &packet)),
            }
        }
    }

    /// Reads the start of a packet that is too long. No further packet can be read.
    async fn read_start(&mut self) -> Result<Vec<u8>, Failure> {
        while self.input.len() < HEADER_LENGTH + MESSAGE_MAX {
            self.fill().await?;
        }
        Ok(self.input[HEADER_LENGTH..][..MESSAGE_MAX].to_vec())
    }

    async fn fill(&mut self) -> Result<(), Failure> {
        self.session.fill().await?;
        self.input.extend_from_slice(self.session.buffered());
        self.session.consume(usize::MAX);
        Ok(())
    }

    async fn write(&mut self, mut packet: &[u8]) -> Result<(), Failure> {
        let mut output = BytesMut::new();
        let encoded = self.codec.encode(&mut packet, &mut output);
        encoded.expect("queries and credentials are shorter than MESSAGE_MAX");
        self.session.write(&output).await
    }

    fn failure(&self, step: &str, error: &ServerError) -> Failure {
        let code = match error.number {
            ACCESS_DENIED | ACCESS_DENIED_NO_PASSWORD => ReasonCode::AuthFailed,
            _ => ReasonCode::MysqlReply,
        };
        let hint = match error.number {
            SYNTAX_ERROR => "check the syntax, and use a single SQL statement",
            HOST_BLOCKED => "unblock the host, and replace TCP checks of this port with --mysql",
            READ_ONLY_TRANSACTION => "the query runs in a read-only transaction",
            TLS_REQUIRED => "add sslmode=require to the URL",
            _ => "",
        };
        let quoted = self.session.quote(&error.message);
        let text = format!("the {step} failed with error {}: {quoted}", error.number);
        Failure::down(code, text).with_hint(hint)
    }

    fn auth_failure(&self, error: AuthError) -> Failure {
        const USE_TLS: &str = "enable TLS on the server, and add sslmode=verify-full to the URL";
        let (text, hint) = match error {
            AuthError::Malformed => {
                let text = "the server sent invalid authentication data".to_owned();
                return self.session.invalid_reply(text);
            }
            AuthError::UnsupportedPlugin(name) => (
                format!(
                    "the authentication plugin {} is not supported",
                    self.session.quote(&name)
                ),
                "use an account with caching_sha2_password or mysql_native_password",
            ),
            AuthError::ClearTextWithoutTls => (
                "the server requested the password in clear text without TLS".to_owned(),
                USE_TLS,
            ),
            AuthError::PasswordTooLong => (
                "the password is too long for the server's RSA key".to_owned(),
                USE_TLS,
            ),
        };
        Failure::down(ReasonCode::AuthFailed, text).with_hint(hint)
    }
}
