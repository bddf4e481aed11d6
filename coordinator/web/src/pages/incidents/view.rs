//! The filters of the incident list, as the URL specifies them.

use jiff::ToSpan as _;
use jiff::tz::TimeZone;
use vigilmon_api::api::Viewer;
use vigilmon_common::problem::Problems;
use vigilmon_common::time::Time;
use vigilmon_common::time_input::{InvalidTimeInput, TimeInput};
use vigilmon_common::uptime::UPTIME_PERIODS;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;
use vigilmon_proto::v1::IncidentStatus::{Acknowledged, Open, Resolved};

use crate::pages::components::params::{Params, link};
use crate::pages::forms::filter_form::{
    date_input_type, parse_labels, reject_date, time_zone, time_zone_name, watched_name,
};

/// The values of `state`. As everywhere in the dashboard, an acknowledged incident is still open.
pub(super) const STATES: [(&str, &[v1::IncidentStatus]); 4] = [
    ("open", &[Open, Acknowledged]),
    ("unacknowledged", &[Open]),
    ("acknowledged", &[Acknowledged]),
    ("resolved", &[Resolved]),
];

/// The text of each filter. It is empty if the filter is not set, and may be invalid.
#[derive(Clone, Default, PartialEq)]
pub(super) struct View {
    pub(super) monitor: String,
    pub(super) label: String,
    pub(super) state: String,
    pub(super) period: String,
    pub(super) since: String,
    pub(super) until: String,
    /// The IANA time zone of `since` and `until`. Empty for UTC.
    pub(super) tz: String,
}

impl View {
    pub(super) fn read(ctx: &Viewer, params: &Params) -> Self {
        let word = |name: &str| match params.one(name).to_lowercase() {
            word if word == "all" => String::new(),
            word => word,
        };
        let (since, until) = (params.one("since"), params.one("until"));
        Self {
            monitor: match params.one("monitor") {
                "" => String::new(),
                reference => watched_name(ctx, reference),
            },
            label: params.label_text(),
            state: word("state"),
            // Dates override the period.
            period: match since.is_empty() && until.is_empty() {
                true => word("period"),
                false => String::new(),
            },
            since: since.to_owned(),
            until: until.to_owned(),
            tz: match since.is_empty() && until.is_empty() {
                true => String::new(),
                false => params.one("tz").to_owned(),
            },
        }
    }

    /// The link to this view. `behind` is the position of a page, or empty for the first.
    pub(super) fn path(&self, behind: &str) -> String {
        let params = [
            ("monitor", self.monitor.as_str()),
            ("label", self.label.as_str()),
            ("state", self.state.as_str()),
            ("period", self.period.as_str()),
            ("since", self.since.as_str()),
            ("until", self.until.as_str()),
            ("tz", self.tz.as_str()),
            ("behind", behind),
        ];
        link("/incidents", &params)
    }

    pub(super) fn with_state(&self, state: &str) -> Self {
        Self {
            state: state.to_owned(),
            ..self.clone()
        }
    }

    /// Whether a filter other than the state is set.
    pub(super) fn is_narrowed(&self) -> bool {
        self.with_state("") != Self::default()
    }

    /// The zone in which the dates are read, or `None` without dates.
    pub(super) fn zone_name(&self) -> Option<&str> {
        let has_dates = !self.since.is_empty() || !self.until.is_empty();
        has_dates.then(|| time_zone_name(&self.tz))
    }

    pub(super) fn input_type(&self, field: &str) -> &'static str {
        let text = if field == "since" {
            &self.since
        } else {
            &self.until
        };
        date_input_type(text)
    }

    /// The API request with the filters that are valid.
    pub(super) fn request(&self, now: Time, problems: &mut Problems) -> v1::ListIncidentsRequest {
        let labels = parse_labels(&self.label, problems);
        let statuses = choose("state", &self.state, &STATES, problems).unwrap_or_default();
        let period = choose("period", &self.period, &UPTIME_PERIODS, problems);
        let zone = time_zone(&self.tz);
        let since = parse_time("since", &self.since, 0, &zone, problems);
        // The last day is included.
        let until = parse_time("until", &self.until, 1, &zone, problems);
        request!(ListIncidentsRequest {
            monitor: self.monitor.clone(),
            labels: labels.into_iter().collect(),
            statuses: statuses.iter().map(|&status| status.into()).collect(),
            since: since.or(period.map(|length| now - length)).map(timestamp),
            until: until.map(timestamp)
        })
    }
}

fn choose<T: Copy>(
    field: &str,
    text: &str,
    choices: &[(&str, T)],
    problems: &mut Problems,
) -> Option<T> {
    let chosen = choices.iter().find(|(word, _)| *word == text);
    if chosen.is_none() && !text.is_empty() {
        let words: Vec<&str> = choices.iter().map(|(word, _)| *word).collect();
        let remedy = format!("use one of {}", words.join(", "));
        problems.add(field, format!("“{text}” is not a valid {field}"), remedy);
    }
    chosen.map(|(_, value)| *value)
}

/// Parses a date or time, in `zone` unless it has an offset. A date alone means the midnight that is
/// `days` later.
fn parse_time(
    field: &str,
    text: &str,
    days: i64,
    zone: &TimeZone,
    problems: &mut Problems,
) -> Option<Time> {
    if text.is_empty() {
        return None;
    }
    let time = |at: jiff::Timestamp| Time::from_millis(at.as_millisecond());
    let parsed = TimeInput::parse(text).and_then(|input| match input {
        TimeInput::Instant(at) => Ok(time(at)),
        TimeInput::Civil(civil) => {
            let days = if text.contains(':') { 0 } else { days };
            let at = civil
                .checked_add(days.days())
                .and_then(|it| zone.to_timestamp(it));
            at.map(time).map_err(|_| InvalidTimeInput::Range)
        }
        TimeInput::TimeOfDay(_) => Err(InvalidTimeInput::Format),
    });
    if parsed.is_err() {
        reject_date(field, text, problems);
    }
    parsed.ok()
}
