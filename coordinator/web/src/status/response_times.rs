//! The row of an entry with its current response time and a line chart.

use std::time::Duration;

use askama::Template;
use askama::filters::HtmlSafe;
use vigilmon_api::texts::Texts;
use vigilmon_common::status_page::response_times::{Line, ResponseTimes};

/// The height in SVG units. It is finer than the pixels, and needs only two digits.
const HEIGHT: u32 = 99;
/// The height of the highest point. The rest separates the line from the text above it.
const PEAK: u32 = 80;

#[derive(Template)]
#[template(path = "status/response_times.html")]
pub(super) struct ResponseRow {
    current: Option<String>,
    chart: Option<Chart>,
}

/// It contains no user input.
impl HtmlSafe for ResponseRow {}

struct Chart {
    caption: String,
    width: usize,
    height: u32,
    path: String,
}

impl ResponseRow {
    /// `None` if there is nothing to show.
    pub(super) fn of(times: &ResponseTimes, texts: &Texts) -> Option<Self> {
        let current = times.current.map(|it| texts.response_time(it));
        let chart = times
            .line
            .as_ref()
            .and_then(|line| chart(line, times.current, texts));
        (current.is_some() || chart.is_some()).then_some(Self { current, chart })
    }
}

fn chart(line: &Line, current: Option<Duration>, texts: &Texts) -> Option<Chart> {
    // The current value can exceed every point, because those are older and averaged.
    let current = u32::try_from(current.unwrap_or_default().as_millis()).unwrap_or(u32::MAX);
    let highest = current.max(*line.points.iter().flatten().max()?);
    let mut path = String::new();
    let mut previous: Option<i64> = None;
    for (x, point) in line.points.iter().enumerate() {
        let y = point.map(|millis| i64::from(HEIGHT - millis * PEAK / highest.max(1)));
        match (previous, y) {
            (Some(from), Some(y)) => path.push_str(&format!(" 1 {}", y - from)),
            // The empty segment draws a dot if a gap follows.
            (None, Some(y)) => path.push_str(&format!("M{x} {y}l0 0")),
            (_, None) => {}
        }
        previous = y;
    }
    Some(Chart {
        caption: texts.response_chart(line.period, Duration::from_millis(highest.into())),
        width: line.points.len() - 1,
        height: HEIGHT,
        path,
    })
}

#[cfg(test)]
mod tests {
    use vigilmon_common::status_page::Language;

    use super::*;

    fn html(current: Option<Duration>, line: Option<Line>) -> Option<String> {
        let times = ResponseTimes { current, line };
        ResponseRow::of(&times, Texts::of(Language::English)).map(|row| row.render().unwrap())
    }

    #[test]
    fn the_line_has_gaps_an_axis_from_zero_and_its_caption_as_its_name() {
        let line = Line {
            points: vec![Some(155), Some(310), None, Some(31)],
            period: Duration::from_hours(24),
        };
        let row = html(None, Some(line)).unwrap();
        for part in [
            r#"viewBox="0 0 3 99""#,
            r#"d="M0 59l0 0 1 -40M3 91l0 0""#,
            r#"aria-label="Last 24 h, up to 310 ms""#,
        ] {
            assert!(row.contains(part), "{part}: {row}");
        }
        assert!(!row.contains("Response time"), "{row}");
    }

    #[test]
    fn the_caption_and_axis_include_the_current_value() {
        for (current, caption, path) in [
            (160, "up to 160 ms", "M0 59l"),
            (40, "up to 80 ms", "M0 19l"),
        ] {
            let line = Line {
                points: vec![Some(80); 2],
                period: Duration::from_hours(1),
            };
            let row = html(Some(Duration::from_millis(current)), Some(line)).unwrap();
            assert!(row.contains(caption) && row.contains(path), "{row}");
        }
    }

    #[test]
    fn a_row_needs_a_value_or_a_line() {
        assert_eq!(html(None, None), None);
        let row = html(Some(Duration::from_micros(300)), None).unwrap();
        assert!(
            row.contains("Response time: 1 ms") && !row.contains("<svg"),
            "{row}"
        );
    }
}
