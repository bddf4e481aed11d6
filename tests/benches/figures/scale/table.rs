//! The measurements at one size, and the tables that compare sizes and builds.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use vigilmon_tests::programs::Build;

#[derive(Clone, Copy)]
pub(super) enum Value {
    Time(Duration),
    Megabytes(f64),
    Number(f64),
    Multiple(f64),
}

impl Value {
    fn number(self) -> f64 {
        match self {
            Self::Time(time) => time.as_secs_f64(),
            Self::Megabytes(number) | Self::Number(number) | Self::Multiple(number) => number,
        }
    }

    fn text(self) -> String {
        match self {
            Self::Time(time) if time.as_secs() > 0 => format!("{time:.2?}"),
            Self::Time(time) => format!("{:.2}ms", time.as_secs_f64() * 1000.0),
            Self::Megabytes(number) => format!("{number:.0} MB"),
            Self::Number(number) => format!("{number:.0}"),
            Self::Multiple(number) => format!("{number:.2}x"),
        }
    }
}

struct Row {
    label: String,
    goal: &'static str,
    /// `None` if the measurement failed.
    value: Option<Value>,
}

impl Row {
    fn text(&self) -> String {
        self.value.map_or("FAILED".to_owned(), Value::text)
    }

    fn relative_to(&self, other: &Self) -> String {
        let ratio = |(a, b): (Value, Value)| Value::Multiple(a.number() / b.number()).text();
        self.value.zip(other.value).map(ratio).unwrap_or_default()
    }
}

#[derive(Default)]
pub(super) struct Column(Vec<Row>);

impl Column {
    /// Adds a row. A measurement that panics is recorded as failed, so that the others are not lost.
    pub(super) fn add(&mut self, label: &str, goal: &'static str, measure: impl FnOnce() -> Value) {
        self.0.push(Row {
            label: label.to_owned(),
            goal,
            value: catch_unwind(AssertUnwindSafe(measure)).ok(),
        });
    }

    pub(super) fn is_complete(&self) -> bool {
        self.0.iter().all(|row| row.value.is_some())
    }

    fn row(&self, label: &str) -> &Row {
        let row = self.0.iter().find(|row| row.label == label);
        row.expect("the current build has every row")
    }
}

/// Prints both sizes, and the larger as a multiple of the smaller.
pub(super) fn print(sizes: [usize; 2], [small, large]: &[Column; 2]) {
    let [a, b] = sizes.map(|it| it.to_string());
    line(
        "monitors",
        &[a, b, "multiple".to_owned()],
        "goal for 100000",
    );
    for (small, large) in small.0.iter().zip(&large.0) {
        let cells = [small.text(), large.text(), large.relative_to(small)];
        line(&small.label, &cells, small.goal);
    }
}

/// Prints both sizes of the baseline, and the ratios of the current build to them.
pub(super) fn print_baseline(
    sizes: [usize; 2],
    [small, large]: &[Column; 2],
    current: &[Column; 2],
) {
    let [a, b] = sizes.map(|it| it.to_string());
    let [at_a, at_b] = sizes.map(|it| format!("ratio {it}"));
    line("monitors", &[a, b, at_a, at_b], "");
    for (small, large) in small.0.iter().zip(&large.0) {
        let ratio = |size: usize, row: &Row| current[size].row(&row.label).relative_to(row);
        let cells = [small.text(), large.text(), ratio(0, small), ratio(1, large)];
        line(&small.label, &cells, "");
    }
}

/// Prints the current build and the baseline at one size, and their ratios.
pub(super) fn print_builds(monitors: usize, [current, baseline]: [&Column; 2]) {
    print_builds_header(monitors);
    for (current, baseline) in current.0.iter().zip(&baseline.0) {
        let ratio = current.relative_to(baseline);
        let cells = [current.text(), baseline.text(), ratio];
        line(&current.label, &cells, "");
    }
}

pub(super) fn print_builds_header(monitors: usize) {
    let header = ["current", &Build::Baseline.to_string(), "ratio"].map(str::to_owned);
    line(&format!("{monitors} monitors"), &header, "");
}

/// Prints the times of both builds, and their ratio.
pub(super) fn print_times(label: &str, [current, baseline]: [Duration; 2]) {
    let ratio = Value::Multiple(current.div_duration_f64(baseline));
    let cells = [Value::Time(current), Value::Time(baseline), ratio];
    line(label, &cells.map(Value::text), "");
}

fn line(label: &str, cells: &[String], goal: &str) {
    let cells: Vec<String> = cells.iter().map(|cell| format!("{cell:>12}")).collect();
    let line = format!("  {label:<38} {}  {goal}", cells.join(" "));
    println!("{}", line.trim_end());
}
