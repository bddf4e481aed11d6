//! Plans and quotas, on every path that creates something.

use std::fs;

use serde_json::{Value, json};
use vigilmon_tests::agent::Agent;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{add_project, words};
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::process::ProcessBuilder;
use vigilmon_tests::receiver::{Receiver, SECRET};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::{background, programs, wait};

use crate::fixture::WAIT_TIMEOUT;

/// The limit for each other resource on the free plan.
const OTHERS: usize = 20;

/// A coordinator with the shared region `shared` and the trusted project `acme`.
struct Acme {
    up: Up,
    target: Target,
    operator: Cli,
    /// These two use an admin token of `acme`.
    cli: Cli,
    rest: Rest,
}

impl Acme {
    fn start(options: &Options, flags: &str) -> Self {
        let up = Up::start(&options.clone().args(&["--api-rate", "0"]));
        let operator = up.cli();
        operator.ok(&words("region add shared"));
        let token = add_project(&operator, "acme", &format!("--trusted {flags}"));
        Self {
            cli: up.cli().env("VIGILMON_TOKEN", &token),
            rest: Rest::new(&up.url(""), &token),
            target: Target::start(),
            operator,
            up,
        }
    }

    #[track_caller]
    fn ok(&self, line: &str) -> String {
        self.cli.ok(&words(line))
    }

    /// Asserts that a command fails with an error that contains `expected`, and returns the error.
    #[track_caller]
    fn rejects(&self, line: &str, expected: &str) -> String {
        let done = self.cli.run(&words(line));
        assert!(done.code == 1 && done.err.contains(expected), "{done:#?}");
        done.err
    }

    /// Writes `all.yaml`. Each monitor is a name, optionally followed by more keys.
    fn write_monitors(&self, monitors: &[&str]) {
        let url = self.target.url();
        let line = |it: &&str| {
            // With one URL, replacing a monitor would be rejected as a rename.
            let name = it.split(',').next().unwrap();
            format!("- {{name: {it}, http: {{url: '{url}/{name}'}}, labels: {{by: file}}}}\n")
        };
        let text: String = monitors.iter().map(line).collect();
        fs::write(
            self.up.directory().join("all.yaml"),
            format!("monitors:\n{text}"),
        )
        .unwrap();
    }

    #[track_caller]
    fn interval(&self, monitor: &str) -> Value {
        let path = format!("/monitors/{monitor}");
        self.rest.get(&path).data(200)["check_interval_seconds"].clone()
    }

    #[track_caller]
    fn used(&self, resource: &str) -> Value {
        let project = self.rest.get("/projects/acme").data(200);
        let mut usage = project["usage"].as_array().unwrap().iter();
        usage.find(|it| it["resource"] == resource).unwrap()["used"].clone()
    }

    fn visitor(&self) -> Visitor {
        Visitor::with_token(&self.up, self.rest.token())
    }
}

#[test]
fn the_sixth_monitor_is_rejected_on_every_path() {
    const LIMIT: &str = "(free plan) has a limit of 5 monitors";
    let acme = Acme::start(&Options::coordinator(), "--plan free");
    let mut agent = Agent::start(&acme.up, "shared");
    let url = acme.target.url();
    acme.write_monitors(&["a", "b", "c", "d"]);
    acme.ok("apply -f all.yaml");
    let heartbeat = |name| json!({"name": name, "spec": {"every_seconds": 30}});
    // The minimum interval does not apply to heartbeats.
    acme.rest.post("/heartbeats", &heartbeat("job")).data(201);
    let before = acme.ok("export");

    let error = acme.rejects(&format!("monitor add sixth --http {url}"), LIMIT);
    assert!(error.contains("hint: remove a monitor or heartbeat"));
    acme.rejects("heartbeat add sixth --every 1h", LIMIT);
    let response = acme.rest.post("/heartbeats", &heartbeat("sixth"));
    assert!(response.error(409).contains(LIMIT));

    let key = acme.ok("heartbeat key");
    let ping = acme
        .up
        .url(&format!("/ping/s/{}/sixth?create=1", key.trim()));
    let response = background::get(&ping).unwrap();
    assert_eq!(response.status, 403);
    assert!(response.body.contains(LIMIT), "{}", response.body);

    let visitor = acme.visitor();
    let form = [("name", "sixth"), ("http.url", &url), ("like", "a")];
    for form in [&form[..2], &form] {
        let page = visitor.post("/projects/acme/new/monitor/http", form);
        page.expect(422).shows(LIMIT).shows(r#"value="sixth""#);
    }

    // This file prunes one monitor and adds two. Its other problem is reported at the same time.
    acme.write_monitors(&["a", "b", "c", "e", "f"]);
    let apply = "apply -f all.yaml --prune --label by=file";
    acme.rejects(apply, LIMIT);
    acme.write_monitors(&["a, every: 5s", "b", "c", "e", "f"]);
    let error = acme.rejects(&format!("{apply} --dry-run"), LIMIT);
    assert!(error.contains("minimum interval of 60s"), "{error}");
    // A file that exceeds the limit by itself is not validated.
    acme.write_monitors(&["a", "b", "c", "e", "f", "g, every: 5s"]);
    for line in [apply, &format!("{apply} --dry-run")] {
        let error = acme.rejects(line, LIMIT);
        assert!(!error.contains("minimum interval"), "{error}");
    }
    assert_eq!(acme.ok("export"), before);

    // Only the net result counts. No rejected monitor was assigned to the agent.
    acme.write_monitors(&["a", "b", "c", "e"]);
    acme.ok(apply);
    assert_eq!(acme.used("monitors"), 5);
    wait::until_true("the agent has the four monitors", WAIT_TIMEOUT, || {
        agent.process().must_run();
        let agents = acme.operator.rows(&words("agent list"));
        agents.first().is_some_and(|it| it["monitors"] == 4)
    });

    acme.operator
        .ok(&words("project set acme --max-monitors 6"));
    assert_eq!(background::get(&ping).unwrap().status, 201);
    acme.rejects("heartbeat add seventh --every 1h", "limit of 6 monitors");
}

#[test]
fn a_downgrade_keeps_everything_and_raises_only_new_intervals() {
    const MINIMUM: &str = "minimum interval of 60s";
    let acme = Acme::start(&Options::coordinator(), "--plan unlimited");
    let url = acme.target.url();
    acme.write_monitors(&["fast, every: 10s", "b", "c", "d", "e", "f", "g"]);
    acme.ok("apply -f all.yaml");
    acme.operator.ok(&words("project set acme --plan free"));

    assert!(acme.ok("apply -f all.yaml").contains("no changes"));
    acme.ok("monitor edit fast --severity info");
    acme.ok("monitor pause fast");
    acme.ok("monitor resume fast");
    acme.rejects("monitor edit fast --every 20s", MINIMUM);
    let visitor = acme.visitor();
    let edit = "/projects/acme/monitors/b/edit";
    visitor.get(edit).expect(200).shows(r#"value="30s""#);
    let form = [
        ("name", "b"),
        ("http.url", &url),
        ("every", "30s"),
        ("version", "1"),
    ];
    visitor.post(edit, &form).shows("Monitor saved");
    assert_eq!([acme.interval("fast"), acme.interval("b")], [10, 30]);
    acme.ok("monitor remove g");
    acme.rejects(&format!("monitor add g --http {url}"), "limit of 5");

    acme.operator
        .ok(&words("project set acme --max-monitors 20"));
    acme.rejects(&format!("monitor add g --http {url} --every 59s"), MINIMUM);
    let short = json!({"name": "g", "url": url, "check_interval_seconds": 30});
    assert!(
        acme.rest
            .post("/monitors", &short)
            .error(422)
            .contains(MINIMUM)
    );
    let new = "/projects/acme/new/monitor/http";
    visitor.get(new).shows(r#"placeholder="1m""#);
    let form = [("name", "form"), ("http.url", &url), ("every", "30s")];
    visitor.post(new, &form).expect(422).shows(MINIMUM);

    visitor.post(new, &form[..2]).expect(303);
    acme.ok(&format!("monitor add flags --http {url} --timeout 45s"));
    let omitted = json!({"name": "rest", "url": url});
    acme.rest.post("/monitors", &omitted).data(201);
    acme.write_monitors(&["file"]);
    acme.ok("apply -f all.yaml");
    for name in ["form", "flags", "rest", "file"] {
        assert_eq!(acme.interval(name), 60, "{name}");
    }
    assert!(acme.ok("apply -f all.yaml").contains("no changes"));
}

#[test]
fn every_other_resource_has_its_limit() {
    let acme = Acme::start(&Options::coordinator(), "--plan free");
    let url = acme.target.url();
    let list = |key: &str, entry: &str| {
        let entries = (0..OTHERS).map(|n| format!("- {{name: n{n}{entry}}}\n"));
        format!("{key}:\n{}", entries.collect::<String>())
    };
    let file = [
        list("regions", ""),
        list("channels", &format!(", webhook: {{url: '{url}'}}")),
        list("routes", ", to: [n0]"),
        list("maintenance", ", at: '03:00', every: daily, for: 1m"),
    ];
    fs::write(acme.up.directory().join("all.yaml"), file.concat()).unwrap();
    acme.ok("apply -f all.yaml");
    acme.ok("heartbeat add job --every 1h");
    acme.ok("status-page add first --title First --monitors job");

    let silence = "silence add --monitor job --for 1h";
    for (line, limit) in [
        (
            "status-page add more --title More --monitors job",
            "1 status page",
        ),
        (&format!("channel add more --webhook {url}"), "20 channels"),
        ("route add more --to n0", "20 routes"),
        (silence, "20 silences"),
        ("region add more", "20 regions"),
        ("agent token add --region more", "20 regions"),
    ] {
        acme.rejects(line, &format!("limit of {limit}"));
    }
    acme.ok("maintenance remove n0");
    acme.ok(silence);

    let token = json!({"region": "n0"});
    for _ in 0..OTHERS {
        acme.rest.post("/agent-tokens", &token).data(201);
    }
    let invite = |n| {
        let invitation = json!({"email": format!("{n}@example.com"), "role": "viewer"});
        acme.rest.post("/members", &invitation)
    };
    for n in 0..OTHERS {
        invite(n).data(201);
    }
    assert!(invite(OTHERS).error(409).contains("limit of 20 members"));

    acme.ok("region remove n1");
    acme.rejects("agent token add --region more", "limit of 20 agent tokens");
    assert_eq!(acme.used("regions"), OTHERS - 1);
}

#[test]
fn revoked_tokens_do_not_count_and_do_not_accumulate() {
    let mut acme = Acme::start(&Options::coordinator(), "--plan free");
    let create = || acme.rest.post("/tokens", &json!({"role": "viewer"}));
    for _ in 0..OTHERS + 3 {
        let created = create().data(201);
        let revoke = format!("/tokens/{}", created["token"]["id"].as_str().unwrap());
        acme.rest.delete(&revoke).data(200);
    }
    // The admin token is the first of the twenty.
    for _ in 1..OTHERS {
        create().data(201);
    }
    assert!(create().error(409).contains("limit of 20 API tokens"));

    let listed = |cli: &Cli| cli.rows(&words("token list")).len();
    assert_eq!(listed(&acme.cli), 2 * OTHERS);
    acme.up.start_again(&Options::coordinator());
    assert_eq!(listed(&acme.cli), 2 * OTHERS);
}

#[test]
fn revoked_agents_do_not_count_and_do_not_accumulate() {
    const CONNECTED: &str = "session established";
    let acme = Acme::start(&Options::coordinator(), "--plan free");
    let new_token = || acme.cli.json(&words("agent token add --region own"));
    // Runs an agent until it logs the expected text.
    let run = |token: &Value, name: &str, expected: &str| {
        let flags = format!(
            "--coordinator https://{} --region own --name {name}",
            acme.up.grpc()
        );
        let mut agent = ProcessBuilder::new(programs::vigilmon("vigilmon-agent"))
            .args(words(&flags))
            .env("VIGILMON_AGENT_TOKEN", token["token"].as_str().unwrap())
            .args(["--ca-file"])
            .args([acme.up.authority()])
            .args(["--data", name])
            .directory(acme.up.directory())
            .start(&acme.up.directory().join(format!("{name}.log")));
        wait::until_true(expected, WAIT_TIMEOUT, || {
            agent.must_run();
            agent.log().contains(expected)
        });
    };
    let first = new_token();
    for n in 0..OTHERS {
        run(&first, &format!("n{n}"), CONNECTED);
    }
    run(&first, "rejected", "limit of 20 agents");
    acme.ok("agent revoke n0");
    run(&first, "replacement", CONNECTED);

    acme.ok(&format!(
        "agent token revoke {}",
        first["id"].as_str().unwrap()
    ));
    run(&new_token(), "last", CONNECTED);
    assert_eq!(acme.used("agents"), 1);
    assert_eq!(acme.cli.rows(&words("agent list")).len(), OTHERS + 1);
}

#[test]
fn an_email_over_the_daily_limit_goes_to_the_fallback_channel() {
    const LIMIT: &str = "has reached its limit of 3 emails per day";
    let (smtp, receiver) = (MailServer::start(), Receiver::start());
    let options = Options::coordinator().smtp(&smtp);
    let mut acme = Acme::start(&options, "--max-mails 3");
    acme.ok(&format!(
        "channel add hook --secret {SECRET} --webhook {}",
        receiver.url("hook")
    ));
    acme.ok("channel add one --email a@example.com --fallback hook");
    acme.ok("channel add two --email a@example.com,b@example.com");
    acme.ok("route add all --to one");

    // Each recipient counts, unless the SMTP server rejects it.
    smtp.refuse(&[("a@example.com", "550 no such mailbox")]);
    acme.rejects("channel test one", "550");
    smtp.refuse(&[]);
    acme.ok("channel test two");
    acme.rejects("channel test two", "1 left of its limit of 3 emails");
    acme.ok("channel test one");
    acme.rejects("channel test one", "hint: wait until 00:00 UTC");

    acme.up.start_again(&options);
    let job = acme.cli.json(&words("heartbeat add job --every 1h"));
    background::get(&format!("{}/fail", job["ping_url"].as_str().unwrap())).unwrap();
    receiver.wait_for("hook", "the alert", WAIT_TIMEOUT, |it| {
        it.monitor() == "job"
    });
    let deliveries = acme.cli.rows(&words("channel deliveries one"));
    let is_dead =
        |it: &Value| it["result"] == "dead" && it["detail"].as_str().unwrap().contains(LIMIT);
    assert!(deliveries.iter().any(is_dead), "{deliveries:#?}");

    // Only the first blocked notification causes a notice, which is not counted.
    background::get(job["ping_url"].as_str().unwrap()).unwrap();
    wait::until_true_slow("the resolution is blocked", WAIT_TIMEOUT, || {
        let deliveries = acme.cli.rows(&words("channel deliveries one"));
        deliveries
            .iter()
            .any(|it| is_dead(it) && it["event"] == "incident.resolved")
    });
    let mut messages = smtp.messages();
    messages.retain(|mail| mail.to.contains(&"a@example.com".to_owned()));
    assert_eq!(messages.len(), 3);
    assert!(messages[2].subject.contains("limit reached"));
    assert!(messages[2].text.as_ref().unwrap().contains(LIMIT));
    assert_eq!(acme.used("emails_today"), 3);

    // `default` has no limit until one is set.
    acme.operator
        .ok(&words("channel add one --email a@example.com"));
    acme.operator.ok(&words("channel test one"));
    acme.operator
        .ok(&words("project set default --max-mails 1"));
    acme.operator.ok(&words("channel test one"));
    acme.up.start_again(&options);
    let error = acme.operator.run(&words("channel test one")).err;
    assert!(error.contains("limit of 1 email per day"), "{error}");
    acme.operator
        .ok(&["project", "set", "default", "--max-mails", ""]);
    acme.operator.ok(&words("channel test one"));
}
