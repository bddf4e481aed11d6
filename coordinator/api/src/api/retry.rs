//! Repeats a change that was computed from a snapshot if another change intervenes.
//!
//! The engine rejects such a change as a conflict, but a caller that sent no etag has no precondition.

use super::{ApiError, Result};

const RETRIES_MAX: usize = 3;

/// Runs `attempt`, which must read the current state, until it ends without a conflict.
pub(super) async fn on_conflict<T, F>(mut attempt: impl FnMut() -> F) -> Result<T>
where
    F: Future<Output = Result<T>>,
{
    for _ in 0..RETRIES_MAX {
        match Box::pin(attempt()).await {
            Err(ApiError::Conflict { .. }) => {}
            result => return result,
        }
    }
    Box::pin(attempt()).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::Object;

    #[tokio::test]
    async fn only_conflicts_are_retried_and_at_most_three_times() {
        let conflict = ApiError::Conflict {
            object: Object::Configuration,
            reference: "default".to_owned(),
        };
        let unavailable = ApiError::Unavailable(String::new());
        for (error, failures, expected) in [
            (&conflict, 0, (true, 1)),
            (&conflict, 3, (true, 4)),
            (&conflict, 4, (false, 4)),
            (&unavailable, 1, (false, 1)),
        ] {
            let mut attempts = 0;
            let result = on_conflict(|| {
                attempts += 1;
                std::future::ready(match attempts > failures {
                    true => Ok(()),
                    false => Err(error.clone()),
                })
            })
            .await;
            assert_eq!((result.is_ok(), attempts), expected, "{error}");
        }
    }
}
