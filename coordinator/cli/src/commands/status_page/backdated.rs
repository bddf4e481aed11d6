//! The flags of `vigilmon status-page post` that backdate a notice, and their errors.

use clap::Args;
use prost_types::Timestamp;
use tonic::Status;
use tonic_types::StatusExt;
use vigilmon_common::time::Time;
use vigilmon_common::time_input::TimeInput;
use vigilmon_proto::convert::timestamp;

use crate::failure::{Failure, exit};

#[derive(Args, Debug)]
#[group(conflicts_with_all = ["status", "notice", "recovered", "edit", "remove"])]
pub(super) struct PeriodArgs {
    /// Start of an earlier problem, with a time zone or an offset. Creates a resolved, backdated
    /// notice without emailing subscribers
    #[arg(long, value_name = "TIME", requires_all = ["to", "title"])]
    from: Option<String>,
    /// End of that problem, such as '2026-03-01 02:50 Europe/Berlin'
    #[arg(long, value_name = "TIME", requires_all = ["from", "title"])]
    to: Option<String>,
}

impl PeriodArgs {
    /// The start and end, which are either both set or both absent.
    pub(super) fn times(&self) -> Result<[Option<Timestamp>; 2], Failure> {
        let parse = |flag, text: Option<&str>| text.map(|it| instant(flag, it)).transpose();
        let (from, to) = (self.from.as_deref(), self.to.as_deref());
        match (parse("--from", from), parse("--to", to)) {
            (Err(first), Err(second)) => Err(first.and(second)),
            (from, to) => Ok([from?, to?]),
        }
    }
}

/// No default zone is safe, because `--since` assumes UTC and `maintenance add` assumes local time.
fn instant(flag: &str, text: &str) -> Result<Timestamp, Failure> {
    let cause = match TimeInput::parse(text) {
        Ok(TimeInput::Instant(at)) => return Ok(timestamp(Time::from_millis(at.as_millisecond()))),
        Ok(TimeInput::Civil(_)) => "the time zone is missing".to_owned(),
        Ok(TimeInput::TimeOfDay(_)) => "the date is missing".to_owned(),
        Err(error) => error.to_string(),
    };
    let hint = "use a date and time with a zone or an offset, such as \
                '2026-03-01 02:10 Europe/Berlin' or 2026-03-01T02:10:00+01:00";
    Err(Failure::usage(format!("{flag}: {cause}"), hint))
}

/// Converts the rejection of a backdated notice. Only an older coordinator requires its status.
pub(super) fn failure(status: Status) -> Failure {
    let violations = status
        .get_details_bad_request()
        .map(|it| it.field_violations);
    if violations
        .into_iter()
        .flatten()
        .any(|it| it.field == "status")
    {
        let message = "the coordinator is too old for backdated notices";
        return Failure::new(exit::FAILED, message, "upgrade the coordinator");
    }
    Failure::from(status)
        .rename_field("start_time", "--from")
        .rename_field("end_time", "--to")
}

#[cfg(test)]
mod tests {
    use tonic::Code;
    use tonic_types::ErrorDetails;

    use super::*;

    #[test]
    fn only_a_missing_status_means_that_the_coordinator_is_too_old() {
        let messages = |field: &str| {
            let details = ErrorDetails::with_bad_request_violation(field, "is invalid");
            failure(Status::with_error_details(
                Code::InvalidArgument,
                "invalid",
                details,
            ))
            .messages
        };
        assert_eq!(
            messages("status"),
            ["the coordinator is too old for backdated notices"]
        );
        assert_eq!(messages("start_time"), ["--from: is invalid"]);
        assert_eq!(messages("end_time"), ["--to: is invalid"]);
    }
}
