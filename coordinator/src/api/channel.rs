//! Notification channels. Their tests and deliveries are in `delivery`.

use std::sync::Arc;

use vigilmon_common::id::ChannelId;
use vigilmon_common::name::Name;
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

pub(crate) async fn create(ctx: &Editor, request: v1::CreateChannelRequest) -> Result<v1::Channel> {
    let change = Change::create(ctx, request).await?;
    let (Some(name), Some(kind)) = (change.name, change.kind) else {
        return Err(error::absent("channel"));
    };
    let channel = ctx.create_channel(name, kind, change.options).await?;
    Ok(show_once(to_wire(ctx, &channel), change.generated_secret))
}

pub(crate) async fn validate_create(ctx: &Editor, request: v1::CreateChannelRequest) -> Result<()> {
    Change::create(ctx, request).await.map(drop)
}

pub(crate) async fn update(ctx: &Editor, request: v1::UpdateChannelRequest) -> Result<v1::Channel> {
    let version = request.channel.as_ref().and_then(|it| etag(&it.etag));
    let (stored, change) = Change::update(ctx, request).await?;
    let id = stored.id.to_string();
    let channel = ctx
        .update_channel(&id, change.name, change.kind, change.options, version)
        .await?;
    // The response has no field for warnings.
    if let Some(reason) = stranded_alerts_warning(ctx, &stored, &channel) {
        tracing::warn!(channel = %channel.name, reason, "channel change leaves alerts open");
    }
    Ok(show_once(to_wire(ctx, &channel), change.generated_secret))
}

pub(crate) async fn validate_update(ctx: &Editor, request: v1::UpdateChannelRequest) -> Result<()> {
    Change::update(ctx, request).await.map(drop)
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
    let found = ctx.directory().channel(reference).cloned();
    found.ok_or_else(|| error::not_found(Object::Channel, reference))
}

/// A warning if a change leaves alerts open at the channel's previous destination.
pub(crate) fn stranded_alerts_warning(
    ctx: &Viewer,
    before: &Channel,
    after: &Channel,
) -> Option<String> {
    let open = ctx.incidents(true);
    before.stranded_alerts_warning(&after.kind, open.iter().map(Arc::as_ref))
}

/// The validated fields of a request, with secrets encrypted. Absent fields stay unchanged.
struct Change {
    name: Option<Name>,
    kind: Option<ChannelKind>,
    options: ChannelOptions,
    generated_secret: Option<String>,
}

impl Change {
    async fn create(ctx: &Editor, request: v1::CreateChannelRequest) -> Result<Self> {
        let given = request.channel.ok_or_else(|| error::absent("channel"))?;
        let wanted = Wanted {
            name: true,
            kind: true,
            fallback: !given.fallback.is_empty(),
            time_zone: true,
        };
        Self::validate(ctx, given, wanted, None).await
    }

    /// Also returns the stored channel.
    async fn update(ctx: &Editor, request: v1::UpdateChannelRequest) -> Result<(Channel, Self)> {
        let given = request.channel.ok_or_else(|| error::absent("channel"))?;
        let stored = find(ctx, &request.r#ref)?;
        let wanted = Wanted::of(&given, &request.update_mask.unwrap_or_default().paths)?;
        let change = Self::validate(ctx, given, wanted, Some(&stored)).await?;
        Ok((stored, change))
    }

    async fn validate(
        ctx: &Editor,
        given: v1::Channel,
        wanted: Wanted,
        stored: Option<&Channel>,
    ) -> Result<Self> {
        let mut problems = Problems::none();
        let name = wanted.name.then(|| name(&given.name, &mut problems));
        let time_zone = wanted
            .time_zone
            .then(|| Zone::parse(&given.time_zone, &mut problems));
        let sealed = if wanted.kind {
            let (checker, kept) = (ctx.channel_checker(), stored.map(|it| it.kind.clone()));
            checker
                .seal_waiting(given.kind, kept, &mut problems)
                .await?
        } else {
            None
        };
        let fallback = wanted.fallback.then_some(given.fallback);
        let id = stored.map_or(ChannelId::from_bytes([0; 16]), |it| it.id);
        let reference = fallback.as_deref().filter(|it| !it.is_empty());
        error::combine_problems(problems, ctx.directory().find_fallback(id, reference))?;
        let (kind, generated_secret) = sealed.unzip();
        Ok(Self {
            name: name.flatten(),
            kind,
            options: ChannelOptions {
                fallback,
                time_zone,
            },
            generated_secret: generated_secret.flatten(),
        })
    }
}

/// The fields that a request sets.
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
