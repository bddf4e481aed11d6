//! One request and its answer on a connection, within bounds.
//!
//! Header sections are read up to 64 KiB and 500 lines, bodies up to 1 MiB after decoding; nothing
//! that a server sends takes more memory than that. HTTP/1 responses are read as
//! leniently as curl reads them ([`super::http1`]). The check drives the connection itself, and the
//! connection ends with it.

use std::error::Error as _;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use http::{HeaderMap, Method, Request, Response, StatusCode, Version};
use http_body::Body as _;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use vigilmon_common::outcome::ReasonCode;
use vigilmon_runtime::clock;

use super::body::{self, Body, UnknownEncoding};
use super::exchange_error;
use super::failure::Failure;
use super::http1::parking::{Parkable, Progress};
use super::http1::{HEADER_LINES_MAX, HEADERS_MAX, Http1Stream, NORMALIZED_LINES_MAX};
use super::trace::{Phase, Trace};

/// How much of a body is read, in bytes after decoding.
pub(super) const BODY_MAX: usize = 1024 * 1024;
/// What HTTP/2 adds to the size of each header (RFC 9113, section 6.5.2).
const HTTP2_OVERHEAD: usize = 32;

/// How much of a body is read that nothing is demanded of, in bytes and in time. To hang up in the
/// middle of a small body resets the connection, which servers log as an error.
const UNNEEDED_MAX: usize = 64 * 1024;
pub(super) const UNNEEDED_TIME: Duration = Duration::from_millis(250);
/// The time between two searches for keywords in a body that is still coming.
const SEARCH_EVERY: Duration = Duration::from_millis(100);

/// What came back.
#[derive(Debug)]
pub(super) struct Page {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
    /// Whether there was more of it.
    pub(super) truncated: bool,
}

/// How much of a body is read.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Wanted {
    /// None of it is kept: the answer leads elsewhere.
    Nothing,
    /// The beginning, for people. The head has failed, and a broken body changes nothing.
    Excerpt,
    /// The beginning. The head has passed; only a body that is seen to be broken fails.
    Soundness,
    /// All of it, for the time that it takes. What it says is for people.
    End,
    /// Until the keywords are there.
    Keywords,
    /// All of it.
    Whole,
}

/// How an answer is read.
pub(super) struct Reading<'a> {
    /// How much of the body is wanted, given status and headers.
    pub(super) wanted: &'a (dyn Fn(StatusCode, &HeaderMap) -> Wanted + Sync),
    /// Whether all keywords are in what has come of a body.
    pub(super) has_keywords: &'a (dyn Fn(&HeaderMap, &[u8]) -> bool + Sync),
    /// When the check must be over.
    pub(super) deadline: Instant,
    /// How long a body is read at most that nothing is demanded of.
    pub(super) unneeded: Duration,
}

/// Why there is no answer to judge.
#[derive(Debug)]
pub(super) enum Broken {
    /// The exchange failed.
    Failed(Failure),
    /// The server wants to be asked over HTTP/1.1, and has not looked at the request.
    WantsHttp1,
}

impl From<Failure> for Broken {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

/// Sends a request over HTTP/1.1 or HTTP/2 and reads the answer.
pub(super) async fn run<S>(
    stream: S,
    encrypted: bool,
    request: Request<Full<Bytes>>,
    reading: &Reading<'_>,
    trace: &mut Trace,
) -> Result<Page, Broken>
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    trace.enter(Phase::FirstByte);
    if request.version() == Version::HTTP_2 {
        let tasks = Tasks::default();
        let mut builder = http2::Builder::new(tasks.executor());
        let size = HEADERS_MAX + HEADER_LINES_MAX * HTTP2_OVERHEAD;
        builder.max_header_list_size(u32::try_from(size).unwrap_or(u32::MAX));
        let shaken = builder.handshake(TokioIo::new(stream)).await;
        let (mut sender, connection) = shaken.map_err(|e| broken(&e, trace))?;
        let sent = sender.send_request(request);
        drive(connection, answer(sent, reading, trace)).await
    } else {
        let progress = Progress::default();
        let mut stream = Parkable::new(stream, &progress);
        let method = request.method().clone();
        tokio::select! {
            biased;
            done = run_http1(&mut stream, encrypted, request, reading, trace) => return done,
            () = progress.idle() => {}
        }
        stream.park().await;
        // Only the method affects how the response is read.
        let mut request = Request::default();
        *request.method_mut() = method;
        run_http1(&mut stream, encrypted, request, reading, trace).await
    }
}

async fn run_http1(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    encrypted: bool,
    request: Request<Full<Bytes>>,
    reading: &Reading<'_>,
    trace: &mut Trace,
) -> Result<Page, Broken> {
    let mut builder = http1::Builder::new();
    builder
        .max_headers(NORMALIZED_LINES_MAX)
        .ignore_invalid_headers_in_responses(true);
    let is_head = request.method() == Method::HEAD;
    let stream = Http1Stream::new(stream, is_head, Arc::clone(&trace.has_received));
    let shaken = builder.handshake(TokioIo::new(stream)).await;
    let (mut sender, mut connection) = shaken.map_err(|e| broken(&e, trace))?;
    let sent = sender.send_request(request);
    let connection = poll_fn(|context| {
        if encrypted {
            Pin::new(&mut connection).poll(context)
        } else {
            // Without TLS there is nothing to say before it is closed, which follows at once.
            connection.poll_without_shutdown(context)
        }
    });
    drive(connection, answer(sent, reading, trace)).await
}

/// The tasks that HTTP/2 needs. They end with the check, whatever the server does.
#[derive(Default)]
pub(super) struct Tasks(Executor);

#[derive(Clone, Default)]
pub(super) struct Executor(Arc<Mutex<JoinSet<()>>>);

impl Tasks {
    pub(super) fn executor(&self) -> Executor {
        self.0.clone()
    }
}

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Executor {
    fn execute(&self, task: F) {
        let mut tasks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        tasks.spawn(task);
    }
}

impl Drop for Tasks {
    fn drop(&mut self) {
        let mut tasks = self.0.0.lock().unwrap_or_else(PoisonError::into_inner);
        tasks.abort_all();
    }
}

/// Polls the connection beside the exchange on it. The exchange learns of a broken connection by
/// itself, but not always of the reason that an HTTP/2 server gave.
async fn drive<T>(
    connection: impl Future<Output = hyper::Result<()>>,
    exchange: impl Future<Output = Result<T, Broken>>,
) -> Result<T, Broken> {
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
        Some(Err(error)) if done.is_err() && wants_http1(&error) => Err(Broken::WantsHttp1),
        Some(_) | None => done,
    }
}

async fn answer(
    sent: impl Future<Output = hyper::Result<Response<Incoming>>>,
    reading: &Reading<'_>,
    trace: &mut Trace,
) -> Result<Page, Broken> {
    let response = sent.await.map_err(|error| broken(&error, trace))?;
    trace.leave();
    let (parts, mut incoming) = response.into_parts();
    trace.status = Some(parts.status.as_u16());
    let wanted = (reading.wanted)(parts.status, &parts.headers);
    let (body, truncated) = if wanted == Wanted::Nothing {
        // The time counts as latency: a body without a length may end as late as it likes.
        let size = incoming.size_hint().exact();
        if size.is_some_and(|size| size <= UNNEEDED_MAX as u64) {
            reading.finish(&mut incoming).await;
        }
        (Bytes::new(), false)
    } else {
        trace.enter(Phase::Transfer);
        let read = reading.read(&mut incoming, &parts.headers, wanted).await;
        let read = read.map_err(|error| error.into_broken(trace))?;
        trace.leave();
        read
    };
    Ok(Page {
        status: parts.status,
        headers: parts.headers,
        body,
        truncated,
    })
}

/// Why a body could not be read.
enum BodyError {
    Exchange(hyper::Error),
    Undecodable,
    Unknown(UnknownEncoding),
}

impl BodyError {
    fn into_broken(self, trace: &Trace) -> Broken {
        let undecodable = |text: String| Failure::down(ReasonCode::HttpProtocol, text);
        match self {
            Self::Exchange(error) => broken(&error, trace),
            Self::Undecodable => {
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

impl Reading<'_> {
    /// Reads as much of a body as is wanted; `true` when there was more.
    async fn read(
        &self,
        incoming: &mut Incoming,
        headers: &HeaderMap,
        wanted: Wanted,
    ) -> Result<(Bytes, bool), BodyError> {
        let max = match wanted {
            Wanted::Nothing | Wanted::Excerpt | Wanted::Soundness => UNNEEDED_MAX,
            Wanted::End | Wanted::Keywords | Wanted::Whole => BODY_MAX,
        };
        let mut readable = true;
        let mut body = match Body::new(headers, max) {
            Ok(body) => body,
            Err(unknown) => {
                let is_judged = matches!(wanted, Wanted::Keywords | Wanted::Whole);
                if is_judged && !incoming.is_end_stream() {
                    self.finish(incoming).await;
                    return Err(BodyError::Unknown(unknown));
                }
                readable = false;
                Body::identity(max)
            }
        };
        let whole = match wanted {
            Wanted::End | Wanted::Whole => {
                fill(&mut body, incoming).await?;
                true
            }
            Wanted::Keywords => self.search(&mut body, incoming, headers).await?,
            Wanted::Nothing | Wanted::Excerpt | Wanted::Soundness => {
                let filled = lazy_timeout_at(self.finished_by(), fill(&mut body, incoming)).await;
                match filled {
                    // What nobody asked for need not be readable, only whole.
                    Some(Err(error @ BodyError::Exchange(_))) if wanted == Wanted::Soundness => {
                        return Err(error);
                    }
                    Some(filled) => filled.is_ok(),
                    None => false,
                }
            }
        };
        let truncated = body.is_truncated() || !whole;
        let body = body.into_bytes();
        Ok((if readable { body } else { Bytes::new() }, truncated))
    }

    /// Reads until all keywords are there; `true` when the body ended before.
    async fn search(
        &self,
        body: &mut Body,
        incoming: &mut Incoming,
        headers: &HeaderMap,
    ) -> Result<bool, BodyError> {
        let mut searched = 0;
        let mut search_at = clock::by_timers();
        loop {
            let more = if body.bytes().len() == searched {
                next(body, incoming).await?
            } else if let Ok(next) = timeout_at(search_at, next(body, incoming)).await {
                next?
            } else {
                // Nothing more has come for now.
                if (self.has_keywords)(headers, body.bytes()) {
                    self.finish(incoming).await;
                    return Ok(false);
                }
                searched = body.bytes().len();
                search_at = clock::by_timers() + SEARCH_EVERY;
                continue;
            };
            if !more {
                return Ok(true);
            }
        }
    }

    /// Reads the rest of a small body, so that the connection ends in order.
    async fn finish(&self, incoming: &mut Incoming) {
        let rest = async {
            let mut left = UNNEEDED_MAX;
            while left > 0 && !incoming.is_end_stream() {
                let Some(Ok(frame)) = incoming.frame().await else {
                    return;
                };
                left = left.saturating_sub(frame.data_ref().map_or(0, Bytes::len));
            }
        };
        lazy_timeout_at(self.finished_by(), rest).await;
    }

    /// Until when a body is read that is not needed. The check is still to end by itself.
    fn finished_by(&self) -> Instant {
        let now = clock::by_timers();
        let left = self.deadline.saturating_duration_since(now);
        now + self.unneeded.min(left / 2)
    }
}

/// Waits for the rest of an answer until `deadline`. Most of it comes with the head, and the
/// connection hands it over when it is polled next: only after that is a timer worth its while.
async fn lazy_timeout_at<F: Future>(deadline: Instant, rest: F) -> Option<F::Output> {
    let mut rest = pin!(rest);
    let mut is_first = true;
    let soon = poll_fn(|context| match rest.as_mut().poll(context) {
        Poll::Ready(done) => Poll::Ready(Some(done)),
        Poll::Pending if is_first => {
            is_first = false;
            context.waker().wake_by_ref();
            Poll::Pending
        }
        Poll::Pending => Poll::Ready(None),
    });
    match soon.await {
        Some(done) => Some(done),
        None => timeout_at(deadline, rest).await.ok(),
    }
}

/// Reads a body to its end or bound.
async fn fill(body: &mut Body, incoming: &mut Incoming) -> Result<(), BodyError> {
    while next(body, incoming).await? {}
    Ok(())
}

/// Reads the next piece of a body; `false` at its end or bound.
async fn next(body: &mut Body, incoming: &mut Incoming) -> Result<bool, BodyError> {
    let frame = if incoming.is_end_stream() || body.is_truncated() {
        None
    } else {
        incoming.frame().await
    };
    let Some(frame) = frame else {
        body.end().map_err(|_| BodyError::Undecodable)?;
        return Ok(false);
    };
    if let Ok(data) = frame.map_err(BodyError::Exchange)?.into_data() {
        body.push(data).map_err(|_| BodyError::Undecodable)?;
    }
    Ok(true)
}

/// Whether an HTTP/2 server said that it wants HTTP/1.1: some do where they ask for a client
/// certificate.
fn wants_http1(error: &hyper::Error) -> bool {
    reason(error) == Some(h2::Reason::HTTP_1_1_REQUIRED)
}

fn reason(error: &hyper::Error) -> Option<h2::Reason> {
    error.source()?.downcast_ref::<h2::Error>()?.reason()
}

fn broken(error: &hyper::Error, trace: &Trace) -> Broken {
    if wants_http1(error) {
        Broken::WantsHttp1
    } else {
        exchange_error::describe(error, trace).into()
    }
}
