//! Generates history for the monitors of a stopped coordinator, for the benchmarks:
//! `vigilmon-with-history DATA DAYS`.
//!
//! Each monitor gets one outage and one unobserved hour per week, and the coordinator one restart
//! per day.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use vigilmon_common::id::{Epoch, IncidentId};
use vigilmon_common::monitor::Monitor;
use vigilmon_common::time::Time;
use vigilmon_common::uptime::{Mark, Marked};
use vigilmon_runtime::clock::SystemClock;
use vigilmon_store::secret::SecretKey;
use vigilmon_store::{Change, DataDir};

const HOUR: Duration = Duration::from_hours(1);
const HOURS_A_DAY: u32 = 24;
const HOURS_A_WEEK: u32 = 7 * HOURS_A_DAY;
/// The maximum number of changes per commit.
const CHANGES_MAX: usize = 1000;
/// The duration of each outage and restart.
const INTERRUPTION: Duration = Duration::from_mins(5);

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [data, days] = &arguments[..] else {
        anyhow::bail!("give the data folder and a number of days");
    };
    let hours = days.parse::<u32>()? * HOURS_A_DAY;
    let data = DataDir::open(Path::new(data))?;
    let key = SecretKey::open(data.path())?;
    let opened = vigilmon_store::open(&data, Epoch::from_bytes([0; 16]), Arc::new(key)).await?;
    let now = SystemClock::shared().now().as_millis();
    let hour = i64::try_from(HOUR.as_millis())?;
    let last = Time::from_millis(now - now % hour);
    let monitors: Vec<Change> = opened
        .state
        .monitors
        .values()
        .map(|monitor| {
            let created_at = last - HOUR * hours;
            Change::PutMonitor(Box::new(Monitor {
                created_at,
                ..monitor.clone()
            }))
        })
        .collect();
    for chunk in monitors.chunks(CHANGES_MAX) {
        opened.stores.state.commit(chunk.to_vec()).await?;
    }
    let history = &opened.stores.history;
    for ago in 1..=hours {
        let from = last - HOUR * ago;
        let mark = |what, from, span| Mark {
            what,
            from,
            to: Some(from + span),
        };
        let restarts = ago % HOURS_A_DAY == 0;
        let ran = if restarts { HOUR - INTERRUPTION } else { HOUR };
        let mut marks = vec![mark(Marked::Running, from, ran)];
        for (index, id) in (0_u32..).zip(opened.state.monitors.keys()) {
            if (index + ago) % HOURS_A_WEEK == 0 {
                let mut incident = *id.as_bytes();
                incident[..4].copy_from_slice(&ago.to_be_bytes());
                let down = Marked::Down(*id, IncidentId::from_bytes(incident));
                marks.push(mark(down, from, INTERRUPTION));
                marks.push(mark(Marked::Unjudged(*id), from - HOUR, HOUR));
            }
        }
        history.mark(&marks).await?;
    }
    opened.stores.close().await?;
    Ok(())
}
