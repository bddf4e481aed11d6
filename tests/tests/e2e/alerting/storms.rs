//! Alert storms: channels for people receive a few digests, and channels for programs every
//! notification.

use std::time::Duration;

use vigilmon_tests::slack::Slack;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::wait;

use crate::scene::{HOOK, Scene};

const MONITORS: usize = 200;
const ALL_WITHIN: Duration = Duration::from_secs(90);

/// How many outages these titles tell of.
fn counted(titles: &[String]) -> usize {
    let count = |title: &String| match title.split_once("SUMMARY: ") {
        Some((_, counts)) => counts.split_once(" down").unwrap().0.parse().unwrap(),
        None => usize::from(title.contains("DOWN: ")),
    };
    titles.iter().map(count).sum()
}

#[test]
fn two_hundred_outages_are_grouped_into_at_most_eight_notifications() {
    let scene = Scene::with_email();
    let (slack, site) = (Slack::start(), Target::start());
    scene
        .cli
        .ok(&["channel", "add", "team", "--slack", &slack.url()]);
    let receivers = ["ana@example.com", "full@example.com", "bob@example.com"];
    scene
        .cli
        .ok(&["channel", "add", "three", "--email", &receivers.join(",")]);
    scene
        .mail()
        .refuse(&[(receivers[1], "452 4.2.2 Mailbox full")]);
    site.behave(Behaviour::status(503));
    let url = site.url();
    let monitor =
        |n| format!("- {{name: m{n}, every: 5s, timeout: 5s, http: {{url: '{url}/{n}'}}}}\n");
    let monitors: String = (0..MONITORS).map(monitor).collect();
    let file = scene.up.folder().join("many.yaml");
    std::fs::write(&file, format!("monitors:\n{monitors}")).unwrap();
    scene.cli.ok(&["apply", "-f", file.to_str().unwrap()]);

    let texts = || -> Vec<String> {
        let taken = slack.posts().into_iter().filter(|post| post.status == 200);
        taken.map(|post| post.text().to_owned()).collect()
    };
    let mailed = |to| counted(&scene.mail().subjects_to(to));
    wait::until_a_command_says("all are told", ALL_WITHIN, || {
        let hooks = scene.receiver.messages(HOOK).len();
        [counted(&texts()), mailed(receivers[0]), hooks] == [MONITORS; 3]
    });
    let texts = texts();
    assert!(texts.len() <= 8, "{texts:#?}");
    let list = scene.up.url("/incidents");
    assert!(
        texts[5].contains("Total down now: ") && texts[5].ends_with(&list),
        "{texts:#?}"
    );

    assert_eq!(mailed(receivers[1]), 0);
    scene.mail().refuse(&[]);
    wait::until_a_command_says("each mailbox has each outage once", ALL_WITHIN, || {
        receivers.map(mailed) == [MONITORS; 3]
    });
}
