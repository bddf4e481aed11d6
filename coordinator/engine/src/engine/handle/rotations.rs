//! Handle methods for the overrides of rotations.

use vigilmon_common::id::ChannelId;
use vigilmon_common::rotation::Override;
use vigilmon_common::time::Time;

use super::Handle;
use crate::engine::command::{Actor, CommandError};

fleet_commands! {
    /// Puts the channels `to` on duty for a period.
    ///
    /// # Errors
    /// There is no such rotation, the override is invalid, or the rotation has too many.
    pub fn create_override(
        by: Actor, rotation: ChannelId, to: Vec<ChannelId>, from: Time, until: Time
    ) -> Override = create_override(&by, rotation, to, from, until);

    /// # Errors
    /// There is no such rotation or override.
    pub fn delete_override(by: Actor, rotation: ChannelId, id: u64) -> ()
        = delete_override(&by, rotation, id);
}
