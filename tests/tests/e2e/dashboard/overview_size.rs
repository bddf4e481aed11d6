//! The size limit of the overview. A page has a fixed number of rows, so a few pages of monitors are enough.

use std::time::Duration;

use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

const PAGE_MAX: usize = 150_000;
/// The budget of the history bars on a page. Their unit tests cover full bars, which take 30 intervals.
const BARS_MAX: usize = 60_000;
const MONITORS: usize = 55;
/// A page has 50 rows, or one row for each of this many groups.
const ROWS_MIN: usize = 20;

fn size_without_bars(page: &str) -> usize {
    let bars = page.split("<div class=\"history-bar\"").skip(1);
    let sizes: Vec<usize> = bars.map(|bar| bar.find("</div>").unwrap()).collect();
    assert!(sizes.len() >= ROWS_MIN, "{} rows", sizes.len());
    page.len() - sizes.iter().sum::<usize>()
}

#[test]
fn a_page_of_failing_monitors_with_long_texts_and_seven_regions_stays_under_150_kb() {
    let regions: Vec<String> = (1..=7).map(|n| format!("southeast-asia-{n}")).collect();
    let up = Up::start(&Options::new().args(&["--regions", &regions.join(",")]));
    let site = Target::start();
    let long = "long".repeat(24);
    site.behave(Behaviour::body(&format!(r#"{{"status": "{long}{long}"}}"#)));
    let monitor = |n: usize| {
        let (url, label, team) = (site.url(), &long[..50], n % 10);
        format!(
            "  - name: {long}-{n}
    http: {{url: '{url}/{long}/{long}/{n}', json: '$.status == \"{long}\"'}}
    every: 10s
    regions: [{}]
    labels: {{team: {label}-{team}, service: {label}-{n}}}\n",
            regions.join(", ")
        )
    };
    let monitors: String = (0..MONITORS).map(monitor).collect();
    let file = up.directory().join("monitors.yaml");
    std::fs::write(&file, format!("monitors:\n{monitors}")).unwrap();
    up.cli().ok(&["apply", "-f", file.to_str().unwrap()]);

    let visitor = Visitor::operator(&up);
    wait::until_true_slow("all monitors are down", Duration::from_secs(90), || {
        visitor.get("/").body.contains("All monitors are down")
    });
    for path in ["/", "/?group=team", "/?group=service"] {
        let size = size_without_bars(&visitor.get(path).expect(200).body);
        assert!(
            size + BARS_MAX < PAGE_MAX,
            "{path}: {size} bytes without bars"
        );
    }
}
