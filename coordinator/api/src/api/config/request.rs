//! The request of `Plan` and `Apply`, with its monitors still encoded.
//!
//! A decoded monitor takes about thirty times the memory, so they are decoded one at a time.

use bytes::{Buf, BufMut, Bytes};
use prost::encoding::{self, DecodeContext, WireType};
use prost::{DecodeError, Message};
use vigilmon_proto::v1;

/// The field number of `Configuration.monitors`.
const MONITORS: u32 = 4;

/// An `ApplyRequest`, or a `PlanRequest`, which has the same fields except for `etag`.
#[derive(Clone, Message)]
pub struct Request {
    #[prost(string, tag = "1")]
    project: String,
    #[prost(message, optional, tag = "2")]
    pub(super) configuration: Option<Submitted>,
    #[prost(message, optional, tag = "3")]
    pub(super) prune: Option<v1::Prune>,
    #[prost(string, tag = "4")]
    pub(super) etag: String,
    #[prost(bool, tag = "5")]
    pub(super) replace: bool,
}

impl Request {
    /// A request to save these monitors. An empty `etag` matches any configuration.
    pub fn for_monitors(monitors: &[v1::Monitor], etag: String) -> Self {
        let monitors = monitors.iter().map(|it| it.encode_to_vec().into());
        Self {
            configuration: Some(Submitted {
                monitors: monitors.collect(),
                others: v1::Configuration::default(),
            }),
            etag,
            ..Self::default()
        }
    }

    /// A request in which every omitted setting takes its default.
    pub(super) fn replacing(configuration: Submitted, etag: String) -> Self {
        Self {
            configuration: Some(configuration),
            etag,
            replace: true,
            ..Self::default()
        }
    }
}

impl vigilmon_proto::Request for Request {
    fn project(&self) -> &str {
        &self.project
    }
}

/// A `Configuration`.
#[derive(Clone, Debug, Default)]
pub(super) struct Submitted {
    pub(super) monitors: Vec<Bytes>,
    pub(super) others: v1::Configuration,
}

impl Submitted {
    /// Sets the fields that would otherwise keep their stored values.
    pub(super) fn make_explicit(&mut self) {
        for encoded in &mut self.monitors {
            // A malformed monitor is reported when it is converted.
            if let Ok(mut monitor) = v1::Monitor::decode(encoded.clone()) {
                monitor.spec = monitor.spec.map(v1::MonitorSpec::with_explicit_defaults);
                *encoded = monitor.encode_to_vec().into();
            }
        }
        for heartbeat in &mut self.others.heartbeats {
            let spec = heartbeat.spec.take();
            heartbeat.spec = spec.map(v1::HeartbeatSpec::with_explicit_annotations);
        }
        for channel in &mut self.others.channels {
            channel.report.get_or_insert_with(v1::ChannelReport::off);
            channel.fill_notify_shifts(false);
        }
        for route in &mut self.others.routes {
            route.make_matchers_explicit();
        }
        for window in &mut self.others.maintenance {
            window.announce.get_or_insert_default();
        }
    }
}

impl Message for Submitted {
    fn merge_field(
        &mut self,
        number: u32,
        wire_type: WireType,
        buf: &mut impl Buf,
        ctx: DecodeContext,
    ) -> Result<(), DecodeError> {
        match number {
            MONITORS => encoding::bytes::merge_repeated(wire_type, &mut self.monitors, buf, ctx),
            _ => self.others.merge_field(number, wire_type, buf, ctx),
        }
    }

    fn encode_raw(&self, buf: &mut impl BufMut) {
        self.others.encode_raw(buf);
        encoding::bytes::encode_repeated(MONITORS, &self.monitors, buf);
    }

    fn encoded_len(&self) -> usize {
        self.others.encoded_len() + encoding::bytes::encoded_len_repeated(MONITORS, &self.monitors)
    }

    fn clear(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_has_the_encoding_of_an_apply_request() {
        let monitor = |name: &str| v1::Monitor {
            name: name.to_owned(),
            ..v1::Monitor::default()
        };
        let sent = v1::ApplyRequest {
            project: "acme".to_owned(),
            configuration: Some(v1::Configuration {
                monitors: vec![monitor("api"), monitor(""), monitor("web")],
                heartbeats: vec![v1::Heartbeat::default()],
                ..v1::Configuration::default()
            }),
            prune: Some(v1::Prune::default()),
            etag: "1".to_owned(),
            replace: true,
        };
        let request = Request::decode(&*sent.encode_to_vec()).unwrap();
        assert_eq!(
            v1::ApplyRequest::decode(&*request.encode_to_vec()),
            Ok(sent)
        );
        let Submitted { monitors, others } = request.configuration.unwrap();
        assert_eq!((monitors.len(), others.monitors.len()), (3, 0));
    }
}
