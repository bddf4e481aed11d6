//! One HTTP/1 request and its response on a connection.
//!
//! It does not use hyper, which rejects responses that curl accepts and holds 25 kB of buffers while
//! it waits. The response is read while the request is written, because a server may respond early.

mod parser;

use std::future::poll_fn;
use std::io;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};

use bytes::{Buf, Bytes};
use http::header::HOST;
use http::{HeaderName, Method, Request};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

pub(in crate::check) use self::parser::{HEADER_LINES_MAX, HEADERS_MAX, Head, Malformed, Parser};

/// The size of a TLS record. The buffer is on the stack, so a waiting check has none.
const READ_SIZE: usize = 16 * 1024;
/// Enough for the default headers and a typical URL.
const REQUEST_CAPACITY: usize = 512;

#[derive(Debug)]
pub(super) enum Error {
    Io(io::Error),
    Malformed(Malformed),
}

pub(super) struct Connection<S> {
    stream: S,
    /// The rest of the request. `None` once it has been flushed or cannot be written.
    unsent: Option<Bytes>,
    /// Reported only if no response or TLS alert arrives instead.
    write_error: Option<io::Error>,
    parser: Parser,
    /// Returned after the data that precedes it.
    error: Option<Error>,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    pub(super) fn new(stream: S, request: Request<Bytes>) -> Self {
        Self {
            stream,
            unsent: Some(encode(&request)),
            write_error: None,
            parser: Parser::new(request.method() == Method::HEAD),
            error: None,
        }
    }

    /// Sends the request and reads the response headers. Sets `has_received` at the first byte.
    pub(super) async fn head(&mut self, has_received: &mut bool) -> Result<Head, Error> {
        loop {
            if let Some(head) = self.parser.take_head() {
                return Ok(head);
            }
            self.error.take().map_or(Ok(()), Err)?;
            *has_received |= poll_fn(|context| self.poll_receive(context)).await;
        }
    }

    /// The next part of the body, or `None` at its end. Cancel-safe.
    pub(super) async fn data(&mut self) -> Result<Option<Bytes>, Error> {
        loop {
            let data = self.parser.take_body();
            if !data.is_empty() {
                return Ok(Some(data));
            }
            if self.remaining() == Some(0) {
                return Ok(None);
            }
            self.error.take().map_or(Ok(()), Err)?;
            poll_fn(|context| self.poll_receive(context)).await;
        }
    }

    /// The size of the rest of the body, if it is known.
    pub(super) fn remaining(&self) -> Option<u64> {
        self.parser.remaining()
    }

    /// Sends TLS `close_notify` if that requires no waiting.
    pub(super) fn shut_down(&mut self) {
        let _ = Pin::new(&mut self.stream).poll_shutdown(&mut Context::from_waker(Waker::noop()));
    }

    /// Parses one read. Returns whether it had any data.
    fn poll_receive(&mut self, context: &mut Context<'_>) -> Poll<bool> {
        if let Poll::Ready(sent) = self.poll_send(context) {
            self.unsent = None;
            self.write_error = self.write_error.take().or(sent.err());
        }
        let mut buffer = [const { MaybeUninit::uninit() }; READ_SIZE];
        let mut buffer = ReadBuf::uninit(&mut buffer);
        let read = ready!(Pin::new(&mut self.stream).poll_read(context, &mut buffer));
        self.error = match (read, buffer.filled()) {
            (Err(error), _) if error.kind() != io::ErrorKind::UnexpectedEof => {
                Some(Error::Io(error))
            }
            // Many servers omit TLS `close_notify`. The framing shows whether the body is complete.
            (Err(_), _) | (Ok(()), []) => Some(match self.parser.finish() {
                Ok(()) => Error::Io(
                    self.write_error
                        .take()
                        .unwrap_or(io::ErrorKind::UnexpectedEof.into()),
                ),
                Err(malformed) => Error::Malformed(malformed),
            }),
            (Ok(()), received) => self.parser.push(received).err().map(Error::Malformed),
        };
        Poll::Ready(!buffer.filled().is_empty())
    }

    fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Some(unsent) = &mut self.unsent else {
            return Poll::Ready(Ok(()));
        };
        while !unsent.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(context, unsent))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => unsent.advance(written),
            }
        }
        Pin::new(&mut self.stream).poll_flush(context)
    }
}

fn encode(request: &Request<Bytes>) -> Bytes {
    let (uri, body) = (request.uri(), request.body());
    let mut bytes = Vec::with_capacity(REQUEST_CAPACITY + body.len());
    let mut write = |parts: &[&[u8]]| parts.iter().for_each(|part| bytes.extend_from_slice(part));
    let (method, target) = (request.method().as_str(), uri.to_string());
    write(&[method.as_bytes(), b" ", target.as_bytes(), b" HTTP/1.1\r\n"]);
    // `Host` comes first (RFC 9110, section 7.2).
    for host in request.headers().get_all(HOST) {
        write(&[b"Host: ", host.as_bytes(), b"\r\n"]);
    }
    for (name, value) in request.headers() {
        if name != HOST {
            write(&[spelling(name).as_bytes(), b": ", value.as_bytes(), b"\r\n"]);
        }
    }
    if !body.is_empty() {
        write(&[
            b"Content-Length: ",
            body.len().to_string().as_bytes(),
            b"\r\n",
        ]);
    }
    write(&[b"\r\n", body]);
    bytes.into()
}

/// The usual spelling of a common header, because some devices compare names case-sensitively.
/// Other names stay lowercase: their original spelling is not stored, and a server may require
/// `apikey`.
fn spelling(name: &HeaderName) -> &str {
    match name.as_str() {
        "accept" => "Accept",
        "accept-encoding" => "Accept-Encoding",
        "authorization" => "Authorization",
        "cache-control" => "Cache-Control",
        "connection" => "Connection",
        "content-length" => "Content-Length",
        "content-type" => "Content-Type",
        "cookie" => "Cookie",
        "origin" => "Origin",
        "proxy-authorization" => "Proxy-Authorization",
        "referer" => "Referer",
        "user-agent" => "User-Agent",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};

    use super::*;

    /// A POST request that is larger than the connection's buffer.
    fn post() -> (Connection<DuplexStream>, DuplexStream) {
        let (client, server) = duplex(64);
        let request = Request::post("/a?b").header("host", "c");
        let request = request.body(Bytes::from("x".repeat(1000))).unwrap();
        (Connection::new(client, request), server)
    }

    #[test]
    fn host_comes_first_and_only_common_headers_are_capitalized() {
        let names = "Accept Accept-Encoding Authorization Cache-Control Connection Content-Length \
                     Content-Type Cookie Origin Proxy-Authorization Referer User-Agent apikey x-id";
        let mut request = Request::get("/");
        let mut expected = "GET / HTTP/1.1\r\nHost: c\r\n".to_owned();
        for name in names.split(' ') {
            request = request.header(name, "0");
            expected.extend([name, ": 0\r\n"]);
        }
        let request = request.header("host", "c").body(Bytes::new()).unwrap();
        assert_eq!(encode(&request), expected + "\r\n");
    }

    #[tokio::test]
    async fn a_request_is_sent_completely_in_several_writes() {
        let (mut connection, mut server) = post();
        let expected = "POST /a?b HTTP/1.1\r\nHost: c\r\nContent-Length: 1000\r\n\r\n";
        let expected = expected.to_owned() + &"x".repeat(1000);
        let serve = async {
            let mut request = vec![0; expected.len()];
            server.read_exact(&mut request).await.unwrap();
            server.write_all(b"HTTP/1.1 204\r\n\r\n").await.unwrap();
            request
        };
        let mut has_received = false;
        let (head, request) = tokio::join!(connection.head(&mut has_received), serve);
        assert_eq!(request, expected.as_bytes());
        assert_eq!(head.unwrap().status, 204);
        assert_eq!(connection.data().await.unwrap(), None);
    }

    #[tokio::test]
    async fn a_response_is_read_although_the_server_does_not_read_the_request() {
        for is_closed in [false, true] {
            let (mut connection, mut server) = post();
            server.write_all(b"HTTP/1.1 413\r\n\r\nno").await.unwrap();
            let _open = (!is_closed).then_some(server);
            assert_eq!(connection.head(&mut false).await.unwrap().status, 413);
            assert_eq!(connection.data().await.unwrap().unwrap(), "no");
        }
    }

    #[tokio::test]
    async fn a_failed_write_is_reported_if_there_is_no_response() {
        let (mut connection, _) = post();
        let error = connection.head(&mut false).await.unwrap_err();
        assert_matches!(error, Error::Io(error) if error.kind() == io::ErrorKind::BrokenPipe);
    }
}
