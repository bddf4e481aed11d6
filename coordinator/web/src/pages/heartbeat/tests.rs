//! The content of the heartbeat page for each role.

use std::collections::BTreeMap;
use std::time::Duration;

use vigilmon_api::secret::SecretKey;
use vigilmon_common::heartbeat::{
    HeartbeatDraft, HeartbeatSpec, LastPing, Mark, Method, PingGap, PingToken, Signal,
};
use vigilmon_common::id::MonitorId;
use vigilmon_common::monitor::draft::ValidationContext;
use vigilmon_common::project::Project;
use vigilmon_common::public_url::BasePath;

use super::*;

const NOW: Time = Time::from_millis(1_772_359_323_000);

fn spec() -> HeartbeatSpec {
    let draft = HeartbeatDraft {
        name: Some("nightly-backup".to_owned()),
        cron: Some("0 2 * * *".to_owned()),
        tz: Some("Europe/Berlin".to_owned()),
        labels: Some(BTreeMap::from([("team".to_owned(), "data".to_owned())])),
        ..HeartbeatDraft::default()
    };
    draft.check(&ValidationContext::default()).unwrap()
}

fn heartbeat(key: &SecretKey) -> Heartbeat {
    let token = |text: &str, until| PingToken {
        digest: vigilmon_api::token::digest(text),
        sealed: key.seal(text.as_bytes()),
        until,
    };
    let id = MonitorId::from_bytes([7; 16]);
    Heartbeat {
        id,
        spec: spec(),
        paused: false,
        created_at: NOW,
        updated_at: NOW,
        version: 1,
        tokens: vec![
            token("secret0", None),
            token("secret1", Some(NOW + Duration::from_hours(1))),
        ],
        project: Default::default(),
    }
}

fn ping(n: u64, signal: Signal, ago: u64) -> Ping {
    Ping {
        heartbeat: MonitorId::from_bytes([7; 16]),
        seq: n,
        n,
        total: n,
        at: NOW - Duration::from_secs(ago),
        signal,
        rid: None,
        method: Method::Post,
        from: "10.1.2.3".parse().ok(),
        agent: "curl/8.5.0".into(),
        count: 1,
        shared: false,
        body_kept: 0,
        body_size: 0,
        message: None,
    }
}

fn view(status: HeartbeatStatus) -> View {
    View {
        status,
        since: NOW - Duration::from_hours(30),
        reason: "a reason".to_owned(),
        due: Some(NOW + Duration::from_hours(3)),
        deadline: Some(NOW + Duration::from_hours(3) + Duration::from_mins(10)),
        last_ping: Some(LastPing {
            at: NOW - Duration::from_hours(21),
            signal: Signal::Success,
        }),
        last_success: Some(NOW - Duration::from_hours(21)),
        last_run: Some(Duration::from_secs(95)),
        runs: Vec::new(),
        never_finished: 0,
        abandoned_starts: Vec::new(),
        unobserved: None,
        pings: 2,
        incident: None,
    }
}

pub(super) fn frame(may_act: bool) -> Frame {
    Frame {
        root: BasePath::default(),
        base: String::new(),
        project: Project::default_project().into(),
        title: "Heartbeat".to_owned(),
        nav_item: "heartbeats",
        user_name: "somebody".to_owned(),
        role: "editor",
        may_act,
        is_admin: false,
        is_operator: false,
        has_account: false,
        offers_setup: false,
        has_demo_bar: false,
        projects: Default::default(),
        open: 0,
        heartbeats: [1, 0, 0, 1, 0],
        down: 0,
        mark: String::new(),
        footer: vigilmon_api::markdown::Markdown::parse(""),
    }
}

fn read(view: View, pings: Vec<Ping>, bodies: Vec<Option<Bytes>>) -> PageData {
    PageData {
        lists_all: false,
        view,
        pings,
        bodies,
        recent_incidents: Vec::new(),
        incidents: Vec::new(),
        uptime: Vec::new(),
    }
}

fn html(may_act: bool, read: PageData) -> String {
    let key = SecretKey::from_bytes(&[3; 32]);
    let heartbeat = heartbeat(&key);
    html_with(&key, &heartbeat, may_act, read)
}

fn html_with(key: &SecretKey, heartbeat: &Heartbeat, may_act: bool, read: PageData) -> String {
    let url = api::ping::url_with_base("https://status.example.org", key, heartbeat);
    let secret = may_act.then(|| url.map(|url| Secret::of(url, heartbeat)));
    let page = build_page(frame(may_act), heartbeat, secret, read, NOW);
    page.render().unwrap()
}

#[test]
fn editors_see_the_ping_url_and_viewers_do_not() {
    let some = || {
        let pings = vec![ping(2, Signal::Success, 60), ping(1, Signal::Start, 155)];
        read(view(HeartbeatStatus::Up), pings, vec![None, None])
    };
    let editor = html(true, some());
    assert!(editor.contains("https://status.example.org/ping/secret0"));
    assert!(editor.contains("The previous URL is valid until"));
    assert!(!editor.contains("secret1"));
    let viewer = html(false, some());
    assert!(!viewer.contains("/ping/") && !viewer.contains("secret0"));
    assert!(!viewer.contains("method=\"post\" action=\"/heartbeats"));
    for page in [editor, viewer] {
        assert!(page.contains("every day at 02:00, Europe/Berlin"));
        assert!(
            !page.contains(" style="),
            "the Content Security Policy forbids inline styles"
        );
    }
}

#[test]
fn ping_data_is_escaped() {
    let mut sent = ping(1, Signal::Fail, 60);
    sent.agent = "<b>curl</b>".into();
    (sent.body_size, sent.body_kept) = (29, 29);
    let body = Bytes::from_static(b"<script>alert('hi')</script>\n");
    let page = html(
        true,
        read(view(HeartbeatStatus::Down), vec![sent], vec![Some(body)]),
    );
    assert!(!page.contains("<script>alert") && !page.contains("<b>curl"));
    assert!(page.contains("alert(") && page.contains("29 bytes"));
}

#[test]
fn a_new_heartbeat_shows_first_how_to_ping_it() {
    let new = View {
        due: None,
        deadline: None,
        last_ping: None,
        last_success: None,
        last_run: None,
        pings: 0,
        ..view(HeartbeatStatus::New)
    };
    let page = html(true, read(new, Vec::new(), Vec::new()));
    assert!(page.contains("Call this URL when your job finishes"));
    assert!(page.contains("<details open>"));
}

#[test]
fn an_undecryptable_ping_url_shows_the_cause_and_remedy() {
    let heartbeat = heartbeat(&SecretKey::from_bytes(&[3; 32]));
    let other = SecretKey::from_bytes(&[4; 32]);
    let read = |status| read(view(status), Vec::new(), Vec::new());
    let page = html_with(&other, &heartbeat, true, read(HeartbeatStatus::Up));
    let why = "cannot be displayed: it was encrypted with a different key; restore the secret.key";
    assert!(page.contains(why));
    assert!(page.contains("Pings to it are still accepted"));
    let viewer = html_with(&other, &heartbeat, false, read(HeartbeatStatus::Up));
    assert!(!viewer.contains("cannot be displayed"));
}

#[test]
fn only_editors_see_actions_and_a_third_ping_url_revokes_both_others() {
    let key = SecretKey::from_bytes(&[3; 32]);
    let mut heartbeat = heartbeat(&key);
    let read = || read(view(HeartbeatStatus::Up), Vec::new(), Vec::new());
    let page = html_with(&key, &heartbeat, true, read());
    for action in ["/edit\"", "/pause\"", "/rotate\"", "/remove\""] {
        assert!(page.contains(action), "{action}");
    }
    assert!(page.contains("revoke both URLs") && !page.contains("1 week"));
    heartbeat.tokens.truncate(1);
    let page = html_with(&key, &heartbeat, true, read());
    assert!(!page.contains("revoke both URLs") && page.contains("1 week"));
    let viewer = html_with(&key, &heartbeat, false, read());
    assert!(!viewer.contains("<form method=\"post\" action=\"/heartbeats"));
    assert!(!viewer.contains("/edit\""));
}

#[test]
fn a_finished_run_is_drawn_once_and_one_that_never_ended_stands_out() {
    let all = [
        (ping(5, Signal::Start, 10), Mark::default()),
        (
            ping(4, Signal::Exit(0), 60),
            Mark {
                run: Some(Duration::from_secs(40)),
                never_finished: false,
            },
        ),
        (ping(3, Signal::Start, 100), Mark::default()),
        (
            ping(2, Signal::Start, 200),
            Mark {
                run: None,
                never_finished: true,
            },
        ),
        (ping(1, Signal::Log, 300), Mark::default()),
    ];
    let (pings, marks): (Vec<Ping>, Vec<Mark>) = all.into_iter().unzip();
    let open = OpenRun {
        rid: None,
        n: 5,
        end_may_be_lost: false,
        is_reported: false,
        started: pings[0].at,
        extra_grace: Duration::ZERO,
        overrun: false,
    };
    let mut gaps = [None; 5];
    gaps[3] = Some(PingGap {
        length: Duration::from_secs(100),
        until: Some(pings[2].at),
    });
    let drawn = pings::bar_chart(&pings, &marks, &gaps, &[open]);
    let classes: Vec<&str> = drawn.bars.iter().map(|bar| bar.class).collect();
    assert_eq!(classes, ["none", "late", "down gap", "up", "begun"]);
    assert!(drawn.bars[3].title.ends_with("exit 0, run time 40s"));
}
