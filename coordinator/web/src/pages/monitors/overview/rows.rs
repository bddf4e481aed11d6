//! The rows and group headers of the overview. Texts are shortened to keep the page small.

use std::collections::HashMap;

use vigilmon_api::api::{Resources, Viewer};
use vigilmon_common::certificate;
use vigilmon_common::decide::{Status, StatusSummary, View};
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::{Monitor, Severity, display_target};
use vigilmon_common::name::Region;
use vigilmon_common::notify::matching::concerns;
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::phrase::{split_notes, with_notes};
use vigilmon_common::plural::pluralize;
use vigilmon_common::silence::{self, Silence};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{Percent, UPTIME_PERIODS, Uptime};

use super::STATUSES;
use super::causes::Causes;
use super::order::SortKey;
use super::query::{LabelFilter, OverviewQuery};
use super::selection::{SelectedGroup, Selection, worst};
use crate::pages::PageError;
use crate::pages::components::format::{
    HtmlTime, failing_since, format_latency, region_summary, status_reason, vote,
};
use crate::pages::components::history_bar::{HistoryBar, HistoryBars};
use crate::pages::components::uptime;
use crate::pages::incidents::acknowledged;
use crate::response::entity_tag;

/// The size limits of a row's texts, in bytes of HTML.
const TARGET_MAX: usize = 70;
const REASON_MAX: usize = 120;
const REGIONS_MAX: usize = 60;
const CAUSE_MAX: usize = 30;
const SELECT_LABEL_MAX: usize = 100;
/// The limit of all texts of a row together. The tooltip of the votes gets what the others leave.
const ROW_TEXT_MAX: usize = 440;
const VOTES_TITLE_MIN: usize = 30;
/// With more regions, a row shows only the number of votes.
const VOTE_MARKS_MAX: usize = 8;
/// Longer label values are hashed in the `collapsed` parameter.
const TOKEN_MAX: usize = 24;

/// A list of rows, with a header if the view is grouped.
pub(super) struct Section {
    pub(super) group: Option<Group>,
    pub(super) rows: Vec<Row>,
}

pub(super) struct Group {
    /// The element ID, which differs between label keys.
    pub(super) id: String,
    /// Identifies the group in the `collapsed` parameter.
    pub(super) token: String,
    pub(super) title: String,
    pub(super) is_open: bool,
    /// The worst state.
    pub(super) state: &'static str,
    /// The states that occur, the worst first.
    pub(super) counts: Vec<(&'static str, usize)>,
    pub(super) total: usize,
    /// The link to all of its monitors, if some are not on the page.
    pub(super) more: Option<String>,
}

pub(super) struct Row {
    pub(super) id: MonitorId,
    pub(super) name: String,
    /// The name in the checkbox's label.
    pub(super) short_name: String,
    pub(super) kind: &'static str,
    pub(super) target: String,
    pub(super) status: &'static str,
    /// Down in some regions only.
    pub(super) failing: bool,
    /// Failing, and in an outage without a quorum.
    pub(super) is_outage: bool,
    /// Set if it is down, unless the severity is critical.
    pub(super) severity: Option<&'static str>,
    pub(super) is_acknowledged: bool,
    pub(super) since: HtmlTime,
    pub(super) bar: HistoryBar,
    pub(super) response_time: Option<String>,
    pub(super) uptime: String,
    /// How much of the period was observed, if not all of it.
    pub(super) observed: Option<Percent>,
    pub(super) why: String,
    pub(super) votes: Votes,
    /// `silenced` or `maintenance`.
    pub(super) silence: Option<&'static str>,
    pub(super) expiry: Option<ExpiryTag>,
    /// The root cause of its failure, or the number of dependents that fail with it.
    pub(super) dependency: Option<String>,
    /// Whether it is indented below its root cause.
    pub(super) is_nested: bool,
}

pub(super) struct Votes {
    /// Each region's vote, unless there are too many.
    pub(super) marks: Vec<&'static str>,
    pub(super) up: usize,
    pub(super) total: usize,
    /// The names of the regions by vote.
    pub(super) title: String,
}

pub(super) struct ExpiryTag {
    pub(super) text: String,
    pub(super) is_urgent: bool,
}

pub(super) async fn sections(
    ctx: &Viewer,
    query: &OverviewQuery,
    selection: &Selection,
) -> Result<Vec<Section>, PageError> {
    let ids = &selection.selected.ids;
    let (views, expiring, bars) = tokio::join!(
        ctx.views(Some(ids)),
        ctx.expiring(ids),
        HistoryBars::load(ctx, ids)
    );
    let mut rows = rows(ctx, query, selection, &views?, &expiring?, bars?);
    let mut take = |ids: &[MonitorId]| -> Vec<Row> {
        let found = ids.iter().filter_map(|id| rows.remove(id));
        let mut found: Vec<Row> = found.collect();
        indent(&mut found, &selection.causes);
        found
    };
    let Some(key) = &query.group else {
        let rows = take(ids);
        return Ok(vec![Section { group: None, rows }]);
    };
    let section = |group: &SelectedGroup| Section {
        group: Some(Group::new(query, key, group)),
        rows: take(&group.ids),
    };
    Ok(selection.groups.iter().map(section).collect())
}

/// Indents the dependents that directly follow their root cause.
fn indent(rows: &mut [Row], causes: &Causes) {
    let mut head = None;
    for row in rows {
        row.is_nested = head.is_some() && causes.by_dependent.get(&row.id) == head.as_ref();
        if !row.is_nested {
            head = Some(row.id);
        }
    }
}

fn rows(
    ctx: &Viewer,
    query: &OverviewQuery,
    selection: &Selection,
    views: &HashMap<MonitorId, View>,
    expiring: &HashMap<MonitorId, bool>,
    mut bars: HistoryBars,
) -> HashMap<MonitorId, Row> {
    let (ids, causes) = (&selection.selected.ids, &selection.causes);
    let (now, routing) = (ctx.now(), ctx.routing());
    let silences = silence::active(&routing, now);
    let acknowledged = acknowledged(ctx);
    let monitors: Vec<_> = {
        let directory = ctx.resources();
        let found = ids.iter().filter_map(|id| directory.monitor_by_id(*id));
        found.map(|monitor| monitor.expand()).collect()
    };
    let created: Vec<_> = monitors.iter().map(|it| (it.id, it.created_at)).collect();
    let uptimes = ctx.recent_uptime(&created, UPTIME_PERIODS[query.period].1);
    let (directory, readings) = (ctx.resources(), ctx.readings().read());
    let name = |region: &Region| directory.display_name(region);
    let mut row = |monitor: &Monitor, uptime: Uptime| {
        let (id, spec) = (monitor.id, &monitor.spec);
        let view = views.get(&id)?;
        let readings = readings.get(&id).copied().unwrap_or_default();
        let expiry = readings
            .expires_at()
            .map(|at| ExpiryTag::new(monitor, at, expiring.get(&id) == Some(&true), now));
        let expiry = ExpiryTag::of_revocation(ctx, monitor).or(expiry);
        let short_name = shortened(spec.name.as_str(), SELECT_LABEL_MAX);
        let target = shortened(&spec.kind.target(), TARGET_MAX);
        let target = display_target(&target, spec.invert);
        let why = why(view, &name);
        let dependency = dependency_tag(id, causes, &directory);
        let used = spec.name.as_str().len()
            + short_name.len()
            + target.len()
            + why.len()
            + dependency.as_ref().map_or(0, String::len);
        let title_max = ROW_TEXT_MAX.saturating_sub(used).max(VOTES_TITLE_MIN);
        let mut summary = StatusSummary {
            status: view.status,
            since: view.since,
            failing: failing_since(view).is_some(),
            muted_since: None,
        };
        if let Some(status_notes) = ctx.status_notes().read().get(&id) {
            summary = status_notes.apply_to(summary);
        }
        let row = Row {
            id,
            name: spec.name.to_string(),
            kind: spec.kind.as_str(),
            short_name,
            target,
            status: summary.status.as_str(),
            failing: summary.failing,
            is_outage: selection.outages.contains(&id),
            severity: severity_tag(spec.severity, view.status == Status::Down),
            is_acknowledged: view.incident.is_some_and(|id| acknowledged.contains(&id)),
            since: HtmlTime::ongoing(failing_since(view).unwrap_or(summary.since)),
            bar: bars.take(id),
            response_time: readings.response_time.map(format_latency),
            uptime: uptime::percentage(uptime.uptime()),
            observed: uptime.coverage().filter(|share| *share < Percent::ALL),
            why,
            dependency,
            is_nested: false,
            votes: Votes::new(view, &name, title_max),
            silence: silence_tag(monitor, &silences, &routing),
            expiry: expiry.filter(|tag| tag.is_urgent || query.sort.key == SortKey::Certificate),
        };
        Some((id, row))
    };
    let all = monitors.iter().zip(uptimes);
    all.filter_map(|(monitor, uptime)| row(monitor, uptime))
        .collect()
}

fn dependency_tag(id: MonitorId, causes: &Causes, directory: &Resources) -> Option<String> {
    if let Some(count) = causes.affected.get(&id) {
        return Some(format!("{} affected", pluralize(*count, "dependent")));
    }
    let cause = directory.watched_name(*causes.by_dependent.get(&id)?)?;
    Some(format!(
        "depends on {}",
        shortened(cause.as_str(), CAUSE_MAX)
    ))
}

/// Critical is the default, so only the other severities are marked.
pub(super) fn severity_tag(severity: Severity, is_down: bool) -> Option<&'static str> {
    (is_down && severity != Severity::Critical).then_some(severity.as_str())
}

/// `None` while an outage would still notify a channel. The banner lists the narrower silences.
fn silence_tag(
    monitor: &Monitor,
    active: &[(&Silence, Time)],
    routing: &Routing,
) -> Option<&'static str> {
    let spec = &monitor.spec;
    let mut matching: Vec<&Silence> = active.iter().map(|(silence, _)| *silence).collect();
    matching.retain(|one| {
        (one.severity.is_empty() || one.severity.contains(&spec.severity))
            && concerns(one, &spec.name, &spec.labels, spec.severity)
    });
    if !silence::cover_all_channels(&matching, routing) {
        return None;
    }
    matching.retain(|one| one.maintenance.is_some());
    Some(match silence::cover_all_channels(&matching, routing) {
        true => "maintenance",
        false => "silenced",
    })
}

impl ExpiryTag {
    fn of_revocation(ctx: &Viewer, monitor: &Monitor) -> Option<Self> {
        vigilmon_api::api::monitor::revocation(ctx, monitor.id)?;
        (!monitor.spec.expiry_warnings()?.is_disabled()).then(|| Self {
            text: "certificate revoked".to_owned(),
            is_urgent: true,
        })
    }

    fn new(monitor: &Monitor, expires_at: Time, is_urgent: bool, now: Time) -> Self {
        let subject = match monitor.spec.kind.domain() {
            Some(_) => "domain",
            None => "certificate",
        };
        Self {
            text: format!("{subject} {}", certificate::expires_in(expires_at, now)),
            is_urgent,
        }
    }
}

impl Votes {
    fn new(view: &View, name: &dyn Fn(&Region) -> String, title_max: usize) -> Self {
        let votes: Vec<_> = view
            .regions
            .iter()
            .map(|one| vote(one.vote_state))
            .collect();
        let part = |(expected, title): (&str, &str)| {
            let regions = view.regions.iter();
            let regions = regions.filter(|one| vote(one.vote_state) == expected);
            let names: Vec<String> = regions.map(|one| name(&one.region)).collect();
            (!names.is_empty()).then(|| format!("{title}: {}", names.join(", ")))
        };
        let parts = [("down", "Down"), ("none", "No vote"), ("up", "Up")];
        let parts: Vec<String> = parts.into_iter().filter_map(part).collect();
        Self {
            up: votes.iter().filter(|vote| **vote == "up").count(),
            total: votes.len(),
            title: shortened(&parts.join(". "), title_max),
            marks: match votes.len() {
                ..=VOTE_MARKS_MAX => votes,
                _ => Vec::new(),
            },
        }
    }
}

/// The notes about partial failures, and the current problem.
pub(crate) fn why(view: &View, name: &dyn Fn(&Region) -> String) -> String {
    with_notes(split_notes(&view.reason).0, current_problem(view, name))
}

/// The failure reasons and their regions, or why the state is unknown.
fn current_problem(view: &View, name: &dyn Fn(&Region) -> String) -> String {
    let failing = view.regions.iter().filter(|r| vote(r.vote_state) == "down");
    let mut reasons: Vec<String> = Vec::new();
    let mut regions = Vec::new();
    for region in failing {
        let reason = region_summary(region);
        if !reasons.contains(&reason) {
            reasons.push(reason);
        }
        regions.push(name(&region.region));
    }
    if regions.is_empty() {
        return shortened(&status_reason(view), REASON_MAX + REGIONS_MAX);
    }
    let reasons = shortened(&reasons.join(", "), REASON_MAX);
    if view.down_at.is_some() || (view.status == Status::Down && view.incident.is_none()) {
        return format!("{reasons} — {}", split_notes(&view.reason).1);
    }
    if view.regions.len() == 1 {
        return reasons;
    }
    let (count, all) = (regions.len(), pluralize(view.eligible_regions(), "region"));
    // The count comes first, because wall cards cut off the end. The votes' tooltip has all names.
    match regions.join(", ") {
        _ if count > 1 && count == view.eligible_regions() => format!("{reasons} — all regions"),
        names if names.len() <= REGIONS_MAX => format!("{reasons} — {count} of {all}: {names}"),
        _ => format!("{reasons} — {count} of {all}"),
    }
}

impl Group {
    fn new(query: &OverviewQuery, key: &str, group: &SelectedGroup) -> Self {
        let (key_token, token) = (token(Some(key)), token(group.value.as_deref()));
        let total = group.counts.iter().sum();
        let counts = STATUSES.into_iter().zip(group.counts);
        let more = || {
            query.link_with(|view| {
                view.group = None;
                view.collapsed.clear();
                view.labels.retain(|filter| filter.key() != key);
                let filter = match &group.value {
                    Some(value) => LabelFilter::Equals(key.to_owned(), value.clone()),
                    None => LabelFilter::Absent(key.to_owned()),
                };
                view.labels.insert(0, filter);
            })
        };
        Self {
            id: format!("g-{key_token}-{token}"),
            is_open: !query.collapsed.contains(&token),
            token,
            title: match group.value.as_deref() {
                Some("") => "(empty)".to_owned(),
                Some(value) => shortened(value, REASON_MAX),
                None => format!("No {key} label"),
            },
            state: STATUSES[worst(&group.counts)],
            counts: counts.filter(|(_, count)| *count > 0).collect(),
            total,
            more: (group.ids.len() < total).then(more),
        }
    }
}

/// A short form of a label value that is safe in URLs and element IDs.
fn token(value: Option<&str>) -> String {
    let Some(value) = value else {
        return "_".to_owned();
    };
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-.".contains(&byte);
    match (1..=TOKEN_MAX).contains(&value.len()) && value.bytes().all(is_plain) {
        true => value.to_owned(),
        false => format!("_{}", entity_tag(value).trim_matches('"')),
    }
}

/// Cuts a text where its HTML form would exceed `max` bytes, and appends an ellipsis.
pub(super) fn shortened(text: &str, max: usize) -> String {
    let mut size = 0;
    for (at, character) in text.char_indices() {
        size += match character {
            '&' | '<' | '>' | '"' | '\'' => "&#38;".len(),
            _ => character.len_utf8(),
        };
        if size > max {
            return format!("{}…", &text[..at]);
        }
    }
    text.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_shortened_by_their_escaped_size() {
        assert_eq!(shortened("abcdef", 6), "abcdef");
        assert_eq!(shortened("a<b>", 7), "a<b…");
        assert_eq!(shortened("支付宝", 7), "支付…");
    }

    #[test]
    fn different_groups_have_different_short_tokens() {
        let long = "x".repeat(200);
        let values = [None, Some(""), Some("_"), Some("a b"), Some(long.as_str())];
        let tokens: std::collections::HashSet<_> = values.into_iter().map(token).collect();
        assert_eq!(tokens.len(), values.len());
        assert!(tokens.iter().all(|token| token.len() <= TOKEN_MAX));
        assert_eq!(token(Some("core-1")), "core-1");
    }
}
