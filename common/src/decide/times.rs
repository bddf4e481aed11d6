//! Determines when an outage or a recovery began.
//!
//! `started_at` is the earliest streak start among the deciding agents that follows all of their
//! opposite results, and likewise `ended_at`. An agent that has failed alone for days therefore
//! does not backdate an outage that the others have seen for a minute.

use super::voter::Streak;

/// The streak whose start marks the onset. `None` if there are no streaks.
pub(super) fn onset_streak<'a>(
    streaks: impl Iterator<Item = &'a Streak> + Clone,
) -> Option<&'a Streak> {
    let last_opposite = streaks
        .clone()
        .filter_map(|streak| streak.last_opposite)
        .max();
    let later = streaks
        .clone()
        .filter(|streak| Some(streak.streak_started_at) > last_opposite);
    later
        .min_by_key(|streak| streak.streak_started_at)
        // Ages in summaries are rounded, so a streak's start can coincide with the last opposite
        // result.
        .or_else(|| streaks.max_by_key(|streak| streak.streak_started_at))
}
