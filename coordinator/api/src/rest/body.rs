//! Reads a request body as JSON, with limits on its size, depth and number of values.

use std::cell::Cell;
use std::error::Error;
use std::{fmt, io, iter};

use axum::body::{Body, HttpBody};
use http::StatusCode;
use http_body_util::BodyExt;
use serde::de::{self, DeserializeSeed, MapAccess, SeqAccess, Visitor};
use serde_json::map::Entry;
use serde_json::{Map, Value};
use tokio::sync::{Semaphore, SemaphorePermit};

use super::error::Failure;
use crate::api::ApiError;

/// A body above this size needs a permit, and is parsed on a blocking thread.
const LARGE: usize = 256 * 1024;
/// A parsed body takes many times its size in memory, so few large ones are processed concurrently.
const LARGE_BODIES_MAX: usize = 4;
/// The deepest valid request has 9 levels.
const DEPTH_MAX: usize = 32;
/// Limits the memory of a parsed body: it may have one value for this many bytes of its size limit.
const BYTES_PER_VALUE: usize = 4;
/// An object counts as this many values, because it allocates a B-tree node.
const OBJECT_VALUES: usize = 10;

pub(super) struct BodyReader {
    large: Semaphore,
    /// A valid body, for the error about one that is not JSON.
    example: &'static str,
}

impl BodyReader {
    pub(super) fn new(example: &'static str) -> Self {
        Self {
            large: Semaphore::new(LARGE_BODIES_MAX),
            example,
        }
    }

    /// Reads at most `limit` bytes. The caller holds the permit for as long as it holds the value.
    pub(super) async fn read(
        &self,
        mut body: Body,
        limit: usize,
    ) -> Result<(Value, Option<SemaphorePermit<'_>>), Failure> {
        let too_large = || {
            let message = format!(
                "the request body exceeds the limit of {} MiB for this path",
                limit >> 20
            );
            Failure::new(StatusCode::PAYLOAD_TOO_LARGE, message)
        };
        if body.size_hint().lower() > limit as u64 {
            return Err(too_large());
        }
        let (mut bytes, mut permit) = (Vec::new(), None);
        while let Some(frame) = body.frame().await {
            let Ok(data) = frame.map_err(|error| incomplete(&error))?.into_data() else {
                continue;
            };
            let size = bytes.len() + data.len();
            if size > limit {
                return Err(too_large());
            }
            if size > LARGE && permit.is_none() {
                permit = self.large.acquire().await.ok();
            }
            bytes.extend_from_slice(&data);
        }
        let example = self.example;
        if permit.is_none() {
            return Ok((parse(&bytes, limit, example)?, None));
        }
        let parsed = tokio::task::spawn_blocking(move || parse(&bytes, limit, example)).await;
        let parsed = parsed.map_err(|error| ApiError::Unavailable(error.to_string()))?;
        Ok((parsed?, permit))
    }
}

fn incomplete(error: &axum::Error) -> Failure {
    let mut causes = iter::successors(error.source(), |&cause| cause.source());
    let cause = causes.find_map(|cause| cause.downcast_ref::<io::Error>());
    match cause.map(io::Error::kind) {
        Some(io::ErrorKind::TimedOut) => Failure::new(
            StatusCode::REQUEST_TIMEOUT,
            "the request body did not arrive in time",
        ),
        _ => Failure::new(StatusCode::BAD_REQUEST, "the request body is incomplete"),
    }
}

/// Parses JSON. A byte order mark is ignored, and an empty body means `{}`.
fn parse(bytes: &[u8], limit: usize, example: &str) -> Result<Value, Failure> {
    let bytes = bytes.trim_prefix("\u{feff}".as_bytes());
    if bytes.trim_ascii().is_empty() {
        return Ok(Value::Object(Map::new()));
    }
    let values = Cell::new(limit / BYTES_PER_VALUE);
    let seed = Strict {
        depth: 0,
        values: &values,
    };
    let mut parser = serde_json::Deserializer::from_slice(bytes);
    let parsed = seed.deserialize(&mut parser);
    let parsed = parsed.and_then(|value| parser.end().map(|()| value));
    parsed.map_err(|error| {
        if values.get() == 0 {
            let message = "the request body has too many values; split it into several requests";
            return Failure::new(StatusCode::PAYLOAD_TOO_LARGE, message);
        }
        let remedy = match bytes.trim_ascii_start() {
            _ if bytes.contains(&0) || str::from_utf8(bytes).is_err() => "; encode it as UTF-8",
            [b'{' | b'[', ..] => "",
            _ => &format!("; send an object such as {example}, not form data or other text"),
        };
        let message = format!("the request body is not valid JSON: {error}{remedy}");
        Failure::new(StatusCode::BAD_REQUEST, message)
    })
}

/// Builds a [`Value`] within the limits. Unlike `Value`'s own parser, it rejects a duplicate key that
/// would replace a different value.
#[derive(Clone, Copy)]
struct Strict<'a> {
    depth: usize,
    /// The number of further values that the body may have, plus one.
    values: &'a Cell<usize>,
}

impl Strict<'_> {
    fn count<E: de::Error>(self, values: usize) -> Result<(), E> {
        self.values.set(self.values.get().saturating_sub(values));
        match self.values.get() {
            0 => Err(E::custom("too many values")),
            _ => Ok(()),
        }
    }
}

impl<'de> DeserializeSeed<'de> for Strict<'_> {
    type Value = Value;

    fn deserialize<D: de::Deserializer<'de>>(self, parser: D) -> Result<Value, D::Error> {
        self.count(1)?;
        if self.depth > DEPTH_MAX {
            let message = format_args!("nested more than {DEPTH_MAX} levels deep");
            return Err(de::Error::custom(message));
        }
        let depth = self.depth + 1;
        parser.deserialize_any(Self { depth, ..self })
    }
}

impl<'de> Visitor<'de> for Strict<'_> {
    type Value = Value;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut array = Vec::new();
        while let Some(item) = items.next_element_seed(self)? {
            array.push(item);
        }
        Ok(Value::Array(array))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Value, A::Error> {
        self.count(OBJECT_VALUES - 1)?;
        let mut object = Map::new();
        while let Some(key) = members.next_key::<String>()? {
            let value = members.next_value_seed(self)?;
            match object.entry(key) {
                Entry::Vacant(entry) => {
                    entry.insert(value);
                }
                Entry::Occupied(entry) if *entry.get() == value => {}
                Entry::Occupied(entry) => {
                    let key = vigilmon_common::redact::mask_tokens(entry.key());
                    return Err(de::Error::custom(format_args!("duplicate key `{key:.60}`")));
                }
            }
        }
        Ok(Value::Object(object))
    }
}

#[cfg(test)]
mod tests {
    use axum::response::IntoResponse;
    use bytes::Bytes;
    use futures_util::{FutureExt, stream};

    use super::*;

    async fn status(body: Body, limit: usize) -> StatusCode {
        let read = BodyReader::new(r#"{"name": "api"}"#)
            .read(body, limit)
            .await
            .map(drop);
        read.into_response().status()
    }

    #[tokio::test]
    async fn a_body_without_a_length_is_limited_while_it_is_read() {
        let endless = stream::repeat_with(|| io::Result::Ok(Bytes::from_static(&[b' '; 4096])));
        assert_eq!(status(Body::from_stream(endless), 1 << 20).await, 413);
    }

    #[tokio::test]
    async fn a_body_with_too_many_values_is_too_large() {
        let monitor = r#"{"name":"m","spec":{"http":{"url":"http://a"}}}"#;
        for (item, count, expected) in [
            ("0", 300_000, 413),
            ("{}", 30_000, 413),
            (monitor, 8000, 200),
        ] {
            let body = format!("[{}]", vec![item; count].join(","));
            assert_eq!(status(body.into(), 1 << 20).await, expected, "{item}");
        }
    }

    #[tokio::test]
    async fn a_timeout_is_distinguished_from_a_broken_connection() {
        for (kind, expected) in [
            (io::ErrorKind::TimedOut, 408),
            (io::ErrorKind::ConnectionReset, 400),
        ] {
            let body = stream::iter([io::Result::<Bytes>::Err(kind.into())]);
            assert_eq!(status(Body::from_stream(body), 1 << 20).await, expected);
        }
    }

    #[tokio::test]
    async fn only_large_bodies_wait_for_a_permit() {
        let reader = BodyReader::new(r#"{"name": "api"}"#);
        let read = |size| reader.read(" ".repeat(size).into(), 1 << 20);
        let mut held = Vec::new();
        for _ in 0..LARGE_BODIES_MAX {
            held.push(read(LARGE + 1).await.unwrap());
        }
        assert_eq!(reader.large.available_permits(), 0);
        assert!(read(LARGE).now_or_never().is_some());
        held.pop();
        assert!(read(LARGE + 1).await.is_ok());
    }
}
