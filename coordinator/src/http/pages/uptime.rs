//! Uptime figures for pages: every period on detail pages, and one period in lists.

use vigilmon_common::uptime::{LATELY, Percent, Uptime};

use crate::api::UptimeLately;

/// The spans of [`LATELY`] for people.
pub(super) const SPANS: [&str; LATELY.len()] = ["24 hours", "7 days", "30 days", "90 days"];
/// The index of the period that lists show by default. In 30 days, a night's outage is still
/// visible and a minute's does not dominate.
pub(super) const LISTED: usize = 2;
/// Where nothing was observed.
const NONE: &str = "–";

/// The uptime of a span.
pub(super) struct Figure {
    pub(super) span: &'static str,
    pub(super) uptime: String,
    /// How much of the span was observed, where that is not all.
    pub(super) observed: Option<Percent>,
}

impl Figure {
    fn of((span, uptime): (&'static str, &Uptime)) -> Self {
        Self {
            span,
            uptime: shown(uptime),
            observed: uptime.coverage().filter(|share| *share < Percent::ALL),
        }
    }
}

/// The uptime of each span.
pub(super) fn figures(uptimes: Option<&UptimeLately>) -> Vec<Figure> {
    let uptimes = uptimes.into_iter().flatten();
    SPANS.into_iter().zip(uptimes).map(Figure::of).collect()
}

/// The uptime in a row of a list.
pub(super) struct Listed {
    pub(super) uptime: String,
    /// What all spans say.
    pub(super) title: String,
}

impl Listed {
    pub(super) fn of(uptimes: Option<&UptimeLately>) -> Self {
        let figures = figures(uptimes);
        let all = figures.iter().map(|one| match one.observed {
            Some(share) => format!("{}: {} ({share} observed)", one.span, one.uptime),
            None => format!("{}: {}", one.span, one.uptime),
        });
        Self {
            uptime: uptimes.map_or_else(|| NONE.to_owned(), |all| shown(&all[LISTED])),
            title: format!("Uptime in the last {}", all.collect::<Vec<_>>().join(", ")),
        }
    }
}

fn shown(uptime: &Uptime) -> String {
    percentage(uptime.uptime())
}

/// A percentage, or a dash if nothing was observed.
pub(super) fn percentage(share: Option<Percent>) -> String {
    share.map_or_else(|| NONE.to_owned(), |share| share.to_string())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use vigilmon_common::time::Time;
    use vigilmon_common::uptime::Span;

    use super::*;

    #[test]
    fn a_list_shows_thirty_days_and_tells_the_rest() {
        let uptimes = LATELY.map(|(_, span)| Uptime {
            span: Span {
                from: Time::EPOCH,
                to: Time::EPOCH + span,
            },
            observed: span.min(Duration::from_hours(24 * 45)),
            down: Duration::from_hours(1),
            outages: 1,
        });
        let listed = Listed::of(Some(&uptimes));
        assert_eq!(listed.uptime, "99.86%");
        assert_eq!(
            listed.title,
            "Uptime in the last 24 hours: 95.83%, 7 days: 99.40%, 30 days: 99.86%, \
             90 days: 99.90% (50.00% observed)"
        );
        assert_eq!(Listed::of(None).uptime, "–");
    }
}
