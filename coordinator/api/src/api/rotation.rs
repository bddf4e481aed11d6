//! The shifts and overrides of on-call rotations. The rotations themselves are saved as channels.

use vigilmon_common::id::ChannelId;
use vigilmon_common::notify::channel::{Channel, ChannelKind};
use vigilmon_common::notify::rotation_gaps;
use vigilmon_common::notify::zone::Zone;
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_common::rotation::{
    Calendar, Override, OverrideDraft, PERIOD_DEFAULT, PERIOD_MAX, Roster, check_conversion,
    check_period, format_instant, format_time, handoff_warning, parse_instant,
};
use vigilmon_common::time::Time;
use vigilmon_engine::engine::{Configuration, Directory};
use vigilmon_proto::convert::channel::rotation_from_wire;
use vigilmon_proto::convert::{span, time, timestamp};
use vigilmon_proto::v1;

use super::warnings::with_remedies;
use super::{Editor, Result, Viewer, channel, error};

/// Who is on call now, if the channel is a rotation. That includes the member who is added while
/// the scheduled one is disabled or failing.
#[must_use]
pub fn on_call(ctx: &Viewer, channel: &Channel) -> Option<v1::OnCall> {
    channel.kind.rotation()?;
    let (now, directory) = (ctx.now(), ctx.directory());
    let routing = ctx.routing();
    let calendar = calendar(&directory).with_failing(&routing.failing);
    let duty = calendar.on_duty(channel.id, now);
    Some(v1::OnCall {
        channels: names(&directory, &calendar.recipients(channel.id, now).channels),
        end_time: duty.next.map(timestamp),
        override_id: duty.override_id,
    })
}

pub async fn list_shifts(
    ctx: &Viewer,
    request: v1::ListShiftsRequest,
) -> Result<v1::ListShiftsResponse> {
    let rotation = find(ctx, &request.r#ref)?;
    let period = Period {
        at: &request.at,
        start_time: request.start_time,
        duration: request.duration,
        until: &request.until,
        end_time: request.end_time,
    };
    let (now, mut problems) = (ctx.now(), Problems::none());
    let (from, until) = period.parse(&rotation.time_zone, now, &mut problems);
    let from = from.unwrap_or(now);
    let mut until = until.unwrap_or_else(|| rotation.time_zone.end_of_period(from, PERIOD_DEFAULT));
    // A clock change can add an hour to the longest period.
    if request
        .duration
        .as_ref()
        .and_then(span)
        .is_some_and(|it| it <= PERIOD_MAX)
    {
        until = until.min(from + PERIOD_MAX);
    }
    if let Err(found) = check_period(from, until) {
        period.add_problems(&found, &mut problems);
    }
    problems.or(())?;
    let directory = ctx.directory();
    let shifts = calendar(&directory).shifts(rotation.id, from, until);
    let shifts = shifts.iter().map(|shift| v1::Shift {
        start_time: Some(timestamp(shift.starts_at)),
        end_time: Some(timestamp(shift.ends_at)),
        channels: names(&directory, &shift.channels),
        override_id: shift.override_id,
    });
    Ok(v1::ListShiftsResponse {
        shifts: shifts.collect(),
        time_zone: rotation.time_zone.name().unwrap_or_default().to_owned(),
    })
}

pub async fn list_overrides(
    ctx: &Viewer,
    request: v1::ListOverridesRequest,
) -> Result<v1::ListOverridesResponse> {
    let rotation = find(ctx, &request.r#ref)?;
    let (now, directory) = (ctx.now(), ctx.directory());
    let stored = directory.overrides().get(&rotation.id).into_iter();
    let overrides = stored.flat_map(|it| it.unexpired(now));
    let overrides = overrides.map(|it| override_to_wire(&directory, it));
    Ok(v1::ListOverridesResponse {
        overrides: overrides.collect(),
    })
}

pub async fn create_override(
    ctx: &Editor,
    request: v1::CreateOverrideRequest,
) -> Result<v1::Override> {
    let (rotation, valid) = check_override(ctx, &request)?;
    let before = ctx.directory().overrides().clone();
    let created = ctx
        .create_override(rotation, valid.to, valid.from, valid.until)
        .await?;
    let (now, routing) = (ctx.now(), ctx.effective_routing());
    let after = ctx.directory().overrides().clone();
    let period = created.from..created.until;
    let gaps = rotation_gaps::added_problems((&routing, &before), (&routing, &after), period, now);
    let mut warnings = with_remedies(gaps);
    let calendar = Calendar::new(&routing.channels, &after);
    warnings.extend(calendar.outside_hours_warning(rotation, &created, now));
    warnings.extend(Roster::new(&routing.channels).partial_member_warning(&created.to));
    Ok(v1::Override {
        warnings,
        ..override_to_wire(&ctx.directory(), &created)
    })
}

pub(crate) async fn validate_override(
    ctx: &Editor,
    request: v1::CreateOverrideRequest,
) -> Result<()> {
    check_override(ctx, &request).map(drop)
}

pub async fn delete_override(
    ctx: &Editor,
    request: v1::DeleteOverrideRequest,
) -> Result<v1::DeleteOverrideResponse> {
    let rotation = find(ctx, &request.r#ref)?;
    ctx.delete_override(rotation.id, request.id).await?;
    Ok(v1::DeleteOverrideResponse {})
}

/// Validates the settings of a new rotation, or the new settings of `stored`.
pub(super) fn check_settings(
    ctx: &Viewer,
    input: &v1::RotationChannel,
    stored: Option<&Channel>,
    problems: &mut Problems,
) -> Option<ChannelKind> {
    let draft = rotation_from_wire(input, problems);
    let id = stored.map_or(ChannelId::from_bytes([0; 16]), |it| it.id);
    let (now, directory) = (ctx.now(), ctx.directory());
    let (channels, overrides) = (directory.channels(), directory.overrides());
    if stored.is_some_and(|it| !it.kind.is_rotation()) {
        let silences = directory.silences();
        problems.extend(check_conversion(id, channels, overrides, silences, now));
    }
    match draft.check(id, &|name| Some(directory.channel(name)?.id), channels) {
        Ok(rotation) => Some(ChannelKind::Rotation(Box::new(rotation))),
        Err(found) => {
            problems.extend(found);
            None
        }
    }
}

/// The warnings about who is on call after an edit.
pub(super) fn warnings_since(
    ctx: &Viewer,
    before: &Configuration,
    rotation: ChannelId,
) -> Vec<String> {
    let (now, current) = (ctx.now(), ctx.configuration());
    let former = before.channels.get(&rotation);
    let former_members = former.and_then(|it| current.former_members_warning(it));
    let (before, after) = (before.calendar(), current.calendar());
    let handoff = handoff_warning(rotation, &before, &after, now);
    let leftovers = after.leftover_overrides_warning(rotation, &before, now);
    let partial = after.partial_overrides_warning(rotation, &before, now);
    let warnings = [handoff, leftovers, partial, former_members];
    warnings.into_iter().flatten().collect()
}

/// The warning about the members of a rotation, if it is deleted.
#[must_use]
pub fn deletion_warning(ctx: &Viewer, channel: &Channel) -> Option<String> {
    let mut after = ctx.configuration();
    after.channels.remove(&channel.id);
    after.former_members_warning(channel)
}

/// Adjusts the start of a rotation whose members were edited in the dashboard, so that the current
/// turn continues. Invalid input is reported when it is saved.
pub fn keep_current_turn(ctx: &Viewer, id: ChannelId, input: &mut v1::Channel) {
    if let Some(v1::channel::Kind::Rotation(settings)) = &mut input.kind {
        let zone = Zone::parse(&input.time_zone, &mut Problems::none());
        adjust_start(ctx, id, settings, &zone);
    }
}

/// Gives an update that omits `start` one that continues the current turn. `zone` is the channel's after the
/// update. Returns a warning if that is not the stored one.
pub(super) fn complete_start(
    ctx: &Viewer,
    stored: &Channel,
    settings: &mut v1::RotationChannel,
    zone: &Zone,
) -> Option<String> {
    let is_omitted = settings.members.len() > 1 && settings.start.trim().is_empty();
    let rotation = stored.kind.rotation().filter(|_| is_omitted)?;
    let former = rotation.start.map_or_default(format_time);
    settings.start.clone_from(&former);
    adjust_start(ctx, stored.id, settings, zone);
    (settings.start != former).then(|| {
        format!(
            "`start` is now {}, which continues the current shift; copy it to any file that declares this rotation",
            settings.start
        )
    })
}

fn adjust_start(ctx: &Viewer, id: ChannelId, settings: &mut v1::RotationChannel, zone: &Zone) {
    let (now, directory, mut ignored) = (ctx.now(), ctx.directory(), Problems::none());
    let draft = rotation_from_wire(settings, &mut ignored);
    let edited = draft.resolve(&|name| Some(directory.channel(name)?.id), &mut ignored);
    let has_valid_start = edited.start.is_some() || draft.start.trim().is_empty();
    let start = calendar(&directory).start_after_member_edit(id, &edited, zone, now);
    if let Some(start) = start.filter(|_| has_valid_start) {
        settings.start = format_time(start);
    }
}

fn find(ctx: &Viewer, reference: &str) -> Result<Channel> {
    let channel = channel::find(ctx, reference)?;
    if !channel.kind.is_rotation() {
        let message = format!("channel `{}` is not a rotation", channel.name);
        let hint = "list the rotations with `vigilmon on-call list`";
        return Err(error::rejected(message, hint));
    }
    Ok(channel)
}

/// Returns the rotation's ID, and the override that the request would add to it.
fn check_override(
    ctx: &Viewer,
    request: &v1::CreateOverrideRequest,
) -> Result<(ChannelId, Override)> {
    let rotation = find(ctx, &request.r#ref)?;
    let period = Period {
        at: &request.at,
        start_time: request.start_time,
        duration: request.duration,
        until: &request.until,
        end_time: request.end_time,
    };
    let (now, mut problems) = (ctx.now(), Problems::none());
    let (from, until) = period.parse(&rotation.time_zone, now, &mut problems);
    if problems.is_empty()
        && request.duration.is_some()
        && let Some(end) = until.filter(|end| *end <= now)
    {
        let end = format_instant(end, &rotation.time_zone);
        let message = format!("the override would end at {end}, which is in the past");
        let remedy = "specify a later start or a longer duration";
        problems.add("duration", message, remedy);
    }
    let to = request.to.clone();
    let draft = OverrideDraft { to, from, until };
    let directory = ctx.directory();
    let stored = directory.overrides().get(&rotation.id);
    let mut overrides = stored.cloned().unwrap_or_default();
    let find = |name: &str| Some(directory.channel(name)?.id);
    if let Err(found) = overrides.add(&draft, &find, directory.channels(), now) {
        period.add_problems(&found, &mut problems);
    }
    problems.or(())?;
    Ok((rotation.id, error::required(overrides.list.pop(), "to")?))
}

/// The alternative fields with which a request specifies a period.
struct Period<'a> {
    at: &'a str,
    start_time: Option<prost_types::Timestamp>,
    duration: Option<prost_types::Duration>,
    until: &'a str,
    end_time: Option<prost_types::Timestamp>,
}

impl Period<'_> {
    /// The start and the end, where they are specified and valid.
    fn parse(
        &self,
        zone: &Zone,
        now: Time,
        problems: &mut Problems,
    ) -> (Option<Time>, Option<Time>) {
        for fields in [self.start_fields(), self.end_fields()] {
            if let [first, second, ..] = fields[..] {
                let message = format!("cannot be combined with `{first}`");
                problems.add(second, message, "specify only one of them");
            }
        }
        let mut local = |field: &str, text: &str| {
            let parsed = (!text.is_empty()).then(|| parse_instant(text, zone))?;
            parsed.map_err(|error| problems.add(field, error, "")).ok()
        };
        let from = local("at", self.at).or(self.start_time.as_ref().map(time));
        let until = local("until", self.until).or(self.end_time.as_ref().map(time));
        let length = self.duration.as_ref().and_then(span);
        let length = length.filter(|it| !it.is_zero());
        if self.duration.is_some() && length.is_none() {
            problems.add("duration", "must be positive", "use a duration such as 2d");
        }
        let end = length.map(|it| zone.end_of_period(from.unwrap_or(now), it));
        (from, until.or(end))
    }

    /// Adds problems about `from` and `until` under the fields that the request used, unless they
    /// only follow from a value that could not be parsed.
    fn add_problems(&self, found: &Problems, problems: &mut Problems) {
        let is_parsed = problems.is_empty();
        for problem in found.as_slice() {
            let field = match problem.field.as_str() {
                "from" | "until" if !is_parsed => continue,
                "from" => self.start_fields().pop().unwrap_or("at"),
                "until" => self.end_fields().pop().unwrap_or("until"),
                "rotation" => "ref",
                other => other,
            };
            problems.extend(Problems::from(Problem {
                field: field.to_owned(),
                ..problem.clone()
            }));
        }
    }

    fn start_fields(&self) -> Vec<&'static str> {
        let at = (!self.at.is_empty()).then_some("at");
        let fields = [at, self.start_time.map(|_| "start_time")];
        fields.into_iter().flatten().collect()
    }

    fn end_fields(&self) -> Vec<&'static str> {
        let fields = [
            self.duration.map(|_| "duration"),
            (!self.until.is_empty()).then_some("until"),
            self.end_time.map(|_| "end_time"),
        ];
        fields.into_iter().flatten().collect()
    }
}

fn calendar(directory: &Directory) -> Calendar<'_> {
    Calendar::new(directory.channels(), directory.overrides())
}

fn names(directory: &Directory, channels: &[ChannelId]) -> Vec<String> {
    let found = channels
        .iter()
        .filter_map(|id| directory.channels().get(id));
    found.map(|channel| channel.name.to_string()).collect()
}

fn override_to_wire(directory: &Directory, stored: &Override) -> v1::Override {
    v1::Override {
        id: stored.id,
        to: names(directory, &stored.to),
        start_time: Some(timestamp(stored.from)),
        end_time: Some(timestamp(stored.until)),
        warnings: Vec::new(),
    }
}
