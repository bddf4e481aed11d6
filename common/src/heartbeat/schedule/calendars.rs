//! Converts systemd timer and Amazon EventBridge schedules to five-field cron expressions.
//!
//! Cron cannot express everything, such as a year, or a day that must match both a day of the month
//! and a weekday.

use vigilmon_model::duration;
use vigilmon_model::zones;

use super::diagnosis::SuggestedSchedule;
use super::parser;

/// The shorthands that systemd defines.
const SYSTEMD_SHORTHANDS: [(&str, &str); 9] = [
    ("minutely", "* * * * *"),
    ("hourly", "0 * * * *"),
    ("daily", "0 0 * * *"),
    ("weekly", "0 0 * * 1"),
    ("monthly", "0 0 1 * *"),
    ("quarterly", "0 0 1 1,4,7,10 *"),
    ("semiannually", "0 0 1 1,7 *"),
    ("yearly", "0 0 1 1 *"),
    ("annually", "0 0 1 1 *"),
];
/// EventBridge numbers weekdays from 1, and cron from 0.
const WEEKDAYS: [&str; 7] = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];

/// Converts an `OnCalendar=` value, such as `Mon..Fri *-*-* 02:00:00 Europe/Berlin`.
pub(super) fn systemd(text: &str) -> Option<SuggestedSchedule> {
    let mut words: Vec<&str> = text.split_whitespace().collect();
    if words.is_empty() {
        return None;
    }
    let zone = words.last().filter(|word| zones::get(word).is_some());
    let tz = zone.map(|zone| (*zone).to_owned());
    if tz.is_some() {
        words.pop();
    }
    if let [name] = words[..] {
        let mut known = SYSTEMD_SHORTHANDS.iter();
        if let Some((_, cron)) = known.find(|(known, _)| known.eq_ignore_ascii_case(name)) {
            return cron_suggestion(&cron.split(' ').collect::<Vec<_>>(), tz);
        }
    }
    let mut words = words.into_iter().peekable();
    let is_weekdays = |word: &&str| word.starts_with(|c: char| c.is_ascii_alphabetic());
    let weekday = words.next_if(is_weekdays).map(weekdays);
    let weekday = weekday.unwrap_or_else(|| Some("*".to_owned()))?;
    let (month, day) = match words.next_if(|word| !word.contains(':')) {
        Some(date) => {
            let date = date.strip_prefix("*-").filter(|rest| rest.contains('-'));
            date?.split_once('-')?
        }
        None => ("*", "*"),
    };
    let time = words.next().unwrap_or("00:00");
    let mut time = time.split(':');
    let (hour, minute, second) = (time.next()?, time.next()?, time.next().unwrap_or("0"));
    let is_fully_parsed = time.next().is_none() && words.next().is_none();
    // systemd requires both day fields to match, while cron accepts either.
    let has_wildcard_day = day == "*" || weekday == "*";
    if !is_fully_parsed || !has_wildcard_day || !matches!(second, "0" | "00") {
        return None;
    }
    let fields = [minute, hour, day, month].map(field);
    let [minute, hour, day, month] = &fields;
    cron_suggestion(&[minute, hour, day, month, &weekday], tz)
}

/// Converts the argument of `cron(…)`: five fields and a year.
pub(super) fn eventbridge(text: &str) -> Option<SuggestedSchedule> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let [minute, hour, day, month, weekday, _] = words[..] else {
        return None;
    };
    let item = |item: &str| {
        // The number after `#` or `/` is not a weekday.
        let (days, rest) = item.split_at(item.find(['#', '/']).unwrap_or(item.len()));
        let name = |c: char| {
            let index = c.to_digit(10).and_then(|digit| digit.checked_sub(1));
            let name = index.and_then(|index| WEEKDAYS.get(usize::try_from(index).ok()?));
            name.map_or_else(|| c.to_string(), |name| (*name).to_owned())
        };
        days.chars().map(name).collect::<String>() + rest
    };
    let weekday: Vec<String> = weekday.split(',').map(item).collect();
    cron_suggestion(&[minute, hour, day, month, &weekday.join(",")], None)
}

/// Converts the argument of `rate(…)`, such as `5 minutes`.
pub(super) fn rate(text: &str) -> Option<SuggestedSchedule> {
    let every = duration::parse(text).ok()?;
    Some(SuggestedSchedule {
        every: Some(duration::format(every)),
        ..SuggestedSchedule::default()
    })
}

/// A suggestion for `fields`, if they form a valid cron expression.
fn cron_suggestion(fields: &[&str], tz: Option<String>) -> Option<SuggestedSchedule> {
    let (cron, _) = parser::read_parts(fields).ok()?;
    Some(SuggestedSchedule {
        cron: Some(cron),
        tz,
        ..SuggestedSchedule::default()
    })
}

/// `Mon..Fri,Sunday` as `MON-FRI,SUN`.
fn weekdays(text: &str) -> Option<String> {
    let short = |name: &str| name.get(..3).map(str::to_ascii_uppercase);
    let item = |item: &str| match item.split_once("..") {
        Some((from, to)) => Some(format!("{}-{}", short(from)?, short(to)?)),
        None => short(item),
    };
    let items: Option<Vec<String>> = text.trim_end_matches(',').split(',').map(item).collect();
    Some(items?.join(","))
}

/// `08..18` as `8-18`, and `00/15` as `*/15`.
fn field(text: &str) -> String {
    let number = |part: &str| match part.trim_start_matches('0') {
        "" if !part.is_empty() => "0".to_owned(),
        rest if rest.starts_with(|c: char| c.is_ascii_digit()) => rest.to_owned(),
        _ => part.to_owned(),
    };
    let range = |range: &str| range.split("..").map(number).collect::<Vec<_>>().join("-");
    let item = |item: &str| match item.split_once('/') {
        Some((from, step)) if range(from) == "0" => format!("*/{}", number(step)),
        Some((from, step)) => format!("{}/{}", range(from), number(step)),
        None => range(item),
    };
    text.split(',').map(item).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn to_flags(spelling: Option<SuggestedSchedule>) -> String {
        spelling.map(|one| one.to_string()).unwrap_or_default()
    }

    #[test]
    fn systemd_timers_are_converted_to_cron() {
        for (input, flags) in [
            ("daily", "--cron '0 0 * * *'"),
            ("weekly UTC", "--cron '0 0 * * 1' --tz UTC"),
            ("*-*-* 02:00:00", "--cron '0 2 * * *'"),
            ("02:30", "--cron '30 2 * * *'"),
            ("*:0/15", "--cron '*/15 * * * *'"),
            (
                "Mon..Fri *-*-* 08..18:00 Europe/Berlin",
                "--cron '0 8-18 * * MON-FRI' --tz Europe/Berlin",
            ),
            ("Sat,Sunday 10:05", "--cron '5 10 * * SAT,SUN'"),
            ("*-01,07-01 00:00:00", "--cron '0 0 1 1,7 *'"),
            ("Mon *-*-01 02:00", ""),
            ("2027-*-* 02:00", ""),
            ("*-*-* 02:00:30", ""),
            ("*-*-* 25:00", ""),
            ("*:*:*", ""),
            ("", ""),
        ] {
            assert_eq!(to_flags(systemd(input)), flags, "{input}");
        }
    }

    #[test]
    fn eventbridge_weekdays_are_numbered_from_one() {
        for (input, flags) in [
            ("0 2 * * ? *", "--cron '0 2 * * *'"),
            ("0 2 ? * 2-6 *", "--cron '0 2 * * MON-FRI'"),
            ("0 2 ? * 2#1 *", "--cron '0 2 * * MON#1'"),
            ("0 2 ? * SAT,1 *", "--cron '0 2 * * SAT,SUN'"),
            ("0 2 * * ?", ""),
        ] {
            assert_eq!(to_flags(eventbridge(input)), flags, "{input}");
        }
        assert_eq!(to_flags(rate("5 minutes")), "--every 5m");
        assert_eq!(to_flags(rate("often")), "");
    }
}
