//! Alert storms: channels for people receive a few digests, and channels for programs every
//! notification.

use std::time::Duration;

use vigilmon_tests::slack::Slack;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::wait;

use crate::fixture::{Fixture, HOOK};

const MONITORS: usize = 200;
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(90);

/// Counts the outages that these titles report, including those in digests.
fn count_outages(titles: &[String]) -> usize {
    let count = |title: &String| match title.split_once("SUMMARY: ") {
        Some((_, counts)) => counts.split_once(" down").unwrap().0.parse().unwrap(),
        None => usize::from(title.contains("DOWN: ")),
    };
    titles.iter().map(count).sum()
}

#[test]
fn two_hundred_outages_are_grouped_into_at_most_eight_notifications() {
    let fixture = Fixture::with_email();
    let (slack, site) = (Slack::start(), Target::start());
    fixture
        .cli
        .ok(&["channel", "add", "team", "--slack", &slack.url()]);
    let recipients = ["ana@example.com", "full@example.com", "bob@example.com"];
    fixture
        .cli
        .ok(&["channel", "add", "three", "--email", &recipients.join(",")]);
    fixture
        .mail()
        .refuse(&[(recipients[1], "452 4.2.2 Mailbox full")]);
    site.behave(Behaviour::status(503));
    let url = site.url();
    let monitor =
        |n| format!("- {{name: m{n}, every: 5s, timeout: 5s, http: {{url: '{url}/{n}'}}}}\n");
    let monitors: String = (0..MONITORS).map(monitor).collect();
    let file = fixture.up.directory().join("many.yaml");
    std::fs::write(&file, format!("monitors:\n{monitors}")).unwrap();
    fixture.cli.ok(&["apply", "-f", file.to_str().unwrap()]);

    let texts = || -> Vec<String> {
        let accepted = slack.posts().into_iter().filter(|post| post.status == 200);
        accepted.map(|post| post.text().to_owned()).collect()
    };
    let mailed = |to| count_outages(&fixture.mail().subjects_to(to));
    wait::until_true_slow(
        "every channel is notified of every outage",
        DELIVERY_TIMEOUT,
        || {
            let hooks = fixture.receiver.messages(HOOK).len();
            [count_outages(&texts()), mailed(recipients[0]), hooks] == [MONITORS; 3]
        },
    );
    let texts = texts();
    assert!(texts.len() <= 8, "{texts:#?}");
    let links = format!("\n{}\nAcknowledge: ", fixture.up.url("/incidents"));
    assert!(
        texts[5].contains("Total down now: ") && texts[5].contains(&links),
        "{texts:#?}"
    );

    assert_eq!(mailed(recipients[1]), 0);
    fixture.mail().refuse(&[]);
    wait::until_true_slow(
        "each mailbox has each outage once",
        DELIVERY_TIMEOUT,
        || recipients.map(mailed) == [MONITORS; 3],
    );
}
