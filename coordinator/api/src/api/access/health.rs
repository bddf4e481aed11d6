//! Access for health checks and the metrics endpoint.

use vigilmon_engine::engine::CommandError;
use vigilmon_runtime::exposition::Format;

access! {
    /// Reads the state of the stores and the coordinator's own metrics.
    pub struct HealthAccess;
}

impl HealthAccess {
    delegate! {
        pub async fn render_metrics(format: Format) -> Result<String, CommandError>;
    }

    pub fn store_failure(&self) -> Option<String> {
        Some(self.engine().stores().failure()?.to_string())
    }
}
