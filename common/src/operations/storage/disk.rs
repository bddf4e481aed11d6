//! Evaluation of the free space on the data directory's file system.

use std::str::FromStr;

/// The subject of the low disk space incident.
pub const ABOUT: &str = "disk";

const MEGABYTE: u64 = 1_000_000;
const DEFAULT_PERCENT: u8 = 10;
/// Limits the default threshold, because 10% of a large disk lasts for years.
const DEFAULT_BYTES_MAX: u64 = 5000 * MEGABYTE;
/// The urgent threshold is this fraction of the configured one, up to [`URGENT_BYTES_MAX`].
const URGENT_DIVISOR: u128 = 5;
const URGENT_BYTES_MAX: u64 = 500 * MEGABYTE;
const MAX_PERCENT: u8 = 50;
/// The incident is resolved at this percentage of the threshold, so that it does not flap.
const RECOVERY_PERCENT: u128 = 120;
/// The share of the file system for daily backups. It leaves room for those before upgrades within a tenth.
const DAILY_BACKUPS_PERCENT: u128 = 7;
/// With a single file, a mistake would replace the only backup from before it.
const DAILY_BACKUPS_MIN: usize = 2;
/// One for each day of the week.
pub const DAILY_BACKUPS_MAX: usize = 7;

/// The free space below which an incident opens. Zero disables the check.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum MinFree {
    /// A percentage of the file system's size.
    Percent(u8),
    /// A fixed size, for file systems so large that a percentage would alert too early.
    Bytes(u64),
}

impl Default for MinFree {
    fn default() -> Self {
        Self::Percent(DEFAULT_PERCENT)
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("use 0% to {MAX_PERCENT}%, or a size such as 500MB or 20GB")]
pub struct InvalidMinFree;

impl FromStr for MinFree {
    type Err = InvalidMinFree;

    fn from_str(text: &str) -> Result<Self, InvalidMinFree> {
        let digits = text.bytes().take_while(u8::is_ascii_digit).count();
        let (number, unit) = text.split_at(digits);
        let number: u64 = number.parse().map_err(|_| InvalidMinFree)?;
        let parsed = match unit.trim().to_ascii_uppercase().as_str() {
            "" if number == 0 => Some(Self::Percent(0)),
            "%" => u8::try_from(number)
                .ok()
                .filter(|percent| *percent <= MAX_PERCENT)
                .map(Self::Percent),
            "MB" => number.checked_mul(MEGABYTE).map(Self::Bytes),
            "GB" => number.checked_mul(1000 * MEGABYTE).map(Self::Bytes),
            _ => None,
        };
        parsed.ok_or(InvalidMinFree)
    }
}

/// The capacity of a file system, in bytes or inodes.
#[derive(Clone, Copy, Debug)]
pub struct Capacity {
    /// Available to unprivileged users.
    pub free: u64,
    /// Zero if the file system does not report it. Btrfs reports no inodes, for example.
    pub total: u64,
}

/// The result of comparing free space with the threshold.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Level {
    /// Below the threshold. Contains the summary of the incident.
    Low(String),
    /// Just above the threshold: no incident opens, and none is resolved.
    Marginal,
    /// Well above the threshold.
    Sufficient,
}

/// How many daily backups of `size` bytes to keep on a file system of `total` bytes. It ignores the
/// sizes of earlier files, so that a small backup after a loss of data does not displace them sooner.
#[must_use]
pub fn daily_backups_kept(size: u64, total: u64) -> usize {
    let share = u128::from(total) * DAILY_BACKUPS_PERCENT / 100;
    let fits = |count: &usize| total == 0 || *count as u128 * u128::from(size) <= share;
    let most = (DAILY_BACKUPS_MIN..=DAILY_BACKUPS_MAX).rfind(fits);
    most.unwrap_or(DAILY_BACKUPS_MIN)
}

impl MinFree {
    /// Whether a backup of `written` bytes may grow by `piece` bytes. The remaining space must be
    /// [`Level::Sufficient`], and at least the backup's size, because the threshold can be tiny. The
    /// default threshold applies if the check for low space is disabled.
    #[must_use]
    pub fn allows_backup(
        self,
        bytes: Capacity,
        inodes: Capacity,
        written: u64,
        piece: u64,
    ) -> bool {
        let min = match self {
            Self::Percent(0) | Self::Bytes(0) => Self::default_for(bytes.total),
            Self::Percent(_) | Self::Bytes(_) => self,
        };
        let free = bytes.free.saturating_sub(piece);
        (bytes.total == 0 || free >= written + piece)
            && min.evaluate(Capacity { free, ..bytes }, inodes) == Level::Sufficient
    }

    /// The default threshold for a file system of `total` bytes.
    #[must_use]
    pub fn default_for(total: u64) -> Self {
        match total / 100 * u64::from(DEFAULT_PERCENT) > DEFAULT_BYTES_MAX {
            true => Self::Bytes(DEFAULT_BYTES_MAX),
            false => Self::default(),
        }
    }

    /// Evaluates a measurement. With a fixed size, inodes use the default percentage.
    #[must_use]
    pub fn evaluate(self, bytes: Capacity, inodes: Capacity) -> Level {
        compare(bytes, inodes, self.thresholds(bytes, inodes), "almost full")
    }

    pub(crate) fn evaluate_urgent(self, bytes: Capacity, inodes: Capacity) -> Level {
        let [min_bytes, min_inodes] = self.thresholds(bytes, inodes).map(|it| it / URGENT_DIVISOR);
        let thresholds = [min_bytes.min(URGENT_BYTES_MAX.into()), min_inodes];
        compare(bytes, inodes, thresholds, "about to fill up")
    }

    fn thresholds(self, bytes: Capacity, inodes: Capacity) -> [u128; 2] {
        let share = |of: Capacity, percent: u8| u128::from(of.total) * u128::from(percent) / 100;
        match self {
            Self::Percent(percent) => [share(bytes, percent), share(inodes, percent)],
            Self::Bytes(0) => [0, 0],
            Self::Bytes(min) => [min.into(), share(inodes, DEFAULT_PERCENT)],
        }
    }
}

fn compare(
    bytes: Capacity,
    inodes: Capacity,
    [min_bytes, min_inodes]: [u128; 2],
    state: &str,
) -> Level {
    let is_below = |it: Capacity, min: u128| it.total > 0 && u128::from(it.free) < min;
    let is_near = |it, min: u128| is_below(it, min * RECOVERY_PERCENT / 100);
    let (low, amount) = if is_below(bytes, min_bytes) {
        (bytes, format!("{} MB", bytes.free / MEGABYTE))
    } else if is_below(inodes, min_inodes) {
        (
            inodes,
            vigilmon_model::plural::pluralize(inodes.free, "inode"),
        )
    } else if is_near(bytes, min_bytes) || is_near(inodes, min_inodes) {
        return Level::Marginal;
    } else {
        return Level::Sufficient;
    };
    let percent = u128::from(low.free) * 100 / u128::from(low.total);
    Level::Low(format!(
        "the coordinator's disk is {state}, with {amount} ({percent}%) free; monitoring stops \
         when it is full"
    ))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn a_backup_leaves_sufficient_space_and_at_least_its_own_size() {
        for (min, free, total, written, expected) in [
            ("10%", 1250, 10_000, 50, true),
            ("10%", 1249, 10_000, 50, false),
            ("0%", 1249, 10_000, 50, false),
            ("1%", 1249, 10_000, 50, true),
            ("1%", 3100, 10_000, 3000, true),
            ("1%", 3099, 10_000, 3000, false),
            ("10%", 0, 0, 3000, true),
        ] {
            let threshold = MinFree::from_str(min).unwrap();
            let allowed =
                threshold.allows_backup(Capacity { free, total }, UNREPORTED, written, 50);
            assert_eq!(allowed, expected, "{min} {free} {written}");
        }
    }

    #[test]
    fn two_to_seven_daily_backups_are_kept_within_seven_percent() {
        for (size, total, expected) in [
            (0, 10_000, 7),
            (100, 10_000, 7),
            (101, 10_000, 6),
            (233, 10_000, 3),
            (234, 10_000, 2),
            (4000, 10_000, 2),
            (4000, 0, 7),
            (4000, u64::MAX, 7),
        ] {
            assert_eq!(daily_backups_kept(size, total), expected, "{size} {total}");
        }
    }

    const UNREPORTED: Capacity = Capacity { free: 0, total: 0 };

    fn free(megabytes: u64) -> Capacity {
        Capacity {
            free: megabytes * MEGABYTE,
            total: 1000 * MEGABYTE,
        }
    }

    #[test]
    fn the_incident_opens_below_ten_percent_and_is_resolved_at_twelve() {
        let level = |megabytes| MinFree::default().evaluate(free(megabytes), UNREPORTED);
        assert_matches!(level(99), Level::Low(text) if text.contains("99 MB (9%)"));
        assert_eq!(level(100), Level::Marginal);
        assert_eq!(level(119), Level::Marginal);
        assert_eq!(level(120), Level::Sufficient);
    }

    #[test]
    fn inodes_are_checked_unless_the_threshold_is_zero() {
        let inodes = Capacity {
            free: 5,
            total: 100,
        };
        for min in [MinFree::default(), MinFree::Bytes(1)] {
            let level = min.evaluate(free(900), inodes);
            assert_matches!(level, Level::Low(text) if text.contains("5 inodes (5%)"));
        }
        for min in [MinFree::Percent(0), MinFree::Bytes(0)] {
            assert_eq!(min.evaluate(free(0), inodes), Level::Sufficient);
        }
    }

    #[test]
    fn a_fixed_size_ignores_the_size_of_the_disk() {
        let huge = Capacity {
            free: 30_000 * MEGABYTE,
            total: u64::MAX,
        };
        let level = |min: &str| min.parse::<MinFree>().unwrap().evaluate(huge, UNREPORTED);
        assert_eq!(level("20GB"), Level::Sufficient);
        assert_matches!(level("40 gb"), Level::Low(_));
        assert_matches!(level("10%"), Level::Low(_));
    }

    #[test]
    fn invalid_thresholds_are_rejected() {
        for text in ["", "10", "51%", "-1%", "1.5GB", "99999999999999GB", "é"] {
            assert_eq!(text.parse::<MinFree>(), Err(InvalidMinFree), "{text}");
        }
    }
}
