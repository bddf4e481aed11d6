//! Changes the interval, alert delay, severity and channels of several monitors in one commit.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use vigilmon_api::api;
use vigilmon_api::api::config::Request;
use vigilmon_api::api::{ApiError, Editor};
use vigilmon_common::duration;
use vigilmon_common::monitor::{Monitor, MonitorSpec, Severity};
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::monitor::{bulk, spec_to_edit};
use vigilmon_proto::{convert, v1};

use super::Outcome;
use crate::pages::alerts::channels::choice_label;
use crate::pages::forms::fields::FormValues;

/// The fields of the form.
pub(super) const FIELDS: &[&str] = &["every", "down_after", "severity", "notify"];
/// How often an edit is attempted if other changes intervene.
const ATTEMPTS_MAX: usize = 3;

/// `None` keeps each monitor's value.
struct Settings {
    every: Option<Duration>,
    down_after: Option<Duration>,
    severity: Option<Severity>,
    notify: Option<Vec<String>>,
}

impl Settings {
    /// Omits the invalid fields, so that the others can still be validated.
    fn read(values: &FormValues, problems: &mut Problems) -> Self {
        let (notify, clears) = (values.lines("notify"), values.one("no_channels") == "yes");
        if !clears && FIELDS.iter().all(|it| values.one(it).trim().is_empty()) {
            problems.add("", "no setting is filled in", "fill in at least one field");
        }
        if clears && !notify.is_empty() {
            let remedy = "clear either the individual channels or the last checkbox";
            problems.add("notify", "the selection is contradictory", remedy);
        }
        let text = values.one("severity").trim();
        let severity = Severity::from_name(text);
        if severity.is_none() && !text.is_empty() {
            problems.add(
                "severity",
                "unknown severity",
                "use critical, warning or info",
            );
        }
        Self {
            every: read_duration(values, "every", problems),
            down_after: read_duration(values, "down_after", problems),
            severity,
            notify: (clears || !notify.is_empty()).then_some(notify),
        }
    }

    /// The monitor's complete definition. Its masked secrets stand for the stored ones.
    fn applied_to(&self, ctx: &Editor, monitor: &Monitor) -> v1::Monitor {
        let stored = &monitor.spec;
        let mut spec = spec_to_edit(stored);
        spec.interval = Some(convert::duration(self.every.unwrap_or(stored.interval)));
        spec.down_after = Some(convert::duration(
            self.down_after.unwrap_or(stored.down_after),
        ));
        spec.severity = v1::Severity::from(self.severity.unwrap_or(stored.severity)).into();
        spec.notify = self.notify.clone().unwrap_or_else(|| {
            let names = stored.notify.iter().filter_map(|id| ctx.channel_name(*id));
            names.map(|name| name.to_string()).collect()
        });
        // An empty list keeps the stored parents.
        spec.depends_on.clear();
        request!(Monitor {
            name: stored.name.to_string(),
            spec: Some(spec)
        })
    }
}

/// As in the monitor form, a number without a unit means seconds.
fn read_duration(values: &FormValues, field: &str, problems: &mut Problems) -> Option<Duration> {
    let parsed = match values.one(field).trim() {
        "" => return None,
        text if text.bytes().all(|it| it.is_ascii_digit()) => duration::parse(&format!("{text}s")),
        text => duration::parse(text),
    };
    parsed
        .map_err(|error| problems.add(field, error.to_string(), ""))
        .ok()
}

/// Applies the form to all monitors, or to none of them.
pub(super) async fn apply(
    ctx: &Editor,
    values: &FormValues,
    selected: &[Arc<Monitor>],
) -> api::Result<Outcome> {
    let mut problems = Problems::none();
    let settings = Settings::read(values, &mut problems);
    for _ in 0..ATTEMPTS_MAX {
        // The monitors are read after the etag, so a concurrent edit is never overwritten.
        let unchanged = Request::for_monitors(&[], String::new());
        let etag = api::config::plan(ctx, unchanged).await?.etag;
        let mut monitors = Vec::new();
        for monitor in selected {
            let current = api::monitor::find(ctx, &monitor.id.to_string())?;
            monitors.push(settings.applied_to(ctx, &current));
        }
        let request = Request::for_monitors(&monitors, etag);
        if !problems.is_empty() {
            let mut found = Problems::none();
            for problem in api::config::plan(ctx, request).await?.problems {
                found.add(problem.field, problem.message, problem.remedy);
            }
            problems.extend(form_problems(&found, &monitors));
            return Err(problems.into());
        }
        match api::config::apply(ctx, request).await {
            Ok(applied) => {
                let unrouted = applied.unheard.map_or(0, |it| it.count);
                return Ok(Outcome {
                    changed: monitors.len(),
                    unrouted: usize::try_from(unrouted).unwrap_or(usize::MAX),
                    steps: applied.steps,
                });
            }
            Err(ApiError::Conflict { .. }) => {}
            Err(ApiError::Invalid(found)) => return Err(form_problems(&found, &monitors).into()),
            Err(error) => return Err(error),
        }
    }
    Err(ApiError::Rejected {
        message: "the configuration changed concurrently".to_owned(),
        hint: "save again".to_owned(),
    })
}

/// Assigns the problems of a plan to the fields of the form.
fn form_problems(found: &Problems, monitors: &[v1::Monitor]) -> Problems {
    let names: Vec<&str> = monitors.iter().map(|it| it.name.as_str()).collect();
    let mut problems = Problems::none();
    for problem in bulk::merge_problems(found, &names).as_slice() {
        let field = problem.field.split('[').next().unwrap_or_default();
        let message = match field.is_empty() || FIELDS.contains(&field) {
            true => problem.message.clone(),
            false => format!("`{field}`: {}", problem.message),
        };
        problems.add(field, message, &problem.remedy);
    }
    problems
}

pub(super) struct DurationField {
    pub(super) name: &'static str,
    pub(super) label: &'static str,
    /// The values that the selected monitors have now.
    pub(super) current: String,
}

pub(super) struct Choice {
    pub(super) value: String,
    pub(super) label: String,
    pub(super) is_selected: bool,
}

/// What `bulk_edit.html` shows.
pub(super) struct Form {
    pub(super) durations: [DurationField; 2],
    pub(super) severities: Vec<Choice>,
    pub(super) current_severity: String,
    pub(super) channels: Vec<Choice>,
    pub(super) clears_channels: bool,
    pub(super) has_routes: bool,
}

impl Form {
    pub(super) fn new(ctx: &Editor, monitors: &[Arc<Monitor>], values: &FormValues) -> Self {
        let current = |value: fn(&MonitorSpec) -> String| {
            let all: BTreeSet<String> = monitors.iter().map(|it| value(&it.spec)).collect();
            match all.len() {
                ..=3 => format!("Currently {}.", Vec::from_iter(all).join(", ")),
                count => format!("Currently {count} different values."),
            }
        };
        let choice = |field: &str, value: &str| Choice {
            value: value.to_owned(),
            label: value.to_owned(),
            is_selected: values.lines(field).iter().any(|it| it == value),
        };
        let directory = ctx.resources();
        let severities = Severity::ALL.into_iter().rev();
        Self {
            durations: [
                DurationField {
                    name: "every",
                    label: "Interval",
                    current: current(|spec| duration::format(spec.interval)),
                },
                DurationField {
                    name: "down_after",
                    label: "Alert after being down for",
                    current: current(|spec| duration::format(spec.down_after)),
                },
            ],
            severities: severities
                .map(|it| choice("severity", it.as_str()))
                .collect(),
            current_severity: current(|spec| spec.severity.as_str().to_owned()),
            channels: directory
                .channel_names()
                .iter()
                .map(|(name, id)| Choice {
                    label: choice_label(name.as_str(), directory.is_report_only(*id)),
                    ..choice("notify", name.as_str())
                })
                .collect(),
            has_routes: directory.routes().values().any(|it| !it.is_to_nobody()),
            clears_channels: values.one("no_channels") == "yes",
        }
    }
}
