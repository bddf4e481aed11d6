//! The built-in text of status pages and subscriber emails, in each language. It is read from
//! `texts/status_pages.toml`, and a test fails if a language lacks an entry.

use std::collections::HashMap;
use std::sync::LazyLock;
use std::time::Duration;

use vigilmon_common::maintenance::PublicWindow;
use vigilmon_common::status_page::notice::{Impact, Notice, PageDetails};
use vigilmon_common::status_page::{
    EntryStatus, Inactivity, Language, Post, PostStatus, PublicStatus, StatusPage,
};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{DAY, Percent, Uptime};

/// Defines [`Texts`]. A derived `Deserialize` for this many fields compiles to almost 1 MB of code.
macro_rules! texts {
    ($($visibility:vis $name:ident,)*) => {
        /// The texts of one language. Field names match the keys in the file.
        #[derive(Debug, Default)]
        pub struct Texts {
            $($visibility $name: String,)*
        }

        impl Texts {
            fn from_table(mut table: HashMap<String, String>) -> Self {
                let mut texts = Self::default();
                for (name, text) in [$((stringify!($name), &mut texts.$name),)*] {
                    *text = table.remove(name).expect("the table contains every text");
                }
                assert!(table.is_empty(), "unused texts: {table:?}");
                texts
            }
        }
    };
}

texts! {
    all_up,
    some_unknown,
    none_active,
    some_degraded,
    some_down,
    all_down,
    is_investigating,
    is_identified,
    is_monitoring,
    up,
    unknown,
    paused,
    never_pinged,
    degraded,
    down,
    investigating,
    identified,
    monitoring,
    resolved,
    follow_up,
    uptime,
    uptime_in,
    pub no_data,
    bar,
    pub day_up,
    day_down,
    pub day_unknown,
    day_missing,
    pub notice,
    pub subscribe_heading,
    pub subscribe_text,
    pub subscribe_label,
    pub subscribe_button,
    pub subscribe_invalid,
    pub subscribe_off,
    pub inbox_heading,
    pub inbox_text,
    pub confirm_heading,
    pub confirm_text,
    pub confirm_button,
    pub confirmed_heading,
    pub confirmed_text,
    pub unsubscribe_heading,
    pub unsubscribe_text,
    pub unsubscribe_button,
    pub unsubscribed_heading,
    pub unsubscribed_text,
    pub link_invalid_heading,
    pub link_invalid_text,
    pub link_expired_heading,
    pub link_expired_text,
    pub unavailable_heading,
    pub unavailable_text,
    started_title,
    started_text,
    ended_title,
    ended_text,
    maintenance,
    pub maintenance_planned,
    pub maintenance_in_progress,
    maintenance_generic,
    maintenance_total,
    affected,
    more_dates,
    scheduled_text,
    completed_title,
    completed_text,
    interrupted_title,
    interrupted_text,
    pub list_separator,
    outages,
    pub not_over,
    more,
    pub colon,
    pub current,
    pub systems,
    pub past,
    pub older,
    pub feed,
    pub as_of,
    pub zone,
    pub empty,
    pub not_found,
    pub not_found_text,
    pub back,
    pub stale,
    pub private_heading,
    pub private_text,
    pub password,
    pub password_submit,
    pub password_wrong,
    pub password_throttled,
    pub password_busy,
    pub email_confirm_subject,
    pub email_confirm_text,
    pub email_confirm_footer,
    pub email_view_page,
    pub email_view_notice,
    pub email_others_open,
    pub email_notice_open,
    pub email_footer,
    pub email_posted,
    pub email_outages_started,
    pub email_outages_ended,
    pub email_maintenance_updated,
    pub email_maintenance_canceled,
    pub email_maintenance_ended,
    pub email_period,
    pub email_maintenance_recurs,
    decimal,
    percent,
    unit_days,
    unit_hours,
    unit_minutes,
    unit_seconds,
    unit_millis,
    response_time,
    response_chart,
}

static ALL: LazyLock<HashMap<String, Texts>> = LazyLock::new(|| {
    let file = include_str!("../texts/status_pages.toml");
    let tables: HashMap<_, _> = toml::from_str(file).expect("status_pages.toml is valid");
    let texts = |(language, table)| (language, Texts::from_table(table));
    tables.into_iter().map(texts).collect()
});

impl Texts {
    pub fn of(language: Language) -> &'static Self {
        &ALL[language.as_str()]
    }

    /// A page's headline. The status of an open notice overrides the measured status, unless that
    /// is degraded or worse. `measured` is `None` if the page has no active entry.
    pub fn headline(&self, measured: Option<PublicStatus>, notice: Option<PostStatus>) -> &str {
        match (measured.unwrap_or(PublicStatus::Unknown), notice) {
            (PublicStatus::Down, _) => &self.all_down,
            (PublicStatus::Partial, _) => &self.some_down,
            (PublicStatus::Degraded, _) => &self.some_degraded,
            (_, Some(PostStatus::Investigating)) => &self.is_investigating,
            (_, Some(PostStatus::Identified)) => &self.is_identified,
            (_, Some(PostStatus::Monitoring)) => &self.is_monitoring,
            (PublicStatus::Maintenance, _) => &self.maintenance_in_progress,
            (PublicStatus::Unknown, _) if measured.is_none() => &self.none_active,
            (PublicStatus::Unknown, _) => &self.some_unknown,
            (PublicStatus::Up, _) => &self.all_up,
        }
    }

    pub fn entry_status(&self, entry: &EntryStatus) -> &str {
        match entry.inactivity {
            Some(Inactivity::Paused) => &self.paused,
            Some(Inactivity::NeverPinged) => &self.never_pinged,
            None => self.status(entry.status.status),
        }
    }

    pub fn status(&self, status: PublicStatus) -> &str {
        match status {
            PublicStatus::Up => &self.up,
            PublicStatus::Unknown => &self.unknown,
            PublicStatus::Maintenance => &self.maintenance,
            PublicStatus::Degraded => &self.degraded,
            PublicStatus::Partial => &self.some_down,
            PublicStatus::Down => &self.down,
        }
    }

    pub fn post(&self, status: PostStatus) -> &str {
        match status {
            PostStatus::Investigating => &self.investigating,
            PostStatus::Identified => &self.identified,
            PostStatus::Monitoring => &self.monitoring,
            PostStatus::Resolved => &self.resolved,
        }
    }

    /// The status of a post, or the label of a follow-up.
    pub fn post_label(&self, details: &PageDetails, post: &Post) -> &str {
        match details.is_follow_up(post.number) {
            true => &self.follow_up,
            false => self.post(post.status),
        }
    }

    /// One line for each impact of a notice as of a post. A resolution lists all entries of its notice.
    pub fn impacts(
        &self,
        page: &StatusPage,
        details: &PageDetails,
        notice: &Notice<'_>,
        post: &Post,
    ) -> Vec<String> {
        if details.is_follow_up(post.number) {
            return Vec::new();
        }
        if post.status == PostStatus::Resolved {
            let names = details.listed_names(page, notice);
            return Vec::from_iter((!names.is_empty()).then(|| self.affected(&names)));
        }
        let all = details.names_as_of(page, notice, post);
        all.iter()
            .filter_map(|(impact, names)| self.impact_line(*impact, names))
            .collect()
    }

    /// The lines that accompany a post in an email or feed entry. The follow-up of a backdated notice is
    /// its first announcement, so it has the period and the entries.
    pub fn announced_facts(
        &self,
        page: &StatusPage,
        details: &PageDetails,
        notice: &Notice<'_>,
        post: &Post,
    ) -> Vec<String> {
        let current = notice.current;
        let Some(start) = details.started_at(current.number) else {
            return self.impacts(page, details, notice, post);
        };
        let mut lines = vec![self.period(start, current.at)];
        lines.extend(self.impacts(page, details, notice, current));
        lines
    }

    pub(crate) fn period(&self, start: Time, end: Time) -> String {
        let text = self.email_period.replace("{start}", &utc(start));
        text.replace("{end}", &utc(end))
    }

    pub fn impact_line(&self, impact: Impact, names: &[String]) -> Option<String> {
        let (label, names) = (self.impact_label(impact), names.join(&self.list_separator));
        (!names.is_empty()).then(|| format!("{label}{}{names}", self.colon))
    }

    /// Starts a line, but some languages write statuses in lowercase.
    pub fn impact_label(&self, impact: Impact) -> String {
        let mut chars = self.status(impact.status()).chars();
        let first = chars.next().into_iter().flat_map(char::to_uppercase);
        first.chain(chars).collect()
    }

    pub fn bar(&self, days: u32) -> String {
        self.bar.replace("{days}", &days.to_string())
    }

    pub fn outages(&self, count: usize) -> String {
        self.outages.replace("{count}", &count.to_string())
    }

    /// The title and text of the feed entry for the start of an outage.
    pub fn outage_started(&self, name: &str, is_combined: bool, time: &str) -> (String, String) {
        // The name is inserted last, because it may contain a placeholder.
        let fill = |text: &str| text.replace("{time}", time).replace("{name}", name);
        // "API is down" would overstate the failure of one member, and does not fit several names.
        let title = match is_combined {
            true => format!("{}{}{name}", self.impact_label(Impact::Down), self.colon),
            false => fill(&self.started_title),
        };
        (title, fill(&self.started_text))
    }

    /// The title and text of the feed entry for the end of an outage.
    pub fn outage_ended(&self, name: &str, time: &str, length: Duration) -> (String, String) {
        self.outage_update([&self.ended_title, &self.ended_text], name, time, length)
    }

    /// Like [`Self::outage_ended`], for an outage that continues into a maintenance window.
    pub fn outage_interrupted(&self, name: &str, time: &str, length: Duration) -> (String, String) {
        self.outage_update(
            [&self.interrupted_title, &self.interrupted_text],
            name,
            time,
            length,
        )
    }

    fn outage_update(
        &self,
        [title, text]: [&str; 2],
        name: &str,
        time: &str,
        length: Duration,
    ) -> (String, String) {
        let fill = |text: &str| {
            let text = text
                .replace("{time}", time)
                .replace("{span}", &self.span(length));
            text.replace("{name}", name)
        };
        (fill(title), fill(text))
    }

    /// The announcement of a window, or a generic text if it has none.
    pub fn announcement<'a>(&'a self, window: &'a PublicWindow) -> &'a str {
        match window.announcement.as_str() {
            "" => &self.maintenance_generic,
            text => text,
        }
    }

    pub fn affected(&self, names: &[String]) -> String {
        self.affected
            .replace("{names}", &names.join(&self.list_separator))
    }

    pub fn more_dates(&self, count: usize) -> String {
        self.more_dates.replace("{count}", &count.to_string())
    }

    /// The title and text that announce a window.
    pub fn maintenance_scheduled(&self, window: &PublicWindow) -> (String, String) {
        let times = self
            .scheduled_text
            .replace("{start}", &utc(window.starts_at));
        let times = times.replace("{end}", &utc(window.planned_end));
        let (announcement, affected) = (self.announcement(window), self.affected(&window.affected));
        let text = format!("{announcement}\n\n{times}\n{affected}");
        (self.maintenance_planned.clone(), text)
    }

    /// The title and text for the end of a window.
    pub fn maintenance_completed(&self, window: &PublicWindow) -> (String, String) {
        let times = self
            .completed_text
            .replace("{start}", &utc(window.starts_at));
        let times = times.replace("{end}", &utc(window.ends_at));
        let text = format!("{times}\n{}", self.affected(&window.affected));
        (self.completed_title.clone(), text)
    }

    pub fn more(&self, count: usize) -> String {
        self.more.replace("{count}", &count.to_string())
    }

    pub fn percent(&self, share: Percent) -> String {
        let text = share.to_string();
        let number = text.trim_end_matches('%');
        self.percent
            .replace("{n}", &number.replace('.', &self.decimal))
    }

    /// The uptime, followed by the time under maintenance if there was any.
    pub fn uptime(&self, totals: &Uptime, days: u32) -> String {
        let uptime = self.observed_uptime(totals, days);
        if totals.maintenance.is_zero() {
            return uptime;
        }
        format!("{uptime} · {}", self.maintenance_total(totals.maintenance))
    }

    pub fn maintenance_total(&self, length: Duration) -> String {
        self.maintenance_total.replace("{span}", &self.span(length))
    }

    pub fn day_down(&self, length: Duration) -> String {
        self.day_down.replace("{span}", &self.span(length))
    }

    pub fn day_missing(&self, length: Duration) -> String {
        self.day_missing.replace("{span}", &self.span(length))
    }

    /// `99.95% uptime`, with the observed time if much of `days` is neither observed nor maintenance.
    fn observed_uptime(&self, totals: &Uptime, days: u32) -> String {
        let Some(share) = totals.uptime() else {
            return self.no_data.clone();
        };
        let is_short = totals.observed + totals.maintenance < DAY * days * 9 / 10;
        let text = if is_short {
            &self.uptime_in
        } else {
            &self.uptime
        };
        text.replace("{percent}", &self.percent(share))
            .replace("{span}", &self.span(totals.observed))
    }

    pub fn response_time(&self, time: Duration) -> String {
        self.response_time.replace("{time}", &self.millis(time))
    }

    /// The caption of a response time chart. A full day is written as 24 hours.
    pub fn response_chart(&self, period: Duration, highest: Duration) -> String {
        let span = match period == DAY {
            true => self.unit_hours.replace("{n}", "24"),
            false => self.span(period),
        };
        self.response_chart
            .replace("{span}", &span)
            .replace("{time}", &self.millis(highest))
    }

    fn millis(&self, time: Duration) -> String {
        self.unit_millis
            .replace("{n}", &time.as_millis().max(1).to_string())
    }

    /// Formats a duration with at most two units.
    pub fn span(&self, span: Duration) -> String {
        let seconds = span.as_secs();
        let (minutes, hours) = (seconds / 60, seconds / 3600);
        let part = |text: &str, n: u64| text.replace("{n}", &n.to_string());
        let two = |large: String, small: u64, unit: &str| match small {
            0 => large,
            _ => format!("{large} {}", part(unit, small)),
        };
        match seconds {
            0..60 => part(&self.unit_seconds, seconds.max(1)),
            60..3600 => part(&self.unit_minutes, minutes),
            3600..86400 => two(
                part(&self.unit_hours, hours),
                minutes % 60,
                &self.unit_minutes,
            ),
            _ => two(
                part(&self.unit_days, hours / 24),
                hours % 24,
                &self.unit_hours,
            ),
        }
    }
}

/// A time in UTC for readers, such as `2026-01-31 14:05`.
pub fn utc(time: Time) -> String {
    minute(time).replace('T', " ").replace('Z', "")
}

/// A time in UTC for scripts, such as `2026-01-31T14:05Z`.
pub fn minute(time: Time) -> String {
    let text = time.to_rfc3339();
    text.chars().take(16).chain(['Z']).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_impact_line_starts_in_lowercase() {
        for language in Language::ALL {
            for impact in Impact::ALL {
                let label = Texts::of(language).impact_label(impact);
                assert!(!label.starts_with(char::is_lowercase), "{label}");
            }
        }
    }

    #[test]
    fn every_language_has_every_text() {
        assert_eq!(ALL.len(), Language::ALL.len());
        let file = include_str!("../texts/status_pages.toml");
        let all: HashMap<String, HashMap<String, String>> = toml::from_str(file).unwrap();
        let filled = |text: &str| {
            let words = text.split('{').skip(1);
            words
                .map(|word| word.split('}').next().unwrap().to_owned())
                .collect::<BTreeSet<_>>()
        };
        for language in Language::ALL {
            for (name, english) in &all["en"] {
                let text = &all[language.as_str()][name];
                assert!(!text.trim().is_empty(), "{name}");
                assert_eq!(filled(text), filled(english), "{name}: {text}");
            }
        }
    }

    #[test]
    fn the_headline_is_never_all_up_while_a_notice_is_open() {
        let texts = Texts::of(Language::English);
        for status in PostStatus::ALL.into_iter().take(3) {
            for measured in [
                PublicStatus::Up,
                PublicStatus::Unknown,
                PublicStatus::Maintenance,
            ] {
                let headline = texts.headline(Some(measured), Some(status));
                assert!(headline.contains("problem"), "{headline}");
            }
        }
        assert_eq!(texts.headline(Some(PublicStatus::Up), None), texts.all_up);
    }

    #[test]
    fn each_language_has_its_own_percent_format() {
        assert_eq!(Texts::of(Language::English).percent(Percent::ALL), "100%");
        assert_eq!(Texts::of(Language::German).percent(Percent::ALL), "100 %");
    }

    #[test]
    fn durations_have_at_most_two_units() {
        let span = |language, seconds| Texts::of(language).span(Duration::from_secs(seconds));
        for (seconds, text) in [
            (0, "1 s"),
            (59, "59 s"),
            (3599, "59 min"),
            (3600, "1 h"),
            (5400, "1 h 30 min"),
            (90_000, "1 d 1 h"),
        ] {
            assert_eq!(span(Language::English, seconds), text);
        }
        assert_eq!(span(Language::German, 5400), "1 Std. 30 Min.");
    }
}
