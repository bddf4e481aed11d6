//! `vigilmon changes` and `undo`: list and revert changes to the configuration.

use std::collections::BTreeSet;

use clap::Args;
use serde_json::{Value, json};
use vigilmon_common::change_id::ChangeId;
use vigilmon_common::plural::pluralize;
use vigilmon_common::text::excerpt;
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;

use super::configuration::{print_response, step_json, step_line};
use crate::client::Client;
use crate::failure::{Failure, exit};
use crate::moment::Moment;
use crate::output::{self, Format};
use crate::{format, pages};

/// How many changes are shown without `--since`.
const DEFAULT_LIMIT: usize = 50;
/// The maximum number of changes with `--since`.
const MAX: usize = 10_000;
const LIST_HINT: &str = "run `vigilmon changes` to list the IDs";

/// Show the recent changes to the configuration, newest first
#[derive(Args, Debug)]
#[command(after_help = "Examples:\n  \
    vigilmon changes\n  \
    vigilmon changes api --since 7d")]
pub(crate) struct ChangesArgs {
    /// Show only the changes to the objects with this ID or name, then or now
    object: Option<String>,
    /// Show all changes from this period, such as 24h, or since this date and time (in UTC unless it
    /// includes an offset) [default: the last 50 changes]
    #[arg(long, value_name = "TIME", value_parser = Moment::parse)]
    since: Option<Moment>,
}

/// Revert changes, and restore the objects that they removed
#[derive(Args, Debug)]
#[command(after_help = "Examples:\n  \
    vigilmon undo mxk3f9qa --dry-run\n  \
    vigilmon undo mxk3f9qa")]
pub(crate) struct UndoArgs {
    /// IDs from `vigilmon changes`. They are undone one at a time, newest first
    #[arg(value_name = "CHANGE", required = true)]
    changes: Vec<String>,
    /// Print the effect of undoing each change on its own, without applying it
    #[arg(long)]
    dry_run: bool,
    /// Also overwrite the objects that have been edited since
    #[arg(long)]
    force: bool,
}

/// Runs `changes` and returns the exit code.
pub(crate) async fn list(
    args: &ChangesArgs,
    client: &Client,
    format: Format,
) -> Result<u8, Failure> {
    let limit = args.since.map_or(DEFAULT_LIMIT, |_| MAX);
    let since = args.since.map(|since| timestamp(since.assume_utc(format)));
    let part = pages::up_to(limit, String::new(), async |limit, page_token| {
        let request = v1::ListChangesRequest {
            project: client.project.clone(),
            object: args.object.clone().unwrap_or_default(),
            since,
            page_size: pages::size(limit),
            page_token,
        };
        let page = client
            .configuration()
            .list_changes(request)
            .await?
            .into_inner();
        Ok((page.changes, page.next_page_token))
    })
    .await?;
    match format {
        Format::Json | Format::Yaml => output::array(format, part.items.iter().map(to_json)),
        Format::Table if part.items.is_empty() => output::note("no recorded changes match"),
        Format::Table => output::lines(
            &part
                .items
                .iter()
                .map(lines)
                .collect::<Vec<_>>()
                .join(&String::new()),
        ),
    }
    if part.has_more() {
        let hint = args.since.map_or(
            "use --since 7d to show the last week",
            |_| "specify an object or a shorter period",
        );
        output::note(&format!("showing only the newest {limit} changes; {hint}"));
    }
    Ok(exit::DONE)
}

fn lines(change: &v1::RecordedChange) -> Vec<String> {
    let heading = format!(
        "{}  {}  {}",
        change.id,
        format::zoned_text(change.time.as_ref()),
        change.actor
    );
    let mut lines = vec![heading.trim_end().to_owned()];
    lines.extend(
        change
            .steps
            .iter()
            .map(|step| format!("  {}", step_line(step))),
    );
    let unlisted = (change.step_count as usize).saturating_sub(change.steps.len());
    if unlisted > 0 {
        lines.push(format!("  and {}", pluralize(unlisted, "more object")));
    }
    lines
}

fn to_json(change: &v1::RecordedChange) -> Value {
    json!({
        "id": change.id,
        "at": format::time_json(change.time.as_ref()),
        "actor": format::text(&change.actor),
        "step_count": change.step_count,
        "steps": change.steps.iter().map(step_json).collect::<Value>(),
    })
}

/// Runs `undo` and returns the exit code. It prints one report, which an error does not suppress.
pub(crate) async fn undo(args: &UndoArgs, client: &Client, format: Format) -> Result<u8, Failure> {
    let parse = |text: &String| {
        let message = || format!("`{}` is not the ID of a change", excerpt(text));
        ChangeId::parse(text).ok_or_else(|| Failure::new(exit::NOT_FOUND, message(), LIST_HINT))
    };
    let mut ids: BTreeSet<ChangeId> = args.changes.iter().map(parse).collect::<Result<_, _>>()?;
    let (mut all, mut result) = (None::<v1::ApplyResponse>, Ok(exit::DONE));
    while let Some(id) = ids.pop_last() {
        let request = v1::UndoRequest {
            project: client.project.clone(),
            id: id.to_string(),
            dry_run: args.dry_run,
            force: args.force,
        };
        match client
            .configuration()
            .undo(request)
            .await
            .map(tonic::Response::into_inner)
        {
            Ok(one) => {
                let all = all.get_or_insert_default();
                all.steps.extend(one.steps);
                all.notes.extend(one.notes);
                all.unchanged += one.unchanged;
                all.unheard = one.unheard.or(all.unheard.take());
            }
            Err(status) => {
                let mut failure = Failure::from(status);
                if failure.code == exit::NOT_FOUND {
                    LIST_HINT.clone_into(&mut failure.hint);
                }
                result = Err(failure);
                break;
            }
        }
    }
    if let Some(all) = all {
        print_response(&all, !args.dry_run, format);
    }
    if !ids.is_empty() {
        let skipped = Vec::from_iter(ids.iter().map(ChangeId::to_string));
        output::note(&format!(
            "note: skipped after the error: {}",
            skipped.join(" ")
        ));
    }
    result
}

/// Follows the output of a removal.
pub(super) fn hint_undo() {
    output::note("hint: to undo this, find its ID with `vigilmon changes`");
}
