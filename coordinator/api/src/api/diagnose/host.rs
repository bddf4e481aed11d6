//! Findings about the coordinators, the SMTP server, the disk and the backups.

use std::time::Duration;

use futures_util::future::join_all;
use vigilmon_common::address::KEEP_LOCAL_ACCESS;
use vigilmon_common::cluster::{ClusterWarning, CoordinatorRecord, Identity};
use vigilmon_common::duration;
use vigilmon_common::storage::disk::{Level, MinFree};
use vigilmon_common::time::Time;
use vigilmon_engine::engine::AlertingFault;
use vigilmon_proto::v1::{Finding, FindingLevel};
use vigilmon_store::backup::automatic;
use vigilmon_store::disk_space::DiskSpace;

use super::{finding, or_ok};
use crate::api::{Result, ServerInfo};

/// Low disk space is a failure and not a warning if less than this percentage is free.
const CRITICAL_PERCENT: u64 = 2;
/// How long an unclean shutdown is reported after the next start.
const UNCLEAN_START_SHOWN: Duration = Duration::from_hours(24);

pub(super) fn unclean_start(started_at: Option<Time>, now: Time) -> Option<Finding> {
    let age = now.since(started_at?);
    (age < UNCLEAN_START_SHOWN).then(|| {
        let text = format!(
            "the previous run did not shut down cleanly; this one started {} ago",
            duration::format(Duration::from_secs(age.as_secs()))
        );
        let remedy = "look for a crash, an out-of-memory kill or a power loss in the system logs; this \
            warning lasts for 24 hours or until the next restart";
        finding("shutdown", FindingLevel::Warn, text, remedy)
    })
}

pub(super) fn alive_url(AlertingFault { reason, remedy }: AlertingFault) -> Finding {
    let text = format!("the dead man's switch receives no requests: {reason}");
    finding("alive-url", FindingLevel::Warn, text, remedy)
}

pub(super) async fn coordinators(server_info: &ServerInfo) -> Result<Vec<Finding>> {
    let all = server_info.coordinators().await?;
    let Some(leader) = all.iter().find(|one| one.leads) else {
        return Ok(Vec::new());
    };
    let unreachable = join_all(all.iter().map(|one| unreachable(server_info, one))).await;
    let listen_remedy = format!(
        "if it is running, check its firewall, set --grpc to an address that the other coordinators \
         can reach, and set --advertise to that address; {KEEP_LOCAL_ACCESS}"
    );
    let mut found = Vec::new();
    for (one, unreachable) in all.iter().zip(unreachable) {
        let Identity { name, address } = &one.member.identity;
        let unreachable = unreachable.map(|error| {
            (
                format!("cannot be reached: {error:#}"),
                listen_remedy.as_str(),
            )
        });
        let concerns = one.concerns(&leader.member).into_iter();
        let concerns = concerns.map(|found| -> (String, &str) { concern(found) });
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

pub(super) async fn mail(server_info: &ServerInfo) -> Option<Finding> {
    Some(match server_info.smtp.as_ref()?.reach().await {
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

/// Applies the same threshold as the low disk space incident.
pub(super) fn store(size: u64, disk: Option<DiskSpace>, min_free: MinFree) -> Finding {
    let size = megabytes(size);
    let Some(DiskSpace { bytes, inodes }) = disk.filter(|disk| disk.bytes.total > 0) else {
        return finding("store", FindingLevel::Ok, format!("{size} stored"), "");
    };
    let percent = bytes.free.saturating_mul(100) / bytes.total;
    let free = megabytes(bytes.free);
    let text = format!("{size} stored, {free} free ({percent}% of the disk)");
    let level = match min_free.evaluate(bytes, inodes) {
        Level::Low(_) if percent < CRITICAL_PERCENT => FindingLevel::Fail,
        Level::Low(_) => FindingLevel::Warn,
        Level::Marginal | Level::Sufficient => return finding("store", FindingLevel::Ok, text, ""),
    };
    let remedy = "free up space or inodes for the data directory, or lower --min-free-space; a \
                  full disk stops the coordinator";
    finding("store", level, text, remedy)
}

/// `status` is `None` if automatic backups are disabled.
pub(super) fn backups(status: Option<automatic::Status>, now: Time) -> Finding {
    let ok = |text: String| finding("backups", FindingLevel::Ok, text, "");
    let Some(status) = status else {
        return ok("automatic backups are disabled".to_owned());
    };
    let newest = status.newest.map(|(at, path)| {
        let age = duration::format(Duration::from_mins(now.since(at).as_secs() / 60));
        format!("the newest backup is {age} old: {}", path.display())
    });
    if let Some(failure) = status.failure {
        let newest = newest.as_deref().unwrap_or("there is no backup");
        let text = format!("the last backup failed: {}; {newest}", failure.cause);
        let remedy = format!(
            "{}; the backup is retried daily and after a restart",
            failure.remedy
        );
        return finding("backups", FindingLevel::Warn, text, &remedy);
    }
    if let Some(failure) = status.upgrade_failure {
        let text = format!(
            "the data format was upgraded without a backup: {}",
            failure.cause
        );
        let remedy = "to be able to downgrade, copy a backup from before the upgrade out of \
            auto-backups today; this warning lasts until the next restart";
        return finding("backups", FindingLevel::Warn, text, remedy);
    }
    let keys = if status.has_key { "" } else { " and the keys" };
    ok(match newest {
        Some(newest) => format!("{newest}; copy its directory{keys} to another host"),
        None => format!(
            "none yet; daily backups to {} begin within a minute once a monitor, heartbeat or incoming alert exists",
            status.directory.display()
        ),
    })
}

/// The text and remedy for a concern about a coordinator.
fn concern(concern: ClusterWarning<'_>) -> (String, &'static str) {
    let seconds = |span: Duration| duration::format(Duration::from_secs(span.as_secs()));
    match concern {
        ClusterWarning::Gone(span) => (
            format!("has been offline for {}", seconds(span)),
            "start it, or check its database connection; it is removed from the list after a day",
        ),
        ClusterWarning::Clock(span) => (
            format!(
                "has a clock that differs from the database's by more than {}",
                seconds(span)
            ),
            "synchronize both clocks with NTP",
        ),
        ClusterWarning::TooOld => (
            "does not support the data format and cannot become the leader".to_owned(),
            "upgrade it",
        ),
        ClusterWarning::Differs {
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
async fn unreachable(server_info: &ServerInfo, one: &CoordinatorRecord) -> Option<anyhow::Error> {
    let coordinators = server_info
        .coordinators
        .as_ref()
        .filter(|_| !one.is_gone())?;
    coordinators.reach(&one.member.identity).await.err()
}

#[cfg(test)]
mod tests {
    use vigilmon_common::storage::disk::Capacity;

    use super::*;

    const GIGABYTE: u64 = 1_000_000_000;

    fn store_with(free_gigabytes: u64, min_free: &str) -> Finding {
        let disk = DiskSpace {
            bytes: Capacity {
                free: free_gigabytes * GIGABYTE,
                total: 100 * GIGABYTE,
            },
            inodes: Capacity { free: 0, total: 0 },
        };
        store(5_000_000, Some(disk), min_free.parse().unwrap())
    }

    #[test]
    fn disk_space_is_compared_with_the_configured_minimum() {
        for (free, min_free, level) in [
            (50, "10%", FindingLevel::Ok),
            (9, "10%", FindingLevel::Warn),
            (1, "10%", FindingLevel::Fail),
            (9, "5%", FindingLevel::Ok),
            (1, "500MB", FindingLevel::Ok),
            (1, "0", FindingLevel::Ok),
            (50, "60GB", FindingLevel::Warn),
        ] {
            assert_eq!(
                store_with(free, min_free).level(),
                level,
                "{free} {min_free}"
            );
        }
        let text = store_with(9, "10%").text;
        assert_eq!(text, "5 MB stored, 9000 MB free (9% of the disk)");
    }
}
