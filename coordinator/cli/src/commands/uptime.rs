//! `vigilmon uptime`: reports the uptime of monitors and heartbeats.

use clap::Args;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Map, Value, json};
use vigilmon_common::time::Time;
use vigilmon_common::uptime::report::Month;
use vigilmon_common::zones;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::convert::uptime::{uptime_to_json, uptimes_to_csv};
use vigilmon_proto::v1;

use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::moment::Moment;
use crate::output::{self, Format, Output};
use crate::{flags, format, local_zone, pages};

/// Report the uptime of monitors and heartbeats
///
/// Downtime is the duration of global incidents. Maintenance windows and time that was not observed
/// count as neither up nor down. Dates are in UTC unless they include an offset or you specify --tz.
/// A date without a time means midnight.
#[derive(Args, Debug)]
#[command(after_help = "Examples:\n  \
    vigilmon uptime\n  \
    vigilmon uptime api shop --since 7d\n  \
    vigilmon uptime --since '2026-11-01 08:00' --tz Europe/Berlin\n  \
    vigilmon uptime --month 2026-11 --label customer=acme -o csv")]
pub(crate) struct UptimeArgs {
    /// Monitors and heartbeats to report on [default: all]
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Filter by label. Repeat to require several labels
    #[arg(long, value_name = "K=V")]
    label: Vec<String>,
    /// Start of the period: a date, such as 2026-11-01 or '2026-11-01 08:00', or a duration before
    /// now, such as 7d [default: 30 days before --until]
    #[arg(long, value_name = "DATE", value_parser = Moment::parse)]
    since: Option<Moment>,
    /// End of the period, in the same format as --since [default: now]
    #[arg(long, value_name = "DATE", value_parser = Moment::parse)]
    until: Option<Moment>,
    /// Report on a calendar month, such as 2026-11, instead of --since and --until
    #[arg(long, value_name = "YYYY-MM", conflicts_with_all = ["since", "until"])]
    month: Option<Month>,
    /// Time zone of the table and of dates without an offset: an IANA name, such as Europe/Berlin,
    /// or `local` [default: UTC for dates, otherwise local]
    #[arg(long, value_name = "ZONE")]
    tz: Option<String>,
}

fn time_zone(name: Option<&str>) -> Result<TimeZone, Failure> {
    match name.map(str::trim) {
        None => Ok(TimeZone::UTC),
        Some(local_zone::LOCAL) => local_zone::get(),
        Some(name) => zones::get(name).ok_or_else(|| {
            let message = format!("--tz: `{name}` is not a valid IANA time zone");
            Failure::usage(
                message,
                "use a name such as Europe/Berlin or UTC, or `local`",
            )
        }),
    }
}

/// Returns the exit code.
pub(crate) async fn run(args: &UptimeArgs, client: &Client, output: Output) -> Result<u8, Failure> {
    let zone = time_zone(args.tz.as_deref())?;
    let period = match args.month {
        Some(month) => [month, month.next()].map(|it| Some(Moment::Civil(it.days().0.into()))),
        None => [args.since, args.until],
    };
    let [since, until] = period.map(|moment| Some(moment?.time(&zone)));
    let base_request = v1::GetUptimeRequest {
        project: client.project.clone(),
        refs: args.names.clone(),
        since: since.map(timestamp),
        until: until.map(timestamp),
        page_size: pages::LARGEST,
        page_token: String::new(),
        labels: flags::labels(&args.label)?,
    };
    if !base_request.labels.is_empty() {
        require_label_filter(client).await?;
    }
    let all = pages::all(async |page_token| {
        let request = v1::GetUptimeRequest {
            page_token,
            ..base_request.clone()
        };
        let page = client.results().get_uptime(request).await?.into_inner();
        Ok((page.uptimes, page.next_page_token))
    })
    .await
    .map_err(|failure| in_zone(failure, [since, until], &zone))?;
    let lacks_offset = |moment: Option<Moment>| matches!(moment, Some(Moment::Civil(_)));
    let assumes_utc = args.tz.is_none() && period.into_iter().any(lacks_offset);
    match output.format() {
        None => output::bytes(uptimes_to_csv(&all).as_bytes()),
        Some(Format::Table) if all.is_empty() && !args.label.is_empty() => {
            let labels = args.label.join(",");
            output::note(&format!("no monitor or heartbeat matches {labels}"));
        }
        // The table uses the same zone as the dates in the arguments.
        Some(Format::Table) if args.tz.is_some() || assumes_utc => {
            let zone_name = local_zone::name_of(&zone).unwrap_or(local_zone::LOCAL);
            print_table(&all, &zone, zone_name);
        }
        Some(Format::Table) => print_table(&all, local_zone::for_display(), local_zone::label()),
        Some(format) => output::array(format, all.iter().map(uptime_to_json)),
    }
    if output == Output::Table && assumes_utc && local_zone::differs_from_utc() {
        output::note(
            "hint: dates without an offset are in UTC; add `--tz local` to use local time",
        );
    }
    Ok(exit::DONE)
}

/// An older coordinator ignores the filter, and would put other customers' monitors in the report.
/// It is recognized by returning a match for an empty label key, which nothing can have.
async fn require_label_filter(client: &Client) -> Result<(), Failure> {
    let request = v1::GetUptimeRequest {
        project: client.project.clone(),
        labels: [(String::new(), String::new())].into(),
        page_size: 1,
        ..Default::default()
    };
    let page = client.results().get_uptime(request).await?.into_inner();
    if page.uptimes.is_empty() {
        return Ok(());
    }
    Err(Failure::new(
        exit::FAILED,
        "--label: the coordinator is too old to filter uptime by label",
        "upgrade the coordinator, or specify names instead",
    ))
}

/// Converts the requested times, which the coordinator's errors quote in UTC, to `zone`.
fn in_zone(mut failure: Failure, times: [Option<Time>; 2], zone: &TimeZone) -> Failure {
    for time in times.into_iter().flatten() {
        let Ok(at) = time.to_rfc3339().parse::<Timestamp>() else {
            continue;
        };
        let local = at
            .to_zoned_datetime(zone.clone())
            .strftime("%Y-%m-%d %H:%M:%S %Z")
            .to_string();
        for message in &mut failure.messages {
            *message = message.replace(&time.to_string(), &local);
        }
    }
    failure
}

/// The maintenance column is omitted if it would be empty, which leaves more room for names.
fn print_table(all: &[v1::Uptime], zone: &TimeZone, zone_name: &str) {
    let since = format!("SINCE ({zone_name})");
    let head = ["NAME…", "UPTIME", "DOWNTIME", "OUTAGES", "OBSERVED", &since];
    let length = |uptime: &v1::Uptime| maintenance(uptime.maintenance.as_ref());
    if all.iter().all(|uptime| length(uptime).is_none()) {
        return output::table(head, all.iter().map(|uptime| row(uptime, zone)).collect());
    }
    let rows = all.iter().map(|uptime| {
        let length = length(uptime).unwrap_or_else(|| "-".to_owned());
        with_maintenance(row(uptime, zone), length)
    });
    output::table(with_maintenance(head, "MAINTENANCE"), rows.collect());
}

fn with_maintenance<T>(cells: [T; 6], maintenance: T) -> [T; 7] {
    let [name, uptime, down, outages, observed, since] = cells;
    [name, uptime, down, outages, maintenance, observed, since]
}

/// The time in maintenance windows, unless there is none.
fn maintenance(length: Option<&prost_types::Duration>) -> Option<String> {
    let length = format::span(length).filter(|length| !length.is_zero());
    length.map(format::elapsed_text)
}

fn row(uptime: &v1::Uptime, zone: &TimeZone) -> [String; 6] {
    let down = format::span(uptime.down.as_ref()).unwrap_or_default();
    [
        uptime.name.clone(),
        percent(uptime.uptime_percent),
        match uptime.uptime_percent {
            Some(_) if down.is_zero() => "0s".to_owned(),
            Some(_) => format::elapsed_text(down),
            None => "-".to_owned(),
        },
        uptime.outages.to_string(),
        percent(uptime.coverage_percent),
        // The period is empty if it ends before the monitor was added.
        if uptime.since == uptime.until {
            "-".to_owned()
        } else {
            let since = Timestamp::from_second(uptime.since.unwrap_or_default().seconds);
            let since = zone.to_datetime(since.unwrap_or_default());
            since.strftime("%Y-%m-%d %H:%M").to_string()
        },
    ]
}

/// Formats a percentage, such as `99.95%`.
pub(super) fn percent(share: Option<f64>) -> String {
    match share {
        None => "-".to_owned(),
        Some(share) if share >= 100.0 => "100%".to_owned(),
        Some(share) => format!("{share:.2}%"),
    }
}

/// The uptime of each recent period, for the JSON output of `show`.
pub(super) fn recent_json(recent: &[v1::RecentUptime]) -> Value {
    let spans = recent.iter();
    let spans = spans.map(|one| (one.span.clone(), json!(one.uptime_percent)));
    Value::Object(spans.collect::<Map<_, _>>())
}

/// The recent uptime as text, such as `24h 100%, 7d 99.95%`. Includes the coverage if it is
/// partial.
pub(super) fn recent_lines(recent: &[v1::RecentUptime]) -> Vec<String> {
    if recent.is_empty() {
        return Vec::new();
    }
    let describe = |one: &v1::RecentUptime| {
        let (span, uptime) = (&one.span, percent(one.uptime_percent));
        let partial = one.coverage_percent.filter(|share| *share < 100.0);
        let observed = one.uptime_percent.and(partial);
        let observed = observed.map(|share| format!("{} observed", percent(Some(share))));
        let excluded = maintenance(one.maintenance.as_ref()).map(|it| format!("{it} maintenance"));
        let notes: Vec<String> = observed.into_iter().chain(excluded).collect();
        let figure = one.uptime_percent.map_or("not observed", |_| &uptime);
        match notes.is_empty() {
            true => format!("{span} {figure}"),
            false => format!("{span} {figure} ({})", notes.join(", ")),
        }
    };
    format::filled("Uptime", recent.iter().map(describe), ", ")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_period_before_the_monitor_was_added_has_no_start() {
        let since = |length: Duration| {
            let [.., since] = row(
                &v1::Uptime {
                    since: Some(timestamp(Time::EPOCH + Duration::from_hours(1))),
                    until: Some(timestamp(Time::EPOCH + Duration::from_hours(1) + length)),
                    ..v1::Uptime::default()
                },
                &TimeZone::UTC,
            );
            since
        };
        assert_eq!(since(Duration::ZERO), "-");
        assert_eq!(since(Duration::from_secs(1)), "1970-01-01 01:00");
    }

    #[test]
    fn coverage_is_shown_only_if_partial() {
        let recent = |span: &str, uptime_percent, coverage_percent| v1::RecentUptime {
            span: span.to_owned(),
            uptime_percent,
            coverage_percent,
            maintenance: None,
        };
        let all = [
            recent("24h", Some(100.0), Some(100.0)),
            recent("7d", Some(99.9), Some(12.5)),
            recent("30d", None, Some(0.0)),
        ];
        let expected = "  Uptime        24h 100%, 7d 99.90% (12.50% observed), 30d not observed";
        assert_eq!(recent_lines(&all), [expected]);
        assert_eq!(
            recent_json(&all),
            json!({ "24h": 100.0, "7d": 99.9, "30d": null })
        );
    }
}
