//! The acknowledgment link of a digest, and the incidents that it covers.
//!
//! The link identifies a delivery attempt, and its scope comes from the channel's delivery log. An
//! acknowledgment stops pages, so the scope excludes every failure that the recipient cannot have seen.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_model::id::{ChannelId, ProjectId};
use vigilmon_model::time::Time;

use super::{payload, token, url};
use crate::incident::{Incident, TransitionKind};
use crate::notify::body::Body;

const PURPOSE: &[u8] = b"acknowledge digest\0";
/// A storm begins with single alerts, and its digests are up to a minute apart.
const LOOK_BACK: Duration = Duration::from_secs(120);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct DigestLink {
    pub channel: ChannelId,
    /// The start of the attempt.
    pub at: Time,
}

/// An attempt in a channel's delivery log to send a notification about an incident.
#[derive(Clone, Copy, Debug)]
pub struct LoggedAttempt<'a> {
    pub at: Time,
    pub is_delivered: bool,
    /// The number of the reported transition and the payload, if the log has them.
    pub message: Option<(u32, &'a str)>,
}

impl DigestLink {
    /// `None` unless one of the digest's incidents is open and unacknowledged.
    pub fn url(
        self,
        project: ProjectId,
        bodies: &[Body],
        sign: impl Fn(&[u8]) -> Vec<u8>,
    ) -> Option<String> {
        let body = of_open_incidents(bodies).next()?;
        let at = self.at.as_millis().to_be_bytes();
        let payload = [&self.channel.as_bytes()[..], &at].concat();
        url(project, body, &token(PURPOSE, &payload, sign))
    }

    /// Decodes the last path segment of a link. Returns `None` unless its signature is valid.
    pub fn verify(input: &str, sign: impl Fn(&[u8]) -> Vec<u8>) -> Option<Self> {
        let payload: [u8; 24] = payload(PURPOSE, input, sign)?;
        Some(Self {
            channel: ChannelId::from_bytes(*payload.first_chunk()?),
            at: Time::from_millis(i64::from_be_bytes(*payload.last_chunk()?)),
        })
    }

    /// The start of the earliest attempt that can count.
    #[must_use]
    pub fn since(self) -> Time {
        self.at - LOOK_BACK
    }

    /// Whether an attempt on the link's channel notified it of the incident's current failure.
    #[must_use]
    pub fn covers(self, attempt: LoggedAttempt<'_>, incident: &Incident) -> bool {
        // The link proves that its own attempt arrived, even if the response was lost.
        let has_arrived = attempt.at == self.at
            || (attempt.is_delivered && (self.since()..self.at).contains(&attempt.at));
        let Some(page) = incident.last_page() else {
            return false;
        };
        // A relapse is dated from its first failed check, which can precede its recognition by minutes.
        // The time of the attempt therefore cannot show that the recipient knew of it.
        let failed_at = incident.failed_at();
        let mut reports = [Some(page), incident.last_failure()].into_iter().flatten();
        let report = reports.find(|it| failed_at <= it.at);
        // A notification can wait in the outbox while its incident relapses. An escalation step or a
        // reminder has the number of an earlier transition, but reports the failure at the time of its payload.
        let is_reported = match attempt.message {
            Some((seq, body)) => {
                report.is_some_and(|it| it.seq <= seq)
                    || Body::from_json(body)
                        .is_ok_and(|it| it.is_delayed() && failed_at < it.timestamp)
            }
            // Every notification reports at least the opening.
            None => report.is_some_and(|it| it.kind == TransitionKind::Opened),
        };
        has_arrived && incident.is_open() && failed_at <= attempt.at && is_reported
    }
}

/// The events of the incidents that are open and unacknowledged in their last event.
pub(in crate::notify) fn of_open_incidents(bodies: &[Body]) -> impl Iterator<Item = &Body> {
    let incidents = bodies.iter().filter_map(|it| it.data.incident.as_ref());
    let is_open: BTreeMap<_, _> = incidents.map(|it| (&it.id, it.status == "open")).collect();
    bodies.iter().filter(move |body| {
        let incident = body.data.incident.as_ref();
        incident.is_some_and(|it| is_open[&it.id])
    })
}

#[cfg(test)]
mod tests {
    use super::super::tests::key;
    use super::*;
    use crate::incident::Scope;
    use crate::incident::TransitionKind::{
        Acknowledged, Commented, Flapping, Narrowed, Opened, Resolved, Widened,
    };
    use crate::notify::testkit::{START, channel_id, incident, step};

    const SECOND: Duration = Duration::from_secs(1);

    fn link(at: Time) -> DigestLink {
        let channel = channel_id(1);
        DigestLink { channel, at }
    }

    fn url_after(kinds: &[TransitionKind]) -> Option<String> {
        let mut incident = incident(Scope::Global);
        let body = |kind: &TransitionKind| {
            step(&mut incident, *kind);
            Body::of_transition(&incident, "https://example.org").unwrap()
        };
        let bodies = Vec::from_iter(kinds.iter().map(body));
        link(START).url(ProjectId::DEFAULT, &bodies, key(1))
    }

    #[test]
    fn a_digest_has_a_link_if_an_incident_is_unacknowledged_in_its_last_event() {
        assert_eq!(url_after(&[Opened, Acknowledged]), None);
        assert_eq!(url_after(&[Opened, Resolved]), None);
        assert!(url_after(&[Opened, Acknowledged, Flapping]).is_some());
    }

    #[test]
    fn a_token_is_valid_only_unmodified_and_for_its_purpose() {
        let url = url_after(&[Opened]).unwrap();
        let token = url.strip_prefix("https://example.org/ack/").unwrap();
        assert_eq!(DigestLink::verify(token, key(1)), Some(link(START)));
        assert_eq!(DigestLink::verify(token, key(2)), None);
        assert_eq!(super::super::verify(token, key(1)), None);
        for (at, c) in token.char_indices() {
            let mut changed = token.to_owned();
            changed.replace_range(at..=at, if c == 'A' { "B" } else { "A" });
            assert_eq!(DigestLink::verify(&changed, key(1)), None);
        }
    }

    #[test]
    fn a_link_covers_its_own_attempt_and_the_deliveries_of_the_two_minutes_before_it() {
        let mut incident = incident(Scope::Global);
        step(&mut incident, Opened);
        let link = link(START + SECOND * 1000);
        let covers = |seconds: u32, is_delivered| {
            let (at, message) = (START + SECOND * seconds, None);
            link.covers(
                LoggedAttempt {
                    at,
                    is_delivered,
                    message,
                },
                &incident,
            )
        };
        let times = [879, 880, 999, 1000, 1001];
        assert_eq!(
            times.map(|at| covers(at, true)),
            [false, true, true, true, false]
        );
        assert_eq!(
            times.map(|at| covers(at, false)),
            [false, false, false, true, false]
        );
    }

    #[test]
    fn a_link_does_not_cover_a_failure_that_followed_its_notification() {
        for (kind, is_covered) in [
            (Commented, true),
            (Narrowed, true),
            (Acknowledged, true),
            (Widened, false),
            (Flapping, false),
            (Resolved, false),
        ] {
            let mut incident = incident(Scope::Regional);
            step(&mut incident, Opened);
            let body = Body::of_transition(&incident, "https://example.org").unwrap();
            let (opened_at, body) = (body.timestamp, body.to_json());
            step(&mut incident, kind);
            // The opening was delivered before the transition, or was still queued.
            for at in [opened_at, opened_at + SECOND * 3600] {
                let (is_delivered, message) = (true, Some((1, body.as_str())));
                let attempt = LoggedAttempt {
                    at,
                    is_delivered,
                    message,
                };
                assert_eq!(link(at).covers(attempt, &incident), is_covered, "{kind:?}");
                let unlogged = LoggedAttempt {
                    message: None,
                    ..attempt
                };
                assert_eq!(link(at).covers(unlogged, &incident), is_covered, "{kind:?}");
            }
        }
    }

    #[test]
    fn only_a_later_step_or_reminder_reports_a_relapse_that_had_no_page() {
        let mut incident = incident(Scope::Global);
        let mut body_after = |kind| {
            step(&mut incident, kind);
            let body = Body::of_transition(&incident, "https://example.org").unwrap();
            (incident.seq(), body)
        };
        let (opening, comment) = (body_after(Opened), body_after(Commented));
        // It began before the comment and the attempt, but may have been recognized after both.
        let relapsed_at = comment.1.timestamp - SECOND * 5;
        incident.up_spans.begin(relapsed_at - SECOND * 10);
        incident.up_spans.relapse(relapsed_at);
        let reminder = |at| Body::of_current_state("incident.reminder", &incident, "", at);
        for (message, is_covered) in [
            (None, false),
            (Some(opening), false),
            (Some(comment), false),
            (
                Some((1, reminder(relapsed_at - SECOND * 20).unwrap())),
                false,
            ),
            (Some((1, reminder(relapsed_at + SECOND).unwrap())), true),
        ] {
            let message = message.map(|(seq, body)| (seq, body.to_json()));
            let attempt = LoggedAttempt {
                at: relapsed_at + SECOND * 10,
                is_delivered: true,
                message: message.as_ref().map(|(seq, body)| (*seq, body.as_str())),
            };
            let covers = link(attempt.at).covers(attempt, &incident);
            assert_eq!(covers, is_covered, "{message:?}");
        }
    }

    #[test]
    fn a_narrowing_reports_the_failure_that_ended_a_flapping_hold() {
        let mut incident = incident(Scope::Global);
        step(&mut incident, Opened);
        incident.up_spans.begin(START + SECOND * 10);
        incident.up_spans.end(START + SECOND * 20);
        step(&mut incident, Narrowed);
        let body = Body::of_transition(&incident, "https://example.org").unwrap();
        let (at, body) = (body.timestamp, body.to_json());
        let attempt = LoggedAttempt {
            at,
            is_delivered: true,
            message: Some((incident.seq(), &body)),
        };
        assert!(link(at).covers(attempt, &incident));
    }

    #[test]
    fn an_escalation_step_reports_the_failures_before_its_payload() {
        let mut incident = incident(Scope::Regional);
        step(&mut incident, Opened);
        step(&mut incident, Widened);
        let widened_at = incident.failed_at();
        for (created_at, is_covered) in [(widened_at - SECOND, false), (widened_at + SECOND, true)]
        {
            let body = Body::of_current_state(
                "incident.opened",
                &incident,
                "https://example.org",
                created_at,
            );
            let (at, body) = (widened_at + SECOND * 2, body.unwrap().to_json());
            let attempt = LoggedAttempt {
                at,
                is_delivered: true,
                message: Some((1, &body)),
            };
            assert_eq!(link(at).covers(attempt, &incident), is_covered);
        }
    }
}
