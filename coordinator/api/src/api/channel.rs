//! Notification channels. Their tests and deliveries are in `delivery`.

use std::sync::Arc;

use futures_util::future::join_all;
use vigilmon_common::id::ChannelId;
use vigilmon_common::incident::Incident;
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::{Channel, ChannelKind, ChannelOptions};
use vigilmon_common::notify::resend::lacks_opening;
use vigilmon_common::notify::zone::Zone;
use vigilmon_common::problem::Problems;
use vigilmon_common::report::{ReportSettings, Schedule, check_channel_type};
use vigilmon_common::rotation::check_options;
use vigilmon_common::time::Time;
use vigilmon_engine::channels::{name, show_once};
use vigilmon_engine::engine::Plan;
use vigilmon_proto::convert::channel::{
    channel_to_wire, mask_for_viewer, report_from_wire, report_to_wire,
};
use vigilmon_proto::convert::timestamp;
use vigilmon_proto::v1;

use super::warnings::{add_warning, unrouted_since, unrouted_warning};
use super::{Editor, Object, Result, Viewer, error, etag, names, page, rotation, trust};

/// Whether an SMTP server is configured, without which no email channel can be saved.
#[must_use]
pub fn can_send_email(ctx: &Viewer) -> bool {
    ctx.mailer().is_some()
}

pub(crate) async fn list(
    ctx: &Viewer,
    request: v1::ListChannelsRequest,
) -> Result<v1::ListChannelsResponse> {
    let page = page::ByName::from_request(request.page_size, &request.page_token)?;
    let found = page.of(ctx.directory().channels().values(), |one| one.name.as_str());
    let wire = found.iter().map(|one| to_wire(ctx, one));
    let (channels, next_page_token) = page.fill(wire, |one| &one.name);
    Ok(v1::ListChannelsResponse {
        channels,
        next_page_token,
    })
}

pub(crate) async fn get(ctx: &Viewer, request: v1::GetChannelRequest) -> Result<v1::Channel> {
    let channel = find(ctx, &request.r#ref)?;
    Ok(to_wire(ctx, &channel))
}

pub async fn create(ctx: &Editor, request: v1::CreateChannelRequest) -> Result<v1::Channel> {
    let valid = validate(ctx, request.channel, &[], None).await?;
    let (name, kind) = error::required(valid.name.zip(valid.kind), "channel")?;
    let channel = ctx.create_channel(name, kind, valid.options).await?;
    Ok(show_once(
        saved_to_wire(ctx, &channel, None),
        valid.generated_secret,
    ))
}

pub async fn validate_create(ctx: &Editor, request: v1::CreateChannelRequest) -> Result<()> {
    dry_run(ctx, request.channel, &[], None).await
}

pub async fn update(ctx: &Editor, request: v1::UpdateChannelRequest) -> Result<v1::Channel> {
    let version = request.channel.as_ref().and_then(|it| etag(&it.etag));
    let stored = find(ctx, &request.r#ref)?;
    let mask = request.update_mask.unwrap_or_default().paths;
    let former_report = report(ctx, stored.id);
    // The request is resolved against the stored report, so a concurrent change must fail it.
    let reads_stored_report = match mask.is_empty() {
        true => request
            .channel
            .as_ref()
            .is_some_and(|it| it.report.is_some()),
        false => mask.iter().any(|path| path.starts_with("report")),
    };
    let version = version.or(reads_stored_report.then_some(stored.version));
    let valid = validate(ctx, request.channel, &mask, Some(&stored)).await?;
    let id = stored.id.to_string();
    let after_update = valid.options.report.over(former_report.as_ref());
    let is_report_only = after_update.is_some_and(|it| it.only);
    let becomes_rotation = valid.kind.as_ref().is_some_and(ChannelKind::is_rotation);
    let has_shifts = stored.kind.is_rotation() || becomes_rotation;
    let before = (is_report_only || has_shifts).then(|| Box::new(ctx.configuration()));
    // Afterward, they include what was sent with the new settings.
    let open = arrived_incidents(ctx, &stored, valid.kind.as_ref()).await;
    let channel = ctx
        .update_channel(&id, valid.name, valid.kind, valid.options, version)
        .await?;
    let open = open.iter().map(Arc::as_ref);
    if let Some(reason) = stored.stranded_alerts_warning(&channel.kind, open.clone()) {
        tracing::warn!(channel = %channel.name, reason, "channel change leaves alerts open");
    }
    let mut wire = saved_to_wire(ctx, &channel, former_report.as_ref());
    wire.warnings.extend(valid.start_warning);
    wire.warnings
        .extend(stored.changed_settings_warning(&channel, open));
    if let Some(before) = before {
        wire.warnings
            .extend(rotation::warnings_since(ctx, &before, channel.id));
        wire.warnings.extend(unrouted_warning(ctx, &before));
    }
    Ok(show_once(wire, valid.generated_secret))
}

/// Adds to the steps of a plan the warning that [`update`] returns for changed settings.
pub(super) async fn warn_about_settings(ctx: &Viewer, steps: &mut [v1::ConfigStep], plan: &Plan) {
    let mut lookups = Vec::new();
    for save in &plan.channels {
        if let Some(former) = &save.before {
            lookups.push(async move {
                let open = arrived_incidents(ctx, former, Some(&save.after.kind)).await;
                let warning =
                    former.changed_settings_warning(&save.after, open.iter().map(Arc::as_ref));
                (save.after.name.as_str(), warning)
            });
        }
    }
    for (name, warning) in join_all(lookups).await {
        let mut steps = steps.iter_mut();
        let step = steps.find(|it| it.object == Object::Channel.as_str() && it.name == name);
        if let Some((step, warning)) = step.zip(warning) {
            add_warning(&mut step.advice, &warning);
        }
    }
}

/// The open incidents whose opening has arrived with the settings that `new` replaces. Saving the
/// channel sends the others.
async fn arrived_incidents(
    ctx: &Viewer,
    channel: &Channel,
    new: Option<&ChannelKind>,
) -> Vec<Arc<Incident>> {
    if new.is_none_or(|it| *it == channel.kind) {
        return Vec::new();
    }
    let mut open = ctx.incidents(true);
    open.retain(|it| it.has_alerted(channel.id));
    if !open.is_empty() {
        // An unresponsive notifier must not prevent the change.
        let pending = ctx.pending_deliveries(channel).await.unwrap_or_default();
        let pending = Vec::from_iter(pending.into_iter().map(|it| it.entry));
        open.retain(|it| !lacks_opening(it, channel.id, &pending));
    }
    open
}

pub async fn validate_update(ctx: &Editor, request: v1::UpdateChannelRequest) -> Result<()> {
    let stored = find(ctx, &request.r#ref)?;
    let mask = request.update_mask.unwrap_or_default().paths;
    dry_run(ctx, request.channel, &mask, Some(&stored)).await
}

pub async fn delete(
    ctx: &Editor,
    request: v1::DeleteChannelRequest,
) -> Result<v1::DeleteChannelResponse> {
    let stored = find(ctx, &request.r#ref)?;
    error::check_etag(
        &request.etag,
        stored.version,
        Object::Channel,
        &request.r#ref,
    )?;
    let configuration = ctx.configuration();
    ctx.remove_channel(&stored.id.to_string()).await?;
    Ok(v1::DeleteChannelResponse {
        unheard: unrouted_since(ctx, &configuration),
    })
}

fn to_wire(ctx: &Viewer, channel: &Channel) -> v1::Channel {
    let channel = ctx.effective_channel(channel.clone());
    let report = report(ctx, channel.id).map(|settings| v1::ChannelReport {
        next_time: Some(timestamp(next_report(ctx, &channel, &settings))),
        ..report_to_wire(&settings)
    });
    let mut wire = v1::Channel {
        report,
        on_call: rotation::on_call(ctx, &channel),
        ..channel_to_wire(&channel, ctx.project(), &|id| ctx.channel_name(id))
    };
    wire.fill_notify_shifts(notifies_shifts(ctx, channel.id));
    if !ctx.has_role(super::RequiredRole::Editor) {
        mask_for_viewer(&mut wire);
    }
    wire
}

fn saved_to_wire(ctx: &Viewer, channel: &Channel, former: Option<&ReportSettings>) -> v1::Channel {
    let configuration = ctx.configuration();
    let mut warnings = configuration.report_warnings(channel.id, former);
    warnings.extend(configuration.calendar().unused_members_warning(channel.id));
    v1::Channel {
        warnings,
        ..to_wire(ctx, channel)
    }
}

/// The settings of a channel's report, if it has one.
#[must_use]
pub fn report(ctx: &Viewer, channel: ChannelId) -> Option<ReportSettings> {
    let directory = ctx.directory();
    directory
        .reports()
        .get(&channel)
        .map(|it| it.settings.clone())
}

/// Whether a channel is a rotation with `notify_shifts`.
#[must_use]
pub fn notifies_shifts(ctx: &Viewer, channel: ChannelId) -> bool {
    ctx.directory().notifies_shifts(channel)
}

/// When the channel's next report is due.
#[must_use]
pub fn next_report(ctx: &Viewer, channel: &Channel, settings: &ReportSettings) -> Time {
    Schedule::new(settings, &channel.time_zone).next_due(ctx.now())
}

/// Finds a channel by ID or name.
pub fn find(ctx: &Viewer, reference: &str) -> Result<Channel> {
    let found = ctx.directory().channel(reference).cloned();
    found.ok_or_else(|| error::not_found(Object::Channel, reference))
}

/// The validated fields of a request, with secrets encrypted. Absent fields stay unchanged.
struct ValidatedChannel {
    name: Option<Name>,
    kind: Option<ChannelKind>,
    options: ChannelOptions,
    generated_secret: Option<String>,
    start_warning: Option<String>,
}

/// Validates a new channel, or an update of `stored`. The engine checks the name and the fallback of an
/// otherwise valid channel, so that a conflict takes precedence.
async fn validate(
    ctx: &Editor,
    input: Option<v1::Channel>,
    mask: &[String],
    stored: Option<&Channel>,
) -> Result<ValidatedChannel> {
    let mut input = error::required(input, "channel")?;
    let fields = mask.iter().map(|path| mask_field(path));
    let fields = fields.collect::<Result<Vec<_>>>()?;
    // Without a mask, an update sets the fields that are not empty.
    let sets = |field, is_set: bool| match fields[..] {
        [] => is_set || stored.is_none(),
        _ => fields.contains(&field),
    };
    let notify_shifts = input.notify_shifts();
    let mut problems = Problems::none();
    let name = sets("name", !input.name.is_empty()).then(|| name(&input.name, &mut problems));
    let time_zone = sets("time_zone", !input.time_zone.is_empty()).then(|| {
        Zone::parse_over(
            &input.time_zone,
            stored.map(|it| &it.time_zone),
            &mut problems,
        )
    });
    let stored_report = stored.and_then(|it| report(ctx, it.id));
    let requested = masked_report(input.report, mask, stored_report.as_ref());
    if stored_report.is_none() {
        reject_unused_settings(requested.as_ref(), &mut problems);
    }
    let wants_report = match &requested {
        Some(it) => it.every() != v1::ReportFrequency::Off,
        None => stored_report.is_some(),
    };
    let only = requested.as_ref().and_then(|it| it.only);
    let mut report = report_from_wire(requested, &mut problems);
    if let Some(choice) = report.resolve_only(only, stored_report.as_ref()) {
        choice.reject(&mut problems);
    }
    let sets_kind = sets("kind", input.kind.is_some());
    let is_rotation = match sets_kind {
        true => matches!(input.kind, Some(v1::channel::Kind::Rotation(_))),
        false => stored.is_some_and(|it| it.kind.is_rotation()),
    };
    let mut start_warning = None;
    let sealed = if sets_kind && let Some(v1::channel::Kind::Rotation(settings)) = &mut input.kind {
        if let Some(stored) = stored {
            let zone = time_zone.as_ref().unwrap_or(&stored.time_zone);
            start_warning = rotation::complete_start(ctx, stored, settings, zone);
        }
        rotation::check_settings(ctx, settings, stored, &mut problems).map(|kind| (kind, None))
    } else if sets_kind {
        trust::check_recipients(ctx, input.kind.as_ref(), &mut problems);
        let (checker, kept) = (ctx.channel_checker(), stored.map(|it| it.kind.clone()));
        checker.seal_async(input.kind, kept, &mut problems).await?
    } else {
        None
    };
    let kind = sealed.as_ref().map(|(kind, _)| kind);
    let kept = stored.filter(|_| !sets_kind).map(|it| &it.kind);
    if let Some(kind) = kind.or(kept).filter(|_| wants_report && !is_rotation)
        && let Err(found) = check_channel_type(kind)
    {
        problems.extend(found);
    }
    // An empty fallback clears the stored one, so it does not apply to a new channel.
    let has_fallback = !input.fallback.is_empty();
    let sets_fallback = sets("fallback", has_fallback) && (has_fallback || stored.is_some());
    let fallback = sets_fallback.then_some(input.fallback);
    if is_rotation {
        let keeps_fallback = !sets_fallback && stored.is_some_and(|it| it.fallback.is_some());
        let gets_fallback = sets_fallback && has_fallback;
        problems.extend(check_options(keeps_fallback || gets_fallback, wants_report));
    }
    if !problems.is_empty() {
        error::combine_problems(problems, check_fallback(ctx, stored, fallback.as_deref()))?;
    }
    let (kind, generated_secret) = sealed.unzip();
    Ok(ValidatedChannel {
        name: name.flatten(),
        kind,
        options: ChannelOptions {
            fallback,
            time_zone,
            report,
            notify_shifts: notify_shifts.filter(|_| sets_kind),
        },
        generated_secret: generated_secret.flatten(),
        start_warning,
    })
}

/// The report that a request asks for, or `None` to keep the stored one.
fn masked_report(
    input: Option<v1::ChannelReport>,
    mask: &[String],
    stored: Option<&ReportSettings>,
) -> Option<v1::ChannelReport> {
    if mask.is_empty() {
        return input;
    }
    if mask.iter().any(|path| path == "report") {
        return Some(input.unwrap_or_else(v1::ChannelReport::off));
    }
    let input = input.unwrap_or_default();
    let mut merged = None;
    for field in mask.iter().filter_map(|path| path.strip_prefix("report.")) {
        let report = merged.get_or_insert_with(|| v1::ChannelReport {
            // The stored value must not count as the caller's choice.
            only: None,
            ..stored.map(report_to_wire).unwrap_or_default()
        });
        match field {
            "every" => report.every = input.every,
            "at" => report.at.clone_from(&input.at),
            "labels" => report.labels.clone_from(&input.labels),
            "target" => report.target.clone_from(&input.target),
            "only" => report.only = input.only,
            // `mask_field` rejects the others.
            _ => {}
        }
    }
    merged
}

/// Rejects a report that is off but has settings. The user may rely on `only`.
pub(super) fn reject_unused_settings(report: Option<&v1::ChannelReport>, problems: &mut Problems) {
    let off = report.filter(|it| it.every() == v1::ReportFrequency::Off);
    if off.is_some_and(|it| it.only() || !it.labels.is_empty() || !it.target.is_empty()) {
        problems.add(
            "report.every",
            "is off, so the other report settings would have no effect",
            "use daily, weekly or monthly, or remove them",
        );
    }
}

/// Like [`validate`], including the checks that it leaves to the engine.
async fn dry_run(
    ctx: &Editor,
    input: Option<v1::Channel>,
    mask: &[String],
    stored: Option<&Channel>,
) -> Result<()> {
    let name = input.as_ref().map_or("", |it| &it.name);
    let taken = names::in_use(
        ctx,
        Object::Channel,
        name,
        stored.map_or("", |it| it.name.as_str()),
    );
    let valid = validate(ctx, input, mask, stored).await;
    let fallback = valid.map(|it| it.options.fallback);
    error::combine_problems(
        taken,
        fallback.and_then(|it| check_fallback(ctx, stored, it.as_deref())),
    )
}

fn check_fallback(ctx: &Viewer, stored: Option<&Channel>, fallback: Option<&str>) -> Result<()> {
    let id = stored.map_or(ChannelId::from_bytes([0; 16]), |it| it.id);
    let reference = fallback.filter(|it| !it.is_empty());
    ctx.directory().find_fallback(id, reference)?;
    Ok(())
}

/// The field that a path of an update mask selects. The name of any type selects `kind`.
fn mask_field(path: &str) -> Result<&str> {
    let kinds = ChannelKind::choices();
    let is_in_report = matches!(
        path.strip_prefix("report."),
        Some("every" | "at" | "labels" | "target" | "only")
    );
    if is_in_report || ["name", "fallback", "time_zone", "report"].contains(&path) {
        return Ok(path);
    }
    if kinds.contains(&path) || ["service", "inbox"].contains(&path) {
        return Ok("kind");
    }
    let remedy = format!(
        "use name, time_zone, report, {} or fallback",
        kinds.join(", ")
    );
    Err(error::invalid_field(
        "update_mask",
        "contains an unknown field",
        &remedy,
    ))
}
