//! Accounts, sessions and links outlive the coordinator that created them.

use std::fs;

use reqwest::Method;
use vigilmon_tests::background;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::database::Database;
use vigilmon_tests::docs::Reader;
use vigilmon_tests::up::Up;
use vigilmon_tests::visitor::{PASSWORD, Visitor};

use super::{DEV, can_join, link, options, run};
use crate::operations::backups::restore;

/// Requests a page from a coordinator with the cookie of a visitor of another one.
fn status_at(up: &Up, visitor: &Visitor, path: &str) -> u16 {
    let cookie = visitor.cookie_header();
    let response = background::request(Method::GET, &up.url(path), &[("cookie", &cookie)]);
    response.unwrap().status
}

#[test]
fn accounts_sessions_and_links_survive_a_crash_a_restore_and_a_copy() {
    // The cookie's name depends on the public URL.
    let embedded = options()
        .embedded()
        .env("VIGILMON_PUBLIC_URL", "http://vigilmon.test");
    let mut up = Up::start(&embedded);
    let cli = up.cli();
    let dev = Visitor::join(
        &up,
        &link(&cli, "member invite dev@example.com --role editor"),
    );
    let pending = link(&cli, "member invite ops@example.com --role viewer");
    let lists = |cli: &Cli| ["member list", "user list"].map(|line| run(cli, line));
    let before = lists(&cli);
    let assert_intact = |up: &Up| {
        assert_eq!(lists(&up.cli()), before);
        assert_eq!(status_at(up, &dev, "/heartbeats"), 200);
        Visitor::new(up).get(&pending).expect(200);
    };
    up.process().kill();
    up.start_again(&embedded);
    assert_intact(&up);

    let file = up.directory().join("backup");
    cli.ok(&["backup", file.to_str().unwrap()]);
    let backup = String::from_utf8_lossy(&fs::read(&file).unwrap()).into_owned();
    let cookie = dev.cookie_header();
    for secret in [
        pending.rsplit('/').next(),
        cookie.rsplit('=').next(),
        Some(PASSWORD),
    ] {
        assert!(!backup.contains(secret.unwrap()));
    }
    let [restored, copied] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (code, output) = restore(&file, &restored.path().join("data"), Some(&up.data()));
    assert_eq!(code, 0, "{output}");
    assert_intact(&Up::start_in(restored, &embedded));

    up.stop();
    let database = Database::create();
    let [source, target] = [up.data(), copied.path().join("data")];
    let [source, target] = [&source, &target].map(|path| path.to_str().unwrap());
    let url = database.url();
    for (from, to) in [(source, url.as_str()), (url.as_str(), target)] {
        let arguments = ["copy", "--from", from, "--to", to, "--keys", source];
        Reader::new().must("vigilmon-coordinator", &arguments);
    }
    let up = Up::start_in(copied, &embedded);
    assert_intact(&up);
    Visitor::sign_in(&up, DEV, PASSWORD);
}

#[test]
fn a_session_and_an_invitation_survive_a_failover() {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 2);
    assert_eq!(cluster.leader_among(&[0, 1]), 0);
    let cli = cluster.nodes[1].cli();
    let invite = |email: &str| link(&cli, &format!("member invite {email} --role editor"));
    let (used, pending) = (invite(DEV), invite("ops@example.com"));
    let dev = Visitor::join(&cluster.nodes[1], &used);

    cluster.nodes[0].stop();
    cluster.leader_among(&[1]);
    dev.get("/heartbeats").expect(200);
    assert!(!can_join(&cluster.nodes[1], &used));
    assert!(can_join(&cluster.nodes[1], &pending));
}
