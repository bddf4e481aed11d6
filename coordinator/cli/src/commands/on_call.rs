//! `vigilmon on-call`: shows the shifts of rotations and overrides them. Rotations themselves are
//! channels.

use std::time::Duration;

use clap::{ArgGroup, Args, Subcommand};
use serde_json::json;
use tonic::Status;
use vigilmon_common::duration;
use vigilmon_common::rotation::PERIOD_MAX;
use vigilmon_proto::{convert, v1};

use super::channel::rotation::{self, ShiftZone, names};
use super::{channel, done, member};
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::flags::non_empty;
use crate::format;
use crate::output::{self, Format};

#[derive(Debug, Subcommand)]
pub(crate) enum OnCallCommand {
    /// List the rotations and who is on call now
    List,
    /// Show the shifts and overrides of a rotation
    Show(ShowArgs),
    /// Put other channels on call for a period
    #[command(after_help = "Examples:\n  \
        vigilmon on-call override primary --to phone-b --for 8h\n  \
        vigilmon on-call override primary --remove 1")]
    Override(OverrideArgs),
}

#[derive(Args, Debug)]
pub(crate) struct ShowArgs {
    /// Rotation name or ID
    name: String,
    /// Start, as YYYY-MM-DD HH:MM in the rotation's time zone [default: now]
    #[arg(long, value_name = "TIME", value_parser = non_empty)]
    at: Option<String>,
    /// Duration, at most 366d [default: 28d]
    #[arg(long = "for", value_name = "DURATION", value_parser = duration::parse)]
    span: Option<Duration>,
}

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("end").args(["span", "until"])))]
pub(crate) struct OverrideArgs {
    /// Rotation name or ID
    name: String,
    /// Channels to put on call
    #[arg(long, value_name = "A+B", value_delimiter = ',', value_parser = non_empty)]
    #[arg(required_unless_present = "remove", requires = "end")]
    to: Vec<String>,
    /// Start, as YYYY-MM-DD HH:MM in the rotation's time zone [default: now]
    #[arg(long, value_name = "TIME", value_parser = non_empty)]
    at: Option<String>,
    /// Duration
    #[arg(long = "for", value_name = "DURATION", value_parser = duration::parse)]
    span: Option<Duration>,
    /// End, in the same format as --at
    #[arg(long, value_name = "TIME", value_parser = non_empty)]
    until: Option<String>,
    /// Remove the override with this ID
    #[arg(long, value_name = "ID", conflicts_with_all = ["to", "at", "span", "until"])]
    remove: Option<u64>,
}

/// Runs the command and returns the exit code.
pub(crate) async fn run(
    command: &OnCallCommand,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    match command {
        OnCallCommand::List => list(client, format).await,
        OnCallCommand::Show(args) => show(args, client, format).await,
        OnCallCommand::Override(args) => match args.remove {
            Some(id) => remove_override(&args.name, id, client, format).await,
            None => add_override(args, client, format).await,
        },
    }
}

async fn list(client: &Client, format: Format) -> Result<u8, Failure> {
    let channels = channel::all(client).await?;
    let rotations: Vec<_> = channels
        .iter()
        .filter_map(|it| Some((it, it.on_call.as_ref()?)))
        .collect();
    if rotations.is_empty() {
        rotation::require_support(client).await?;
    }
    if format != Format::Table {
        let items = rotations.iter().map(|(channel, on_call)| {
            let mut value = rotation::on_call_json(on_call);
            value["name"] = json!(channel.name);
            value
        });
        output::array(format, items);
        return Ok(exit::DONE);
    }
    let rows = rotations.iter().map(|(channel, on_call)| {
        [
            channel.name.clone(),
            names(&on_call.channels),
            ShiftZone::named(&channel.time_zone).zoned_text(on_call.end_time.as_ref()),
            id_text(on_call.override_id),
        ]
    });
    output::wrapped_table(["NAME…", "ON CALL…", "UNTIL", "OVERRIDE"], rows.collect());
    if rotations.is_empty() {
        output::note("hint: add a rotation with `vigilmon channel add NAME --rotation A,B`");
    }
    Ok(exit::DONE)
}

async fn show(args: &ShowArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let request = v1::ListShiftsRequest {
        project: client.project.clone(),
        r#ref: args.name.clone(),
        at: args.at.clone().unwrap_or_default(),
        duration: args.span.map(convert::duration),
        ..Default::default()
    };
    let response = client.channels().list_shifts(request).await;
    let mut schedule = response.map_err(failure)?.into_inner();
    let start = schedule.shifts.first();
    let start = start.and_then(|it| format::time(it.start_time.as_ref()));
    if args.at.is_some() && start.is_some_and(|it| it < format::now()) {
        output::note(
            "note: this is not a record of who was on call; past shifts are computed from the \
             current members, and can lack expired overrides",
        );
    }
    if format != Format::Table {
        let items = schedule.shifts.iter().map(|shift| {
            json!({
                "starts_at": format::time_json(shift.start_time.as_ref()),
                "ends_at": format::time_json(shift.end_time.as_ref()),
                "channels": shift.channels,
                "override": shift.override_id,
            })
        });
        output::array(format, items);
        return Ok(exit::DONE);
    }
    let request = v1::ListOverridesRequest {
        project: client.project.clone(),
        r#ref: args.name.clone(),
    };
    let response = client.channels().list_overrides(request).await;
    let mut overrides = response.map_err(failure)?.into_inner().overrides;
    overrides.sort_by_key(|it| (it.start_time.map(|at| (at.seconds, at.nanos)), it.id));
    if let Some(last) = schedule.shifts.last_mut() {
        last.end_time = unclipped_end(&args.name, last, client).await;
    }
    let zone = ShiftZone::named(&schedule.time_zone);
    let rows = schedule.shifts.iter().map(|shift| {
        let until = shift.end_time.as_ref().map(|end| zone.text(Some(end)));
        [
            zone.text(shift.start_time.as_ref()),
            until.unwrap_or_else(|| "(continues)".to_owned()),
            names(&shift.channels),
            id_text(shift.override_id),
        ]
    });
    output::lines(&[format!("Shifts ({})", zone.name())]);
    output::wrapped_table(["FROM", "UNTIL", "ON CALL…", "OVERRIDE"], rows.collect());
    // The shifts omit an override that is outside the period or covered by a newer one.
    if !overrides.is_empty() {
        let rows = overrides.iter().map(|it| {
            [
                zone.text(it.start_time.as_ref()),
                zone.text(it.end_time.as_ref()),
                names(&it.to),
                it.id.to_string(),
            ]
        });
        output::lines(&["", "Overrides"]);
        output::wrapped_table(["FROM", "UNTIL", "ON CALL…", "ID"], rows.collect());
    }
    Ok(exit::DONE)
}

/// The real end of a shift that was clipped to the queried period. `None` if it is more than
/// [`PERIOD_MAX`] later, or cannot be queried.
async fn unclipped_end(
    name: &str,
    shift: &v1::Shift,
    client: &Client,
) -> Option<prost_types::Timestamp> {
    let request = v1::ListShiftsRequest {
        project: client.project.clone(),
        r#ref: name.to_owned(),
        start_time: shift.end_time,
        duration: Some(convert::duration(PERIOD_MAX)),
        ..Default::default()
    };
    let response = client.channels().list_shifts(request).await.ok()?;
    let following = response.into_inner().shifts;
    let next = following
        .iter()
        .find(|it| it.channels != shift.channels || it.override_id != shift.override_id)?;
    next.start_time
}

async fn add_override(args: &OverrideArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    // Read first, so that the command cannot fail after it has saved the override.
    let channel = channel::get(client, &args.name).await?;
    let request = v1::CreateOverrideRequest {
        project: client.project.clone(),
        r#ref: args.name.clone(),
        to: args.to.clone(),
        at: args.at.clone().unwrap_or_default(),
        duration: args.span.map(convert::duration),
        until: args.until.clone().unwrap_or_default(),
        ..Default::default()
    };
    let response = client.channels().create_override(request).await;
    let created = response.map_err(failure)?.into_inner();
    let zone = ShiftZone::named(&channel.time_zone);
    let text = format!(
        "added override {} to {}: {} from {} until {}",
        created.id,
        channel.name,
        names(&created.to),
        zone.zoned_text(created.start_time.as_ref()),
        zone.zoned_text(created.end_time.as_ref()),
    );
    let code = done(format, &text, &json!({ "id": created.id }));
    member::warn(&created.warnings);
    Ok(code)
}

async fn remove_override(
    name: &str,
    id: u64,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let request = v1::DeleteOverrideRequest {
        project: client.project.clone(),
        r#ref: name.to_owned(),
        id,
    };
    let response = client.channels().delete_override(request).await;
    response.map_err(failure)?;
    let text = format!("removed override {id} from {name}");
    Ok(done(format, &text, &json!({ "id": id, "removed": true })))
}

fn id_text(id: Option<u64>) -> String {
    id.map_or_else(|| "-".to_owned(), |id| id.to_string())
}

fn failure(status: Status) -> Failure {
    Failure::from(status)
        .rename_field("duration", "--for")
        .rename_field("ref", "rotation")
}
