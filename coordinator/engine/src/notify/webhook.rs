//! Sends webhooks, signed according to the Standard Webhooks specification.

use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use standardwebhooks::{
    HEADER_WEBHOOK_ID, HEADER_WEBHOOK_SIGNATURE, HEADER_WEBHOOK_TIMESTAMP, Webhook,
};
use vigilmon_common::notify::delivery::{Attempted, Failure, FailureKind};
use vigilmon_common::notify::service::Reply;
use vigilmon_common::time::Time;

use super::post::NotificationClient;

/// Posts `body` with the idempotency key `key`. The signature covers its exact bytes.
pub(super) async fn send(
    client: &NotificationClient,
    url: &str,
    secret: &str,
    key: &str,
    body: &str,
    mut headers: HeaderMap,
    now: Time,
) -> Attempted {
    match signed(secret, key, body, now) {
        Ok(signed) => headers.extend(signed),
        Err(failure) => return Attempted::failed(failure),
    }
    let outcome = |reply: &Reply| reply.webhook_outcome(url);
    client
        .post(url, headers, body.to_owned(), now, outcome)
        .await
}

/// A custom header. This uses `from_bytes`, because the conversions from strings reject non-ASCII values.
pub(super) fn header(name: &str, value: &str) -> Result<(HeaderName, HeaderValue), Failure> {
    let value = HeaderValue::from_bytes(value.as_bytes());
    let header = name.parse().ok().zip(value.ok());
    header.ok_or_else(|| Failure::new(FailureKind::Permanent, "a custom header is malformed"))
}

fn signed(secret: &str, key: &str, body: &str, now: Time) -> Result<HeaderMap, Failure> {
    let malformed =
        |what: &str| Failure::new(FailureKind::Permanent, format!("the {what} is malformed"));
    let timestamp = now.as_millis().div_euclid(1000);
    let signature = Webhook::new(secret)
        .and_then(|webhook| webhook.sign(key, timestamp, body.as_bytes()))
        .map_err(|_| malformed("signing secret"))?;
    let value = |text: &str| HeaderValue::from_str(text).map_err(|_| malformed("idempotency key"));
    let mut headers = HeaderMap::new();
    headers.insert(HEADER_WEBHOOK_ID, value(key)?);
    headers.insert(HEADER_WEBHOOK_TIMESTAMP, HeaderValue::from(timestamp));
    headers.insert(HEADER_WEBHOOK_SIGNATURE, value(&signature)?);
    Ok(headers)
}

#[cfg(test)]
mod tests;
