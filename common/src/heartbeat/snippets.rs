//! Generates example code that pings a heartbeat from common schedulers and languages.
//!
//! A snippet is a complete file, or several files headed by their names. In each, pings have a
//! timeout, a failed ping does not stop the job, and a failed job never reports success. A
//! scheduler is omitted if it cannot express the schedule, such as seconds or the last Friday of a
//! month.

use std::time::Duration;

use icu_normalizer::DecomposingNormalizerBorrowed;
use vigilmon_model::identity::h;
use vigilmon_model::name::Class;

use super::{HeartbeatSpec, Schedule};
use times::JobSchedule;

mod times;

/// The maximum length of a generated name, which is the limit for a Kubernetes CronJob.
const NAME_MAX: usize = 52;
/// GitHub's default job timeout, used if there is no maximum run time.
const GITHUB_MINUTES: u64 = 360;

/// Retries after 1, 2, 4, 8 and 16 s, so that a ping survives a coordinator restart. Without
/// `--retry-connrefused`, curl would not retry a closed port.
const CURL: &str = "curl -fsS -m 10 --retry 5 --retry-connrefused -o /dev/null";
/// Added to the maximum run time for a tool's timeout, because the start ping can retry for 90 s.
const PING_TIME_MARGIN: Duration = Duration::from_secs(120);
const LIMIT: &str = "The maximum run time plus 2 minutes";

/// Example code for one tool.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Snippet {
    /// The tool's identifier.
    pub tool: &'static str,
    pub title: &'static str,
    /// The text to copy; ends with a line break.
    pub text: String,
}

/// All snippets for a heartbeat that is pinged at `url`.
#[must_use]
pub fn all(url: &str, spec: &HeartbeatSpec) -> Vec<Snippet> {
    let times = JobSchedule::of(spec);
    let known = placeholders(url, spec, &times);
    let mut snippets = Vec::new();
    let mut add = |tool, title, templates: &[&str]| {
        let text = fill(&templates.concat(), &known);
        snippets.push(Snippet { tool, title, text });
    };
    let calendar = times.calendar().is_some();
    let (portable, named) = (times.portable().is_some(), times.named().is_some());
    add("shell", "Shell script", &[SHELL]);
    if times.crontab.is_some() {
        add("cron", "Crontab entry", &[CRONTAB]);
    } else if times.cron.is_some() {
        add("cron", "Crontab entry", &[NO_CRONTAB]);
    }
    if calendar {
        add("systemd", "systemd service and timer", &[SERVICE, TIMER]);
    } else {
        add("systemd", "systemd", &[SERVICE]);
    }
    if portable {
        add("kubernetes", "Kubernetes CronJob", &[CRONJOB]);
    }
    if portable && times.is_for_github() {
        add("github-actions", "GitHub Actions", &[WORKFLOW]);
    }
    let httpx = ["# pip install httpx\n", PING, RUN, MAIN];
    add("httpx", "Python with httpx", &httpx);
    add("requests", "Python with requests", &[REQUESTS, RUN, MAIN]);
    if named {
        let pip = "# pip install 'apscheduler>=3.10,<4' httpx\n";
        let templates = [pip, PING, RUN, APSCHEDULER];
        add("apscheduler", "Python with APScheduler", &templates);
        let pip = "# jobs.py: pip install 'celery[redis]' httpx; celery -A jobs worker --beat\n";
        add("celery", "Python with Celery", &[pip, PING, RUN, CELERY]);
    }
    add("node", "Node.js", &[NODE]);
    add("go", "Go", &[GO]);
    add("rust", "Rust", &[RUST]);
    for snippet in &mut snippets {
        let imports = match snippet.tool {
            "apscheduler" => APSCHEDULER_IMPORTS,
            "celery" => CELERY_IMPORTS,
            _ => "",
        };
        let limit = limit(snippet.tool, spec.max_run);
        snippet.text = fill(&snippet.text, &[("imports", imports.to_owned()), limit]);
    }
    snippets
}

const SHELL: &str = include_str!("snippets/shell.sh.in");
const CRONTAB: &str = include_str!("snippets/crontab.in");
const NO_CRONTAB: &str = include_str!("snippets/no_crontab.in");
const SERVICE: &str = include_str!("snippets/service.in");
const TIMER: &str = include_str!("snippets/timer.in");
const CRONJOB: &str = include_str!("snippets/cronjob.yaml.in");
const WORKFLOW: &str = include_str!("snippets/workflow.yml.in");
const PING: &str = include_str!("snippets/ping.py.in");
const REQUESTS: &str = include_str!("snippets/requests.py.in");
const RUN: &str = include_str!("snippets/run.py.in");
const MAIN: &str = include_str!("snippets/main.py.in");
const APSCHEDULER: &str = include_str!("snippets/apscheduler.py.in");
const CELERY: &str = include_str!("snippets/celery.py.in");
const NODE: &str = include_str!("snippets/node.mjs.in");
const GO: &str = include_str!("snippets/go.in");
const RUST: &str = include_str!("snippets/rust.in");

const APSCHEDULER_IMPORTS: &str = "from apscheduler.schedulers.blocking import BlockingScheduler\n\
                                   from apscheduler.triggers.cron import CronTrigger\n";
const CELERY_IMPORTS: &str = "from celery import Celery\nfrom celery.schedules import crontab\n";

/// The name of a `<<placeholder>>` in a template, and its value.
type Placeholder = (&'static str, String);

fn placeholders(url: &str, spec: &HeartbeatSpec, times: &JobSchedule) -> Vec<Placeholder> {
    let (curl, [lower, upper, title]) = if spec.post_only {
        (format!("{CURL} -d \"\""), ["post", "POST", "Post"])
    } else {
        (CURL.to_owned(), ["get", "GET", "Get"])
    };
    let minutes = spec.max_run.map_or(GITHUB_MINUTES, |run| {
        (run + PING_TIME_MARGIN)
            .as_secs()
            .div_ceil(60)
            .clamp(1, GITHUB_MINUTES)
    });
    // UTC is GitHub's default, and older Enterprise Servers support no other zone.
    let github_zone = match times.time_zone() {
        "UTC" => String::new(),
        zone => format!("\n      timezone: \"{zone}\""),
    };
    let mut values = vec![
        ("url", url.to_owned()),
        ("name", spec.name.to_string()),
        ("slug", file_name(spec.name.as_str())),
        ("curl", curl),
        ("method", lower.to_owned()),
        ("METHOD", upper.to_owned()),
        ("Method", title.to_owned()),
        ("minutes", minutes.to_string()),
        ("github_zone", github_zone),
        ("tz", times.time_zone().to_owned()),
        ("cron", times.cron.clone().unwrap_or_default()),
        ("crontab", times.crontab.clone().unwrap_or_default()),
        ("calendar", times.calendar().unwrap_or_default()),
        ("portable", times.portable().unwrap_or_default()),
        ("named", times.named().unwrap_or_default()),
    ];
    let fields = ["minute", "hour", "day", "month", "weekday"];
    let expression = times.portable().unwrap_or_default();
    values.extend(
        fields
            .into_iter()
            .zip(expression.split(' ').map(str::to_owned)),
    );
    values
}

/// The tool's timeout setting, which covers the run and its pings.
fn limit(tool: &str, max_run: Option<Duration>) -> Placeholder {
    let text = max_run
        .map(|run| (run + PING_TIME_MARGIN).as_secs())
        .map(|seconds| match tool {
            "systemd" => format!("\n# {LIMIT} for the pings.\nTimeoutStartSec={seconds}"),
            "kubernetes" => format!(
                "\n      # {LIMIT} for the pings and the image pull.\n      \
                 activeDeadlineSeconds: {seconds}"
            ),
            "celery" => format!(", soft_time_limit={seconds}"),
            _ => String::new(),
        });
    ("limit", text.unwrap_or_default())
}

fn fill(template: &str, placeholders: &[Placeholder]) -> String {
    placeholders
        .iter()
        .fold(template.to_owned(), |text, (key, value)| {
            text.replace(&format!("<<{key}>>"), value)
        })
}

/// An ASCII name for files, units and Kubernetes objects. Accents are stripped. If a letter is
/// dropped, a hash suffix keeps the name distinct.
fn file_name(name: &str) -> String {
    /// The length of the hash suffix.
    const DIGITS: usize = 6;
    let slug = super::slug(name);
    let decomposed = DecomposingNormalizerBorrowed::new_nfd().normalize(&slug);
    let letters = decomposed.chars().filter(|c| Class::of(*c) != Class::Mark);
    let ascii: String = letters
        .map(|c| if c.is_ascii() { c } else { ' ' })
        .collect();
    let cut = |text: &str, max: usize| {
        let cut: String = text.chars().take(max).collect();
        cut.trim_end_matches('-').to_owned()
    };
    if !ascii.contains(' ') {
        return cut(&ascii, NAME_MAX);
    }
    let prefix = match super::slug(&ascii) {
        none if none.is_empty() => "job".to_owned(),
        prefix => cut(&prefix, NAME_MAX - DIGITS - 1),
    };
    let digits = format!("{:016x}", h(slug.as_bytes()));
    format!("{prefix}-{}", &digits[..DIGITS])
}

#[cfg(test)]
mod tests;
