//! The configuration as a whole: planned on a copy of what exists, applied by the engine.
//!
//! Drafts and secrets are read here, as for single objects: a secret that equals the stored one
//! is no change. Only an admin's export with `show_secrets` returns secrets.

use std::collections::BTreeMap;

use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use tonic::{Request, Response, Status, async_trait};
use vigilmon_common::fleet::coverage::quorum_warning;
use vigilmon_common::monitor::MovedSecrets;
use vigilmon_common::name::Name;
use vigilmon_common::notify::zone::Zone;
use vigilmon_common::plural::counted;
use vigilmon_common::problem::Problems;
use vigilmon_common::references::Edit;
use vigilmon_proto::convert::monitor::draft_over;
use vigilmon_proto::convert::route::{self, unheard_to_wire};
use vigilmon_proto::convert::spec::moved_secrets;
use vigilmon_proto::convert::{heartbeat, silence, status_page};
use vigilmon_proto::v1;
use vigilmon_proto::v1::config_service_server::ConfigService;

use self::format::ChangeList;
use super::auth::Caller;
use super::monitor::add_warning;
use super::{Api, error};
use crate::engine::{
    CommandError, Configuration, Object, Plan, Wanted, WantedChannel, WantedRegion,
};
use crate::token;

mod export;
mod format;
mod regions;

/// Most problems that one answer lists.
const PROBLEMS_MAX: usize = 10_000;

#[async_trait]
impl ConfigService for Api {
    async fn plan(
        &self,
        request: Request<v1::PlanRequest>,
    ) -> Result<Response<v1::PlanResponse>, Status> {
        let caller = Caller::editor(&request)?;
        let is_admin = Caller::admin(&request).is_ok();
        let request = request.into_inner();
        caller.project(&request.project)?;
        let planned = self
            .planned(request.configuration, request.prune, is_admin)
            .await?;
        let mut answer = v1::PlanResponse {
            etag: planned.on.etag.clone(),
            ..v1::PlanResponse::default()
        };
        match planned.plan {
            Ok(plan) => {
                answer.unchanged = count(plan.unchanged);
                answer.steps = self.plan_steps(&planned.on, &plan);
                answer.unheard = planned.unheard;
                answer.notes = [plan.notes, plan.references.notes].concat();
                add_warnings(&mut answer.steps, &planned.moved);
            }
            Err(problems) => answer.problems = problems_to_wire(&problems),
        }
        Ok(Response::new(answer))
    }

    async fn apply(
        &self,
        request: Request<v1::ApplyRequest>,
    ) -> Result<Response<v1::ApplyResponse>, Status> {
        let caller = Caller::editor(&request)?;
        let admin = Caller::admin(&request);
        let request = request.into_inner();
        caller.project(&request.project)?;
        let planned = self
            .planned(request.configuration, request.prune, admin.is_ok())
            .await?;
        if !request.etag.is_empty() && request.etag != planned.on.etag {
            return Err(error::status(CommandError::Conflict {
                object: Object::Configuration,
                reference: caller.project(&request.project)?.to_owned(),
            }));
        }
        let plan = planned.plan.map_err(|problems| error::invalid(&problems))?;
        if !plan.regions.is_empty() {
            // As with the calls that keep regions; those that stay as they are ask for nothing.
            admin?;
        }
        let mut answer = v1::ApplyResponse {
            unchanged: count(plan.unchanged),
            steps: self.plan_steps(&planned.on, &plan),
            secrets: planned.made,
            notes: [plan.notes.as_slice(), &plan.references.notes].concat(),
            unheard: planned.unheard,
        };
        add_warnings(&mut answer.steps, &planned.moved);
        let applied = self.engine.apply(caller.actor(), plan).await;
        applied.map_err(error::status)?;
        Ok(Response::new(answer))
    }

    async fn reassign_region(
        &self,
        request: Request<v1::ReassignRegionRequest>,
    ) -> Result<Response<v1::ReassignRegionResponse>, Status> {
        let caller = Caller::editor(&request)?;
        let request = request.into_inner();
        caller.project(&request.project)?;
        self.change_region(caller.actor(), request)
            .await
            .map(Response::new)
    }

    async fn preview_removal(
        &self,
        request: Request<v1::PreviewRemovalRequest>,
    ) -> Result<Response<v1::PreviewRemovalResponse>, Status> {
        let caller = Caller::reader(&request)?;
        let request = request.into_inner();
        caller.project(&request.project)?;
        let open = self.engine.incidents(true);
        let mut warnings = Vec::new();
        let directory = self.engine.directory().read();
        let edit = match (
            directory.find_watched(&request.id),
            directory.channel(&request.id),
        ) {
            (Some(watched), _) => Edit::Remove([watched].into()),
            (None, Some(channel)) => {
                warnings.extend(channel.removal_warning(open.iter().map(|incident| &**incident)));
                Edit::RemoveChannel(channel.id)
            }
            (None, None) => return Err(error::not_found(Object::Monitor, &request.id)),
        };
        let notes = directory.follow(&edit, self.engine.clock().now()).notes;
        Ok(Response::new(v1::PreviewRemovalResponse {
            notes,
            warnings,
        }))
    }

    type ExportStream = BoxStream<'static, Result<v1::Configuration, Status>>;

    async fn export(
        &self,
        request: Request<v1::ExportRequest>,
    ) -> Result<Response<Self::ExportStream>, Status> {
        let caller = Caller::reader(&request)?;
        let show_secrets = request.get_ref().show_secrets;
        if show_secrets {
            Caller::admin(&request)?;
        }
        let request = request.into_inner();
        let project = caller.project(&request.project)?;
        if show_secrets {
            let audited = self.engine.audit_secret_export(caller.actor()).await;
            audited.map_err(error::status)?;
        }
        let export = export::Export {
            on: &self.engine.configuration(),
            project,
            now: self.engine.clock().now(),
            key: show_secrets.then_some(&self.channels.key),
        };
        let parts = export.parts()?;
        Ok(Response::new(stream::iter(parts).map(Ok).boxed()))
    }
}

/// A plan, and what is needed to tell of it.
struct Planned {
    on: Configuration,
    plan: Result<Plan, Problems>,
    made: Vec<v1::MadeSecret>,
    /// What nobody hears of any more once it is carried out.
    unheard: Option<v1::Unheard>,
    /// The monitors whose stored secrets an admin sends to a new destination.
    moved: BTreeMap<Name, MovedSecrets>,
}

/// Adds a warning to the step of each monitor in `moved`.
fn add_warnings(steps: &mut [v1::ConfigStep], moved: &BTreeMap<Name, MovedSecrets>) {
    for step in steps
        .iter_mut()
        .filter(|step| step.object == Object::Monitor.as_str())
    {
        if let Some(moved) = Name::parse(&step.name)
            .ok()
            .and_then(|name| moved.get(&name))
        {
            add_warning(&mut step.advice, &moved.warning());
        }
    }
}

impl Api {
    fn plan_steps(&self, on: &Configuration, plan: &Plan) -> Vec<v1::ConfigStep> {
        let mut steps = ChangeList::of(on, plan).steps(plan, &self.engine.incidents(true));
        let now = self.engine.clock().now();
        let with_agents = self.engine.directory().read().regions_with_agents(now);
        let saved = plan.monitors.iter().map(|save| &save.now);
        let warnings: BTreeMap<&str, String> = saved
            .filter(|monitor| !monitor.paused)
            .filter_map(|m| Some((m.spec.name.as_str(), quorum_warning(&m.spec, &with_agents)?)))
            .collect();
        for step in &mut steps {
            if step.object == Object::Monitor.as_str()
                && let Some(warning) = warnings.get(step.name.as_str())
            {
                add_warning(&mut step.advice, warning);
            }
        }
        steps
    }

    /// Thousands of drafts take a while: they are checked apart from the tasks.
    async fn planned(
        &self,
        wire: Option<v1::Configuration>,
        prune: Option<v1::Prune>,
        is_admin: bool,
    ) -> Result<Planned, Status> {
        let wire = wire.ok_or_else(|| error::absent("configuration"))?;
        let api = self.clone();
        let work = tokio::task::spawn_blocking(move || {
            let on = api.engine.configuration();
            let mut reading = Reading {
                api: &api,
                on: &on,
                problems: Problems::none(),
                made: Vec::new(),
                is_admin,
                moved: BTreeMap::new(),
            };
            let wanted = reading.wanted(wire, prune);
            let (problems, made, moved) = (reading.problems, reading.made, reading.moved);
            let plan = api
                .engine
                .plan(&on, &wanted, problems, &|| token::for_pings(&api.key).1);
            let unheard = plan.as_ref().ok().and_then(|plan| {
                let silenced = on.silenced_by(&on.with(plan));
                unheard_to_wire(&silenced)
            });
            Planned {
                on,
                plan,
                made,
                unheard,
                moved,
            }
        });
        work.await
            .map_err(|error| Status::internal(error.to_string()))
    }
}

/// What is wanted, as it is read from the wire.
struct Reading<'a> {
    api: &'a Api,
    on: &'a Configuration,
    problems: Problems,
    made: Vec<v1::MadeSecret>,
    /// Only an admin may send stored secrets to a new destination.
    is_admin: bool,
    moved: BTreeMap<Name, MovedSecrets>,
}

impl Reading<'_> {
    fn wanted(&mut self, wire: v1::Configuration, prune: Option<v1::Prune>) -> Wanted {
        let regions = wire.regions.into_iter().map(|region| WantedRegion {
            name: region.id,
            display_name: region.display_name,
        });
        let mut wanted = Wanted {
            regions: regions.collect(),
            prune: prune.map(|prune| prune.labels.into_iter().collect()),
            ..Wanted::default()
        };
        for (index, channel) in wire.channels.into_iter().enumerate() {
            let channel = self.channel(&format!("channels[{index}]"), channel);
            wanted.channels.push(channel);
        }
        for (index, route) in wire.routes.into_iter().enumerate() {
            let mut below = Problems::none();
            wanted
                .routes
                .push(route::draft_from_wire(route, &mut below));
            self.problems
                .extend_below(&format!("routes[{index}]"), below);
        }
        for (index, monitor) in wire.monitors.into_iter().enumerate() {
            let spec = monitor.spec.unwrap_or_default();
            let stored = Name::parse(&monitor.name)
                .ok()
                .and_then(|name| self.on.monitors.get(&name));
            let mut below = Problems::none();
            let stored = stored.map(|stored| &stored.spec);
            let draft = draft_over(&monitor.name, &spec, stored, &mut below);
            if let Some(stored) = stored
                && let Some(moved) = moved_secrets(stored, &spec, &draft)
            {
                if self.is_admin {
                    self.moved.insert(stored.name.clone(), moved);
                } else {
                    below.extend(moved.problems());
                }
            }
            self.problems
                .extend_below(&format!("monitors[{index}]"), below);
            wanted.monitors.push(draft);
        }
        for (index, heartbeat) in wire.heartbeats.into_iter().enumerate() {
            let spec = heartbeat.spec.unwrap_or_default();
            let mut below = Problems::none();
            let draft = heartbeat::draft_noting(&heartbeat.name, &spec, &mut below);
            self.problems
                .extend_below(&format!("heartbeats[{index}]"), below);
            wanted.heartbeats.push(draft);
        }
        for (index, page) in wire.status_pages.into_iter().enumerate() {
            let mut below = Problems::none();
            let draft = status_page::draft_from_wire(page, &mut below);
            self.problems
                .extend_below(&format!("status_pages[{index}]"), below);
            wanted.status_pages.push(draft);
        }
        for (list, entries, drafts) in [
            ("silences", wire.silences, &mut wanted.silences),
            ("maintenance", wire.maintenance, &mut wanted.maintenance),
        ] {
            for (index, entry) in entries.into_iter().enumerate() {
                let mut below = Problems::none();
                drafts.push(silence::definition_from_wire(
                    entry,
                    list == "maintenance",
                    &mut below,
                ));
                self.problems
                    .extend_below(&format!("{list}[{index}]"), below);
            }
        }
        wanted
    }

    fn channel(&mut self, at: &str, given: v1::Channel) -> WantedChannel {
        let stored = self.on.channel_named(&given.name);
        let stored = stored.map(|stored| &stored.kind);
        let mut below = Problems::none();
        let checker = &self.api.channels;
        let sealed = checker.seal(given.kind.as_ref(), stored, &mut below);
        let time_zone = Zone::parse(&given.time_zone, &mut below);
        self.problems.extend_below(at, below);
        let kind = sealed.map(|(kind, made)| {
            self.made.extend(made.map(|secret| v1::MadeSecret {
                channel: given.name.clone(),
                secret,
            }));
            kind
        });
        WantedChannel {
            name: given.name,
            kind,
            fallback: given.fallback,
            time_zone,
        }
    }
}

fn problems_to_wire(problems: &Problems) -> Vec<v1::ConfigProblem> {
    let all = problems.as_slice();
    let mut wire: Vec<_> = all
        .iter()
        .take(PROBLEMS_MAX)
        .map(|problem| v1::ConfigProblem {
            field: problem.field.clone(),
            message: problem.message.clone(),
            remedy: problem.remedy.clone(),
        })
        .collect();
    if all.len() > PROBLEMS_MAX {
        wire.push(v1::ConfigProblem {
            message: format!(
                "{} not shown",
                counted(all.len() - PROBLEMS_MAX, "more problem")
            ),
            ..v1::ConfigProblem::default()
        });
    }
    wire
}

fn count(n: usize) -> u32 {
    u32::try_from(n).unwrap_or(u32::MAX)
}
