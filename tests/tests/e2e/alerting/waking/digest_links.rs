//! The acknowledgment link of a digest.

use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::command_line::add_project;
use vigilmon_tests::database::Database;

use super::*;

/// Waits for the first digest that ntfy receives, and returns the URL of its button.
fn digest_link(services: &Services) -> String {
    wait::until("a digest arrives", PACED_TIMEOUT, || {
        let all = services.wait_for("ntfy", 0, WAIT_TIMEOUT);
        let digest = all
            .iter()
            .find(|it| it["title"].to_string().contains("SUMMARY"))?;
        Some(
            digest["actions"][0]["url"]
                .as_str()
                .expect("it has a button")
                .to_owned(),
        )
    })
}

fn status(method: Method, link: &str) -> u16 {
    request(method, link, &[]).unwrap().status
}

#[test]
fn one_tap_on_a_digest_cancels_the_steps_of_its_storm_but_not_of_later_failures() {
    let options = Options::new().args(&["--regions", "eu"]);
    let mut up = Up::start(&options);
    let (cli, services, secondary) = (up.cli(), Services::start(), Mock::start(pushover::respond));
    let (flapping, later) = (Flapping::add(&cli), Job::add(&cli, "later", ""));
    ok(
        &cli,
        &format!("channel add ntfy --ntfy {}", services.url("/topic")),
    );
    add_pushover(&cli, "secondary", &secondary, "--priority 2");
    ok(&cli, "route add all --to ntfy --then 60s=secondary");
    let jobs = Job::many(&cli, 20);
    flapping.fail();
    jobs.iter().for_each(Job::fail);
    let link = digest_link(&services);
    wait_for_results(&cli, "ntfy", "sent", 21);
    let page = get(&link).unwrap().body;
    assert!(page.contains("Acknowledge 21 incidents"), "{page}");

    later.fail();
    flapping.succeed();
    flapping.fail();
    up.process().kill();
    up.start_again(&options);
    wait_for_results(&cli, "ntfy", "sent", 22);
    let page = get(&link).unwrap().body;
    assert!(page.contains("Acknowledge 20 incidents") && page.contains("job-00"));
    assert!(
        !page.contains("later") && !page.contains("flapping"),
        "{page}"
    );
    assert_eq!(status(Method::POST, &link[..link.len() - 2]), 404);
    let oversized = send(Method::POST, &link, "text/plain", &[b'x'; 20_000]);
    assert_eq!(oversized.unwrap().status, 413);
    assert_eq!(unacknowledged(&cli).len(), 22);

    let page = send(Method::POST, &link, "application/json", b"{}").unwrap();
    assert!(
        page.body.contains("Acknowledged by link in ntfy"),
        "{page:?}"
    );
    assert_eq!(unacknowledged(&cli), ["flapping", "later"]);
    wait_for_results(&cli, "secondary", "suppressed", 20);
    let woken = wait::until("the later failure escalates", PACED_TIMEOUT, || {
        let titles = Vec::from_iter(
            secondary
                .requests()
                .iter()
                .map(|it| it.text("/title").to_owned()),
        );
        titles
            .iter()
            .any(|it| it.contains("later"))
            .then_some(titles)
    });
    assert!(!woken.iter().any(|it| it.contains("job-")), "{woken:?}");

    jobs.iter().for_each(Job::succeed);
    assert_eq!(
        [Method::GET, Method::POST].map(|it| status(it, &link)),
        [410; 2]
    );
}

#[test]
fn a_digest_link_is_bound_to_its_channel_and_project_and_works_on_a_standby() {
    let database = Database::create();
    let cluster = Cluster::start(&database.url(), 2);
    let leader = cluster.leader_among(&[0, 1]);
    let (operator, services) = (cluster.nodes[leader].cli(), Services::start());
    let team = operator.clone().env(
        "VIGILMON_TOKEN",
        &add_project(&operator, "team", "--trusted"),
    );
    let elsewhere = Mock::start(pushover::respond);
    add_pushover(&operator, "push", &elsewhere, "");
    add_pushover(&team, "push", &elsewhere, "");
    ok(
        &team,
        &format!("channel add ntfy --ntfy {}", services.url("/topic")),
    );
    let foreign = Job::add(&operator, "foreign", "");
    let unseen = Job::add(&team, "unseen", "--notify push");
    let jobs = Job::many(&team, 8);
    // The cluster's public URL has no listener.
    let on_standby = |url: &str, kind: &str| {
        let (_, token) = url.rsplit_once('/').unwrap();
        cluster.nodes[1 - leader].url(&format!("/{kind}/{token}"))
    };
    for job in [&foreign, &unseen].into_iter().chain(&jobs) {
        Job(on_standby(&job.0, "ping")).fail();
    }

    let link = on_standby(&digest_link(&services), "ack");
    wait_for_results(&team, "ntfy", "sent", 8);
    let page = get(&link).unwrap().body;
    assert!(
        page.contains("Acknowledge 8 incidents") && page.contains("/projects/team/"),
        "{page}"
    );
    assert_eq!(status(Method::POST, &link), 200);
    assert_eq!(unacknowledged(&team), ["unseen"]);
    assert_eq!(unacknowledged(&operator), ["foreign"]);

    ok(&team, "channel remove ntfy");
    assert_eq!(status(Method::GET, &link), 404);
}
