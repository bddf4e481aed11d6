//! Sample events of every type and shape, for validating templates.

use std::time::Duration;

use vigilmon_model::time::Time;

use crate::notify::body::{
    Body, Data, HeartbeatPart, IncidentPart, MonitorPart, ReasonPart, RegionsPart, Seconds,
    ShiftPart, StepPart, SystemPart, TransitionPart, WarningPart,
};
use crate::notify::reminders;

const ID: &str = "01930000-0000-7000-8000-000000000000";
const AT: Time = Time::EPOCH;
const SPAN: Seconds = Seconds(Duration::from_secs(60));

pub(in crate::notify) fn all() -> Vec<Body> {
    let mut all = Vec::new();
    let mut add = |event: &str, data| {
        all.push(Body {
            event: event.into(),
            timestamp: AT,
            data,
        })
    };
    for (event, kind, status) in [
        ("incident.opened", "opened", "open"),
        (reminders::EVENT, "opened", "open"),
        ("incident.updated", "acknowledged", "acknowledged"),
        ("incident.resolved", "resolved", "resolved"),
    ] {
        add(event, of_monitor(incident(kind, status)));
        add(event, of_heartbeat(incident(kind, status)));
    }
    let step = Some(StepPart {
        route: "on-call".into(),
        number: 1,
        after_seconds: SPAN,
    });
    add(
        "incident.opened",
        Data {
            step,
            ..of_monitor(incident("opened", "open"))
        },
    );
    add("system.opened", of_system(incident("opened", "open")));
    add(
        "system.resolved",
        of_system(incident("resolved", "resolved")),
    );
    add(
        "monitor.degraded",
        warning(|it| it.threshold_ms = Some(500)),
    );
    add(
        "monitor.degraded_cleared",
        warning(|it| it.duration_seconds = Some(SPAN)),
    );
    for event in ["monitor.certificate_expiring", "monitor.domain_expiring"] {
        add(
            event,
            warning(|it| (it.threshold_days, it.expires_at) = (Some(7.0), Some(AT))),
        );
    }
    add("test", Data::default());
    all
}

/// Events with the optional fields that those of [`all`] omit.
pub(super) fn optional_fields() -> Vec<Body> {
    let mut bodies = all();
    for Body { data, .. } in &mut bodies {
        data.first_reason = data.reason.clone();
        data.acknowledged_by = data.incident.as_ref().map(|_| "ann".into());
        if let Some(monitor) = &mut data.monitor {
            monitor.description = Some("Checkout API".into());
            monitor.runbook_url = Some("https://example.org/runbook".into());
            monitor.source_url = Some("https://example.org/graph".into());
            monitor.dependents = Some(3);
            monitor.invert = true;
        }
        if let Some(warning) = &mut data.warning {
            warning.certificate = Some("example.org".into());
        }
        if let Some(incident) = &mut data.incident {
            incident.up_seconds = incident.duration_seconds;
            incident.down_since = Some(AT);
        }
        if let Some(transition) = &mut data.transition {
            transition.note = "on it".into();
        }
        if let Some(heartbeat) = &mut data.heartbeat {
            heartbeat.cron = Some("0 2 * * *".into());
            heartbeat.time_zone = Some("UTC".into());
        }
    }
    // These events are opt-in. They are not in `all`, so that a template need not handle them.
    bodies.push(shift());
    let mut report = crate::report::sample(Some(99.9), &[("api", 30, 3_600)]);
    report.firing = Some(crate::report::Firing {
        total: 1,
        alerts: crate::incoming::ListEntry::merged([("DiskFull".to_owned(), None)]),
    });
    bodies.push(report.into_body(AT));
    bodies
}

pub(in crate::notify) fn shift() -> Body {
    let shift = ShiftPart {
        rotation: "primary".into(),
        ends_at: Some(Time::from_secs(1_799_654_400)),
        tz: "Europe/Berlin".into(),
        url: format!("https://example.org/alerts/channels/{ID}"),
    };
    shift.into_body(AT)
}

fn incident(kind: &str, status: &str) -> Data {
    let end = (status == "resolved").then_some(AT);
    Data {
        incident: Some(IncidentPart {
            id: ID.into(),
            scope: "global".into(),
            severity: "critical".into(),
            status: status.into(),
            started_at: AT,
            down_since: None,
            decided_at: AT,
            ended_at: end,
            resolved_at: end,
            duration_seconds: end.map(|_| SPAN),
            up_seconds: None,
            resolution: end.map(|_| "recovered".into()),
            url: format!("https://example.org/incidents/{ID}"),
        }),
        transition: Some(TransitionPart {
            seq: 1,
            kind: kind.into(),
            at: AT,
            by: (kind == "acknowledged").then(|| "ann".into()),
            note: String::new(),
        }),
        reason: Some(reason(None)),
        ..Data::default()
    }
}

fn of_monitor(data: Data) -> Data {
    Data {
        monitor: Some(monitor()),
        reason: Some(reason(Some(503))),
        regions: Some(RegionsPart {
            failing: vec!["eu-west".into()],
            required: 1,
            assigned: 1,
            ..RegionsPart::default()
        }),
        ..data
    }
}

fn of_heartbeat(data: Data) -> Data {
    Data {
        monitor: Some(MonitorPart {
            kind: "heartbeat".into(),
            target: None,
            ..monitor()
        }),
        heartbeat: Some(HeartbeatPart {
            state: "down".into(),
            expected_every_seconds: Some(SPAN),
            cron: None,
            time_zone: None,
            grace_seconds: SPAN,
            last_ping_at: Some(AT),
            due_at: Some(AT),
            late_seconds: Some(SPAN),
        }),
        ..data
    }
}

fn of_system(data: Data) -> Data {
    let system = Some(SystemPart {
        about: "eu-west".into(),
        summary: "EU-West has no agent".into(),
        affected: vec!["api".into()],
    });
    Data { system, ..data }
}

fn warning(fill: fn(&mut WarningPart)) -> Data {
    let mut warning = WarningPart {
        certificate: None,
        id: ID.into(),
        severity: "warning".into(),
        reason: reason(None),
        threshold_ms: None,
        duration_seconds: None,
        threshold_days: None,
        expires_at: None,
        url: format!("https://example.org/monitors/{ID}"),
    };
    fill(&mut warning);
    Data {
        monitor: Some(monitor()),
        warning: Some(warning),
        ..Data::default()
    }
}

fn monitor() -> MonitorPart {
    MonitorPart {
        id: ID.into(),
        name: "api".into(),
        kind: "http".into(),
        target: Some("https://example.org/".into()),
        invert: false,
        labels: [].into(),
        description: None,
        runbook_url: None,
        source_url: None,
        dependents: None,
    }
}

/// Contains quotes, to detect templates that print it unescaped.
fn reason(status_code: Option<u16>) -> ReasonPart {
    ReasonPart {
        code: "http_status".into(),
        text: "no \"ok\"".into(),
        status_code,
    }
}
