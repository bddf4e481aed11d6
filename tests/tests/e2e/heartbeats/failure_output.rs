//! The incident's page shows why and where a job failed.

use reqwest::header::HeaderMap;
use vigilmon_tests::background;
use vigilmon_tests::visitor::Visitor;

use super::{HeartbeatFixture, ping};

#[test]
fn a_resolved_incident_shows_the_body_and_address_of_its_latest_failure() {
    let fixture = HeartbeatFixture::start();
    let url = fixture.add("backup", &["--every", "1d"]);
    let mut headers = HeaderMap::new();
    headers.insert("x-forwarded-for", "192.0.2.7".parse().unwrap());
    let fail = |cause: &str| {
        let body = format!(
            "{cause}\n{}",
            "Sending the log to the monitoring service\n".repeat(5)
        );
        background::post(&format!("{url}/fail"), &headers, body.as_bytes()).unwrap();
    };
    fail("an earlier cause");
    fail("<repo> is missing");
    let opened = fixture.wait_for("incident.opened", "backup");
    (0..20).for_each(|_| ping(&url));
    fail("a later cause");

    let viewer = Visitor::with_role(&fixture.up, "viewer");
    let page = viewer
        .get(&format!("/incidents/{}", opened.incident()))
        .body;
    for part in ["is missing", "from 192.0.2.7", r#"class="came" open"#] {
        assert!(page.contains(part), "{part}: {page}");
    }
    for part in ["<repo>", "an earlier cause", "a later cause"] {
        assert!(!page.contains(part), "{part}: {page}");
    }
}
