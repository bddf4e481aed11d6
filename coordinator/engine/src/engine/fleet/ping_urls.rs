//! Commands that rotate a heartbeat's ping token and set the project's ping key.

use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::duration;
use vigilmon_common::heartbeat::{Heartbeat, PingToken};
use vigilmon_common::problem::Problems;
use vigilmon_common::time::Time;
use vigilmon_store::{Change, PingKeyRecord};

use super::{Failure, ProjectFleet};
use crate::engine::audit;
use crate::engine::command::{Actor, CommandError};

/// How long a replaced ping token stays valid by default.
const OVERLAP_DEFAULT: Duration = Duration::from_secs(24 * 3600);
/// The maximum time for which a replaced ping token can stay valid.
pub const OVERLAP_MAX: Duration = Duration::from_secs(30 * 24 * 3600);

impl ProjectFleet<'_> {
    pub(crate) async fn rotate(
        &mut self,
        by: &Actor,
        reference: &str,
        token: PingToken,
        overlap: Option<Duration>,
    ) -> Result<Arc<Heartbeat>, Failure> {
        let overlap = overlap.unwrap_or(OVERLAP_DEFAULT);
        if overlap > OVERLAP_MAX {
            let mut problems = Problems::none();
            let message = format!("{} is too long", duration::format(overlap));
            let max = duration::format(OVERLAP_MAX);
            problems.add("overlap", message, format!("use at most {max}"));
            return Err(problems.into());
        }
        let former = self.find_heartbeat(reference, None)?;
        let now = self.context.clock.now();
        if !overlap.is_zero() {
            check_no_active_overlap(&former, now)?;
        }
        let current = former.tokens.iter().find(|token| token.until.is_none());
        let current = current.filter(|_| !overlap.is_zero()).cloned();
        let replaced = current.map(|current| PingToken {
            until: Some(now + overlap),
            ..current
        });
        let heartbeat = Heartbeat {
            tokens: std::iter::once(token).chain(replaced).collect(),
            ..former.saved_again(now)
        };
        // It is not recorded as a change, because an undo never replaces a ping token.
        self.commit_heartbeat(by, Some(&former), heartbeat, None, now)
            .await
    }

    /// Creates or replaces the project's ping key.
    pub(crate) async fn set_ping_key(
        &mut self,
        by: &Actor,
        key: PingKeyRecord,
    ) -> Result<(), Failure> {
        let now = self.context.clock.now();
        let is_first = self.directory.read().ping_key().is_none();
        let action = if is_first {
            "ping_key.create"
        } else {
            "ping_key.rotate"
        };
        let name = self.project_name();
        let object = format!("project {name}");
        let key = PingKeyRecord {
            project: self.project.id,
            ..key
        };
        let changes = vec![
            Change::PutPingKey(key.clone()),
            audit::entry(by, action, &object, &name, "", now),
        ];
        self.commit(changes).await?;
        self.directory.write().put_ping_key(key);
        Ok(())
    }

    /// Sets the ping key unless the project has one. Returns the stored key, so that concurrent
    /// callers all get the same one.
    pub(crate) async fn first_ping_key(
        &mut self,
        by: &Actor,
        key: PingKeyRecord,
    ) -> Result<PingKeyRecord, Failure> {
        let existing = self.directory.read().ping_key().cloned();
        if let Some(existing) = existing {
            return Ok(existing);
        }
        self.set_ping_key(by, key.clone()).await?;
        Ok(key)
    }
}

/// At most two ping URLs are valid. Rejects a rotation that would implicitly cut an earlier overlap
/// short.
fn check_no_active_overlap(former: &Heartbeat, now: Time) -> Result<(), CommandError> {
    let valid = former.tokens.iter().filter(|token| token.is_valid(now));
    match valid.filter_map(|token| token.until).max() {
        None => Ok(()),
        Some(until) => Err(CommandError::Rejected {
            message: format!(
                "the previous ping URL is still valid until {}",
                until.to_rfc3339()
            ),
            hint: "wait until then, or rotate with --overlap 0s to invalidate both old URLs \
                 immediately"
                .to_owned(),
        }),
    }
}
