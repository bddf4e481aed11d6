//! The tags that group the operations. Generated clients have one module for each.

/// A tag, and the paths that belong to it.
pub(super) struct Collection {
    /// The name of the tag, and the first segment of its paths.
    pub(super) name: &'static str,
    pub(super) title: &'static str,
    pub(super) description: &'static str,
    /// The first segments of further paths.
    other_segments: &'static [&'static str],
    /// The example for `{ref}`. `None` if the objects are usually selected by a generated ID.
    pub(super) example: Option<&'static str>,
}

impl Collection {
    /// The collection that a path belongs to.
    pub(super) fn of(path: &str) -> &'static Self {
        let segment = path.split('/').nth(1).unwrap_or_default();
        let has_path = |it: &&Self| it.name == segment || it.other_segments.contains(&segment);
        let [named @ .., fallback] = &COLLECTIONS;
        named.iter().find(has_path).unwrap_or(fallback)
    }
}

/// In the order of the reference page. The last one has all remaining paths.
pub(super) static COLLECTIONS: [Collection; 13] = [
    Collection {
        name: "monitors",
        title: "Monitors",
        description: "A monitor checks a target at regular intervals from one or more regions.",
        other_segments: &["checks", "uptime", "metrics"],
        example: Some("shop"),
    },
    Collection {
        name: "heartbeats",
        title: "Heartbeats",
        description: "A heartbeat expects pings from a scheduled job, and opens an incident when \
                      a ping is missing or reports a failure.",
        other_segments: &["ping-key"],
        example: Some("nightly-backup"),
    },
    Collection {
        name: "incidents",
        title: "Incidents",
        description: "An incident is a period during which a monitor, a heartbeat or Vigilmon \
                      itself was failing.",
        other_segments: &[],
        example: None,
    },
    Collection {
        name: "channels",
        title: "Channels",
        description: "A channel is a destination for notifications, such as a webhook or a list \
                      of email recipients.",
        other_segments: &[],
        example: Some("ops"),
    },
    Collection {
        name: "routes",
        title: "Routes",
        description: "A route selects the channels that are notified of an incident.",
        other_segments: &[],
        example: Some("critical"),
    },
    Collection {
        name: "silences",
        title: "Silences",
        description: "A silence or a maintenance window holds notifications. Incidents still open \
                      and close as usual.",
        other_segments: &[],
        example: None,
    },
    Collection {
        name: "status-pages",
        title: "Status pages",
        description: "A status page shows the status of selected monitors to the public.",
        other_segments: &[],
        example: Some("public"),
    },
    Collection {
        name: "regions",
        title: "Regions",
        description: "A region is a group of agents that has one vote on a monitor's status.",
        other_segments: &[],
        example: Some("sa-east"),
    },
    Collection {
        name: "agents",
        title: "Agents",
        description: "Agents run the checks. They authenticate with agent tokens.",
        other_segments: &["agent-tokens"],
        example: None,
    },
    Collection {
        name: "tokens",
        title: "API tokens",
        description: "API tokens authenticate requests, and sign-in links open the dashboard.",
        other_segments: &["sign-in-links"],
        example: None,
    },
    Collection {
        name: "config",
        title: "Configuration",
        description: "Export, plan and apply the entire configuration of a project.",
        other_segments: &[],
        example: None,
    },
    Collection {
        name: "events",
        title: "Events",
        description: "A resumable stream of incident and warning events.",
        other_segments: &[],
        example: None,
    },
    Collection {
        name: "system",
        title: "System",
        description: "Coordinators, the audit log, diagnostics, backups and the demo site.",
        other_segments: &[],
        example: None,
    },
];
