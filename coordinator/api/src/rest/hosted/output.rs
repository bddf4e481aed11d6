//! The compatibility fields of responses. They are read by field number from the encoded message,
//! because they are written for every item of a list.

use std::sync::LazyLock;

use vigilmon_common::uptime::UPTIME_PERIODS;
use vigilmon_proto::json::{Field, Hook, Members, Rpc, Selection, WireView};

use super::message;
use crate::rest::keys::PLAN_HOOKS;

const MONITOR_SPEC: u32 = 5;
const MONITOR_PAUSED: u32 = 8;
const MONITOR_STATE: u32 = 11;
const SPEC_INTERVAL: u32 = 1;
const SPEC_HTTP: u32 = 16;
const HTTP_URL: u32 = 1;
const HTTP_METHOD: u32 = 2;
const STATE_STATUS: u32 = 2;
const STATE_LAST_CHECK_TIME: u32 = 11;
/// The same in `Monitor` and `Heartbeat`.
const UPTIME: u32 = 40;
const UPTIME_SPAN: u32 = 1;
const UPTIME_PERCENT: u32 = 2;
const INCIDENT_START_TIME: u32 = 10;
const INCIDENT_RESOLVE_TIME: u32 = 13;

/// The hooks that add the compatibility fields to the responses of an RPC. If a request selects fields,
/// only `uptime` keeps its compatible form.
pub(in crate::rest) fn hooks(rpc: &Rpc, fields: &Selection) -> &'static [Hook] {
    static UPTIME_HOOKS: LazyLock<[Hook; 2]> = LazyLock::new(|| {
        ["Monitor", "Heartbeat"].map(|name| Hook {
            message: message(name),
            replaces: &["uptime"],
            write: uptime,
        })
    });
    static HOOKS: LazyLock<[Hook; 3]> = LazyLock::new(|| {
        let hook = |name, replaces, write| Hook {
            message: message(name),
            replaces,
            write,
        };
        [
            hook(
                "Monitor",
                &["uptime"][..],
                monitor as fn(WireView<'_>, &mut Members<'_>),
            ),
            hook("Heartbeat", &["uptime"], uptime),
            hook("Incident", &[], incident),
        ]
    });
    // An exported configuration must be valid input for `config/apply`.
    match rpc.name {
        "ConfigService/Plan" => &*PLAN_HOOKS,
        name if name.starts_with("ConfigService/") => &[],
        _ if fields.is_all() => &*HOOKS,
        _ if fields.get("uptime").is_some_and(Selection::is_all) => &*UPTIME_HOOKS,
        _ => &[],
    }
}

fn monitor(monitor: WireView<'_>, out: &mut Members<'_>) {
    static STATUS: LazyLock<Option<&Field>> =
        LazyLock::new(|| message("MonitorState").field("status"));

    let spec = monitor.get(MONITOR_SPEC);
    if let Some(http) = spec.and_then(|spec| spec.get(SPEC_HTTP)) {
        out.string("url", http.str(HTTP_URL));
        out.string("method", http.str(HTTP_METHOD));
    }
    let interval = spec.and_then(|spec| spec.get(SPEC_INTERVAL));
    out.seconds("check_interval_seconds", interval);
    out.boolean("is_active", monitor.varint(MONITOR_PAUSED) == 0);
    // A monitor that was deleted during the request has no state.
    let state = monitor.get(MONITOR_STATE);
    let status = state.and_then(|state| (*STATUS)?.enum_name(state.varint(STATE_STATUS)));
    out.string("current_status", status.unwrap_or("unknown"));
    let checked = state.and_then(|state| state.get(STATE_LAST_CHECK_TIME));
    out.timestamp("last_checked_at", checked);
    uptime(monitor, out);
}

fn uptime(resource: WireView<'_>, out: &mut Members<'_>) {
    out.object("uptime", |out| {
        let mut periods = resource.all(UPTIME);
        for (span, _) in UPTIME_PERIODS {
            let period = periods.find(|period| period.str(UPTIME_SPAN) == span);
            out.number(
                span,
                period.and_then(|period| period.double(UPTIME_PERCENT)),
            );
        }
    });
}

fn incident(incident: WireView<'_>, out: &mut Members<'_>) {
    out.timestamp("started_at", incident.get(INCIDENT_START_TIME));
    out.timestamp("resolved_at", incident.get(INCIDENT_RESOLVE_TIME));
}
