//! One MQTT check: a login, and optionally the messages of a subscription.

mod packet;

use std::time::Duration;

use tokio::task::coop;
use tokio::time::timeout_at;
use vigilmon_model::duration;
use vigilmon_model::monitor::MqttSpec;
use vigilmon_model::monitor::mqtt::Subscription;
use vigilmon_model::outcome::ReasonCode;
use vigilmon_runtime::{clock, random};

use self::packet::{Malformed, Packet};
use crate::check::driver::{Exchange, Session, Target};
use crate::check::failure::Failure;
use crate::check::protocol;

/// Maximum number of bytes that a check reads, including the retained messages that it skips.
const READ_LIMIT: usize = 16 * 1024 * 1024;
/// Some brokers reject a shorter keep-alive interval, or none. In seconds.
const KEEP_ALIVE_MIN: u16 = 60;
/// How long after a retained message another one may start.
const RETAINED_GAP_MAX: Duration = Duration::from_secs(1);

impl Exchange for MqttSpec {
    fn target(&self) -> Target<'_> {
        Target {
            over_tls: self.url.scheme.tls,
            read_limit: READ_LIMIT,
            enable_tls_hint: "the broker expects TLS on this port; use mqtts:// in the URL",
            disable_tls_hint: "if the broker does not use TLS on this port, use mqtt://",
            ..Target::new(&self.url.address, &self.options, ReasonCode::MqttReply)
        }
    }

    async fn run(&self, session: &mut Session<'_>) -> Result<(), Failure> {
        let (user, password) = (&self.url.user, self.url.password.expose());
        session.trace.secrets.add(password);
        session.connect().await?;
        // Every broker must accept 23 letters and digits. Equal IDs would disconnect each other.
        let client_id = format!("vigilmon{}", random::alphanumeric::<15>());
        // An interval that covers the whole check makes periodic pings unnecessary.
        let keep_alive = u16::try_from(session.timeout.as_secs()).unwrap_or(u16::MAX);
        let connect = packet::connect(&client_id, user, password, keep_alive.max(KEEP_ALIVE_MIN));
        session.waiting_for("CONNACK");
        session.write(&connect).await?;
        match read_connack(session).await? {
            0 => session.quit_with(&packet::DISCONNECT),
            code => return Err(refusal(code)),
        }
        match &self.subscription {
            Some(subscription) => first_message(session, subscription).await,
            None => Ok(()),
        }
    }

    fn hint(&self, code: ReasonCode, session: &Session<'_>) -> Option<&'static str> {
        session
            .was_dropped(code)
            .then(|| match self.url.scheme.tls {
                true => self.target().disable_tls_hint,
                false => "if the broker expects TLS on this port, use mqtts:// in the URL",
            })
    }
}

/// Returns the return code.
async fn read_connack(session: &mut Session<'_>) -> Result<u8, Failure> {
    loop {
        session.fill().await?;
        // Text from another protocol can look like the start of a long message.
        let is_connack = session.buffered().starts_with(&[packet::CONNACK]);
        match packet::parse(session.buffered()) {
            Ok(Some((Packet::ConnAck { code }, size))) => {
                session.consume(size);
                return Ok(code);
            }
            Ok(None) if is_connack => {}
            Ok(_) | Err(Malformed) => return Err(session.unexpected("CONNACK", session.buffered())),
        }
    }
}

fn refusal(code: u8) -> Failure {
    let (reason, description) = match code {
        1 => (ReasonCode::MqttReply, "unacceptable protocol version"),
        2 => (ReasonCode::MqttReply, "client identifier rejected"),
        3 => (ReasonCode::MqttReply, "server unavailable"),
        4 => (ReasonCode::AuthFailed, "bad username or password"),
        5 => (ReasonCode::AuthFailed, "not authorized"),
        _ => (ReasonCode::MqttReply, "unknown return code"),
    };
    let hint = match code {
        1 => "allow MQTT 3.1.1 on the broker",
        2 => "allow client IDs that start with `vigilmon`, and the check's keep-alive interval",
        4 | 5 => "check the username in the URL and the password",
        _ => "",
    };
    let text = format!("the broker refused the connection: {description} (CONNACK {code})");
    Failure::down(reason, text).with_hint(hint)
}

async fn first_message(
    session: &mut Session<'_>,
    subscription: &Subscription,
) -> Result<(), Failure> {
    session.waiting_for("SUBACK");
    session
        .write(&packet::subscribe(&subscription.topic))
        .await?;
    let mut has_skipped = false;
    loop {
        let size = match packet::parse(session.buffered()) {
            Ok(None) => {
                session.fill().await?;
                continue;
            }
            Ok(Some((Packet::SubAck { is_granted: true }, size))) => size,
            Ok(Some((Packet::SubAck { is_granted: false }, _))) => {
                return Err(subscription_refused(subscription));
            }
            Ok(Some((Packet::Publish { is_retained, .. }, size)))
                if is_retained && subscription.ignore_retained =>
            {
                has_skipped = true;
                size
            }
            // A message may precede the SUBACK.
            Ok(Some((Packet::Publish { topic, payload, .. }, size))) => {
                evaluate(session, subscription, topic, payload)?;
                session.stop_latency();
                // A topic without wildcards has at most one retained message.
                let has_wildcard = subscription.topic.contains(['+', '#']);
                if !has_wildcard || subscription.ignore_retained || subscription.expect.is_none() {
                    return Ok(());
                }
                let evaluated = further_messages(session, subscription, size).await;
                return if session.is_at_read_limit() {
                    Ok(())
                } else {
                    evaluated
                };
            }
            Ok(Some((Packet::ConnAck { .. } | Packet::PingResp, _))) | Err(Malformed) => {
                return Err(session.unexpected("SUBACK or PUBLISH", session.buffered()));
            }
        };
        session.waiting_for("a message");
        session.on_timeout(no_message(session, subscription, has_skipped));
        session.skip(size).await?;
        // One read can contain thousands of messages, which must not delay other checks.
        coop::consume_budget().await;
    }
}

/// Evaluates the messages after the first, which has `size` bytes, until no retained one is left.
///
/// MQTT does not mark the last retained message. Most brokers send them all before they respond to
/// a later PINGREQ, but some load them in the background, so the check also waits for a gap.
async fn further_messages(
    session: &mut Session<'_>,
    subscription: &Subscription,
    mut size: usize,
) -> Result<(), Failure> {
    let timeout = duration::format(session.timeout);
    let text = format!("the broker did not finish sending retained messages within {timeout}");
    let hint = "use a narrower --topic, or increase --timeout";
    session.on_timeout(Failure::down(ReasonCode::MqttReply, text).with_hint(hint));
    session.waiting_for("the remaining retained messages");
    session.write(&packet::PINGREQ).await?;
    let gap = RETAINED_GAP_MAX.min(session.remaining() / 3);
    let (mut end, mut has_pong) = (clock::tokio_now() + gap, false);
    loop {
        session.skip(std::mem::take(&mut size)).await?;
        coop::consume_budget().await;
        let may_end = has_pong && !packet::starts_retained(session.buffered());
        if may_end && clock::tokio_now() >= end {
            return Ok(());
        }
        let Ok(parsed) = packet::parse(session.buffered()) else {
            return Err(session.unexpected("PUBLISH or PINGRESP", session.buffered()));
        };
        let Some((packet, length)) = parsed else {
            match may_end {
                true => timeout_at(end, session.fill()).await.unwrap_or(Ok(()))?,
                false => session.fill().await?,
            }
            continue;
        };
        size = length;
        match packet {
            Packet::Publish {
                topic,
                payload,
                is_retained,
            } => {
                evaluate(session, subscription, topic, payload)?;
                if is_retained {
                    session.stop_latency();
                    end = clock::tokio_now() + gap;
                }
            }
            Packet::PingResp => has_pong = true,
            Packet::SubAck { is_granted: false } => return Err(subscription_refused(subscription)),
            Packet::SubAck { is_granted: true } | Packet::ConnAck { .. } => {}
        }
    }
}

fn subscription_refused(subscription: &Subscription) -> Failure {
    let topic = protocol::quote_unmasked(subscription.topic.as_bytes());
    let text = format!("the broker refused the subscription to {topic}");
    let hint = "allow this user to read the topic in the broker's access rules";
    Failure::down(ReasonCode::MqttReply, text).with_hint(hint)
}

fn evaluate(
    session: &Session<'_>,
    subscription: &Subscription,
    topic: &[u8],
    payload: &[u8],
) -> Result<(), Failure> {
    match &subscription.expect {
        Some(expect) if !protocol::contains(payload, expect.as_bytes()) => {
            let text = format!(
                "{} not found in the message on {}; received {}",
                protocol::quote_unmasked(expect.as_bytes()),
                session.quote(topic),
                session.quote(payload)
            );
            Err(Failure::down(ReasonCode::ReplyMismatch, text))
        }
        Some(_) | None => Ok(()),
    }
}

fn no_message(session: &Session<'_>, subscription: &Subscription, has_skipped: bool) -> Failure {
    let text = format!(
        "timeout after {} waiting for a message on {}",
        duration::format(session.timeout),
        protocol::quote_unmasked(subscription.topic.as_bytes())
    );
    let hint = match has_skipped {
        true => "only retained messages arrived; check the publisher, or increase --timeout",
        false => {
            "check the publisher, the topic and the broker's access rules, or increase --timeout"
        }
    };
    Failure::down(ReasonCode::Timeout, text).with_hint(hint)
}
