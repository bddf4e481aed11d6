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
fn a_row_shows_either_names_or_numbers() {
    for (room, expected) in [
        (20, ["ops", "phone-a+mail-a"]),
        (10, ["ops", "phone-a+…"]),
        (7, ["1", "12"]),
        (1, ["1", ""]),
        (0, ["ops", ""]),
    ] {
        let labels = row_labels(&[(1, "ops", 9), (12, "phone-a+mail-a", room)]);
        assert_eq!(labels, expected);
    }
}
