//! Notification channels. Their tests and deliveries are in `delivery`.

use std::sync::Arc;

use vigilmon_common::notify::channel::{Channel, ChannelKind, ChannelOptions};
use vigilmon_common::notify::zone::Zone;
use vigilmon_common::problem::Problems;
use vigilmon_proto::convert::channel::channel_to_wire;
use vigilmon_proto::v1;

use super::warnings::unrouted_since;
use super::{Editor, Object, Result, Viewer, error, etag, page};
use crate::channels::{name, show_once};

pub(crate) async fn list(
    ctx: &Viewer,
    request: v1::ListChannelsRequest,
) -> Result<v1::ListChannelsResponse> {
    let page = page::ByName::asked(request.page_size, &request.page_token)?;
    let found = page.of(ctx.resources().channels().values(), |one| one.name.as_str());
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

pub(crate) async fn create(ctx: &Editor, request: v1::CreateChannelRequest) -> Result<v1::Channel> {
    let given = request.channel.ok_or_else(|| error::absent("channel"))?;
    let mut problems = Problems::none();
    let name = name(&given.name, &mut problems);
    let time_zone = Some(Zone::parse(&given.time_zone, &mut problems));
    let sealed = ctx
        .channel_checker()
        .seal_waiting(given.kind, None, &mut problems)
        .await?;
    let (Some(name), Some((kind, made_secret)), true) = (name, sealed, problems.is_empty()) else {
        return Err(problems.into());
    };
    let fallback = Some(given.fallback).filter(|fallback| !fallback.is_empty());
    let channel = ctx
        .create_channel(
            name,
            kind,
            ChannelOptions {
                fallback,
                time_zone,
            },
        )
        .await?;
    Ok(show_once(to_wire(ctx, &channel), made_secret))
}

pub(crate) async fn update(ctx: &Editor, request: v1::UpdateChannelRequest) -> Result<v1::Channel> {
    let given = request.channel.ok_or_else(|| error::absent("channel"))?;
    let stored = find(ctx, &request.r#ref)?;
    let paths = request.update_mask.unwrap_or_default().paths;
    let wanted = Wanted::of(&given, &paths)?;
    let mut problems = Problems::none();
    let new_name = wanted
        .name
        .then(|| name(&given.name, &mut problems))
        .flatten();
    let time_zone = wanted
        .time_zone
        .then(|| Zone::parse(&given.time_zone, &mut problems));
    let sealed = if wanted.kind {
        let checker = ctx.channel_checker();
        let sealed = checker.seal_waiting(given.kind, Some(stored.kind.clone()), &mut problems);
        sealed.await?
    } else {
        None
    };
    problems.or(())?;
    let (kind, made) = sealed.unzip();
    let fallback = wanted.fallback.then_some(given.fallback);
    let options = ChannelOptions {
        fallback,
        time_zone,
    };
    let (id, etag) = (stored.id.to_string(), etag(&given.etag));
    let channel = ctx
        .update_channel(&id, new_name, kind, options, etag)
        .await?;
    // The response has no field for warnings.
    let open = ctx.incidents(true);
    let open = open.iter().map(Arc::as_ref);
    if let Some(reason) = stored.stranded_alerts_warning(&channel.kind, open) {
        tracing::warn!(channel = %channel.name, reason, "channel change leaves alerts open");
    }
    Ok(show_once(to_wire(ctx, &channel), made.flatten()))
}

pub(crate) async fn delete(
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
    channel_to_wire(channel, ctx.project(), &|id| ctx.channel_name(id))
}

/// Finds a channel by ID or name.
pub(crate) fn find(ctx: &Viewer, reference: &str) -> Result<Channel> {
    let found = ctx.resources().channel(reference).cloned();
    found.ok_or_else(|| error::not_found(Object::Channel, reference))
}

/// What an update changes.
struct Wanted {
    name: bool,
    kind: bool,
    fallback: bool,
    time_zone: bool,
}

impl Wanted {
    fn of(given: &v1::Channel, paths: &[String]) -> Result<Self> {
        let mut wanted = Self {
            name: false,
            kind: false,
            fallback: false,
            time_zone: false,
        };
        if paths.is_empty() {
            wanted.name = !given.name.is_empty();
            wanted.kind = given.kind.is_some();
            wanted.fallback = !given.fallback.is_empty();
            wanted.time_zone = !given.time_zone.is_empty();
        }
        for path in paths {
            match path.as_str() {
                "name" => wanted.name = true,
                "fallback" => wanted.fallback = true,
                "time_zone" => wanted.time_zone = true,
                "service" | "inbox" => wanted.kind = true,
                kind if ChannelKind::choices().contains(&kind) => wanted.kind = true,
                _ => {
                    let remedy = format!(
                        "use name, time_zone, {} or fallback",
                        ChannelKind::choices().join(", ")
                    );
                    return Err(error::invalid_field(
                        "update_mask",
                        "contains an unknown field",
                        &remedy,
                    ));
                }
            }
        }
        Ok(wanted)
    }
}
