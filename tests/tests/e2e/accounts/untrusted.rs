//! The restrictions of untrusted projects, on servers that allow loopback addresses.

use serde_json::{Value, json};
use vigilmon_tests::agent::Agent;
use vigilmon_tests::cli::{Cli, Done};
use vigilmon_tests::command_line::{add_project, words};
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::receiver::{Receiver, SECRET};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

/// A coordinator with the untrusted project `acme`.
struct Tenant {
    up: Up,
    /// The CLI of an admin of `acme`.
    cli: Cli,
    token: String,
}

impl Tenant {
    fn start(options: &Options) -> Self {
        let up = Up::start(options);
        let token = add_project(&up.cli(), "acme", "");
        let cli = up.cli().env("VIGILMON_TOKEN", &token);
        Self { up, cli, token }
    }

    fn set(&self, trust: &str) {
        self.up.cli().ok(&["project", "set", "acme", trust]);
    }

    fn run(&self, line: &str) -> Done {
        self.cli.run(&words(line))
    }

    #[track_caller]
    fn ok(&self, line: &str) {
        self.cli.ok(&words(line));
    }

    #[track_caller]
    fn fails(&self, line: &str, code: i32, expected: &str) {
        let done = self.run(line);
        let output = format!("{}{}", done.out, done.err);
        assert_eq!(done.code, code, "{done:#?}");
        assert!(output.contains(expected), "{done:#?}");
        assert!(!output.contains("--allow-net"), "{done:#?}");
    }

    fn write(&self, name: &str, text: &str) -> String {
        let path = self.up.directory().join(name);
        std::fs::write(&path, text).unwrap();
        path.display().to_string()
    }

    /// Waits for two more scheduled checks of a monitor whose address is denied.
    fn wait_for_denials(&self, monitor: &str) {
        let denials = || {
            let results = self.cli.rows(&["monitor", "results", monitor]);
            let is_denied = |result: &&Value| result.to_string().contains("address_denied");
            results.iter().filter(is_denied).count()
        };
        let before = denials();
        wait::until_true_slow("checks are denied", WAIT_TIMEOUT, || {
            denials() >= before + 2
        });
    }

    fn wait_for_denied_on_demand_check(&self, monitor: &str) {
        wait::until_true_slow("an on-demand check is denied", WAIT_TIMEOUT, || {
            let done = self.run(&format!("monitor check {monitor} -o json"));
            done.out.contains("address_denied")
        });
    }
}

#[test]
fn checks_reach_private_addresses_only_from_own_regions_or_while_trusted() {
    const PUBLIC_ONLY: &str = "can reach only public addresses";
    let options = Options::coordinator();
    let mut acme = Tenant::start(&options);
    let _shared = Agent::start(&acme.up, "shared");
    let _own = Agent::start_in_project(&acme.up, "acme", "own");
    let target = Target::start();
    let url = target.url();
    let by_name = url.replace("127.0.0.1", "localhost");
    let address = url.split('/').nth(2).unwrap();

    for flags in [
        format!("--http {url}"),
        format!("--http {by_name} --regions own,shared"),
        format!("--http {}", url.replace("127.0.0.1", "[::ffff:127.0.0.1]")),
        format!("--http http://example.com --connect-to {address}"),
        format!("--tcp {address}"),
        format!("--dns example.com --server {address}"),
    ] {
        acme.fails(&format!("monitor add bad {flags}"), 1, PUBLIC_ONLY);
    }
    acme.fails("monitor add bad --dns localhost", 1, "--server");
    acme.fails(&format!("monitor check {url}"), 1, PUBLIC_ONLY);
    let file = |regions: &str| {
        let monitor = format!("{{name: inside, http: {{url: '{url}'}}, regions: [{regions}]}}");
        acme.write("acme.yaml", &format!("monitors: [{monitor}]"))
    };
    acme.fails(&format!("apply -f {}", file("shared")), 1, PUBLIC_ONLY);
    acme.ok(&format!("apply -f {}", file("own")));
    acme.fails("monitor edit inside --regions shared", 1, PUBLIC_ONLY);
    wait::until_true(
        "the project's own region checks the target",
        WAIT_TIMEOUT,
        || target.hits_from("own") > 0,
    );
    assert_eq!(target.hits_from("shared"), 0);

    acme.set("--trusted");
    for (name, url) in [("literal", &url), ("named", &by_name)] {
        acme.ok(&format!(
            "monitor add {name} --http {url} --regions shared --every 1s"
        ));
    }
    target.wait_for_hits(&["shared"], 2, WAIT_TIMEOUT);

    acme.set("--untrusted");
    // The agent receives both assignments together, and rejects `literal` without a result.
    acme.wait_for_denials("named");
    let hits = target.hits_from("shared");
    acme.wait_for_denied_on_demand_check("literal");
    acme.up.stop();
    acme.up.start_again(&options);
    wait::until_true_slow("the agent reconnects", WAIT_TIMEOUT, || {
        let agents = acme.up.cli().rows(&["agent", "list"]);
        agents[0]["state"] == "connected"
    });
    acme.wait_for_denied_on_demand_check("named");
    acme.wait_for_denials("named");
    assert_eq!(target.hits_from("shared"), hits);

    acme.set("--trusted");
    target.wait_for_hits(&["shared"], 2, WAIT_TIMEOUT);
}

#[test]
fn channels_reach_only_public_addresses_and_members() {
    const PUBLIC_ONLY: &str = "only to public addresses";
    let mail = MailServer::start();
    let acme = Tenant::start(&Options::coordinator().smtp(&mail));
    let receiver = Receiver::start();
    let url = receiver.url("hook");
    let by_name = url.replace("127.0.0.1", "localhost");
    let template = acme.write("body.j2", "{}");
    let hook =
        |name: &str, url: &str| format!("channel add {name} --webhook {url} --secret {SECRET}");
    let templated = format!("{} --template @{template}", hook("templated", &url));
    let email = "channel add team --email Ann@example.com,bob@example.com";

    acme.fails(&hook("bad", &by_name), 1, PUBLIC_ONLY);
    acme.fails(&format!("channel add bad --ntfy {url}"), 1, PUBLIC_ONLY);
    acme.fails(&templated, 1, "cannot use templates");
    acme.ok("member add ann@example.com --role editor");
    let changed = acme.run("member set ann@example.com --role viewer").out;
    assert!(changed.contains("the invitation for ann@"), "{changed}");
    acme.fails(email, 1, "`Ann@example.com` is not a member");
    let channels = format!(
        "[{{name: a, webhook: {{url: '{url}'}}}}, {{name: b, email: {{to: [bob@example.com]}}}}]"
    );
    let apply = format!(
        "apply -f {}",
        acme.write("acme.yaml", &format!("channels: {channels}"))
    );
    acme.fails(&apply, 1, PUBLIC_ONLY);
    acme.fails(&apply, 1, "`bob@example.com` is not a member");
    let _ann = Visitor::join(&acme.up, &mail.link_to("ann@example.com", 0));
    acme.ok("channel add ann --email Ann@example.com");

    // These deliveries leave pooled connections, which the untrusted project must not reuse.
    acme.set("--trusted");
    for line in [
        &hook("literal", &url),
        &hook("named", &by_name),
        &templated,
        email,
    ] {
        acme.ok(line);
    }
    acme.ok("channel test literal");
    acme.ok("channel test named");

    let warned = acme
        .up
        .cli()
        .run(&words("project set acme --untrusted"))
        .err;
    assert!(
        warned.contains("`vigilmon --project acme channel list`"),
        "{warned}"
    );
    assert!(!warned.contains("monitor list"), "{warned}");
    acme.fails("channel test literal", 1, PUBLIC_ONLY);
    acme.fails(
        "channel test named",
        1,
        "localhost does not resolve to a public address",
    );
    acme.fails("channel test templated", 1, "cannot use templates");
    assert_eq!(receiver.attempts("hook").len(), 2);
    acme.ok("channel test team");
    acme.set("--trusted");
    acme.ok("channel add pair --email ann@example.com,eve@example.com");
    acme.set("--untrusted");
    acme.ok("member invite eve@example.com --role viewer");
    let warned = acme.run("member remove eve@example.com").err;
    assert!(
        warned.contains("`pair` lists eve@example.com and skips"),
        "{warned}"
    );
    assert!(!warned.contains("`ann`"), "{warned}");
    let warned = acme.run("--project acme member remove ANN@example.com").err;
    for expected in [
        "`ann` lists ann@example.com and cannot deliver",
        "`team` lists ann@example.com and cannot deliver",
        "`vigilmon --project acme apply`",
    ] {
        assert!(warned.contains(expected), "{warned}");
    }
    acme.fails("channel test team", 1, "no recipient is a member");
    assert_eq!(mail.subjects_to("Ann@example.com").len(), 1);
    assert_eq!(mail.subjects_to("bob@example.com"), [""; 0]);
}

#[test]
fn every_removal_of_a_member_warns_of_its_channels_and_marks_them() {
    const WARNING: &str = "lists dev@example.com and cannot deliver";
    const MARK: &str = "no recipient is a member";
    let mail = MailServer::start();
    let acme = Tenant::start(&Options::coordinator().smtp(&mail));
    let (cli, browser) = (acme.up.cli(), Visitor::operator(&acme.up));
    let join = || {
        let invite = "--project acme member invite dev@example.com --role viewer";
        Visitor::join(&acme.up, cli.json(&words(invite))["url"].as_str().unwrap())
    };
    join();
    acme.ok("channel add oncall --email dev@example.com");
    acme.ok("heartbeat add job --every 1h");
    let warned = cli.run(&words("user remove dev@example.com")).err;
    assert!(warned.contains(&format!("`acme`, channel `oncall` {WARNING}")));
    for line in ["channel list", "route explain job"] {
        assert!(acme.cli.json(&words(line)).to_string().contains(MARK));
    }
    let at = |page: &str| format!("/projects/acme/{page}");
    browser.get(&at("alerts/channels")).shows(MARK);
    browser.get(&at("alerts/channels/oncall")).shows(MARK);

    join();
    assert!(acme.run("channel list").out.contains("enabled"));
    browser.get(&at("settings/members")).shows(WARNING);
    let form = [("email", "dev@example.com")];
    browser
        .post(&at("settings/members/remove"), &form)
        .shows(WARNING);
}

#[test]
fn only_an_operator_sets_the_custom_domain_of_a_status_page() {
    const DENIED: &str = "only an operator";
    let acme = Tenant::start(&Options::coordinator());
    acme.ok("heartbeat add job --every 1h");
    let add = "status-page add acme --title Acme --monitors job";
    acme.fails(&format!("{add} --host status.example.com"), 5, DENIED);
    acme.ok(add);
    let edit = "status-page edit acme --host status.example.com";
    acme.fails(edit, 5, DENIED);
    acme.up.cli().ok(&words(&format!("--project acme {edit}")));

    acme.ok("status-page edit acme --title Renamed");
    let apply = |host: &str| {
        let page = format!("{{name: acme, title: Applied, monitors: [job], host: {host}}}");
        format!(
            "apply -f {}",
            acme.write("acme.yaml", &format!("status_pages: [{page}]"))
        )
    };
    acme.ok(&apply("Status.Example.com"));
    acme.fails(&apply("other.example.com"), 5, DENIED);
    let page = acme.cli.json(&["status-page", "show", "acme"]);
    assert_eq!(page["host"], "status.example.com");

    acme.set("--trusted");
    acme.ok(&apply("other.example.com"));
}

#[test]
fn on_demand_requests_and_open_streams_are_limited_per_project() {
    let acme = Tenant::start(&Options::coordinator());
    let operator = Rest::admin(&acme.up);
    let rest = operator.with_token(&acme.token);
    // The region has no agent, so the checks return immediately.
    acme.ok("agent token add --region own");
    let target = Target::start();
    acme.ok(&format!(
        "monitor add site --http {} --regions own",
        target.url()
    ));
    let receiver = Receiver::start();
    acme.set("--trusted");
    acme.ok(&format!(
        "channel add hook --webhook {} --secret {SECRET}",
        receiver.url("hook")
    ));
    let sent: Value = rest.post("/channels/hook/test", &json!({})).data(200);
    let resend = format!(
        "/channels/hook/deliveries/{}/resend",
        sent["key"].as_str().unwrap()
    );
    acme.set("--untrusted");

    for _ in 0..30 {
        rest.post("/monitors/site/check", &json!({})).data(200);
    }
    for path in ["/monitors/site/check", "/channels/hook/test", &resend] {
        let message = rest.post(path, &json!({})).error(429);
        assert!(message.contains("30 on-demand checks"), "{message}");
    }

    let mut streams: Vec<_> = (0..8).map(|_| rest.events("/events", &[])).collect();
    let message = rest.get("/events").error(429);
    assert!(message.contains("8 open"), "{message}");
    let visitor = Visitor::with_token(&acme.up, &acme.token);
    assert_eq!(visitor.get("/projects/acme/live").status, 429);
    let _unaffected = operator.events("/events", &[]);
    streams.pop();
    wait::until_true(
        "a closed stream no longer counts toward the limit",
        WAIT_TIMEOUT,
        || rest.get("/events?cursor=invalid").status != 429,
    );

    acme.set("--trusted");
    rest.post("/monitors/site/check", &json!({})).data(200);
    streams.extend((0..2).map(|_| rest.events("/events", &[])));
}
