//! The stored state that only a heartbeat with failures or lost results has. It is a separate
//! record from [`super::Durable`].

use vigilmon_model::time::Time;

use super::Downtime;
use crate::decide::Flapping;

/// Commit it with the durable state. Every change causes an effect that requires a commit.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Disruptions {
    pub flapping: Flapping,
    /// When a relapse was detected, until it is notified, acknowledged or over.
    pub relapsed_at: Option<Time>,
    /// That relapse is not notified earlier, because the job's recovery may have been lost.
    pub postponed_until: Option<Time>,
    /// The latest coordinator downtime that excused a run.
    pub downtime: Option<Downtime>,
    /// The number of separate such downtimes since the job's last result.
    pub downtimes: u32,
}

impl Disruptions {
    pub(super) fn times(&mut self) -> impl Iterator<Item = &mut Time> {
        let Self {
            flapping,
            relapsed_at,
            postponed_until,
            downtime,
            downtimes: _,
        } = self;
        let downtime = downtime
            .iter_mut()
            .flat_map(|it| [&mut it.from, &mut it.to]);
        flapping
            .times()
            .chain(relapsed_at)
            .chain(postponed_until)
            .chain(downtime)
    }
}
