//! `monitor edit` with several names. One `Apply` changes all of the monitors or none.

use std::collections::HashSet;

use prost::Message;
use tonic::Code;
use vigilmon_common::monitor::draft::default_timeout;
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::monitor::bulk;
use vigilmon_proto::{convert, v1};

use super::{EditArgs, Names, find_all, show};
use crate::client::Client;
use crate::commands::unrouted::{self, Outcomes};
use crate::failure::{Failure, exit};
use crate::flags::{EmptyText, FlagErrors, ParsedFlags};
use crate::output::{self, Format};

/// The IDs of the flags that apply to several monitors.
const FLAGS: [&str; 4] = ["every", "down-after", "severity", "notify"];
/// How often an edit is attempted if other changes intervene.
const ATTEMPTS_MAX: usize = 8;

pub(super) async fn edit(args: &EditArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let mut rejected = args.flags.specified_except(&FLAGS);
    rejected.extend(args.rename.as_ref().map(|_| "--rename".to_owned()));
    if !rejected.is_empty() {
        return Err(Failure::usage(
            format!(
                "{} cannot be used with several monitors",
                rejected.join(", ")
            ),
            "specify one name, or use only --every, --down-after, --severity and --notify",
        ));
    }
    args.flags.require_change("monitor", false)?;
    let mut parsed = args
        .flags
        .read(v1::MonitorSpec::default(), EmptyText::Clears);
    std::mem::take(&mut parsed.errors).or(())?;
    let names = std::iter::once(&args.name).chain(&args.others);
    let names = Names {
        names: names.cloned().collect(),
    };
    for _ in 0..ATTEMPTS_MAX {
        // The monitors are read after the etag, so a concurrent edit is never overwritten.
        let etag = plan(Vec::new(), client).await?.etag;
        let (mut stored, mut seen) = (find_all(&names, client).await?, HashSet::new());
        stored.retain(|monitor| seen.insert(monitor.id.clone()));
        let mut errors = FlagErrors::default();
        let monitors: Vec<_> = stored
            .iter()
            .filter_map(|it| errors.record(edited(it, &parsed)))
            .collect();
        let monitors = errors.or(monitors)?;
        validate(&monitors, client).await?;
        let request = v1::ApplyRequest {
            project: client.project.clone(),
            configuration: Some(configuration(monitors)),
            etag,
            ..Default::default()
        };
        let request = request.encode_to_vec();
        let applied = match client.configuration().apply_encoded(request).await {
            Ok(response) => response.into_inner(),
            Err(status) if status.code() == Code::Aborted => continue,
            Err(status) => return Err(status.into()),
        };
        return report(args, &stored, &applied, client, format).await;
    }
    let message = "the configuration was changed concurrently; no monitor was changed";
    Err(Failure::new(exit::FAILED, message, "run the command again"))
}

/// The monitor's complete definition. Its masked secrets stand for the stored ones.
fn edited(
    stored: &v1::Monitor,
    parsed: &ParsedFlags<v1::MonitorSpec>,
) -> Result<v1::Monitor, Failure> {
    let mut spec = stored.spec.clone().unwrap_or_default();
    let (update, mask) = parsed.update_for(&spec).map_err(|mut failure| {
        for message in &mut failure.messages {
            *message = format!("{}: {message}", stored.name);
        }
        failure
    })?;
    let is_set = |path: &str| mask.iter().any(|it| it == path);
    if is_set("spec.interval") {
        // As in the edit of one monitor, a default timeout follows the interval.
        let interval = spec
            .interval
            .and_then(|it| std::time::Duration::try_from(it).ok());
        if spec.timeout == interval.map(default_timeout).map(convert::duration) {
            spec.timeout = None;
        }
        spec.interval = update.interval;
    }
    if is_set("spec.down_after") {
        // An unset delay would keep the stored one.
        spec.down_after = Some(update.down_after.unwrap_or_default());
    }
    if is_set("spec.severity") {
        spec.severity = update.severity;
    }
    if is_set("spec.notify") {
        spec.notify = update.notify;
    }
    Ok(v1::Monitor {
        name: stored.name.clone(),
        spec: Some(spec),
        ..Default::default()
    })
}

fn configuration(monitors: Vec<v1::Monitor>) -> v1::Configuration {
    v1::Configuration {
        monitors,
        ..Default::default()
    }
}

async fn plan(monitors: Vec<v1::Monitor>, client: &Client) -> Result<v1::PlanResponse, Failure> {
    let request = v1::PlanRequest {
        project: client.project.clone(),
        configuration: Some(configuration(monitors)),
        ..Default::default()
    };
    Ok(client.configuration().plan(request).await?.into_inner())
}

/// Reports all problems under their flags. The status of a failed `Apply` holds only a few.
async fn validate(monitors: &[v1::Monitor], client: &Client) -> Result<(), Failure> {
    let mut problems = Problems::none();
    for problem in plan(monitors.to_vec(), client).await?.problems {
        problems.add(problem.field, problem.message, problem.remedy);
    }
    let names: Vec<&str> = monitors.iter().map(|it| it.name.as_str()).collect();
    let mut errors = FlagErrors::default();
    for it in bulk::merge_problems(&problems, &names).as_slice() {
        let failure = match it.field.as_str() {
            // A stored timeout can only become invalid through the new interval.
            "timeout" => Failure::of_field(
                "every",
                &format!("the current timeout of {}", it.message),
                "use a longer interval, or first shorten the timeout of each affected monitor",
            ),
            field => Failure::of_field(field, &it.message, &it.remedy),
        };
        errors.record::<()>(Err(failure));
    }
    errors.or(()).map_err(|failure| Failure {
        hint: "no monitor was changed".to_owned(),
        ..failure
    })
}

async fn report(
    args: &EditArgs,
    stored: &[v1::Monitor],
    applied: &v1::ApplyResponse,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let (mut outcomes, mut notes) = (Outcomes::new(format), Vec::new());
    let spec = |monitor: &v1::Monitor| monitor.spec.clone().unwrap_or_default();
    for before in stored {
        let saved = client.monitor(&before.id).await?;
        let mut value = show::json(&saved);
        if let Some(all) = applied
            .unheard
            .as_ref()
            .filter(|it| it.names.contains(&saved.name))
        {
            value["unheard"] = unrouted::to_json(Some(all));
        }
        outcomes.add(&format!("saved {}", saved.name), value, None);
        let removed = args.flags.removed(&spec(before), &spec(&saved));
        notes.extend(removed.into_iter().map(|line| (line, before.name.as_str())));
    }
    let code = outcomes.finish();
    let risky = applied.steps.iter().filter(|step| !step.advice.is_empty());
    notes.extend(risky.map(|step| (format!("warning: {}", step.advice), step.name.as_str())));
    for (line, monitors) in bulk::group(notes, stored.len()) {
        output::note(&format!("{line}{monitors}"));
    }
    unrouted::warn("is", applied.unheard.as_ref());
    Ok(code)
}
