//! Projects: their commands, their separate histories, their removal and their persistence.

use reqwest::Method;
use serde_json::{Value, json};
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{add_project, fails, json, ok, words};
use vigilmon_tests::database::Database;
use vigilmon_tests::docs::{self, Reader};
use vigilmon_tests::process::{Process, ProcessBuilder};
use vigilmon_tests::receiver::{Manner, Receiver, SECRET};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::slack::Slack;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{PASSWORD, Visitor};
use vigilmon_tests::{background, programs, wait};

use crate::fixture::WAIT_TIMEOUT;
use crate::operations::backups::restore;

/// The clients of a project's admin.
struct Tenant {
    cli: Cli,
    rest: Rest,
}

impl Tenant {
    /// Creates a project, which is trusted so that it can reach the test's servers.
    fn create(up: &Up, name: &str) -> Self {
        Self::with_token(up, &add_project(&up.cli(), name, "--trusted"))
    }

    fn operator(up: &Up) -> Self {
        Self::with_token(up, Rest::admin(up).token())
    }

    fn with_token(up: &Up, token: &str) -> Self {
        Self {
            cli: up.cli().env("VIGILMON_TOKEN", token),
            rest: Rest::admin(up).with_token(token),
        }
    }

    /// Creates a heartbeat and fails it. Returns the heartbeat and the ID of its incident.
    fn failed_heartbeat(&self, name: &str) -> (Value, String) {
        let spec = json!({ "every_seconds": 3600, "labels": { "team": "ops" } });
        let body = json!({ "name": name, "spec": spec });
        let heartbeat = self.rest.post("/heartbeats", &body).data(201);
        assert_eq!(
            status(&format!("{}/fail", text(&heartbeat["ping_url"]))),
            200
        );
        let incidents = self.rest.get(&format!("/heartbeats/{name}/incidents"));
        let incident = text(&incidents.data(200)[0]["id"]).to_owned();
        (heartbeat, incident)
    }

    /// One field of each item in a REST list.
    fn column(&self, path: &str, field: &str) -> Vec<String> {
        let items = self.rest.get(path).data(200);
        let items = items.as_array().unwrap().iter();
        items.map(|item| text(&item[field]).to_owned()).collect()
    }
}

fn options() -> Options {
    Options::coordinator().args(&["--api-rate", "0"])
}

#[track_caller]
fn text(value: &Value) -> &str {
    value
        .as_str()
        .unwrap_or_else(|| panic!("{value} is not a string"))
}

fn status(url: &str) -> u16 {
    background::get(url).expect("the server responds").status
}

#[test]
fn operators_manage_projects_and_others_see_only_their_own() {
    let up = Up::start(&options());
    let operator = Tenant::operator(&up);
    let cli = &operator.cli;
    let mut expected = json!({
        "name": "beta", "plan": "unlimited", "trusted": false, "monitors": 0,
        "max_monitors": null, "min_every_seconds": null, "max_mails": null,
        "suspension_reason": null,
    });
    assert_eq!(json(cli, "project create beta"), expected);
    for (flags, changed) in [
        (
            "--plan free --max-mails 0",
            json!({ "plan": "free", "max_monitors": 5, "min_every_seconds": 60, "max_mails": 0 }),
        ),
        (
            "--trusted --min-every 2m",
            json!({ "trusted": true, "min_every_seconds": 120 }),
        ),
        (
            "--plan PAID",
            json!({ "plan": "paid", "max_monitors": 100 }),
        ),
        (
            "--untrusted --max-mails ''",
            json!({ "trusted": false, "max_mails": 1000 }),
        ),
    ] {
        for (key, value) in changed.as_object().unwrap() {
            expected[key] = value.clone();
        }
        assert_eq!(json(cli, &format!("project set beta {flags}")), expected);
    }
    ok(cli, "--project beta heartbeat add job --every 1h");
    expected["monitors"] = json!(1);
    for (line, code, error) in [
        ("project add beta", 1, "already exists"),
        ("project add default", 1, "already exists"),
        (
            "project add Not/Valid --min-every 32d",
            1,
            "--min-every: is out of range",
        ),
        (
            "project add Not/Valid --min-every 32d",
            1,
            "not a valid project name",
        ),
        ("project set beta", 2, "--plan"),
        (
            "project set beta --plan gold",
            2,
            "use free, paid or unlimited",
        ),
        ("project set beta --max-monitors -1", 2, "whole number"),
        (
            "project set beta --trusted --untrusted",
            2,
            "cannot be used with",
        ),
        ("project set default --plan free", 1, "cannot be changed"),
        ("project remove default --force", 1, "cannot be removed"),
        ("project remove beta", 1, "--force"),
        (
            "project set missing --trusted",
            3,
            "`missing` does not exist",
        ),
        ("--project missing audit", 3, "`missing` does not exist"),
        ("project show missing", 3, "`missing` does not exist"),
        ("project remove '' --force", 3, "does not exist"),
        ("--project '' token add --role admin", 2, "--project"),
        (
            "--project beta route add all --to missing",
            1,
            "`vigilmon --project beta channel add`",
        ),
    ] {
        let printed = fails(cli, line, code);
        assert!(printed.contains(error), "{line}: {printed}");
    }
    assert_eq!(json(cli, "project show beta"), expected);
    assert!(ok(cli, "project ls").contains("1 of 100"));
    assert_eq!(json(cli, "--project beta project show"), expected);
    assert!(ok(cli, "project show").contains("API tokens"));
    for (flags, confirmed, noted) in [
        (
            "--max-monitors 0",
            "untrusted): monitor limit 0\n",
            "over its limit for monitors (1 of 0)",
        ),
        (
            "--plan paid",
            "interval 2m, daily email limit 1000",
            "`vigilmon project set beta --max-monitors ''`",
        ),
    ] {
        let done = cli.run(&words(&format!("project edit beta {flags}")));
        assert!(
            done.out.contains(confirmed) && done.err.contains(noted),
            "{done:#?}"
        );
    }

    let acme = Tenant::create(&up, "acme");
    assert_eq!(
        operator.column("/projects", "name"),
        ["acme", "beta", "default"]
    );
    assert_eq!(
        operator.column("/projects?page_size=1&page_token=n:acme", "name"),
        ["beta"]
    );
    assert_eq!(acme.column("/projects", "name"), ["acme"]);
    assert_eq!(json(&acme.cli, "project get acme")["trusted"], true);
    assert_eq!(json(&acme.cli, "project show")["name"], "acme");
    assert_eq!(json(cli, "project show")["name"], "default");
    assert!(fails(&acme.cli, "user list", 5).contains("only operators can"));
    let viewer = Tenant::with_token(&up, operator.rest.with_role("viewer").token());
    assert_eq!(viewer.column("/projects", "name"), ["default"]);
    fails(&viewer.cli, "--project acme heartbeat list", 5);
    for line in [
        "project add more",
        "project set acme --plan paid",
        "project remove acme --force",
        "--project default token add --role admin",
        "--project beta audit",
        "--project beta agent token list",
    ] {
        fails(&acme.cli, line, 5);
    }
    for line in ["project show NAME", "--project NAME heartbeat list"] {
        let denied = |name| fails(&acme.cli, &line.replace("NAME", name), 5).replace(name, "");
        assert_eq!(denied("beta"), denied("missing"));
    }
    acme.rest.get("/heartbeats?project=beta").error(403);
    assert_eq!(
        operator.column("/heartbeats?project=beta", "project"),
        ["beta"]
    );
    let selected = cli.clone().env("VIGILMON_PROJECT", "acme");
    assert_eq!(json(&selected, "token list")[0]["name"], "admin");

    let rest = &operator.rest;
    let renamed = rest.patch("/projects/beta", &json!({ "name": "x", "plan": "free" }));
    assert_eq!(renamed.invalid_keys(), ["name"]);
    let invalid = json!({ "name": "beta", "plan": "gold", "min_every_seconds": 0 });
    let mut keys = rest.post("/projects", &invalid).invalid_keys();
    keys.sort();
    assert_eq!(keys, ["min_every_seconds", "name", "plan"]);
    let reset = rest.patch("/projects/beta", &json!({ "min_every_seconds": null }));
    assert_eq!(reset.data(200)["min_every_seconds"], 30);
    let rejection = rest.delete("/projects/beta").text();
    assert!(rejection.contains("?force=true"), "{rejection}");
}

#[test]
fn the_examples_in_the_manual_work() {
    let (up, reader) = (Up::start(&options()), Reader::new());
    reader.link(&up.data(), "vigilmon-data");
    let blocks = docs::blocks("operations/projects.md", "sh");
    let mut examples: Vec<_> = blocks
        .iter()
        .filter(|it| it.contains(" payments"))
        .collect();
    assert!(examples.len() >= 4, "{examples:?}");
    examples.sort_by_key(|it| it.contains("project remove"));
    for example in examples {
        reader.types(example);
    }
    fails(&up.cli(), "project show payments", 3);
}

#[test]
fn projects_with_the_same_names_have_separate_histories() {
    let (up, slack) = (Up::start(&options()), Slack::start());
    let (operator, acme) = (Tenant::operator(&up), Tenant::create(&up, "acme"));
    let live = acme.rest.events("/events", &[]);
    ok(
        &acme.cli,
        &format!("channel add chat --slack {}", slack.url()),
    );
    let (_, first) = acme.failed_heartbeat("job");
    let (foreign_job, foreign) = operator.failed_heartbeat("job");
    let (_, second) = acme.failed_heartbeat("report");
    operator.failed_heartbeat("report");
    let own = [second.as_str(), first.as_str()];

    // The newest entries belong to `default`, so a limit that was applied first would hide these.
    assert_eq!(acme.column("/incidents?page_size=2", "id"), own);
    assert_eq!(acme.column("/audit?page_size=2", "name"), ["report", "job"]);
    assert_eq!(
        acme.column("/audit", "name"),
        ["report", "job", "chat", "admin"]
    );
    assert!(
        !operator
            .column("/audit", "name")
            .contains(&"chat".to_owned())
    );
    for events in [live, acme.rest.events("/events?cursor=oldest", &[])] {
        let events = events.filter(|it| it.event == "incident.opened").take(2);
        let ids: Vec<_> = events.map(|it| it.data["incident"]["id"].clone()).collect();
        assert_eq!(ids, [first.as_str(), second.as_str()]);
    }

    for command in ["show", "why", "ack", "resolve --force"] {
        for reference in [&foreign[..], &foreign[..30]] {
            fails(&acme.cli, &format!("incident {command} {reference}"), 3);
        }
    }
    let foreign_job = text(&foreign_job["id"]);
    acme.rest
        .get(&format!("/incidents?monitor={foreign_job}"))
        .error(404);
    acme.rest
        .get(&format!("/heartbeats/{foreign_job}/incidents"))
        .error(404);
    let incident = acme.rest.get(&format!("/incidents/{first}")).data(200);
    assert_eq!(incident["project"], "acme");
    let page = up.url(&format!("/projects/acme/incidents/{first}"));
    assert_eq!(incident["url"], page);

    let post = wait::until("the first incident is posted", WAIT_TIMEOUT, || {
        let mut posts = slack.posts().into_iter().map(|post| post.body.to_string());
        posts.find(|post| post.contains(&page))
    });
    let link = &post[post
        .find(&up.url("/ack/"))
        .expect("an acknowledgement link")..];
    let link = link.split(['|', '>', '"']).next().unwrap();
    background::send(Method::POST, link, "application/x-www-form-urlencoded", b"").unwrap();
    assert_eq!(acme.column("/audit?page_size=1", "actor"), ["link in chat"]);

    let spec = json!({ "every_seconds": 7200, "labels": { "team": "ops" } });
    let mut request = json!({
        "configuration": { "heartbeats": [{ "name": "kept", "spec": spec }] },
        "prune": { "labels": { "team": "ops" } },
    });
    request["etag"] = acme.rest.post("/config/plan", &request).data(200)["etag"].clone();
    operator.failed_heartbeat("unrelated");
    acme.rest.post("/config/apply", &request).data(200);
    assert_eq!(acme.column("/heartbeats", "name"), ["kept"]);
    assert_eq!(
        operator.column("/heartbeats", "name"),
        ["job", "report", "unrelated"]
    );
    let exported = ok(&acme.cli, "export");
    assert!(
        exported.contains("kept") && !exported.contains("unrelated"),
        "{exported}"
    );
}

#[test]
fn an_acknowledgment_link_records_a_member_only_for_a_same_origin_request() {
    let (up, slack) = (Up::start(&options()), Slack::start());
    let (acme, other) = (Tenant::create(&up, "acme"), Tenant::create(&up, "other"));
    acme.cli
        .ok(&["channel", "add", "chat", "--slack", &slack.url()]);
    Visitor::set_up(&up, "owner@example.org");
    let join = |tenant: &Tenant, email: &str| {
        let invitation = json(&tenant.cli, &format!("member invite {email} --role viewer"));
        Visitor::join(&up, text(&invitation["url"])).cookie_header()
    };
    let member = join(&acme, "member@example.org");
    let stranger = join(&other, "stranger@example.org");
    let cases = [
        ("own", &member, "same-origin", "member@example.org"),
        ("embedded", &member, "same-site", "link in chat"),
        ("foreign", &stranger, "same-origin", "link in chat"),
    ];
    let incidents = cases.map(|(name, ..)| acme.failed_heartbeat(name).1);
    for ((name, cookie, site, actor), incident) in cases.into_iter().zip(incidents) {
        let link = wait::until("the incident is posted", WAIT_TIMEOUT, || {
            let mut posts = slack.posts().into_iter().map(|post| post.body.to_string());
            let post = posts.find(|post| post.contains(&incident))?;
            let rest = &post[post.find(&up.url("/ack/"))?..];
            rest.split(['|', '>', '"']).next().map(str::to_owned)
        });
        let headers = [("cookie", cookie.as_str()), ("sec-fetch-site", site)];
        let page = background::request(Method::POST, &link, &headers).unwrap();
        assert_eq!(page.status, 200, "{name}: {}", page.body);
        assert_eq!(acme.column("/audit?page_size=1", "actor"), [actor]);
    }
}

/// Starts an agent in a new region of the project.
fn start_agent(up: &Up, tenant: &Tenant, region: &str) -> Process {
    let token = json(&tenant.cli, &format!("agent token add --region {region}"));
    ProcessBuilder::new(programs::vigilmon("vigilmon-agent"))
        .args(["--coordinator", &format!("https://{}", up.grpc())])
        .args([
            "--region",
            region,
            "--allow-net",
            "127.0.0.0/8",
            "--ca-file",
        ])
        .args([up.authority()])
        .env("VIGILMON_AGENT_TOKEN", text(&token["token"]))
        .directory(up.directory())
        .start(&up.directory().join(format!("agent-{region}.log")))
}

#[test]
fn removal_deletes_everything_and_a_successor_inherits_nothing() {
    let (mut up, receiver, site) = (Up::start(&options()), Receiver::start(), Target::start());
    let (operator, acme) = (Tenant::operator(&up), Tenant::create(&up, "acme"));
    for (tenant, inbox) in [(&operator, "operator"), (&acme, "acme")] {
        ok(
            &tenant.cli,
            &format!(
                "channel add ops --webhook {} --secret {SECRET}",
                receiver.url(inbox)
            ),
        );
    }
    // The project's notifications remain in the outbox.
    receiver.behave("acme", Manner::Busy(3600));
    site.behave(Behaviour::status(503));
    let mut agent = start_agent(&up, &acme, "acme-lab");
    wait::until_true("the agent connects", WAIT_TIMEOUT, || {
        acme.column("/agents", "state") == ["connected"]
    });
    ok(
        &acme.cli,
        &format!(
            "monitor add site --http {} --every 1s --timeout 1s",
            site.url()
        ),
    );
    let (job, incident) = acme.failed_heartbeat("job");
    ok(&acme.cli, "route add all --to ops");
    ok(
        &acme.cli,
        "silence add --label env=test --for 1h --reason deploy",
    );
    ok(
        &acme.cli,
        "status-page add public --title Acme --monitors site,job",
    );
    let by_slug = format!(
        "{}job",
        text(&json(&acme.cli, "heartbeat key")["url_prefix"])
    );
    wait::until_true("the monitor is down", WAIT_TIMEOUT, || {
        !acme.column("/monitors/site/incidents", "id").is_empty()
    });
    let events = acme.rest.events("/events", &[]);
    let operators_events = operator.rest.events("/events?project=acme", &[]);

    let rejection = fails(&operator.cli, "project remove acme", 1);
    for content in [
        "1 monitor",
        "1 heartbeat",
        "1 channel",
        "1 status page",
        "1 region",
        "1 API token",
    ] {
        assert!(rejection.contains(content), "{rejection}");
    }
    ok(&operator.cli, "project remove acme --force");
    ok(&operator.cli, "project add acme");
    // Both streams end, although the operator's token is still valid and the name exists again.
    events.chain(operators_events).for_each(drop);
    wait::until_true("the agent is disconnected", WAIT_TIMEOUT, || {
        agent.ended().is_some() || agent.log().contains("revoked")
    });

    let assert_gone = |up: &Up| {
        acme.rest.get("/heartbeats").error(401);
        for url in [text(&job["ping_url"]), &by_slug, &up.url("/status/public")] {
            assert_eq!(status(url), 404, "{url}");
        }
        let lists = "monitors heartbeats channels routes silences status-pages tokens regions agents \
                     agent-tokens incidents audit";
        for list in lists.split_whitespace() {
            let items = operator
                .rest
                .get(&format!("/{list}?project=acme"))
                .data(200);
            assert_eq!(items, json!([]), "{list}");
        }
        for query in ["", "?project=acme"] {
            operator
                .rest
                .get(&format!("/incidents/{incident}{query}"))
                .error(404);
        }
    };
    assert_gone(&up);
    up.start_again(&options());
    assert_gone(&up);
    let findings = operator.rest.get("/doctor").text();
    assert!(!findings.contains("acme-lab"), "{findings}");

    // Events are replayed and notifications are delivered in order, so nothing precedes these.
    ok(&operator.cli, "region add acme-lab");
    let (_, own) = operator.failed_heartbeat("own");
    ok(
        &operator.cli,
        "status-page add public --title Ours --monitors own",
    );
    receiver.wait_for("operator", "the operator's incident", WAIT_TIMEOUT, |it| {
        it.incident() == own
    });
    assert_eq!(receiver.messages("operator").len(), 1);
    let successor = json(
        &operator.cli,
        "--project acme token add --role admin --label admin",
    );
    let successor = Tenant::with_token(&up, text(&successor["token"]));
    let (_, new) = successor.failed_heartbeat("job");
    let mut replayed = successor.rest.events("/events?cursor=oldest", &[]);
    let first = replayed.find(|it| !it.event.is_empty()).unwrap();
    assert_eq!(first.data["incident"]["id"], new);
    let actions = operator.column("/audit", "action");
    assert!(
        actions.contains(&"project.remove".to_owned()),
        "{actions:?}"
    );
}

#[test]
fn removal_ends_memberships_and_invitations_but_keeps_accounts() {
    let mut up = Up::start(&options());
    let cli = up.cli();
    ok(&cli, "project add acme --trusted");
    let invite = |email: &str| {
        let line = format!("--project acme member invite {email} --role admin");
        text(&json(&cli, &line)["url"]).to_owned()
    };
    let member = Visitor::join(&up, &invite("dev@example.com"));
    let invitation = invite("ops@example.com");
    let invitation = &invitation[invitation.find("/account/join/").unwrap()..];
    member.get("/projects/acme/heartbeats").expect(200);

    assert!(fails(&cli, "project remove acme", 1).contains("2 members"));
    ok(&cli, "project remove acme --force");
    ok(&cli, "project add acme --trusted");
    for restart in [false, true] {
        if restart {
            up.start_again(&options());
        }
        assert_eq!(json(&up.cli(), "--project acme member list"), json!([]));
        member.get("/account").expect(200);
        assert_ne!(member.get("/projects/acme/heartbeats").status, 200);
        let joined = Visitor::new(&up).post(invitation, &[("password", PASSWORD)]);
        assert_ne!(joined.status, 303);
    }
}

#[test]
fn a_configured_region_of_another_project_does_not_prevent_the_start() {
    let mut up = Up::start(&options());
    let acme = Tenant::create(&up, "acme");
    ok(&acme.cli, "region add lab");
    up.start_again(&options().args(&["--regions", "lab,edge"]));
    assert_eq!(Tenant::operator(&up).column("/regions", "id"), ["edge"]);
    assert_eq!(acme.column("/regions", "id"), ["edge", "lab"]);
    assert!(up.process().log().contains("belongs to another project"));
}

#[test]
fn projects_survive_a_crash_a_restore_and_a_copy_to_postgres_and_back() {
    let embedded = options().embedded();
    let mut up = Up::start(&embedded);
    let acme = Tenant::create(&up, "acme");
    ok(
        &up.cli(),
        "project set acme --plan paid --max-monitors 7 --min-every 5s --max-mails 9",
    );
    let (_, incident) = acme.failed_heartbeat("job");
    Tenant::operator(&up).failed_heartbeat("job");
    let key = json(&acme.cli, "heartbeat key")["key"].clone();
    let project = json(&acme.cli, "project list");
    let audit = acme.column("/audit", "action");
    let assert_intact = |up: &Up| {
        let acme = Tenant::with_token(up, acme.rest.token());
        assert_eq!(json(&acme.cli, "project list"), project);
        assert_eq!(json(&acme.cli, "heartbeat key")["key"], key);
        assert_eq!(acme.column("/incidents", "id"), [incident.as_str()]);
        assert_eq!(
            Tenant::operator(up).column("/heartbeats", "project"),
            ["default"]
        );
        acme
    };
    let assert_history = |acme: Tenant| {
        assert_eq!(acme.column("/audit", "action"), audit);
        let mut events = acme.rest.events("/events?cursor=oldest", &[]);
        let first = events.find(|it| !it.event.is_empty()).unwrap();
        assert_eq!(first.data["incident"]["id"], incident);
    };
    up.start_again(&embedded);
    assert_history(assert_intact(&up));

    let (backup, restored) = (up.directory().join("backup"), tempfile::tempdir().unwrap());
    up.cli().ok(&["backup", backup.to_str().unwrap()]);
    up.stop();
    let (code, output) = restore(&backup, &restored.path().join("data"), Some(&up.data()));
    assert_eq!(code, 0, "{output}");
    assert_intact(&Up::start_in(restored, &embedded));

    let (database, back) = (Database::create(), tempfile::tempdir().unwrap());
    let [data, new] = [up.data(), back.path().join("data")].map(|it| it.display().to_string());
    for (from, to) in [(&data, &database.url()), (&database.url(), &new)] {
        let arguments = ["copy", "--from", from, "--to", to, "--keys", &data];
        let done = Reader::new().run("vigilmon-coordinator", &arguments);
        assert_eq!(done.code, 0, "{}", done.err);
    }
    assert_history(assert_intact(&Up::start_in(back, &embedded)));
}

#[test]
fn a_rest_request_never_acts_on_another_project_than_it_specifies() {
    let up = Up::start(&options());
    let (operator, acme) = (Tenant::operator(&up), Tenant::create(&up, "acme"));
    let rest = &operator.rest;
    let tcp = json!({ "check": { "tcp": { "address": "127.0.0.1:9" } }, "regions": ["own"] });
    ok(&acme.cli, "agent token add --region own");
    for (path, mut body) in [
        ("/monitors", json!({ "name": "db", "spec": tcp })),
        (
            "/heartbeats",
            json!({ "name": "job", "spec": { "every_seconds": 3600 } }),
        ),
        (
            "/channels",
            json!({ "name": "hook", "webhook": { "url": "http://127.0.0.1:9/" } }),
        ),
        ("/routes", json!({ "name": "all", "to": ["hook"] })),
        (
            "/status-pages",
            json!({ "name": "shop", "title": "Shop", "monitors": ["job"] }),
        ),
        ("/tokens", json!({ "role": "viewer" })),
    ] {
        let before = operator.column(path, "id");
        let rejected = |query: &str, body: &Value| {
            let response = rest.post(&format!("{path}{query}"), body);
            assert_eq!(response.invalid_keys(), ["project"], "{path}{query} {body}");
        };
        rejected("?project=", &body);
        for invalid in [json!(""), json!(1)] {
            body["project"] = invalid;
            rejected("", &body);
        }
        body["project"] = json!("default");
        acme.rest.post(path, &body).error(403);
        body["project"] = json!("acme");
        rejected("?project=default", &body);
        rest.post(path, &body).data(201);
        assert_eq!(operator.column(path, "id"), before, "{path}");
        assert!(!acme.column(path, "id").is_empty(), "{path}");
        body["project"] = Value::Null;
        let errors = rest.post(&format!("{path}?project=acme"), &body).text();
        assert!(!errors.contains("differs"), "{path}: {errors}");
    }
    for path in ["/monitors?project=", "/metrics?project=%20"] {
        assert_eq!(rest.get(path).invalid_keys(), ["project"]);
    }
    rest.get("/heartbeats/job/incidents?project=acme").data(200);

    ok(&operator.cli, "heartbeat add job --every 2h");
    let every = |tenant: &Tenant| {
        tenant.rest.get("/heartbeats/job").data(200)["spec"]["every_seconds"].clone()
    };
    let mut job = rest.get("/heartbeats/job?project=acme").data(200);
    job["spec"]["every_seconds"] = json!(1800);
    rest.patch("/heartbeats/job", &job).data(200);
    assert_eq!([every(&operator), every(&acme)], [7200, 1800]);

    let exported = rest.get("/config?project=acme").data(200);
    let request = json!({ "configuration": { "heartbeats": exported["heartbeats"] } });
    assert_eq!(
        rest.post("/config/apply", &request).invalid_keys(),
        ["project"]
    );
    acme.rest.post("/config/apply", &request).data(200);
    rest.post("/config/plan?project=default", &request)
        .data(200);
}
