//! Converts a heartbeat's schedule to the syntax of other schedulers.

use std::time::Duration;

use super::{HeartbeatSpec, Schedule};

/// Common intervals in seconds, shortest first, with their cron expressions.
const COMMON_INTERVALS: [(u64, &str); 22] = [
    (60, "* * * * *"),
    (120, "*/2 * * * *"),
    (180, "*/3 * * * *"),
    (240, "*/4 * * * *"),
    (300, "*/5 * * * *"),
    (360, "*/6 * * * *"),
    (600, "*/10 * * * *"),
    (720, "*/12 * * * *"),
    (900, "*/15 * * * *"),
    (1_200, "*/20 * * * *"),
    (1_800, "*/30 * * * *"),
    (3_600, "0 * * * *"),
    (7_200, "0 */2 * * *"),
    (10_800, "0 */3 * * *"),
    (14_400, "0 */4 * * *"),
    (21_600, "0 */6 * * *"),
    (28_800, "0 */8 * * *"),
    (43_200, "0 */12 * * *"),
    (86_400, "0 2 * * *"),
    (7 * 86_400, "0 2 * * 1"),
    (31 * 86_400, "0 2 1 * *"),
    (366 * 86_400, "0 2 1 1 *"),
];
/// The job gets a margin of at least its interval divided by this. Otherwise, any slower run would
/// be late.
const MARGIN_DIVISOR: u64 = 50;
/// The minimum interval of GitHub Actions, in minutes.
const GITHUB_INTERVAL_MIN: u8 = 5;
const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];
const DAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

/// The schedule on which a job should run for its pings to be on time.
pub(super) struct JobSchedule {
    /// The configured expression, or one that is frequent enough for the interval. `None` if the
    /// interval is too short for cron.
    pub(super) cron: Option<String>,
    /// The expression in crontab syntax. `None` if it uses an unsupported extension.
    pub(super) crontab: Option<String>,
    time_zone: String,
    fields: Option<Fields>,
}

/// A parsed expression that means the same to all schedulers, apart from syntax.
struct Fields {
    minute: Vec<Item>,
    hour: Vec<Item>,
    day: Vec<Item>,
    month: Vec<Item>,
    /// Sunday is 0. Empty means every day.
    weekdays: Vec<u8>,
}

/// An item of a field's list: `*`, `*/2`, `5`, `5-9`, `5-9/2`.
#[derive(Clone, Copy)]
struct Item {
    is_star: bool,
    from: u8,
    to: u8,
    step: u8,
    /// Whether the range ends with Sunday, written as 0 or by name.
    ends_week: bool,
}

impl JobSchedule {
    pub(super) fn of(spec: &HeartbeatSpec) -> Self {
        let (cron, time_zone) = match &spec.schedule {
            Schedule::Cron(cron) => (Some(cron.expression()), cron.time_zone()),
            // Use UTC, because a local day has 25 hours once a year.
            Schedule::Every(every) => (cron_for_interval(*every + spec.grace), "UTC"),
        };
        Self {
            cron: cron.map(str::to_owned),
            crontab: cron.and_then(crontab),
            time_zone: time_zone.to_owned(),
            fields: cron.and_then(Fields::read),
        }
    }

    pub(super) fn time_zone(&self) -> &str {
        &self.time_zone
    }

    /// The expression for Kubernetes, GitHub and Celery: numbers only, with Sunday as 0.
    pub(super) fn portable(&self) -> Option<String> {
        let fields = self.fields.as_ref()?;
        Some(format!("{} {}", fields.first_four(), fields.numbers()))
    }

    /// The expression for APScheduler, with weekday names because it counts from Monday. `None` if
    /// both day fields are restricted, because it requires both to match where cron accepts either.
    pub(super) fn named(&self) -> Option<String> {
        let fields = self
            .fields
            .as_ref()
            .filter(|fields| !fields.restricts_both_days())?;
        let names = fields.names(|name| name.to_owned());
        let names = names.unwrap_or_else(|| "*".to_owned());
        Some(format!("{} {names}", fields.first_four()))
    }

    /// The `OnCalendar=` lines of a systemd timer, which fires when any of them matches.
    pub(super) fn calendar(&self) -> Option<String> {
        let Some(fields) = self.fields.as_ref() else {
            let calendar = last_or_nth_day(self.cron.as_deref()?)?;
            return Some(format!("OnCalendar={calendar} {}", self.time_zone));
        };
        let all = [Item::all(1, 31)];
        let weekdays = fields.names(|name| format!("{}{}", name[..1].to_uppercase(), &name[1..]));
        let weekdays = weekdays.map(|names| names + " ");
        let line = |weekdays: Option<&str>, day: &[Item]| {
            format!(
                "OnCalendar={}*-{}-{} {}:{}:00 {}",
                weekdays.unwrap_or_default(),
                list(&fields.month, Item::systemd),
                list(day, Item::systemd),
                list(&fields.hour, Item::systemd),
                list(&fields.minute, Item::systemd),
                self.time_zone,
            )
        };
        Some(if fields.restricts_both_days() {
            let either = [line(None, &fields.day), line(weekdays.as_deref(), &all)];
            either.join("\n")
        } else {
            line(weekdays.as_deref(), &fields.day)
        })
    }

    /// Whether the schedule respects GitHub's minimum interval.
    pub(super) fn is_for_github(&self) -> bool {
        let minutes = self.fields.iter().flat_map(|fields| &fields.minute);
        minutes
            .into_iter()
            .all(|item| item.from == item.to || item.step >= GITHUB_INTERVAL_MIN)
    }
}

/// Rewrites an expression for cronie and Debian's cron. They allow steps only on `*` and ranges,
/// and no range that ends with Sunday as 0. Everything else is unchanged.
fn crontab(cron: &str) -> Option<String> {
    let ranges: [(u8, u8, &[&str]); 5] = [
        (0, 59, &[]),
        (0, 23, &[]),
        (1, 31, &[]),
        (1, 12, &MONTHS),
        (0, 6, &DAYS),
    ];
    let fields = cron
        .split(' ')
        .zip(ranges)
        .map(|(text, (min, max, names))| {
            let parsed = items(text, min, max, names)?;
            let spelled = text.split(',').zip(parsed).map(|(text, item)| {
                let is_range = text.contains('-');
                let is_supported = match text.contains('/') {
                    true => item.is_star || is_range,
                    false => true,
                };
                match is_supported && !item.ends_week {
                    true => text.to_owned(),
                    false => item.cron(),
                }
            });
            Some(spelled.collect::<Vec<_>>().join(","))
        });
    let fields: Option<Vec<String>> = fields.collect();
    Some(fields?.join(" "))
}

/// Converts `L`, `5L` or `5#3` to systemd syntax, if it is the only restriction on days. Cron does
/// not support these.
fn last_or_nth_day(cron: &str) -> Option<String> {
    let parts: Vec<&str> = cron.split(' ').collect();
    let [minute, hour, day, month, weekday] = parts[..] else {
        return None;
    };
    let name = |text: &str| {
        let is_one = text.bytes().all(|b| b.is_ascii_alphanumeric());
        let day = items(text, 0, 6, &DAYS).filter(|_| is_one)?.first()?.from % 7;
        let name = DAYS[usize::from(day)];
        Some(format!("{}{} ", name[..1].to_uppercase(), &name[1..]))
    };
    let (weekday, day) = match (day, weekday) {
        ("L" | "l", "*") => (String::new(), "~01".to_owned()),
        ("*", weekday) => match weekday.split_once('#') {
            Some((weekday, nth)) => {
                let nth: u8 = nth.parse().ok().filter(|nth| (1..=5).contains(nth))?;
                let week = format!("-{:02}..{:02}", 7 * nth - 6, (7 * nth).min(31));
                (name(weekday)?, week)
            }
            None => (name(weekday.strip_suffix(['L', 'l'])?)?, "~07/1".to_owned()),
        },
        _ => return None,
    };
    let spelled = |items: Option<Vec<Item>>| {
        let mut items = items?;
        items.iter_mut().for_each(Item::shorten);
        Some(list(&items, Item::systemd))
    };
    Some(format!(
        "{weekday}*-{}{day} {}:{}:00",
        spelled(items(month, 1, 12, &MONTHS))?,
        spelled(items(hour, 0, 23, &[]))?,
        spelled(items(minute, 0, 59, &[]))?,
    ))
}

/// The expression of the longest common interval that fits in `allowed` with a margin.
fn cron_for_interval(allowed: Duration) -> Option<&'static str> {
    let fits = |period: u64| period + period / MARGIN_DIVISOR <= allowed.as_secs();
    let usual = COMMON_INTERVALS
        .iter()
        .rev()
        .find(|(period, _)| fits(*period));
    usual.map(|(_, cron)| *cron)
}

impl Fields {
    fn read(cron: &str) -> Option<Self> {
        let parts: Vec<&str> = cron.split(' ').collect();
        let [minute, hour, day, month, weekday] = parts[..] else {
            return None;
        };
        let weekday = items(weekday, 0, 6, &DAYS)?;
        let mut parsed = Self {
            minute: items(minute, 0, 59, &[])?,
            hour: items(hour, 0, 23, &[])?,
            day: items(day, 1, 31, &[])?,
            month: items(month, 1, 12, &MONTHS)?,
            weekdays: (0..7)
                .filter(|day| includes_weekday(&weekday, *day))
                .collect(),
        };
        // With a stepped `*`, cron implementations disagree on whether both day fields must match.
        let is_stepped = |items: &[Item]| items.iter().any(|item| item.is_star && item.step > 1);
        if !parsed.is_any_day()
            && !is_any(&weekday)
            && (is_stepped(&parsed.day) || is_stepped(&weekday))
        {
            return None;
        }
        for items in [
            &mut parsed.minute,
            &mut parsed.hour,
            &mut parsed.day,
            &mut parsed.month,
        ] {
            items.iter_mut().for_each(Item::shorten);
        }
        if parsed.weekdays.len() == 7 {
            if !is_any(&weekday) {
                parsed.day = vec![Item::all(1, 31)];
            }
            parsed.weekdays.clear();
        }
        Some(parsed)
    }

    fn is_any_day(&self) -> bool {
        is_any(&self.day)
    }

    /// Whether both day fields are restricted, so that either can match.
    fn restricts_both_days(&self) -> bool {
        !self.is_any_day() && !self.weekdays.is_empty()
    }

    fn first_four(&self) -> String {
        [&self.minute, &self.hour, &self.day, &self.month]
            .map(|items| list(items, Item::cron))
            .join(" ")
    }

    fn numbers(&self) -> String {
        if self.weekdays.is_empty() {
            return "*".to_owned();
        }
        self.weekdays
            .iter()
            .map(u8::to_string)
            .collect::<Vec<_>>()
            .join(",")
    }

    fn names(&self, spelled: impl Fn(&str) -> String) -> Option<String> {
        let names = self
            .weekdays
            .iter()
            .map(|day| spelled(DAYS[usize::from(*day)]));
        let names: Vec<String> = names.collect();
        (!names.is_empty()).then(|| names.join(","))
    }
}

impl Item {
    const fn all(from: u8, to: u8) -> Self {
        Self {
            is_star: true,
            from,
            to,
            step: 1,
            ends_week: false,
        }
    }

    /// Reduces an item with an oversized step, which some schedulers reject, to its only value.
    fn shorten(&mut self) {
        if self.step > self.to - self.from {
            (self.is_star, self.to, self.step) = (false, self.from, 1);
        }
    }

    fn cron(&self) -> String {
        match (self.is_star, self.step) {
            (true, 1) => "*".to_owned(),
            (true, step) => format!("*/{step}"),
            _ if self.from == self.to => self.from.to_string(),
            (false, 1) => format!("{}-{}", self.from, self.to),
            (false, step) => format!("{}-{}/{step}", self.from, self.to),
        }
    }

    fn systemd(&self) -> String {
        match (self.is_star, self.step) {
            (true, 1) => "*".to_owned(),
            (true, step) => format!("{:02}/{step}", self.from),
            _ if self.from == self.to => format!("{:02}", self.from),
            (false, 1) => format!("{:02}..{:02}", self.from, self.to),
            (false, step) => format!("{:02}..{:02}/{step}", self.from, self.to),
        }
    }
}

fn list(items: &[Item], spelled: impl Fn(&Item) -> String) -> String {
    items.iter().map(spelled).collect::<Vec<_>>().join(",")
}

fn is_any(items: &[Item]) -> bool {
    items.iter().any(|item| item.is_star && item.step == 1)
}

/// Whether the items include a weekday. Both 0 and 7 are Sunday.
fn includes_weekday(items: &[Item], day: u8) -> bool {
    let fits = |item: &Item, day: u8| {
        (item.from..=item.to).contains(&day) && (day - item.from).is_multiple_of(item.step)
    };
    items
        .iter()
        .any(|item| fits(item, day) || (day == 0 && !item.is_star && fits(item, 7)))
}

/// Parses a field's items. `None` if it uses a non-portable extension.
fn items(text: &str, min: u8, max: u8, names: &[&str]) -> Option<Vec<Item>> {
    let value = |text: &str| {
        let lower = text.to_ascii_lowercase();
        let named = names.iter().position(|name| *name == lower);
        match named {
            Some(index) => u8::try_from(index).ok().map(|index| index + min),
            None => text.parse().ok(),
        }
    };
    let item = |text: &str| {
        let (base, step) = text.split_once('/').unwrap_or((text, ""));
        let is_stepped = !step.is_empty();
        let step = if is_stepped {
            let is_number = step.bytes().all(|b| b.is_ascii_digit());
            // A step that overflows is larger than any field.
            is_number.then(|| step.parse().unwrap_or(u8::MAX))?
        } else {
            1
        };
        let (from, to) = match base.split_once('-') {
            _ if base == "*" => (min, max),
            Some((from, to)) => (value(from)?, value(to)?),
            None if is_stepped => {
                let from = value(base)?;
                (from, max.max(from))
            }
            None => (value(base)?, value(base)?),
        };
        // At the end of a range such as FRI-SUN, Sunday is 7.
        let ends_week = names.len() == DAYS.len() && to == 0 && from > 0;
        let to = if ends_week { 7 } else { to };
        Some(Item {
            is_star: base == "*",
            from,
            to,
            step,
            ends_week,
        })
    };
    text.split(',').map(item).collect()
}
