//! Chooses what the wall display shows. The result has a fixed maximum size for any number of monitors.

use std::cmp::{Ordering, Reverse};
use std::collections::BTreeMap;

use vigilmon_api::api::alphabetical;
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::Severity;
use vigilmon_common::time::Time;

/// The most problems that get a card.
const CARDS_MAX: usize = 12;
/// The most tiles, and the most names in all group tiles together.
const TILES_MAX: usize = 60;
/// Group tiles list names only up to this many groups, and this many names per group.
const MEMBERS_MAX: usize = 12;

vigilmon_common::keyword_enum! {
    /// The state of a monitor or heartbeat, worst first. The names are also CSS classes.
    #[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
    pub(super) enum State {
        Down = "down";
        Failing = "failing";
        Late = "late";
        Degraded = "degraded";
        Unknown = "unknown";
        Up = "up";
        New = "new";
        Paused = "paused";
    }
}

impl State {
    /// An unknown state is not one: a lost region would fill the cards and shrink the real failures.
    pub(super) fn is_problem(self) -> bool {
        self < Self::Unknown
    }
}

/// A monitor or heartbeat that matches the filters.
#[derive(Clone, Copy)]
pub(super) struct Entry<'a> {
    pub(super) id: MonitorId,
    pub(super) name: &'a str,
    pub(super) is_heartbeat: bool,
    pub(super) state: State,
    /// Failing, and in an outage without a quorum.
    pub(super) is_outage: bool,
    pub(super) severity: Severity,
    pub(super) since: Time,
    /// The value of the label to group by.
    pub(super) group: Option<&'a str>,
}

/// A monitor, a heartbeat, a group, or the number of entries in one state.
pub(super) struct Tile {
    pub(super) state: State,
    pub(super) title: String,
    pub(super) detail: String,
    /// The names in a group, if all groups are small enough to list them.
    pub(super) members: Vec<(State, String)>,
}

impl Tile {
    fn new(state: State, title: impl Into<String>, detail: impl Into<String>) -> Self {
        Self {
            state,
            title: title.into(),
            detail: detail.into(),
            members: Vec::new(),
        }
    }
}

/// Returns the problems that get a card, by state, severity and age, and all other entries.
pub(super) fn split<'a>(entries: &[Entry<'a>]) -> (Vec<Entry<'a>>, Vec<Entry<'a>>) {
    let (mut cards, mut others): (Vec<Entry>, Vec<Entry>) =
        entries.iter().partition(|it| it.state.is_problem());
    cards.sort_unstable_by_key(|it| {
        (
            it.state,
            Reverse((it.is_outage, it.severity, it.since)),
            it.name,
        )
    });
    others.extend(cards.drain(CARDS_MAX.min(cards.len())..));
    (cards, others)
}

/// One tile per entry. With too many entries, one tile per state.
pub(super) fn tiles(mut entries: Vec<Entry<'_>>, cards: &[Entry<'_>]) -> Vec<Tile> {
    if entries.len() > TILES_MAX {
        let total = |(state, count): (State, usize)| {
            let more = if cards.iter().any(|it| it.state == state) {
                "more "
            } else {
                ""
            };
            Tile::new(
                state,
                count.to_string(),
                format!("{more}{}", state.as_str()),
            )
        };
        return counts(&entries).into_iter().map(total).collect();
    }
    entries.sort_unstable_by(by_state_and_name);
    let tile = |it: &Entry| match it.is_heartbeat {
        true => Tile::new(
            it.state,
            it.name,
            format!("heartbeat {}", it.state.as_str()),
        ),
        false => Tile::new(it.state, it.name, it.state.as_str()),
    };
    entries.iter().map(tile).collect()
}

/// One tile per value of the label `key`, worst first. The last tile sums up the groups that do not fit.
pub(super) fn group_tiles(entries: &[Entry<'_>], key: &str) -> Vec<Tile> {
    let mut by_value: BTreeMap<Option<&str>, Vec<Entry>> = BTreeMap::new();
    for entry in entries {
        by_value.entry(entry.group).or_default().push(*entry);
    }
    let mut groups: Vec<_> = by_value.into_iter().collect();
    groups.sort_by(|(a, _), (b, _)| alphabetical(a.unwrap_or_default(), b.unwrap_or_default()));
    groups.sort_by_cached_key(|(value, members)| (worst(members), value.is_none()));
    let lists_members = entries.len() <= TILES_MAX
        && groups.len() <= MEMBERS_MAX
        && groups
            .iter()
            .all(|(_, members)| members.len() <= MEMBERS_MAX);
    let shown = if groups.len() > TILES_MAX {
        TILES_MAX - 1
    } else {
        groups.len()
    };
    let hidden = groups.split_off(shown);

    let mut tiles = Vec::new();
    for (value, mut members) in groups {
        let title = match value {
            None => format!("No {key} label"),
            Some("") => format!("{key}="),
            Some(value) => value.to_owned(),
        };
        let mut tile = Tile::new(worst(&members), title, describe(&members));
        if lists_members {
            members.sort_unstable_by(by_state_and_name);
            tile.members = members
                .iter()
                .map(|it| (it.state, it.name.to_owned()))
                .collect();
        }
        tiles.push(tile);
    }
    if !hidden.is_empty() {
        let title = format!("{} more groups", hidden.len());
        let members: Vec<Entry> = hidden
            .into_iter()
            .flat_map(|(_, members)| members)
            .collect();
        tiles.push(Tile::new(worst(&members), title, describe(&members)));
    }
    tiles
}

/// The number of entries in each state that occurs.
pub(super) fn counts(entries: &[Entry<'_>]) -> BTreeMap<State, usize> {
    let mut counts = BTreeMap::new();
    for entry in entries {
        *counts.entry(entry.state).or_default() += 1;
    }
    counts
}

fn by_state_and_name(a: &Entry<'_>, b: &Entry<'_>) -> Ordering {
    a.state
        .cmp(&b.state)
        .then_with(|| alphabetical(a.name, b.name))
}

fn worst(entries: &[Entry<'_>]) -> State {
    entries
        .iter()
        .map(|it| it.state)
        .min()
        .unwrap_or(State::Unknown)
}

/// For example `1 down, 12 up`.
fn describe(entries: &[Entry<'_>]) -> String {
    let parts = counts(entries)
        .into_iter()
        .map(|(state, count)| format!("{count} {}", state.as_str()));
    parts.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(state: State, group: Option<&str>) -> Entry<'_> {
        Entry {
            id: MonitorId::from_bytes([0; 16]),
            name: "api",
            is_heartbeat: false,
            state,
            is_outage: false,
            severity: Severity::Info,
            since: Time::EPOCH,
            group,
        }
    }

    fn texts(tiles: &[Tile]) -> Vec<String> {
        tiles
            .iter()
            .map(|it| format!("{}: {}", it.title, it.detail))
            .collect()
    }

    #[test]
    fn entries_that_do_not_fit_are_counted_by_state() {
        let mut entries = vec![entry(State::Up, None); 10_000];
        entries.extend([entry(State::Degraded, None); 3]);
        entries.extend([entry(State::Down, None); 20]);
        let (cards, others) = split(&entries);
        assert_eq!(counts(&cards), [(State::Down, CARDS_MAX)].into());
        assert_eq!(
            texts(&tiles(others, &cards)),
            ["8: more down", "3: degraded", "10000: up"]
        );
    }

    #[test]
    fn newer_minor_outages_do_not_displace_a_critical_one() {
        let mut entries = vec![entry(State::Down, None); 20];
        entries
            .iter_mut()
            .for_each(|it| it.since = Time::from_secs(60));
        entries.push(Entry {
            severity: Severity::Critical,
            ..entry(State::Down, None)
        });
        assert_eq!(split(&entries).0[0].severity, Severity::Critical);
    }

    #[test]
    fn the_worst_groups_get_a_tile_and_the_rest_are_summed_up() {
        let values: Vec<String> = (0..100).map(|n| format!("team-{n:02}")).collect();
        let mut entries: Vec<Entry> = values.iter().map(|it| entry(State::Up, Some(it))).collect();
        entries.extend([
            entry(State::Down, Some("team-99")),
            entry(State::Late, None),
        ]);
        let texts = texts(&group_tiles(&entries, "team"));
        assert_eq!(
            texts[..3],
            [
                "team-99: 1 down, 1 up",
                "No team label: 1 late",
                "team-00: 1 up"
            ]
        );
        assert_eq!(texts[TILES_MAX - 1..], ["42 more groups: 42 up"]);
    }
}
