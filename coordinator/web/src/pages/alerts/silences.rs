//! Silences and maintenance windows. This module has the banner that other pages include.

use std::time::Duration;

use vigilmon_api::api;
use vigilmon_api::api::{Editor, Viewer};
use vigilmon_common::incident::Incident;
use vigilmon_common::name::Name;
use vigilmon_common::notify::matching::{self, MatchInput, concerns};
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::unrouted::Watched;
use vigilmon_common::silence::{self, Schedule};
use vigilmon_common::time::Time;
use vigilmon_proto::convert;
use vigilmon_proto::v1::SilenceMatch;

use crate::pages::components::format::HtmlTime;

pub(crate) mod form;
pub(crate) mod list;

const LIST: &str = "/alerts/silences";
const TITLE: &str = "Silences and maintenance";
/// The duration that forms propose for a new silence.
pub(crate) const DEFAULT_DURATION: &str = "1h";
/// The most silences that the banner lists.
const LISTED_MAX: usize = 5;

/// Matches one monitor or heartbeat.
pub(crate) fn match_name(name: &Name) -> SilenceMatch {
    let monitors = vec![name.to_string()];
    request!(SilenceMatch { monitors })
}

/// The "Silence for 1 hour" action of a monitor, heartbeat or incoming alert.
pub(crate) async fn silence_for_an_hour(ctx: &Editor, matchers: SilenceMatch) -> api::Result<()> {
    let request = request!(CreateSilenceRequest {
        r#match: Some(matchers),
        duration: Some(convert::duration(Duration::from_hours(1)))
    });
    api::silence::create(ctx, request).await?;
    Ok(())
}

/// Whether the incident's notifications are held on every channel.
pub(crate) fn is_silenced(incident: &Incident, routing: &Routing, now: Time) -> bool {
    let input = MatchInput::of(incident);
    let active = matching::silences(&input, routing, now);
    let active: Vec<_> = active.map(|it| it.silence).collect();
    silence::cover_all_channels(&active, routing)
}

/// The active silences, for `pages/alerts/silences.html`.
#[derive(Default)]
pub(crate) struct Silences {
    pub(crate) listed: Vec<Banner>,
    /// How many are not listed.
    pub(crate) more: usize,
}

pub(crate) struct Banner {
    pub(crate) id: String,
    /// Ending a recurring silence also cancels its future windows, so the banner does not offer it.
    pub(crate) is_recurring: bool,
    /// The type, name and reason.
    pub(crate) title: String,
    /// The notifications that it holds.
    pub(crate) scope: String,
    pub(crate) until: HtmlTime,
}

impl Silences {
    pub(crate) const fn count(&self) -> usize {
        self.listed.len() + self.more
    }

    /// All active silences, or those that match one monitor or heartbeat. The caller must
    /// not hold the directory lock.
    pub(crate) fn active(ctx: &Viewer, of: Option<Watched<'_>>) -> Self {
        let routing = ctx.routing();
        let mut active = silence::active(&routing, ctx.now());
        if let Some(one) = of {
            active.retain(|(silence, _)| concerns(silence, one.name, one.labels, one.severity));
        } else {
            let directory = ctx.resources();
            active.retain(|(silence, _)| directory.can_match(&silence.monitors));
        }
        let listed = active
            .iter()
            .take(LISTED_MAX)
            .map(|(silence, until)| Banner {
                id: silence.id.to_string(),
                is_recurring: matches!(silence.schedule, Schedule::Repeated { .. }),
                title: silence.to_string(),
                scope: silence.scope(&routing),
                until: HtmlTime::at(*until),
            });
        Self {
            listed: listed.collect(),
            more: active.len().saturating_sub(LISTED_MAX),
        }
    }
}
