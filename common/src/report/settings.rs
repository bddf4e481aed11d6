//! A channel's report setting, and its validation.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use jiff::civil;
use vigilmon_model::id::ChannelId;
use vigilmon_model::monitor::draft::common::labels;
use vigilmon_model::problem::Problems;
use vigilmon_model::text::excerpt;
use vigilmon_model::time::Time;

use super::{Date, Schedule};
use crate::notify::channel::ChannelKind;
use crate::notify::service::Service;
use crate::notify::service::twilio::TWILIO;
use crate::notify::service::twilio_call::TWILIO_CALL;
use crate::notify::zone::Zone;

const AT_DEFAULT: civil::Time = civil::time(8, 0, 0, 0);

vigilmon_model::keyword_enum! {
    /// The length of a report's period.
    #[derive(Clone, Copy, Debug, Eq, PartialEq)]
    pub enum Frequency {
        Daily = "daily";
        /// From Monday.
        Weekly = "weekly";
        Monthly = "monthly";
    }
}

/// An uptime target, in millionths.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Target(u32);

impl Target {
    const ALL: u32 = 1_000_000;
    const DECIMALS: usize = 4;

    /// Parses a percentage such as `99.9`, `99,9` or `99.9%`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let text = text.trim_suffix('%').trim_end();
        let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, ""));
        let fraction = fraction.trim_end_matches('0');
        let is_number = !whole.is_empty() && is_digits(whole) && is_digits(fraction);
        if !is_number || fraction.len() > Self::DECIMALS {
            return None;
        }
        let digits = format!("{whole}{fraction:0<width$}", width = Self::DECIMALS);
        let parts: u32 = digits.parse().ok()?;
        (parts <= Self::ALL).then_some(Self(parts))
    }

    /// As a percentage, such as `99.9`.
    #[must_use]
    pub fn as_f64(self) -> f64 {
        f64::from(self.0) / 10_000.0
    }

    /// As a share of 1.
    #[must_use]
    pub fn ratio(self) -> f64 {
        f64::from(self.0) / f64::from(Self::ALL)
    }

    /// The downtime that the target allows in this much time, rounded down to milliseconds.
    #[must_use]
    pub fn allowed_downtime(self, time: Duration) -> Duration {
        let millis = time.as_millis() * u128::from(Self::ALL - self.0) / u128::from(Self::ALL);
        Duration::from_millis(millis.try_into().unwrap_or(u64::MAX))
    }

    /// A warning about a target below 1%, which is probably a ratio, as OpenSLO writes it.
    #[must_use]
    pub fn warning(self) -> Option<String> {
        match self.0.checked_mul(100).filter(|it| *it < Self::ALL)? {
            0 => Some(format!("the target {self} allows any downtime")),
            meant => Some(format!(
                "the target {self} allows almost any downtime; did you mean {}?",
                Self(meant).as_f64()
            )),
        }
    }

    /// Whether `up` out of `observed` reaches the target. Nothing is rounded.
    #[must_use]
    pub fn is_met(self, up: Duration, observed: Duration) -> bool {
        up.as_millis() * u128::from(Self::ALL) >= observed.as_millis() * u128::from(self.0)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}%", self.as_f64())
    }
}

/// When a channel receives a report, and what the report covers.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ReportSettings {
    pub every: Frequency,
    /// The local time on the day after the period.
    pub at: civil::Time,
    /// The labels that a monitor or heartbeat must have.
    pub labels: BTreeMap<String, String>,
    pub target: Option<Target>,
    /// Whether the channel is excluded wherever all channels are selected.
    pub only: bool,
}

impl ReportSettings {
    /// A report on all monitors at the default time, for tests.
    #[must_use]
    pub const fn new(every: Frequency) -> Self {
        Self {
            every,
            at: AT_DEFAULT,
            labels: BTreeMap::new(),
            target: None,
            only: false,
        }
    }

    /// The time as `08:00`.
    #[must_use]
    pub fn at_text(&self) -> String {
        format!("{:02}:{:02}", self.at.hour(), self.at.minute())
    }
}

/// The unvalidated settings of a report. An empty string means the default.
#[derive(Clone, Debug, Default)]
pub struct ReportDraft {
    pub every: Option<Frequency>,
    pub at: String,
    pub labels: BTreeMap<String, String>,
    pub target: String,
    pub only: bool,
}

impl ReportDraft {
    /// Validates the settings.
    ///
    /// # Errors
    /// All problems, with paths such as `report.at`.
    pub fn check(&self) -> Result<ReportSettings, Problems> {
        let mut found = Problems::none();
        if self.every.is_none() {
            let remedy = "use daily, weekly or monthly";
            let message = "is missing, so the other report settings would have no effect";
            found.add("every", message, remedy);
        }
        let at = match self.at.trim() {
            "" => Some(AT_DEFAULT),
            text => time_of_day(text),
        };
        if at.is_none() {
            let message = format!("`{}` is not a valid time", excerpt(&self.at));
            found.add("at", message, "use HH:MM from 00:00 to 23:59");
        }
        let labels = check_selector(&self.labels, &mut found);
        let target = Target::parse(&self.target);
        if target.is_none() && !self.target.trim().is_empty() {
            let message = format!("`{}` is not a valid target", excerpt(&self.target));
            let remedy = "use a percentage from 0 to 100 with up to 4 decimals, such as 99.9";
            found.add("target", message, remedy);
        }
        let mut problems = Problems::none();
        problems.extend_with_prefix("report", found);
        match self.every.zip(at) {
            Some((every, at)) => problems.or(ReportSettings {
                every,
                at,
                labels,
                target,
                only: self.only,
            }),
            None => Err(problems),
        }
    }
}

/// Validates labels that select monitors and heartbeats.
pub(crate) fn check_selector(
    input: &BTreeMap<String, String>,
    problems: &mut Problems,
) -> BTreeMap<String, String> {
    let labels = labels(Some(input), problems);
    for (key, _) in labels.iter().filter(|(_, value)| value.trim().is_empty()) {
        let message = format!("the label `{}` has an empty value", excerpt(key));
        let remedy = "specify a value, and check for an unset variable";
        problems.add("labels", message, remedy);
    }
    labels
}

/// What a request does with a channel's report.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub enum ReportUpdate {
    #[default]
    Keep,
    Remove,
    Set(ReportSettings),
}

impl ReportUpdate {
    /// The settings after the update.
    #[must_use]
    pub const fn over<'a>(
        &'a self,
        stored: Option<&'a ReportSettings>,
    ) -> Option<&'a ReportSettings> {
        match self {
            Self::Keep => stored,
            Self::Remove => None,
            Self::Set(settings) => Some(settings),
        }
    }
}

/// The stored record of a channel's report.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ChannelReport {
    pub settings: ReportSettings,
    /// The local day after the last reported period.
    pub reported_until: Date,
}

impl ChannelReport {
    /// The record for saved settings. A new report or frequency skips the periods that are due.
    #[must_use]
    pub fn saved(settings: ReportSettings, former: Option<&Self>, zone: &Zone, now: Time) -> Self {
        let reported_until = match former.filter(|it| it.settings.every == settings.every) {
            Some(former) => former.reported_until,
            None => Schedule::new(&settings, zone).latest_due(now).end,
        };
        Self {
            settings,
            reported_until,
        }
    }
}

/// The channels whose report has `only`.
pub fn only_channels<'a>(
    reports: impl IntoIterator<Item = (&'a ChannelId, &'a ReportSettings)>,
) -> BTreeSet<ChannelId> {
    let only = reports.into_iter().filter(|(_, settings)| settings.only);
    only.map(|(id, _)| *id).collect()
}

/// Whether a service can receive reports. Those that open alerts, send text messages or call cannot.
#[must_use]
pub fn accepts_reports(service: &Service) -> bool {
    service.opens_alert.is_none() && ![&TWILIO, &TWILIO_CALL].contains(&service)
}

/// Checks that a channel type can receive reports.
///
/// # Errors
/// It opens alerts, sends text messages or is a rotation.
pub fn check_channel_type(kind: &ChannelKind) -> Result<(), Problems> {
    let mut problems = Problems::none();
    if let ChannelKind::Post { service, .. } = kind
        && !accepts_reports(service)
    {
        problems.add(
            "report.every",
            format!("{} channels cannot receive reports", service.title),
            "set it to off, or use an email, chat or webhook channel",
        );
    }
    problems.extend(crate::rotation::check_options(false, kind.is_rotation()));
    problems.or(())
}

/// Parses `08:00`, `8:00` or `08:00:00`.
fn time_of_day(text: &str) -> Option<civil::Time> {
    let (hour, rest) = text.split_once(':')?;
    let minute = rest.trim_suffix(":00");
    if hour.len() > 2 || minute.len() != 2 || !is_digits(hour) || !is_digits(minute) {
        return None;
    }
    civil::Time::new(hour.parse().ok()?, minute.parse().ok()?, 0, 0).ok()
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests;
