//! The `smtp_failing` system incident. Only the operator can repair the SMTP server that the channels of
//! other projects use.
//!
//! Only failures that affect every email count: those of the setup, and later rejections of the sender. Other
//! rejections count neither way. A tenant's server can imitate a rejection of the sender, but any accepted
//! email cancels that, and only the replies of the setup are quoted.

use std::time::Duration;

use vigilmon_model::id::ProjectId;
use vigilmon_model::outcome::ReasonCode;

use super::stages::ThresholdStatus;
use crate::storage::disk::Level;

/// A shorter failure may be a restart of the server.
const FAILING_AFTER: Duration = Duration::from_secs(60);

/// The failures since the last accepted email.
#[derive(Debug, Default)]
pub struct SmtpFailures {
    /// The monotonic time of the first.
    since: Option<Duration>,
    reported: Option<bool>,
}

impl SmtpFailures {
    /// Records the result of a project's email. Returns the incident's stage if it has changed.
    pub fn record(
        &mut self,
        project: ProjectId,
        result: Result<(), String>,
        now: Duration,
    ) -> Option<ThresholdStatus> {
        let level = match result {
            Ok(()) => {
                self.since = None;
                Level::Sufficient
            }
            Err(error) => {
                let has_lasted = now >= *self.since.get_or_insert(now) + FAILING_AFTER;
                // The channels of `default` have their own incidents there.
                match has_lasted && !project.is_default() {
                    true => Level::Low(format!("the SMTP server is failing: {error}")),
                    false => Level::Marginal,
                }
            }
        };
        let stage = ThresholdStatus {
            code: ReasonCode::SmtpFailing,
            resource: "SMTP server".to_owned(),
            level,
        };
        stage.update(&mut self.reported).then_some(stage)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TENANT: ProjectId = ProjectId::from_bytes([1; 16]);

    #[test]
    fn each_failure_that_lasts_a_minute_is_reported_once_and_only_for_other_projects() {
        let mut failures = SmtpFailures::default();
        let mut record = |project, works: bool, seconds| {
            let setup = works.ok_or("refused".to_owned());
            let stage = failures.record(project, setup, Duration::from_secs(seconds));
            stage.map(|it| it.level)
        };
        // The incident may be open from before the start.
        assert_eq!(record(ProjectId::DEFAULT, true, 0), Some(Level::Sufficient));
        for start in [100, 1000] {
            assert_eq!(record(TENANT, true, start), None);
            assert_eq!(record(TENANT, false, start), None);
            assert_eq!(record(TENANT, false, start + 59), None);
            assert_eq!(record(ProjectId::DEFAULT, false, start + 60), None);
            let failing = Level::Low("the SMTP server is failing: refused".to_owned());
            assert_eq!(record(TENANT, false, start + 60), Some(failing));
            assert_eq!(record(TENANT, false, start + 600), None);
            assert_eq!(record(TENANT, true, start + 601), Some(Level::Sufficient));
        }
    }
}
