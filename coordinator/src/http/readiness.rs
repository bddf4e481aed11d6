//! Tracks the conditions that must hold before the coordinator reports readiness.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;

/// The unmet conditions, shared with the readiness endpoint. That endpoint checks the stores
/// directly.
#[derive(Clone, Debug, Default)]
pub struct Readiness(Arc<Mutex<BTreeSet<String>>>);

impl Readiness {
    /// Starts with all of these conditions unmet.
    #[must_use]
    pub fn waiting_for(conditions: impl IntoIterator<Item = String>) -> Self {
        Self(Arc::new(Mutex::new(conditions.into_iter().collect())))
    }

    /// Marks a condition as met.
    pub fn there(&self, condition: &str) {
        self.0.lock().remove(condition);
    }

    /// Marks a condition as unmet.
    pub fn gone(&self, condition: &str) {
        self.0.lock().insert(condition.to_owned());
    }

    /// The unmet conditions.
    #[must_use]
    pub fn missing(&self) -> Vec<String> {
        self.0.lock().iter().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ready_only_when_all_conditions_are_met() {
        let readiness = Readiness::waiting_for(["grpc".to_owned(), "agents".to_owned()]);
        readiness.there("grpc");
        assert_eq!(readiness.missing(), ["agents"]);
        readiness.there("agents");
        assert!(readiness.missing().is_empty());
        readiness.gone("grpc");
        assert_eq!(readiness.missing(), ["grpc"]);
    }
}
