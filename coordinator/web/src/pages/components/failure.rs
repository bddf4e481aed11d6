//! The response of a failed check, and the fix for a keyword that differs only in whitespace.
//!
//! The agent has already masked the secrets in the excerpt. Notifications never include it.

use prost_types::FieldMask;
use vigilmon_api::api;
use vigilmon_api::api::{ApiError, Editor, RegionResult};
use vigilmon_common::assertion::white_space;
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::Monitor;
use vigilmon_common::outcome::OutcomeKind;
use vigilmon_common::result::CheckResult;
use vigilmon_proto::convert::monitor::spec_to_edit;
use vigilmon_proto::v1;

use super::steps::{StepRow, step_rows};

/// The data for `pages/components/failure.html`.
pub(crate) struct FailedResponse {
    pub(crate) monitor: MonitorId,
    pub(crate) caption: &'static str,
    pub(crate) excerpt: String,
    pub(crate) steps: Vec<StepRow>,
    /// A JSON assertion that can replace the failing keyword.
    pub(crate) assertion: Option<String>,
}

impl FailedResponse {
    /// The first failure in `results`, which are newest first. `None` if it has no details.
    pub(crate) fn of<'a>(
        monitor: &Monitor,
        mut results: impl Iterator<Item = &'a RegionResult>,
    ) -> Option<Self> {
        let failed = results.find(|it| it.result.outcome.kind() == OutcomeKind::Down)?;
        Self::of_result(monitor, &failed.result)
    }

    pub(crate) fn of_result(monitor: &Monitor, result: &CheckResult) -> Option<Self> {
        let observation = result.observation.as_deref()?;
        Some(Self {
            monitor: monitor.id,
            caption: match monitor.spec.kind.as_str() {
                "script" => "Output",
                _ => "Response body",
            },
            excerpt: observation.body_excerpt.trim().to_owned(),
            steps: step_rows(result),
            assertion: white_space::suggested(&observation.hint)
                .filter(|assertion| with_assertion(monitor, assertion).is_some()),
        })
    }
}

/// Replaces a keyword with the JSON assertion that was suggested for it.
pub(crate) async fn use_assertion(
    ctx: &Editor,
    monitor: &Monitor,
    assertion: &str,
) -> api::Result<()> {
    let spec = with_assertion(monitor, assertion).ok_or_else(|| ApiError::Rejected {
        message: "the monitor no longer has the keyword that this assertion replaces".to_owned(),
        hint: String::new(),
    })?;
    let paths = ["spec.http.contains", "spec.http.json"].map(str::to_owned);
    let request = request!(UpdateMonitorRequest {
        r#ref: monitor.id.to_string(),
        monitor: Some(request!(Monitor {
            spec: Some(spec),
            etag: monitor.version.to_string()
        })),
        update_mask: Some(FieldMask {
            paths: paths.into()
        })
    });
    Box::pin(api::monitor::update(ctx, request)).await?;
    Ok(())
}

/// `None` if the monitor has no keyword that `assertion` replaces.
fn with_assertion(monitor: &Monitor, assertion: &str) -> Option<v1::MonitorSpec> {
    let mut spec = spec_to_edit(&monitor.spec);
    let Some(v1::monitor_spec::Kind::Http(http)) = &mut spec.kind else {
        return None;
    };
    let mut keywords = http.contains.iter();
    let at = keywords.position(|keyword| white_space::replaces(assertion, keyword))?;
    http.contains.remove(at);
    if !http.json.iter().any(|existing| existing == assertion) {
        http.json.push(assertion.to_owned());
    }
    Some(spec)
}
