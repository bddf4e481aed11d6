use vigilmon_common::zones;

use std::time::Duration;

use super::*;

fn time(text: &str) -> Time {
    Time::parse_rfc3339(text).unwrap()
}

/// Consecutive shifts of two members in Berlin. The first boundary is the current time.
fn timeline(boundaries: &[Time]) -> Timeline {
    let days = Days::from_today(boundaries[0], &zones::get("Europe/Berlin").unwrap());
    let members = ["phone-a".to_owned(), "phone-b".to_owned()];
    let shift = |(index, pair): (usize, &[Time])| NamedShift {
        starts_at: pair[0],
        ends_at: pair[1],
        name: members[index % 2].clone(),
        is_override: false,
    };
    let shifts: Vec<_> = boundaries.windows(2).enumerate().map(shift).collect();
    Timeline::new(&days, boundaries[0], &members, &shifts)
}

fn extents(row: &Row) -> Vec<(i64, i64)> {
    row.bars.iter().map(|it| (it.x.0, it.width.0)).collect()
}

#[test]
fn a_handoff_keeps_its_position_after_a_clock_change() {
    // Noon on Thursday, then 09:00 on the Mondays before and after the start of summer time.
    let boundaries = [
        "2027-03-18T11:00:00Z",
        "2027-03-22T08:00:00Z",
        "2027-03-29T07:00:00Z",
        "2027-05-01T00:00:00Z",
    ];
    let timeline = timeline(&boundaries.map(time));
    assert_eq!(timeline.now.to_string(), "7.14%");
    let rows: Vec<_> = timeline.rows.iter().map(extents).collect();
    assert_eq!(
        rows,
        [
            vec![(714, 5536), (6250, 3750)],
            vec![(0, 6250), (6250, 3750)],
            vec![(0, 10_000)],
            vec![(0, 10_000)],
        ]
    );
    let (weekday, date) = &timeline.rows[1].days[3];
    assert_eq!(format!("{weekday} {date}"), "Sun Mar 28");
}

#[test]
fn hourly_shifts_fill_one_row_per_day_across_both_clock_changes() {
    for (midnight, hours) in [("2027-03-26T23:00:00Z", 23), ("2027-10-29T22:00:00Z", 25)] {
        let hourly = (0..700).map(|hour| time(midnight) + Duration::from_secs(hour * 3600));
        let timeline = timeline(&hourly.collect::<Vec<_>>());
        assert_eq!(timeline.rows.len(), DAYS);
        assert_eq!(timeline.rows[1].bars.len(), hours);
        for row in &timeline.rows {
            let mut end = 0;
            for bar in &row.bars {
                assert_eq!(bar.x.0, end);
                assert!(["1", "2"].contains(&bar.phone_label.as_str()));
                end += bar.width.0;
            }
            assert_eq!(end, ROW_WIDTH);
        }
    }
}

#[test]
fn the_widest_bars_decide_between_names_and_numbers() {
    for (rooms, expected) in [
        ([9, 20], ["ops", "phone-a+mail-a"]),
        ([9, 10], ["ops", "phone-a+…"]),
        ([9, 7], ["ops", ""]),
        ([2, 20], ["", "phone-a+mail-a"]),
        ([6, 7], ["1", "12"]),
        ([7, 7], ["1", "12"]),
        ([3, 1], ["1", ""]),
        ([0, 0], ["", ""]),
    ] {
        let labels = row_labels(&[(1, "ops", rooms[0]), (12, "phone-a+mail-a", rooms[1])]);
        assert_eq!(labels, expected, "{rooms:?}");
    }
}

#[test]
fn a_weekly_rotation_shows_names_although_each_row_starts_with_a_short_bar() {
    // Mondays at 08:00 and 09:00.
    let boundaries = [
        "2027-01-04T07:00:00Z",
        "2027-01-04T08:00:00Z",
        "2027-01-11T08:00:00Z",
        "2027-01-18T08:00:00Z",
    ];
    let timeline = timeline(&boundaries.map(time));
    let labels: Vec<_> = timeline.rows[1].bars.iter().map(|it| &it.label).collect();
    assert_eq!(labels, ["", "phone-a"]);
}
