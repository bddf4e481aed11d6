//! Open system incidents, for the banner on the overview and for the pages of their subjects.

use std::collections::HashSet;
use std::slice;

use vigilmon_api::api::Viewer;
use vigilmon_common::fleet::unevaluated::outages::monitors_of;
use vigilmon_common::id::IncidentId;
use vigilmon_common::incident::Subject;
use vigilmon_common::outcome::ReasonCode;

/// The most incidents that the banner lists.
const LISTED_MAX: usize = 5;
/// The words for monitors in an outage without a quorum.
pub(crate) const OUTAGE_LABEL: &str = "down in every reporting region";

/// The names of the monitors in the open outages without a quorum, and of those whose own incident
/// would cover such an outage. While one is failing, it has the color for down, although its status
/// is unknown.
pub(crate) fn outages_without_quorum(ctx: &Viewer) -> HashSet<String> {
    let (open, now) = (ctx.incidents(true), ctx.now());
    let monitors = open
        .iter()
        .filter(|it| !it.is_incoming())
        .filter_map(|it| match &it.subject {
            Subject::Monitor(details) => it
                .reports_outage(now)
                .then(|| slice::from_ref(&details.name)),
            Subject::System(_) => monitors_of(it),
        });
    monitors.flatten().cloned().collect()
}

#[derive(Clone)]
pub(crate) struct SystemIncident {
    pub(crate) id: IncidentId,
    pub(crate) summary: String,
    /// The name of the channel, if the incident is about a failing channel.
    channel: Option<String>,
}

/// The open system incidents of a project.
pub(crate) struct SystemIncidents(Vec<SystemIncident>);

impl SystemIncidents {
    pub(crate) fn open(ctx: &Viewer) -> Self {
        let open = ctx.incidents(true);
        let system = open.iter().filter_map(|incident| {
            let Subject::System(details) = &incident.subject else {
                return None;
            };
            let is_channel = incident.reason.code == ReasonCode::ChannelFailing;
            Some(SystemIncident {
                id: incident.id,
                summary: details.summary.replace('`', ""),
                channel: is_channel.then(|| details.resource.clone()),
            })
        });
        Self(system.collect())
    }

    pub(crate) fn listed(&self) -> &[SystemIncident] {
        self.0.get(..LISTED_MAX).unwrap_or(&self.0)
    }

    pub(crate) fn unlisted(&self) -> usize {
        self.0.len() - self.listed().len()
    }

    /// The incident of a channel that cannot deliver notifications.
    pub(crate) fn of_channel(&self, name: &str) -> Option<&SystemIncident> {
        self.0.iter().find(|it| it.channel.as_deref() == Some(name))
    }
}
