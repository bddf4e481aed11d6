//! Creating, listing, editing and ending silences and maintenance windows in the dashboard.

use http::{HeaderMap, header};
use serde_json::{Value, json};
use vigilmon_tests::background;
use vigilmon_tests::command_line::words;
use vigilmon_tests::receiver::Receiver;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;

fn start() -> (Up, Visitor) {
    let up = Up::start(&Options::coordinator());
    for name in ["backup", "import"] {
        up.cli().ok(&[
            "heartbeat",
            "add",
            name,
            "--every",
            "1h",
            "--label",
            "team=db",
        ]);
    }
    let visitor = Visitor::operator(&up);
    (up, visitor)
}

fn silences(up: &Up) -> Vec<Value> {
    up.cli().rows(&["silence", "list"])
}

fn end_path(silence: &Value) -> String {
    format!("/alerts/silences/{}/end", silence["id"].as_str().unwrap())
}

#[test]
fn a_silence_is_created_listed_and_ended_from_its_banner() {
    let (up, visitor) = start();
    visitor
        .get("/new/silence?monitor=backup")
        .shows("backup</textarea>")
        .shows("name=\"for\" value=\"1h\"");
    let fields = [
        ("monitor", " backup, import\r\n"),
        ("for", "2h"),
        ("reason", "<b>deploy"),
    ];
    let created = visitor.post("/new/silence", &fields).expect(303);
    let list = visitor
        .follow(created)
        .shows("<h2>Active</h2>")
        .shows("for backup, import")
        .shows("deploy</strong>");
    assert!(!list.body.contains("<b>deploy"));
    let silence = silences(&up).remove(0);
    assert_eq!(silence["monitors"], json!(["backup", "import"]));
    let end = end_path(&silence);
    visitor.get("/heartbeats").shows(&end);

    let link = up.cli().ok(&["sign-in", "--read-only"]);
    let viewer = Visitor::new(&up);
    viewer.post(link.trim(), &[]).expect(303);
    for path in ["/heartbeats", "/alerts/silences"] {
        let page = viewer.get(path).shows("deploy");
        assert!(
            !page.body.contains(&end) && !page.body.contains("/new/silence"),
            "{path}"
        );
    }
    viewer.post(&end, &[]).expect(403);
    viewer.post("/new/silence", &fields).expect(403);

    let mut headers = HeaderMap::new();
    headers.insert(header::COOKIE, visitor.cookie_header().parse().unwrap());
    headers.insert(header::ORIGIN, up.url("").parse().unwrap());
    headers.insert(
        header::REFERER,
        up.url("/heartbeats?q=back").parse().unwrap(),
    );
    let ended = background::post(&up.url(&end), &headers, b"").unwrap();
    assert_eq!(ended.headers[header::LOCATION], "/heartbeats?q=back");
    assert!(silences(&up).is_empty());
    let again = visitor.post(&end, &[]).expect(303);
    visitor.follow(again).shows("Recently ended");
}

#[test]
fn maintenance_windows_are_scheduled_in_their_time_zone() {
    let (up, visitor) = start();
    let add = |fields: &[(&str, &str)]| {
        let fields = [fields, &[("tz", "Europe/Berlin")]].concat();
        visitor.post("/new/maintenance", &fields).expect(303)
    };
    // The clocks skip 02:30 on that night.
    add(&[
        ("name", "upgrade"),
        ("labels", "team=db"),
        ("at", "2099-03-29 02:30"),
        ("for", "1h"),
    ]);
    add(&[
        ("name", "nights"),
        ("labels", "team=typo"),
        ("at", "2099-01-01 22:00"),
        ("until", "07:00"),
        ("every", "daily"),
    ]);
    add(&[
        ("name", "always"),
        ("scope", "all"),
        ("monitor", "backup"),
        ("cron", "* * 1 1 *"),
        ("for", "1m"),
    ]);
    let all = silences(&up);
    assert_eq!(all[0]["next"][0]["starts_at"], "2099-03-29T00:30:00.000Z");
    assert_eq!(all[2]["monitors"], json!([]));
    visitor
        .get("/alerts/silences")
        .shows("<h2>Upcoming</h2>")
        .shows("Matches backup, import.")
        .shows("Clocks change in Europe/Berlin during this window. It lasts 2h.")
        .shows("<h2>Recurring</h2>")
        .shows("Daily at 22:00 until 07:00 (Europe/Berlin)")
        .shows("Matches no monitor, heartbeat or recent alert.");
    let duplicate = [("name", "upgrade"), ("scope", "all"), ("for", "1h")];
    visitor
        .post("/new/maintenance", &duplicate)
        .expect(422)
        .shows("maintenance window")
        .shows("already exists");
    visitor.post(&end_path(&all[0]), &[]).expect(303);
    assert_eq!(silences(&up).len(), 2);
}

#[test]
fn a_window_in_progress_is_extended_without_overwriting_a_concurrent_edit() {
    let (up, visitor) = start();
    let cli = |line: &str| up.cli().json(&words(line));
    cli("channel add ops --webhook https://hooks.example.com/ops");
    let added = cli("maintenance add upgrade --channel ops --for 1h");
    let path = format!("/alerts/silences/{}/edit", added["id"].as_str().unwrap());
    visitor
        .get("/alerts/silences")
        .shows(">Silences and maintenance</a>")
        .shows(&path);
    let value = |body: &str, name: &str| {
        let (_, rest) = body
            .split_once(&format!("name=\"{name}\" value=\""))
            .unwrap();
        rest.split('"').next().unwrap().to_owned()
    };
    let form = visitor.get(&path).shows("value=\"ops\" checked");
    let (at, version) = (value(&form.body, "at"), value(&form.body, "version"));
    assert_eq!(at.len(), "2027-04-15 22:00".len());
    let save = |version: &str, length: &str| {
        let fields = [
            ("version", version),
            ("scope", "all"),
            ("channel", "ops"),
            ("at", &at),
            ("for", length),
        ];
        visitor.post(&path, &fields)
    };
    save(&version, "31d").expect(422).shows("more than 30 days");
    cli("maintenance edit upgrade --reason concurrent");
    let conflict = save(&version, "3h").expect(409).shows("concurrent");
    save(&value(&conflict.body, "version"), "3h").expect(303);

    let saved = silences(&up).remove(0);
    let (before, after) = (&added["next"][0], &saved["next"][0]);
    assert_eq!(after["starts_at"], before["starts_at"]);
    assert!(after["ends_at"].as_str() > before["ends_at"].as_str());
    assert_eq!(saved["channels"], json!(["ops"]));

    // A new start time moves a cron schedule, although the form also submits its expression.
    let weekdays = [
        "maintenance",
        "edit",
        "upgrade",
        "--cron",
        "0 22 * * mon-fri",
    ];
    up.cli().ok(&weekdays);
    let form = visitor.get(&path).body;
    let (version, cron) = (value(&form, "version"), value(&form, "cron"));
    let fields = [
        ("version", version.as_str()),
        ("scope", "all"),
        ("cron", &cron),
        ("at", "23:30"),
        ("for", "1h"),
    ];
    visitor.post(&path, &fields).expect(303);
    let moved = value(&visitor.get(&path).body, "cron");
    assert_eq!(moved, cron.replacen("0 22", "30 23", 1));

    // A weekly window is shown as weekly. A new time of day keeps its weekday.
    cli("maintenance edit upgrade --at 22:00 --every weekly --tz UTC");
    let form = visitor.get(&path).shows("value=\"weekly\" selected").body;
    assert_eq!(value(&form, "cron"), "");
    let save_weekly = |at: &str| {
        let version = value(&visitor.get(&path).body, "version");
        let fields = [
            ("version", version.as_str()),
            ("scope", "all"),
            ("at", at),
            ("every", "weekly"),
            ("for", "2h"),
        ];
        visitor.post(&path, &fields).expect(303);
        value(&visitor.get(&path).body, "at")
    };
    let at = value(&form, "at");
    assert!(at.ends_with(" 22:00"), "{at}");
    assert_eq!(save_weekly(&at), at);
    assert_eq!(save_weekly("23:30"), at.replace("22:00", "23:30"));
    assert_eq!(save_weekly("2099-01-05 03:00"), "2099-01-05 03:00");
}

#[test]
fn a_rejected_form_lists_all_problems_without_cli_flags_and_keeps_the_input() {
    let (up, visitor) = start();
    type Case = (
        &'static [(&'static str, &'static str)],
        &'static [&'static str],
    );
    let cases: [Case; 7] = [
        (
            &[("scope", "all"), ("until", "2020-01-01 10:00")],
            &["id=\"until-wrong\">the end time must be in the future"],
        ),
        (
            &[],
            &["nothing is selected", "enter a duration or an end time"],
        ),
        (
            &[("monitor", "nope"), ("for", "soon"), ("tz", "Mars/Base")],
            &["does not exist", "not a valid duration", "not a valid IANA"],
        ),
        (
            &[("scope", "all"), ("at", "2020-01-01 10:00"), ("for", "1h")],
            &[
                "id=\"at-wrong\">with this start time, the silence ends in the past",
                "Exclude from uptime",
            ],
        ),
        (
            &[("labels", "team"), ("for", "1h"), ("until", "07:00")],
            &["use key=value", "cannot be combined with a duration"],
        ),
        (
            &[("scope", "all"), ("every", "daily"), ("for", "1h")],
            &["requires a start time"],
        ),
        (
            &[
                ("scope", "all"),
                ("cron", "0 2 * * *"),
                ("at", "02:00"),
                ("for", "1h"),
            ],
            &["cannot be combined with a start time"],
        ),
    ];
    for (fields, messages) in cases {
        let fields = [fields, &[("reason", "typed text")]].concat();
        let page = visitor
            .post("/new/silence", &fields)
            .expect(422)
            .shows("value=\"typed text\"");
        assert!(!page.body.contains(" --"), "{}", page.body);
        messages
            .iter()
            .fold(page, |page, message| page.shows(message));
    }
    assert!(silences(&up).is_empty());
}

#[test]
fn silencing_the_member_on_call_shows_a_warning() {
    let (up, visitor) = start();
    let (cli, receiver) = (up.cli(), Receiver::start());
    cli.ok(&["channel", "add", "phone", "--webhook", &receiver.url("a")]);
    cli.ok(&["channel", "add", "primary", "--rotation", "phone"]);
    let fields = [("scope", "all"), ("channel", "phone"), ("for", "2h")];
    visitor
        .post("/new/silence", &fields)
        .expect(200)
        .shows("holds alerts to phone, on call for primary now");
    assert_eq!(silences(&up).len(), 1);
}
