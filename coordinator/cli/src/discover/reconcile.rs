//! Makes the coordinator's monitors match the desired ones.
//!
//! It never uses `prune`, which would also remove the monitors of invalid objects and those in their
//! grace period.

use std::collections::BTreeSet;
use std::time::Duration;

use prost::Message;
use tonic::{Code, Status};
use vigilmon_common::project::quota::Resource;
use vigilmon_proto::v1;

use super::health::Heartbeat;
use super::mapping::{Definition, Desired, NAMESPACE_LABEL, Owner};
use super::selection::{Absences, Inventory, Selection, Stored, describe};
use crate::client::Client;
use crate::commands::current_project;
use crate::configuration::SOURCE_LABEL;
use crate::failure::{Failure, exit};
use crate::pages;

/// How often a pass starts over because the configuration changed. The next pass continues.
const ATTEMPTS_MAX: usize = 6;
/// A decoded monitor includes its state in every region, so larger pages raise the peak memory.
const PAGE_SIZE: i32 = 250;
/// The path under which a plan reports an exceeded quota.
const QUOTA_FIELD: &str = "configuration";

pub(super) struct Reconciler {
    pub(super) source: String,
    pub(super) heartbeats: bool,
    pub(super) dry_run: bool,
    pub(super) remove_after: Duration,
    pub(super) absences: Absences,
}

/// The effects of a pass, which a failed pass can also have.
#[derive(Default)]
pub(super) struct Report {
    pub(super) steps: Vec<v1::ConfigStep>,
    pub(super) unchanged: u32,
    pub(super) problems: BTreeSet<String>,
    pub(super) notes: Vec<String>,
    /// The monitors and heartbeats in their grace period.
    pub(super) absent: Vec<String>,
}

impl Reconciler {
    /// Returns what is stored afterwards. Nothing is removed unless `desired` is complete.
    pub(super) async fn run(
        &mut self,
        client: &Client,
        desired: &Desired,
        is_complete: bool,
        report: &mut Report,
    ) -> Result<Inventory, Failure> {
        for _ in 0..ATTEMPTS_MAX {
            // This etag precedes the inventory, so a monitor that has lost its labels since then is
            // not overwritten.
            let etag = plan(client, &[]).await?.etag;
            let stored = self.inventory(client).await?;
            let mut selection = Selection::new(desired, &stored, self.heartbeats);
            let (chosen, plan) = accepted(client, &mut selection).await?;
            selection.find_conflicts(&chosen);

            let undefined = selection.undefined();
            let undefined = if is_complete { &undefined[..] } else { &[] };
            let now = vigilmon_runtime::clock::tokio_now().into_std();
            let mut removals = self
                .absences
                .expired(undefined, &stored, self.remove_after, now);
            let absent = undefined.iter().map(|(name, _)| *name);
            let absent = absent.filter(|name| removals.binary_search(name).is_err());
            report.absent = absent.map(str::to_owned).collect();
            report.unchanged = plan.unchanged;
            report.notes = selection.notes();
            if self.dry_run {
                report.notes.extend(selection.account(&chosen));
            }
            report.problems = selection.problems;
            removals.extend(selection.replacing.keys());

            for &name in &removals {
                let one = &stored[name];
                if self.dry_run || settled(remove(client, one).await)?.is_some() {
                    let step = step(v1::ConfigAction::Delete, name, one.is_heartbeat());
                    report.steps.push(step);
                }
            }
            if self.dry_run {
                let create =
                    |it: &&Definition| step(v1::ConfigAction::Create, &it.name, it.is_heartbeat);
                report
                    .steps
                    .extend(selection.replacing.values().map(create));
                report.steps.extend(plan.steps);
                report.notes.extend(plan.notes);
                return Ok(Inventory::new());
            }
            if !removals.is_empty() {
                // The removals changed the etag, and may have freed names or quota.
                continue;
            }
            if plan.steps.is_empty() {
                report.notes.extend(plan.notes);
                return Ok(stored);
            }
            let request = request(client, &chosen, etag);
            if let Some(applied) = settled(client.configuration().apply_encoded(request).await)? {
                let applied = applied.into_inner();
                report.steps.extend(applied.steps);
                report.notes.extend(applied.notes);
                return self.inventory(client).await;
            }
        }
        let message = "the configuration keeps changing concurrently";
        let hint = "check that no other process uses the same --source";
        Err(Failure::new(exit::FAILED, message, hint))
    }

    /// Lists what this source manages. Only one page of complete messages is in memory at a time.
    async fn inventory(&self, client: &Client) -> Result<Inventory, Failure> {
        let labels = || [(SOURCE_LABEL.to_owned(), self.source.clone())].into();
        let monitors = pages::all(async |page_token| {
            let request = v1::ListMonitorsRequest {
                project: client.project.clone(),
                page_size: PAGE_SIZE,
                page_token,
                labels: labels(),
                fields: vec!["id,name,etag,spec.labels".to_owned()],
                ..Default::default()
            };
            let page = client.monitors().list_monitors(request).await?.into_inner();
            let stored = page.monitors.into_iter().filter_map(|one| {
                let stored = Stored {
                    id: one.id,
                    etag: one.etag,
                    owner: Owner::from_labels(one.spec?.labels)?,
                    heartbeat: None,
                };
                Some((one.name, stored))
            });
            Ok((stored.collect(), page.next_page_token))
        });
        let monitors = monitors.await?;
        let heartbeats = pages::all(async |page_token| {
            let request = v1::ListHeartbeatsRequest {
                project: client.project.clone(),
                page_size: PAGE_SIZE,
                page_token,
                labels: labels(),
                ..Default::default()
            };
            let page = client.heartbeats().list_heartbeats(request).await?;
            let page = page.into_inner();
            let stored = page.heartbeats.into_iter().filter_map(|one| {
                let stored = Stored {
                    heartbeat: Some(Box::new(Heartbeat::of(&one))),
                    id: one.id,
                    etag: one.etag,
                    owner: Owner::from_labels(one.spec?.labels)?,
                };
                Some((one.name, stored))
            });
            Ok((stored.collect(), page.next_page_token))
        });
        Ok(monitors.into_iter().chain(heartbeats.await?).collect())
    }
}

/// Plans until the coordinator accepts the selection. It ends, because each round excludes an object
/// or reduces the room.
async fn accepted<'a>(
    client: &Client,
    selection: &mut Selection<'a>,
) -> Result<(Vec<&'a Definition>, v1::PlanResponse), Failure> {
    loop {
        let chosen = selection.chosen();
        let plan = plan(client, &chosen).await?;
        if selection.exclude(&chosen, &plan) {
            continue;
        }
        let Some(problem) = plan.problems.first() else {
            return Ok((chosen, plan));
        };
        if problem.field != QUOTA_FIELD || selection.room == Some(0) {
            return Err(Failure::new(exit::FAILED, describe(problem), ""));
        }
        selection.room = Some(match selection.room {
            None => room(client).await?,
            // Someone else has used the room in the meantime.
            Some(_) => 0,
        });
        let problem = format!("some monitors were not created: {}", describe(problem));
        selection.problems.insert(problem);
    }
}

async fn plan(client: &Client, chosen: &[&Definition]) -> Result<v1::PlanResponse, Failure> {
    let request = request(client, chosen, String::new());
    let response = client.configuration().plan_encoded(request).await?;
    Ok(response.into_inner())
}

/// Encodes an `ApplyRequest`, which is also a `PlanRequest` if `etag` is empty.
fn request(client: &Client, chosen: &[&Definition], etag: String) -> Vec<u8> {
    #[derive(Message)]
    struct Request {
        #[prost(string, tag = "1")]
        project: String,
        #[prost(bytes = "vec", optional, tag = "2")]
        configuration: Option<Vec<u8>>,
        #[prost(string, tag = "4")]
        etag: String,
    }
    // Concatenating encoded messages concatenates their lists.
    let parts: Vec<&[u8]> = chosen.iter().map(|one| &*one.encoded).collect();
    let request = Request {
        project: client.project.clone(),
        configuration: Some(parts.concat()),
        etag,
    };
    request.encode_to_vec()
}

/// The number of monitors and heartbeats that the project can still create.
async fn room(client: &Client) -> Result<usize, Failure> {
    let mut usage = current_project(client).await?.usage.into_iter();
    let usage = usage.find(|it| it.resource == Resource::Monitors.as_str());
    Ok(usage.map_or(0, |it| it.limit().saturating_sub(it.used) as usize))
}

async fn remove(client: &Client, stored: &Stored) -> Result<(), Status> {
    let project = client.project.clone();
    let (r#ref, etag) = (stored.id.clone(), stored.etag.clone());
    // The object then returns with its history if this source defines it again.
    let prune_labels = [SOURCE_LABEL, NAMESPACE_LABEL].map(str::to_owned).into();
    if stored.is_heartbeat() {
        let request = v1::DeleteHeartbeatRequest {
            project,
            r#ref,
            etag,
            prune_labels,
        };
        client.heartbeats().delete_heartbeat(request).await?;
    } else {
        let request = v1::DeleteMonitorRequest {
            project,
            r#ref,
            etag,
            prune_labels,
        };
        client.monitors().delete_monitor(request).await?;
    }
    Ok(())
}

/// `None` if a concurrent change prevented the call.
fn settled<T>(result: Result<T, Status>) -> Result<Option<T>, Failure> {
    match result {
        Err(status) if matches!(status.code(), Code::Aborted | Code::NotFound) => Ok(None),
        result => Ok(Some(result?)),
    }
}

fn step(action: v1::ConfigAction, name: &str, is_heartbeat: bool) -> v1::ConfigStep {
    v1::ConfigStep {
        action: action.into(),
        object: if is_heartbeat { "heartbeat" } else { "monitor" }.to_owned(),
        name: name.to_owned(),
        ..Default::default()
    }
}
