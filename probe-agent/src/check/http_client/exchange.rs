//! Sends one HTTP request on a connection and reads the response.
//!
//! Headers are limited to 64 KiB and 500 lines, and bodies to a few MiB after decoding, which bounds
//! memory use. HTTP/1 responses are parsed as leniently as in curl ([`super::http1`]). The check
//! polls the connection itself, so the connection ends with the check.

use std::error::Error as _;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use http::{HeaderMap, Request, StatusCode, Version};
use http_body::Body as _;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http2;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use vigilmon_model::outcome::ReasonCode;
use vigilmon_runtime::clock;

use super::body::{self, Body, DecodeError, UnknownEncoding};
use super::exchange_error;
use super::http1::{self, HEADER_LINES_MAX, HEADERS_MAX, Head};
use crate::check::failure::Failure;
use crate::check::trace::{Phase, Trace};

/// How much of a body is read, in bytes after decoding.
pub(crate) const BODY_MAX: usize = 1024 * 1024;
/// The limit if text is forbidden, because fatal errors usually end a page.
pub(crate) const LONG_BODY_MAX: usize = 4 * BODY_MAX;
/// What HTTP/2 adds to the size of each header (RFC 9113, section 6.5.2).
const HTTP2_OVERHEAD: usize = 32;

/// The size and time limits for reading a body that no assertion needs. Closing in the middle of a
/// small body resets the connection, which servers log as an error.
const DRAIN_MAX: usize = 64 * 1024;
pub(crate) const DRAIN_TIMEOUT: Duration = Duration::from_millis(250);
/// The interval between keyword searches in an incomplete body.
const SEARCH_EVERY: Duration = Duration::from_millis(100);

/// A response with its decoded body.
#[derive(Clone, Debug)]
pub(crate) struct HttpResponse {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
    /// Whether the body was read only in part.
    pub(crate) truncated: bool,
}

/// How much of a body is read.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum BodyMode {
    /// Discard the body, as for a redirect.
    Nothing,
    /// Read the start for the excerpt. The status or headers already failed, so body errors are
    /// ignored.
    Excerpt,
    /// Read the start. The status and headers passed, so only a transfer error or invalid
    /// compressed data fails the check.
    Integrity,
    /// Read to the end to measure the latency. Errors count as for `Integrity`.
    End,
    /// Read until all keywords are found.
    Keywords,
    /// Read the whole body for the assertions.
    Whole,
}

/// The limit and the progress of a download, whose body is not decoded and can exceed [`BODY_MAX`].
#[derive(Debug)]
pub(crate) struct Download {
    /// In bytes.
    max: usize,
    received: AtomicUsize,
}

impl Download {
    pub(crate) const fn new(max: usize) -> Self {
        Self {
            max,
            received: AtomicUsize::new(0),
        }
    }

    /// The number of bytes, also after a failure.
    pub(crate) fn received(&self) -> usize {
        self.received.load(Ordering::Relaxed)
    }

    /// Allocates once. A body above the limit is returned empty and truncated.
    async fn read(
        &self,
        incoming: &mut Incoming<'_, impl Stream>,
    ) -> Result<(Bytes, bool), BodyError> {
        let size = incoming.remaining().map_or(Ok(self.max), usize::try_from);
        let Some(size) = size.ok().filter(|it| *it <= self.max) else {
            return Ok((Bytes::new(), true));
        };
        let mut body = Vec::with_capacity(size);
        while let Some(data) = incoming.data().await? {
            self.received.fetch_add(data.len(), Ordering::Relaxed);
            if body.len() + data.len() > size {
                return Ok((Bytes::new(), true));
            }
            body.extend_from_slice(&data);
        }
        Ok((body.into(), false))
    }
}

pub(crate) struct ReadOptions<'a> {
    /// Reads the body instead, unless the mode is [`BodyMode::Nothing`].
    pub(crate) download: Option<&'a Download>,
    /// Selects how much of the body to read from the status and headers.
    pub(crate) body_mode: &'a (dyn Fn(StatusCode, &HeaderMap) -> BodyMode + Sync),
    /// Whether a partial body contains all keywords.
    pub(crate) has_keywords: &'a (dyn Fn(&HeaderMap, &[u8]) -> bool + Sync),
    /// Whether the request accepts this content encoding.
    pub(crate) accepts: &'a (dyn Fn(&str) -> bool + Sync),
    /// The size limit of [`BodyMode::Whole`].
    pub(crate) whole_max: usize,
    pub(crate) deadline: Instant,
    /// The time limit for reading a body that no assertion needs.
    pub(crate) drain_timeout: Duration,
}

/// Why there is no response to evaluate.
#[derive(Debug)]
pub(crate) enum ExchangeError {
    Failed(Failure),
    /// The server requires HTTP/1.1 and has not processed the request.
    Http1Required,
}

impl From<Failure> for ExchangeError {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

/// A plain or TLS connection.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for S {}

/// Sends a request over HTTP/1.1 or HTTP/2 and reads the response.
pub(crate) async fn run<S: Stream>(
    stream: S,
    encrypted: bool,
    request: Request<Bytes>,
    options: &ReadOptions<'_>,
    trace: &mut Trace,
) -> Result<HttpResponse, ExchangeError> {
    trace.enter(Phase::FirstByte);
    if request.version() == Version::HTTP_2 {
        // Boxed, so that it does not enlarge the futures of HTTP/1 checks.
        return Box::pin(run_http2(stream, request, options, trace)).await;
    }
    let mut connection = http1::Connection::new(stream, request);
    let head = connection.head(&mut trace.has_received).await;
    let head = head.map_err(|error| exchange_error::describe_http1(&error, trace))?;
    let response = read_response(head, Incoming::Http1(&mut connection), options, trace).await;
    if encrypted {
        connection.shut_down();
    }
    response
}

async fn run_http2<S: Stream>(
    stream: S,
    request: Request<Bytes>,
    options: &ReadOptions<'_>,
    trace: &mut Trace,
) -> Result<HttpResponse, ExchangeError> {
    let tasks = Tasks::default();
    let mut builder = http2::Builder::new(tasks.executor());
    let size = HEADERS_MAX + HEADER_LINES_MAX * HTTP2_OVERHEAD;
    builder.max_header_list_size(u32::try_from(size).unwrap_or(u32::MAX));
    let handshake = builder.handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = handshake.map_err(|e| broken(&e, trace))?;
    let sent = sender.send_request(request.map(Full::new));
    let exchange = async move {
        let response = sent.await.map_err(|error| broken(&error, trace))?;
        let (parts, body) = response.into_parts();
        let head = Head {
            status: parts.status,
            headers: parts.headers,
            has_transfer_coding: false,
        };
        read_response::<S>(head, Incoming::Http2(body), options, trace).await
    };
    drive(connection, exchange).await
}

/// The body of a response, as it arrives.
enum Incoming<'a, S> {
    Http1(&'a mut http1::Connection<S>),
    Http2(hyper::body::Incoming),
}

impl<S: Stream> Incoming<'_, S> {
    /// The next part, or `None` at the end. Cancel-safe.
    async fn data(&mut self) -> Result<Option<Bytes>, BodyError> {
        match self {
            Self::Http1(connection) => connection.data().await.map_err(BodyError::Http1),
            Self::Http2(body) if body.is_end_stream() => Ok(None),
            Self::Http2(body) => {
                let frame = body.frame().await.transpose().map_err(BodyError::Http2)?;
                // Trailers have no data.
                Ok(frame.map(|frame| frame.into_data().unwrap_or_default()))
            }
        }
    }

    /// The size of the rest, if it is known.
    fn remaining(&self) -> Option<u64> {
        match self {
            Self::Http1(connection) => connection.remaining(),
            Self::Http2(body) if body.is_end_stream() => Some(0),
            Self::Http2(body) => body.size_hint().exact(),
        }
    }
}

/// The tasks that HTTP/2 needs. They end with the check, whatever the server does.
#[derive(Default)]
pub(crate) struct Tasks(Executor);

#[derive(Clone, Default)]
pub(crate) struct Executor(Arc<Mutex<JoinSet<()>>>);

impl Tasks {
    pub(crate) fn executor(&self) -> Executor {
        self.0.clone()
    }
}

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Executor {
    fn execute(&self, task: F) {
        let mut tasks = self.0.lock();
        tasks.spawn(task);
    }
}

impl Drop for Tasks {
    fn drop(&mut self) {
        let mut tasks = self.0.0.lock();
        tasks.abort_all();
    }
}

/// Polls the connection concurrently with the exchange. The exchange detects a broken connection
/// itself, but does not always get the HTTP/2 error code.
async fn drive<T>(
    connection: impl Future<Output = hyper::Result<()>>,
    exchange: impl Future<Output = Result<T, ExchangeError>>,
) -> Result<T, ExchangeError> {
    let (mut connection, mut exchange) = (pin!(connection), pin!(exchange));
    let (done, ended) = tokio::select! {
        biased;
        done = &mut exchange => match done {
            Ok(done) => return Ok(done),
            Err(_) => (done, connection.now_or_never()),
        },
        ended = &mut connection => (exchange.await, Some(ended)),
    };
    match ended {
        Some(Err(error)) if done.is_err() && requires_http1(&error) => {
            Err(ExchangeError::Http1Required)
        }
        Some(_) | None => done,
    }
}

async fn read_response<S: Stream>(
    head: Head,
    mut incoming: Incoming<'_, S>,
    options: &ReadOptions<'_>,
    trace: &mut Trace,
) -> Result<HttpResponse, ExchangeError> {
    trace.leave();
    trace.status = Some(head.status.as_u16());
    let body_mode = (options.body_mode)(head.status, &head.headers);
    let (body, truncated) = if body_mode == BodyMode::Nothing {
        // This counts as latency, so do not wait for a body of unknown length.
        let size = incoming.remaining();
        if size.is_some_and(|size| size <= DRAIN_MAX as u64) {
            options.drain(&mut incoming).await;
        }
        (Bytes::new(), false)
    } else {
        trace.enter(Phase::Transfer);
        let read = options.read(&mut incoming, &head, body_mode).await;
        let read = read.map_err(|error| error.into_exchange_error(trace))?;
        trace.leave();
        read
    };
    Ok(HttpResponse {
        status: head.status,
        headers: head.headers,
        body,
        truncated,
    })
}

enum BodyError {
    Http1(http1::Error),
    Http2(hyper::Error),
    Undecodable(DecodeError),
    Unknown(UnknownEncoding),
}

impl BodyError {
    fn into_exchange_error(self, trace: &Trace) -> ExchangeError {
        let undecodable = |text: String| Failure::down(ReasonCode::HttpProtocol, text);
        match self {
            Self::Http1(error) => exchange_error::describe_http1(&error, trace).into(),
            Self::Http2(error) => broken(&error, trace),
            Self::Undecodable(DecodeError::Invalid(name)) => undecodable(format!(
                "cannot decode the body: it does not match `Content-Encoding: {name}`"
            ))
            .with_hint(
                "check for output before the compressed data, such as a PHP warning, and \
                         for a proxy that decompresses the body but keeps the header",
            )
            .into(),
            Self::Undecodable(DecodeError::Damaged) => {
                let text =
                    "cannot decode the body: it is truncated or does not match `Content-Encoding`";
                undecodable(text.to_owned()).into()
            }
            Self::Unknown(UnknownEncoding(name)) => {
                let name = trace.secrets.quote(&name, 40);
                let accepted = body::ACCEPTED;
                undecodable(format!("unsupported content encoding `{name}`"))
                    .with_hint(format!(
                        "configure the server to honor `Accept-Encoding: {accepted}`, and check \
                         that the monitor does not override this header"
                    ))
                    .into()
            }
        }
    }
}

impl ReadOptions<'_> {
    /// Reads the required part of a body. Also returns whether it is truncated.
    async fn read(
        &self,
        incoming: &mut Incoming<'_, impl Stream>,
        head: &Head,
        body_mode: BodyMode,
    ) -> Result<(Bytes, bool), BodyError> {
        if let Some(download) = self.download {
            return download.read(incoming).await;
        }
        let headers = &head.headers;
        let max = match body_mode {
            BodyMode::Nothing | BodyMode::Excerpt | BodyMode::Integrity => DRAIN_MAX,
            BodyMode::End | BodyMode::Keywords => BODY_MAX,
            BodyMode::Whole => self.whole_max,
        };
        let mut readable = true;
        let mut body = match Body::new(headers, max) {
            Ok(body) => body,
            Err(unknown) => {
                let is_evaluated = matches!(body_mode, BodyMode::Keywords | BodyMode::Whole);
                if is_evaluated && incoming.remaining() != Some(0) {
                    self.drain(incoming).await;
                    return Err(BodyError::Unknown(unknown));
                }
                readable = false;
                Body::identity(max)
            }
        };
        let is_complete = match body_mode {
            BodyMode::Whole => fill(&mut body, incoming).await.map(|()| true)?,
            BodyMode::End => self.skim(&mut body, incoming, head).await?,
            BodyMode::Keywords => self.search(&mut body, incoming, headers).await?,
            BodyMode::Nothing | BodyMode::Excerpt | BodyMode::Integrity => {
                match timeout_at(self.drain_deadline(), self.skim(&mut body, incoming, head)).await
                {
                    Ok(Ok(is_complete)) => is_complete,
                    Ok(Err(error)) if body_mode == BodyMode::Integrity => return Err(error),
                    Ok(Err(_)) | Err(_) => false,
                }
            }
        };
        let truncated = body.is_truncated() || !is_complete;
        let body = body.into_bytes();
        Ok((if readable { body } else { Bytes::new() }, truncated))
    }

    /// Reads a body that no assertion evaluates. Returns `false` after a tolerated decoding error.
    async fn skim(
        &self,
        body: &mut Body,
        incoming: &mut Incoming<'_, impl Stream>,
        head: &Head,
    ) -> Result<bool, BodyError> {
        match fill(body, incoming).await {
            Ok(()) => return Ok(true),
            Err(BodyError::Undecodable(error)) if self.tolerates(error, head) => {}
            Err(error) => return Err(error),
        }
        // The rest still counts as latency, and its transfer can fail.
        let mut left = body.limit();
        while left > 0
            && let Some(data) = incoming.data().await?
        {
            left = left.saturating_sub(data.len());
        }
        Ok(false)
    }

    /// Whether a response can pass despite this error, if no assertion evaluates its body.
    fn tolerates(&self, error: DecodeError, head: &Head) -> bool {
        match error {
            DecodeError::Damaged => true,
            // A range can start within the stream, and browsers ignore transfer codings.
            DecodeError::Invalid(name) => {
                head.status == StatusCode::PARTIAL_CONTENT
                    || head.has_transfer_coding
                    || !(self.accepts)(name)
            }
        }
    }

    /// Reads until all keywords are found. Returns `true` if the body ended.
    async fn search(
        &self,
        body: &mut Body,
        incoming: &mut Incoming<'_, impl Stream>,
        headers: &HeaderMap,
    ) -> Result<bool, BodyError> {
        let mut searched = 0;
        let mut search_at = clock::tokio_now();
        loop {
            let more = if body.bytes().len() == searched {
                next(body, incoming).await?
            } else if let Ok(next) = timeout_at(search_at, next(body, incoming)).await {
                next?
            } else {
                // No more data is available yet.
                if (self.has_keywords)(headers, body.bytes()) {
                    // An error in the rest fails the check, but a stream need not end.
                    let rest = timeout_at(self.drain_deadline(), fill(body, incoming)).await;
                    return Ok(rest.ok().transpose()?.is_some());
                }
                searched = body.bytes().len();
                search_at = clock::tokio_now() + SEARCH_EVERY;
                continue;
            };
            if !more {
                return Ok(true);
            }
        }
    }

    /// Discards the rest of a small body, so that the connection closes cleanly.
    async fn drain(&self, incoming: &mut Incoming<'_, impl Stream>) {
        let rest = async {
            let mut left = DRAIN_MAX;
            while left > 0
                && let Ok(Some(data)) = incoming.data().await
            {
                left = left.saturating_sub(data.len());
            }
        };
        let _ = timeout_at(self.drain_deadline(), rest).await;
    }

    /// The deadline for reading an unneeded body, which is early enough that the check does not time out.
    fn drain_deadline(&self) -> Instant {
        let now = clock::tokio_now();
        let left = self.deadline.saturating_duration_since(now);
        now + self.drain_timeout.min(left / 2)
    }
}

/// Reads a body to its end or size limit.
async fn fill(body: &mut Body, incoming: &mut Incoming<'_, impl Stream>) -> Result<(), BodyError> {
    while next(body, incoming).await? {}
    Ok(())
}

/// Reads the next chunk. Returns `false` at the end of the body or at its size limit.
async fn next(
    body: &mut Body,
    incoming: &mut Incoming<'_, impl Stream>,
) -> Result<bool, BodyError> {
    let data = match body.is_truncated() {
        true => None,
        false => incoming.data().await?,
    };
    let Some(data) = data else {
        body.end().map_err(BodyError::Undecodable)?;
        return Ok(false);
    };
    body.push(data).map_err(BodyError::Undecodable)?;
    Ok(true)
}

/// Whether an HTTP/2 server requires HTTP/1.1, as some do to request a client certificate.
fn requires_http1(error: &hyper::Error) -> bool {
    reason(error) == Some(h2::Reason::HTTP_1_1_REQUIRED)
}

fn reason(error: &hyper::Error) -> Option<h2::Reason> {
    error.source()?.downcast_ref::<h2::Error>()?.reason()
}

fn broken(error: &hyper::Error, trace: &Trace) -> ExchangeError {
    if requires_http1(error) {
        ExchangeError::Http1Required
    } else {
        exchange_error::describe(error, trace).into()
    }
}
