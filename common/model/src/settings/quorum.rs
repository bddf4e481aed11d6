//! Quorum arithmetic: how many regions must agree that a monitor is down.
//!
//! A failure in one region is more often a network problem than an outage, so a monitor is down
//! only when enough independent regions report it at about the same time.
//!
//! `assigned` counts the regions that can check the monitor, including lost ones. `down` and `up`
//! count the votes, and `required` comes from the policy:
//!
//! | Condition | Result |
//! |---|---|
//! | `down + up < required` | Too few votes: `Unknown`, and no incident opens |
//! | `down >= required` | Met: a global incident may open |
//! | `up >= assigned - required + 1` | Refuted: the other regions cannot reach the quorum, whether or not they vote |
//!
//! A quorum is never both met and refuted. `vigilmon_common::decide` determines which votes count, and the
//! other conditions for opening and resolving incidents.

use std::fmt;
use std::num::NonZeroU8;
use std::str::FromStr;

use crate::problem::InvalidKeyword;

/// How many of the assigned regions must agree that a monitor is down.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub enum Policy {
    /// More than half: ⌊S/2⌋+1.
    #[default]
    Majority,
    /// One region.
    Any,
    All,
    /// A fixed number of regions.
    AtLeast(NonZeroU8),
}

impl fmt::Display for Policy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Majority => f.write_str("majority"),
            Self::Any => f.write_str("any"),
            Self::All => f.write_str("all"),
            Self::AtLeast(n) => n.fmt(f),
        }
    }
}

impl FromStr for Policy {
    type Err = InvalidKeyword;
    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        match text.trim().to_ascii_lowercase().as_str() {
            "majority" => Ok(Self::Majority),
            "any" => Ok(Self::Any),
            "all" => Ok(Self::All),
            n => n.parse().map(Self::AtLeast).map_err(|_| InvalidKeyword {
                value: text.to_owned(),
                allowed: "majority, any, all or a number of regions",
            }),
        }
    }
}

/// How many of a monitor's regions must agree: `1 <= required <= assigned`.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Quorum {
    required: u8,
    assigned: u8,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum InvalidQuorum {
    #[error("a quorum requires at least one region")]
    NoRegions,
    #[error("too many regions ({0}); a monitor can have at most 255")]
    TooManyRegions(usize),
    #[error("a quorum of {required} exceeds the number of regions ({assigned})")]
    Unreachable { required: u8, assigned: u8 },
}

impl Quorum {
    /// The quorum of a policy among `regions` assigned regions.
    ///
    /// # Errors
    /// There are no regions, too many, or fewer than must agree.
    pub fn new(policy: Policy, regions: usize) -> Result<Self, InvalidQuorum> {
        let Ok(assigned) = u8::try_from(regions) else {
            return Err(InvalidQuorum::TooManyRegions(regions));
        };
        let required = match policy {
            Policy::Majority => assigned / 2 + 1,
            Policy::Any => 1,
            Policy::All => assigned,
            Policy::AtLeast(n) => n.get(),
        };
        match assigned {
            0 => Err(InvalidQuorum::NoRegions),
            _ if required > assigned => Err(InvalidQuorum::Unreachable { required, assigned }),
            _ => Ok(Self { required, assigned }),
        }
    }

    /// How many regions must agree: `k`.
    #[must_use]
    pub const fn required(self) -> u8 {
        self.required
    }

    /// How many regions there are: `S`.
    #[must_use]
    pub const fn assigned(self) -> u8 {
        self.assigned
    }

    /// Whether there are enough votes, up or down, for a verdict.
    #[must_use]
    pub const fn has_enough_votes(self, votes: u8) -> bool {
        votes >= self.required
    }

    /// Whether this many Down votes reach the quorum.
    #[must_use]
    pub const fn is_met(self, down: u8) -> bool {
        down >= self.required
    }

    /// The number of Up votes that make the quorum unreachable.
    #[must_use]
    pub const fn refuting(self) -> u8 {
        self.assigned - self.required + 1
    }

    /// Whether this many Up votes make the quorum unreachable.
    #[must_use]
    pub const fn is_refuted(self, up: u8) -> bool {
        up >= self.refuting()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn quorum(policy: Policy, regions: usize) -> Quorum {
        Quorum::new(policy, regions).unwrap()
    }

    #[test]
    fn a_majority_is_more_than_half() {
        for (regions, required) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (6, 4), (7, 4)] {
            assert_eq!(quorum(Policy::Majority, regions).required(), required);
        }
    }

    #[test]
    fn any_is_one_and_all_is_every_region() {
        for regions in 1..=7 {
            assert_eq!(quorum(Policy::Any, regions).required(), 1);
            let all = quorum(Policy::All, regions);
            assert_eq!(usize::from(all.required()), regions);
        }
    }

    #[test]
    fn an_unreachable_quorum_is_rejected() {
        let four = Policy::AtLeast(NonZeroU8::new(4).unwrap());
        assert_eq!(
            Quorum::new(four, 3),
            Err(InvalidQuorum::Unreachable {
                required: 4,
                assigned: 3
            })
        );
        assert_eq!(Quorum::new(Policy::Any, 0), Err(InvalidQuorum::NoRegions));
        assert_eq!(
            Quorum::new(Policy::Any, 256),
            Err(InvalidQuorum::TooManyRegions(256))
        );
    }

    #[test]
    fn met_and_refuted_are_exclusive_and_one_holds_when_all_regions_vote() {
        for regions in 1..=7_u8 {
            for required in 1..=regions {
                let policy = Policy::AtLeast(NonZeroU8::new(required).unwrap());
                let quorum = quorum(policy, regions.into());
                for down in 0..=regions {
                    for up in 0..=regions - down {
                        let both = quorum.is_met(down) && quorum.is_refuted(up);
                        assert!(!both, "{quorum:?} {down} {up}");
                        if down + up == regions {
                            assert!(quorum.is_met(down) || quorum.is_refuted(up));
                        }
                    }
                }
            }
        }
    }
}
