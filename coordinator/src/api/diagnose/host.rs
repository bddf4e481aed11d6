//! Findings about the coordinators, the SMTP server and the disk.

use std::time::Duration;

use futures_util::future::join_all;
use vigilmon_common::cluster::{Concern, Identity};
use vigilmon_proto::v1::{Finding, FindingLevel};

use vigilmon_common::cluster::Listed;

use super::{finding, or_ok};
use crate::api::{Result, Surroundings};

/// Less free disk than this, in percent, is worth a look, or too little.
const FREE_WARN: u64 = 10;
const FREE_FAIL: u64 = 2;

/// The space on the data directory's file system, in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Disk {
    free: u64,
    total: u64,
}

impl Disk {
    pub(super) fn of(directory: &std::path::Path) -> Option<Self> {
        let disk = rustix::fs::statvfs(directory).ok()?;
        Some(Self {
            free: disk.f_bavail.saturating_mul(disk.f_frsize),
            total: disk.f_blocks.saturating_mul(disk.f_frsize),
        })
    }
}

pub(super) async fn coordinators(surroundings: &Surroundings) -> Result<Vec<Finding>> {
    let all = surroundings.coordinators().await?;
    let Some(leader) = all.iter().find(|one| one.leads) else {
        return Ok(Vec::new());
    };
    let unreachable = join_all(all.iter().map(|one| unreachable(surroundings, one))).await;
    let mut found = Vec::new();
    for (one, unreachable) in all.iter().zip(unreachable) {
        let Identity { name, address } = &one.member.identity;
        let unreachable = unreachable.map(|error| {
            (
                format!("cannot be reached: {error:#}"),
                "if it is running, set --grpc to an address that the other coordinators can \
                 reach, and set --advertise to that address",
            )
        });
        let concerns = one.concerns(&leader.member).into_iter().map(concern);
        found.extend(
            unreachable
                .into_iter()
                .chain(concerns)
                .map(|(text, remedy)| {
                    finding(
                        "cluster",
                        FindingLevel::Warn,
                        format!("{name} ({address}) {text}"),
                        remedy,
                    )
                }),
        );
    }
    Ok(match all.len() {
        1 => found,
        count => or_ok(
            "cluster",
            found,
            format!("{count} coordinators, all ready for failover"),
        ),
    })
}

pub(super) async fn mail(surroundings: &Surroundings) -> Option<Finding> {
    Some(match surroundings.smtp.as_ref()?.reach().await {
        Ok(()) => finding(
            "mail",
            FindingLevel::Ok,
            "the SMTP server is reachable".to_owned(),
            "",
        ),
        Err(why) => {
            let remedy = "check the SMTP server and the coordinator's SMTP settings";
            let text = format!("the SMTP server cannot be used: {why}");
            finding("mail", FindingLevel::Fail, text, remedy)
        }
    })
}

pub(super) fn store(size: u64, disk: Option<Disk>) -> Finding {
    let size = megabytes(size);
    let Some(disk) = disk.filter(|disk| disk.total > 0) else {
        return finding("store", FindingLevel::Ok, format!("{size} stored"), "");
    };
    let percent = disk.free.saturating_mul(100) / disk.total;
    let level = match percent {
        percent if percent < FREE_FAIL => FindingLevel::Fail,
        percent if percent < FREE_WARN => FindingLevel::Warn,
        _ => FindingLevel::Ok,
    };
    let remedy = match level {
        FindingLevel::Ok => "",
        _ => "free up space for the data directory; a full disk stops the coordinator",
    };
    let free = megabytes(disk.free);
    let text = format!("{size} stored, {free} free ({percent}% of the disk)");
    finding("store", level, text, remedy)
}

/// What to say of a coordinator, and the remedy.
fn concern(concern: Concern<'_>) -> (String, &'static str) {
    let seconds =
        |span: Duration| vigilmon_common::duration::format(Duration::from_secs(span.as_secs()));
    match concern {
        Concern::Gone(span) => (
            format!("has been offline for {}", seconds(span)),
            "start it, or check its database connection; it is removed from the list after a day",
        ),
        Concern::Clock(span) => (
            format!(
                "has a clock that differs from the database's by more than {}",
                seconds(span)
            ),
            "synchronize both clocks with NTP",
        ),
        Concern::TooOld => (
            "does not support the data format and cannot become the leader".to_owned(),
            "upgrade it",
        ),
        Concern::Differs {
            setting,
            own,
            leader,
        } => {
            // The key is stored in the database and compared across versions.
            let setting = match setting {
                "mail relay" => "SMTP server",
                other => other,
            };
            let [own, leader] =
                [own, leader].map(|value| if value.is_empty() { "none" } else { value });
            (
                format!("has a different {setting} setting: {own} (leader: {leader})"),
                "use the same value on all coordinators, or it will change on failover",
            )
        }
    }
}

fn megabytes(bytes: u64) -> String {
    match bytes / 1_000_000 {
        0 => "less than 1 MB".to_owned(),
        mega if mega >= 10_000 => format!("{} GB", mega / 1000),
        mega => format!("{mega} MB"),
    }
}

/// Why a coordinator cannot be reached.
async fn unreachable(surroundings: &Surroundings, one: &Listed) -> Option<anyhow::Error> {
    let coordinators = surroundings
        .coordinators
        .as_ref()
        .filter(|_| !one.is_gone())?;
    coordinators.reach(&one.member.identity).await.err()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_that_fills_up_is_told_before_it_is_full() {
        let level = |free| {
            let disk = Disk {
                free,
                total: 100_000_000_000,
            };
            store(5_000_000, Some(disk)).level()
        };
        assert_eq!(level(50_000_000_000), FindingLevel::Ok);
        assert_eq!(level(9_000_000_000), FindingLevel::Warn);
        assert_eq!(level(1_000_000_000), FindingLevel::Fail);
        let said = store(
            5_000_000,
            Some(Disk {
                free: 9_000_000_000,
                total: 100_000_000_000,
            }),
        );
        assert_eq!(said.text, "5 MB stored, 9000 MB free (9% of the disk)");
    }
}
