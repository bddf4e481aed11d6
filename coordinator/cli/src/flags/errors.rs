//! Collects flag errors that the CLI detects, and reports them together with the coordinator's.
//!
//! Examples are an unknown severity, a label without `=` and a missing file. The invalid flags are
//! omitted, and the coordinator validates the rest in a plan, which changes nothing. The user thus
//! sees all errors in one run.

use vigilmon_proto::v1;

use crate::client::Client;
use crate::failure::{Failure, exit};

#[derive(Debug, Default)]
pub(crate) struct FlagErrors(Vec<Failure>);

impl FlagErrors {
    /// Records an error and returns `None`, so that parsing can continue.
    pub(crate) fn record<T>(&mut self, read: Result<T, Failure>) -> Option<T> {
        read.map_err(|failure| self.0.push(failure)).ok()
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns `value` if there are no errors, and otherwise all errors as one failure.
    pub(crate) fn or<T>(self, value: T) -> Result<T, Failure> {
        if self.is_empty() {
            Ok(value)
        } else {
            Err(self.failure())
        }
    }

    /// Combines these errors with those that the coordinator finds in `rest`.
    pub(crate) async fn with_plan_errors(
        mut self,
        rest: v1::Configuration,
        client: &Client,
    ) -> Failure {
        let request = v1::PlanRequest {
            project: client.project.clone(),
            configuration: Some(rest),
            ..Default::default()
        };
        // If the request fails, still report the local errors.
        if let Ok(plan) = client.configuration().plan(request).await {
            let problems = plan.into_inner().problems;
            self.0.extend(problems.iter().map(from_plan_problem));
        }
        self.failure()
    }

    fn failure(self) -> Failure {
        let is_usage = self.0.iter().all(|one| one.code == exit::USAGE);
        let mut all = Failure {
            code: if is_usage { exit::USAGE } else { exit::FAILED },
            messages: Vec::new(),
            remedies: Vec::new(),
            hint: String::new(),
        };
        for one in self.0 {
            let count = all.messages.len() + one.messages.len();
            all.messages.extend(one.messages);
            all.remedies.extend(one.remedies);
            // A failure's hint becomes the remedy of its last message.
            all.remedies.resize(count, String::new());
            if let Some(last) = all.remedies.last_mut().filter(|_| !one.hint.is_empty()) {
                *last = one.hint;
            }
        }
        all
    }
}

/// Reports a problem of the plan's only object under its flag: `heartbeats[0].grace` becomes
/// `--grace`.
fn from_plan_problem(problem: &v1::ConfigProblem) -> Failure {
    let (_, field) = problem.field.split_once("].").unwrap_or_default();
    Failure::of_field(field, &problem.message, &problem.remedy)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_error_is_reported_with_its_own_remedy() {
        let mut errors = FlagErrors::default();
        assert_eq!(errors.record(Ok(1)), Some(1));
        assert!(errors.is_empty());
        let label = Failure::usage("--label: `bad` has no `=`", "use key=value");
        assert_eq!(errors.record::<u8>(Err(label)), None);
        let rejected = from_plan_problem(&v1::ConfigProblem {
            field: "heartbeats[0].max_run".to_owned(),
            message: "900d is too long".to_owned(),
            remedy: String::new(),
        });
        errors.0.push(rejected);
        let severity = Failure::new(exit::FAILED, "--severity: `x` is none", "use info");
        errors.record::<u8>(Err(severity));
        let all = errors.or(()).unwrap_err();
        assert_eq!(all.code, exit::FAILED);
        let expected = [
            "--label: `bad` has no `=`",
            "--max-run: 900d is too long",
            "--severity: `x` is none",
        ];
        assert_eq!(all.messages, expected);
        assert_eq!(all.remedies, ["use key=value", "", "use info"]);
        assert_eq!(all.hint, "");
    }

    #[test]
    fn only_usage_errors_give_the_usage_exit_code() {
        let mut errors = FlagErrors::default();
        errors.record::<u8>(Err(Failure::usage("a", "b")));
        errors.record::<u8>(Err(Failure::usage("c", "")));
        assert_eq!(errors.or(()).unwrap_err().code, exit::USAGE);
    }
}
