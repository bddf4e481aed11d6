//! Diagnoses rejected cron expressions, such as whole crontab lines or the syntax of other
//! schedulers.
//!
//! The error identifies the extra parts and suggests a replacement. Input is never corrected
//! silently, because dropping seconds or a time zone changes its meaning.

use std::fmt;

use vigilmon_model::duration;
use vigilmon_model::text::excerpt;
use vigilmon_model::zones;

use super::super::is_paste_artifact;
use super::calendars;
use super::parser;

/// Common commands in a crontab, which must not be mistaken for a user name.
const INTERPRETERS: [&str; 16] = [
    "bash", "cd", "curl", "docker", "env", "flock", "nice", "node", "perl", "php", "python",
    "python3", "ruby", "sh", "sudo", "timeout",
];

/// A suggested schedule, as values for a heartbeat's settings.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct SuggestedSchedule {
    pub cron: Option<String>,
    pub tz: Option<String>,
    /// The interval.
    pub every: Option<String>,
    /// An alternative interpretation of the input.
    pub or: Option<Box<Self>>,
}

/// Separates two alternatives.
const OR: &str = ", or ";

impl fmt::Display for SuggestedSchedule {
    /// Formats the suggestion as flags: `--cron '0 2 * * *' --tz Europe/Berlin`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let flag = |name: &str, value: &Option<String>, quote: &str| {
            let value = value.as_ref()?;
            Some(format!("--{name} {quote}{value}{quote}"))
        };
        let flags = [
            flag("every", &self.every, ""),
            flag("cron", &self.cron, "'"),
            flag("tz", &self.tz, ""),
        ];
        let flags: Vec<String> = flags.into_iter().flatten().collect();
        f.write_str(&flags.join(" "))?;
        match &self.or {
            Some(other) => write!(f, "{OR}{other}"),
            None => Ok(()),
        }
    }
}

impl SuggestedSchedule {
    /// The prefix of a hint that contains a suggestion.
    pub(in crate::heartbeat) const REMEDY: &str = "use ";

    /// Parses the hint of a schedule error, so that it can be reformatted for a file or form.
    #[must_use]
    pub fn of_remedy(remedy: &str) -> Option<Self> {
        Self::of_flags(remedy.strip_prefix(Self::REMEDY)?)
    }

    fn of_flags(flags: &str) -> Option<Self> {
        if let Some((first, other)) = flags.split_once(OR) {
            return Some(Self {
                or: Some(Box::new(Self::of_flags(other)?)),
                ..Self::of_flags(first)?
            });
        }
        if let Some(every) = flags.strip_prefix("--every ") {
            return Some(Self {
                every: Some(every.to_owned()),
                ..Self::default()
            });
        }
        let (cron, rest) = flags.strip_prefix("--cron '")?.split_once('\'')?;
        Some(Self {
            cron: Some(cron.to_owned()),
            tz: rest.strip_prefix(" --tz ").map(str::to_owned),
            ..Self::default()
        })
    }

    /// Formats the suggestion as configuration file keys.
    #[must_use]
    pub fn keys(&self) -> String {
        let keys = [
            self.every.as_ref().map(|every| format!("`every: {every}`")),
            self.cron.as_ref().map(|cron| format!("`cron: '{cron}'`")),
            self.tz.as_ref().map(|tz| format!("`tz: {tz}`")),
        ];
        let keys: Vec<String> = keys.into_iter().flatten().collect();
        self.with_alternative(keys.join(" and "), Self::keys)
    }

    /// Formats the suggestion for a web form.
    #[must_use]
    pub fn fields(&self) -> String {
        let fields = match (&self.every, &self.cron, &self.tz) {
            (Some(every), _, _) => format!("an interval of {every}"),
            (_, cron, None) => cron.clone().unwrap_or_default(),
            (_, cron, Some(tz)) => {
                format!(
                    "{} with the time zone {tz}",
                    cron.clone().unwrap_or_default()
                )
            }
        };
        self.with_alternative(fields, Self::fields)
    }

    fn with_alternative(&self, text: String, render: fn(&Self) -> String) -> String {
        match &self.or {
            Some(other) => format!("{text}{OR}{}", render(other)),
            None => text,
        }
    }
}

/// Why an expression is invalid, and how to fix it.
#[derive(Debug, Default)]
pub(super) struct Diagnosis {
    pub(super) cause: String,
    /// A suggested replacement, if one is known.
    pub(super) spelling: Option<SuggestedSchedule>,
}

/// Diagnoses `text`, which the parser rejected with `error`.
pub(super) fn explain(text: &str, error: String) -> Diagnosis {
    if let Some(diagnosis) = explain_foreign_syntax(text.trim_matches(is_paste_artifact)) {
        return diagnosis;
    }
    let mut line = Line::default();
    let text = line.first_entry(text);
    let mut words = line.strip_extras(&text);
    if let ["@every", span, ..] = words[..] {
        let every = duration::parse(span).ok().map(|_| span.to_owned());
        return Diagnosis {
            cause: "`@every` specifies an interval".to_owned(),
            spelling: every.map(|every| SuggestedSchedule {
                every: Some(every),
                ..SuggestedSchedule::default()
            }),
        };
    }
    let every = line.fields(&mut words);
    let unwrapped = parser::with_plain_ranges(&words);
    let read = parser::read_parts(&unwrapped);
    // Report an invalid field in addition to the problems with its line.
    let field_error = parser::read_parts(&words).err();
    let mut causes = line.problems;
    match field_error {
        Some(field_error) if !causes.is_empty() => causes.push(field_error),
        Some(_) => causes.push(error),
        None => {}
    }
    let spelling = match (every, read) {
        (Some(every), Ok(_)) => Some(SuggestedSchedule {
            every: Some(every),
            ..SuggestedSchedule::default()
        }),
        (None, Ok((cron, _))) => Some(SuggestedSchedule {
            cron: Some(cron),
            tz: line.time_zone.clone(),
            ..SuggestedSchedule::default()
        }),
        (_, Err(_)) => None,
    };
    let spelling = match line.without_last {
        Some(cron) => Some(SuggestedSchedule {
            cron: Some(cron),
            tz: line.time_zone,
            every: None,
            or: spelling.map(Box::new),
        }),
        None => spelling,
    };
    Diagnosis {
        cause: causes.join("; "),
        spelling,
    }
}

/// Diagnoses a schedule that has a systemd or EventBridge prefix.
fn explain_foreign_syntax(text: &str) -> Option<Diagnosis> {
    let inside = |name: &str| text.strip_circumfix(name, ')');
    let (cause, spelling) = if let Some(times) = text.strip_prefix("OnCalendar=") {
        let cause = "`OnCalendar=` is systemd timer syntax";
        (cause, calendars::systemd(times))
    } else if let Some(fields) = inside("cron(") {
        let cause = "`cron(…)` is Amazon EventBridge syntax";
        (cause, calendars::eventbridge(fields))
    } else {
        (
            "`rate(…)` specifies an interval",
            calendars::rate(inside("rate(")?),
        )
    };
    Some(Diagnosis {
        cause: cause.to_owned(),
        spelling,
    })
}

/// Collects the parts of a line that do not belong in a schedule.
#[derive(Default)]
struct Line {
    problems: Vec<String>,
    time_zone: Option<String>,
    /// The expression without its last `*`, if that may be a surplus field.
    without_last: Option<String>,
}

impl Line {
    /// Strips quotes, variable assignments and a comment, and returns the remaining words.
    fn strip_extras<'a>(&mut self, text: &'a str) -> Vec<&'a str> {
        let bare = text.trim_matches(is_paste_artifact);
        if bare != text.trim() {
            self.problems.push("it must not include quotes".to_owned());
        }
        let mut words: Vec<&str> = bare.split_whitespace().collect();
        while let Some((name, value)) = words.first().and_then(|word| variable(word)) {
            if matches!(name, "CRON_TZ" | "TZ") {
                let zone = value.trim_matches(is_paste_artifact);
                self.problems.push(format!("`{name}=` sets a time zone"));
                self.time_zone = zones::get(zone).map(|_| zone.to_owned());
            } else {
                self.problems
                    .push(format!("`{}=` sets an environment variable", excerpt(name)));
            }
            words.remove(0);
        }
        let comment = words.iter().position(|word| word.starts_with('#'));
        if let Some(at) = comment.filter(|at| *at > 0) {
            words.truncate(at);
            self.problems.push("`#` starts a comment".to_owned());
        }
        words
    }

    /// Extracts a crontab's first schedule, with the variables above it.
    fn first_entry(&mut self, text: &str) -> String {
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        let (comments, lines): (Vec<&str>, Vec<&str>) =
            lines.partition(|line| line.starts_with('#'));
        if !comments.is_empty() {
            self.problems.push("`#` starts a comment".to_owned());
        }
        if lines.is_empty() {
            // The entry is commented out.
            let last = comments.last().copied().unwrap_or_default();
            return last.trim_start_matches('#').to_owned();
        }
        let is_schedule = |line: &&str| {
            let words: Vec<&str> = line.split_whitespace().collect();
            words.len() >= 5 || line.starts_with('@')
        };
        let end = lines.iter().position(is_schedule).map(|at| at + 1);
        let kept = &lines[..end.unwrap_or(lines.len())];
        if kept.len() < lines.len() {
            let more = "it has multiple lines, and each schedule needs its own heartbeat";
            self.problems.push(more.to_owned());
        }
        kept.join(" ")
    }

    /// Reduces `words` to five fields or a shortcut. Returns an interval if the line specifies only
    /// seconds.
    fn fields(&mut self, words: &mut Vec<&str>) -> Option<String> {
        let length = match words.first() {
            Some(name) if name.starts_with('@') => 1,
            _ => 5,
        };
        if words.len() <= length {
            return None;
        }
        let count = words.len();
        if length == 5 && count <= 7 && words.iter().all(|word| is_field(word)) {
            let too_many = format!("it has {count} fields instead of 5");
            // Formats with a year require `?` in one of the two day fields, and allow it nowhere
            // else.
            let is_year = |word: &str| word.len() == 4 && word.starts_with("20");
            if count == 6 && (words[2] == "?" || words[4] == "?" || is_year(words[5])) {
                self.problems
                    .push(format!("{too_many}: the last field is the year"));
                words.truncate(5);
                return None;
            }
            let and_years = if count == 7 {
                " and the last is the year"
            } else {
                ""
            };
            // The last field may equally be the extra one, which gives a different schedule.
            self.without_last = match words[..] {
                [.., "*"] if count == 6 => parser::read_parts(&words[..5]).ok().map(|read| read.0),
                _ => None,
            };
            let seconds = format!("the first field is seconds{and_years}");
            self.problems.push(match self.without_last {
                Some(_) => format!("{too_many}: either the last `*` is extra or {seconds}"),
                None => format!("{too_many}: {seconds}"),
            });
            words.truncate(6);
            let seconds = words.remove(0);
            let all = words.iter().all(|word| matches!(*word, "*" | "?"));
            let step = match seconds.strip_prefix('*') {
                Some("") => Some("1"),
                Some(step) => step.strip_prefix('/'),
                None => None,
            };
            let every = step.filter(|_| all).map(|step| format!("{step}s"));
            return every.filter(|every| duration::parse(every).is_ok());
        }
        let more = words.split_off(length);
        let is_user = match more[..] {
            ["root", ..] => true,
            [user, program, ..] => {
                program.starts_with('/') && !user.contains('/') && !INTERPRETERS.contains(&user)
            }
            _ => false,
        };
        let what = if is_user {
            "a user and a command"
        } else {
            "a command"
        };
        self.problems
            .push(format!("`{}` is {what}", excerpt(&more.join(" "))));
        None
    }
}

/// Parses a `NAME=value` assignment.
fn variable(word: &str) -> Option<(&str, &str)> {
    let (name, value) = word.split_once('=')?;
    let inside = |b: u8| b.is_ascii_uppercase() || b.is_ascii_digit() || b == b'_';
    (!name.is_empty() && name.bytes().all(inside)).then_some((name, value))
}

/// Whether a word looks like a field, as opposed to a user or a command.
fn is_field(word: &str) -> bool {
    let inside = |b: u8| b.is_ascii_alphanumeric() || b"*/,-?#".contains(&b);
    let begins = |b: u8| b.is_ascii_digit() || b == b'*' || b == b'?';
    word.bytes().all(inside) && (word.bytes().next().is_some_and(begins) || parser::is_name(word))
}
