//! Chooses the time zone of a silence if `--tz` is omitted.

use vigilmon_common::silence::{Schedule, SilenceDraft};
use vigilmon_common::time_input::TimeInput;
use vigilmon_proto::v1;

use super::AddArgs;
use crate::failure::Failure;
use crate::flags::FlagErrors;
use crate::{format, local_zone};

/// The zone name in `--at`. The CLI sends it explicitly, because an older coordinator would use UTC.
pub(super) fn of_start(args: &AddArgs) -> Option<String> {
    let zone = TimeInput::named_zone(args.at.as_deref()?)?;
    zone.iana_name().map(str::to_owned)
}

/// Whether the meaning of the flags depends on a time zone.
pub(super) fn is_needed(args: &AddArgs) -> bool {
    let mut times = args.at.iter().chain(&args.until);
    args.every.is_some() || args.cron.is_some() || !times.all(|time| is_absolute(time))
}

fn is_absolute(text: &str) -> bool {
    text.is_empty() || matches!(TimeInput::parse(text), Ok(TimeInput::Instant(_)))
}

/// Makes the times of the request mean local time. Never falls back to UTC.
pub(super) fn use_local(request: &mut v1::CreateSilenceRequest) -> Result<(), Failure> {
    if !request.every.is_empty() || !request.cron.is_empty() {
        request.time_zone = local_zone::name()?;
        return Ok(());
    }
    if is_absolute(&request.at) && is_absolute(&request.until) {
        return Ok(());
    }
    let zone = local_zone::get()?;
    if let Some(name) = local_zone::name_of(&zone) {
        name.clone_into(&mut request.time_zone);
        return Ok(());
    }
    // The API accepts only zone names, so send the window as two instants.
    let draft = SilenceDraft {
        at: request.at.clone(),
        until: request.until.clone(),
        span: format::span(request.duration.as_ref()),
        ..SilenceDraft::default()
    };
    let mut errors = FlagErrors::default();
    match draft.schedule_in_zone(zone, format::now()) {
        Ok(Schedule::Once(window)) => {
            // Without `--at`, the silence starts now by the coordinator's clock.
            if !request.at.is_empty() {
                request.at = window.starts_at.to_rfc3339();
            }
            request.until = window.ends_at.to_rfc3339();
            request.duration = None;
        }
        Ok(Schedule::Repeated { .. }) => request.time_zone = local_zone::name()?,
        Err(problems) => {
            for problem in problems.as_slice() {
                let failure = Failure::of_field(&problem.field, &problem.message, &problem.remedy);
                errors.record::<()>(Err(failure));
            }
        }
    }
    errors.or(())
}
