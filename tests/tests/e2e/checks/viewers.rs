//! Viewers cannot read what a check or a webhook sends, and the placeholders keep it.

use serde_json::{Value, json};
use vigilmon_tests::cli::Cli;
use vigilmon_tests::command_line::{fails, ok};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::Visitor;
use vigilmon_tests::wait;

use crate::api::mcp;
use crate::cli::restoration::applied;
use crate::fixture::WAIT_TIMEOUT;

/// No marker is long enough to be masked for editors, or has the name of a credential.
const MARKER: &str = "zq-";

/// A monitor for each way of sending a credential, with a different marker in each part.
fn configuration(site: &Target) -> Value {
    let url = site.url();
    let address = url.split('/').nth(2).unwrap();
    let monitor = |name: &str, kind: &str, check: Value| json!({"name": name, kind: check, "every": "1s", "timeout": "1s"});
    json!({
        "channels": [{"name": "hook", "webhook": {"url": url, "header": {"X-Pass": "zq-hook"}}}],
        "monitors": [
            monitor("rpc", "http", json!({
                "url": url, "method": "POST", "body": r#"{"params": ["admin", "zq-body"]}"#,
                "basic": "zq-user:pw", "header": {"X-Pass": "zq-header", "Accept": "text/shown"},
            })),
            monitor("client", "http", json!({"url": url, "oauth_token_url": url, "oauth_client": "zq-client:pw"})),
            monitor("socket", "ws", json!({
                "url": url.replace("http", "ws"), "send": "zq-ws", "basic": "zq-wsuser:pw",
                "header": {"X-Pass": "zq-wsheader"},
            })),
            monitor("grpc", "grpc", json!({"address": address, "header": {"x-pass": "zq-metadata"}})),
            monitor("tcp", "tcp", json!({"address": address, "send": r"zq-tcp\n", "expect": "never"})),
            monitor("udp", "udp", json!({"address": address, "send": "zq-udp"})),
            monitor("login", "multistep", json!({"url": url, "steps": [
                {"name": "submit", "url": "/health", "form": {"passphrase": "zq-form"}},
                {"url": "/zq-path", "header": {"X-Pass": "zq-step"}},
            ]})),
        ],
    })
}

fn as_role(cli: &Cli, rest: &Rest) -> Cli {
    cli.clone().env("VIGILMON_TOKEN", rest.token())
}

#[test]
fn a_viewer_finds_no_part_of_a_request_through_any_interface() {
    let up = Up::start(&Options::new().args(&["--api-rate", "0"]));
    let (admin, site) = (up.cli(), Target::start());
    site.behave(Behaviour::status(503));
    let configuration = configuration(&site).to_string();
    applied(&admin, &configuration, "");
    let [editor, rest] = ["editor", "viewer"].map(|it| Rest::admin(&up).with_role(it));
    let markers = configuration.matches(MARKER).count();
    assert_eq!(
        ok(&as_role(&admin, &editor), "export")
            .matches(MARKER)
            .count(),
        markers
    );

    let (cli, browser) = (
        as_role(&admin, &rest),
        Visitor::with_token(&up, rest.token()),
    );
    let names = Vec::from_iter(
        cli.rows(&["monitor", "list"])
            .iter()
            .map(|it| it["name"].clone()),
    );
    let incidents = wait::until("every monitor is down", 2 * WAIT_TIMEOUT, || {
        Some(cli.rows(&["incident", "list", "--open"])).filter(|it| it.len() >= names.len())
    });
    let mut commands = [
        "export",
        "monitor list",
        "channel list",
        "channel show hook",
    ]
    .map(String::from)
    .to_vec();
    let mut routes = ["/monitors", "/channels", "/channels/hook", "/incidents"]
        .map(String::from)
        .to_vec();
    let mut pages = ["/", "/alerts/channels", "/alerts/channels/hook"]
        .map(String::from)
        .to_vec();
    let mut read = vec![
        mcp::call(&rest, "listMonitors", &json!({}))
            .unwrap()
            .to_string(),
    ];
    for name in names.iter().filter_map(Value::as_str) {
        commands.extend(["show", "results"].map(|it| format!("monitor {it} {name}")));
        routes.extend(["", "/results"].map(|it| format!("/monitors/{name}{it}")));
        pages.push(format!("/monitors/{name}"));
        read.push(
            mcp::call(&rest, "getMonitor", &json!({"ref": name}))
                .unwrap()
                .to_string(),
        );
    }
    for id in incidents.iter().filter_map(|it| it["id"].as_str()) {
        commands.extend(["show", "why"].map(|it| format!("incident {it} {id}")));
        routes.push(format!("/incidents/{id}"));
        pages.push(format!("/incidents/{id}"));
        read.push(
            mcp::call(&rest, "explainIncident", &json!({"ref": id}))
                .unwrap()
                .to_string(),
        );
    }
    // The CLI prints only part of a gRPC response, but an export and REST have all of it.
    read.extend(
        commands
            .iter()
            .flat_map(|it| [ok(&cli, it), ok(&cli, &format!("{it} -o json"))]),
    );
    read.extend(routes.iter().map(|it| rest.get(it).data(200).to_string()));
    read.extend(pages.iter().map(|it| browser.open(it).body));
    read.retain(|it| it.contains(MARKER));
    assert_eq!(read, [""; 0]);

    assert!(ok(&cli, "export").contains("text/shown"));
    let _ = browser.open("/monitors/login").shows("submit");
}

#[test]
fn the_export_of_a_viewer_applies_without_changes_unless_it_lacks_steps() {
    let (up, site) = (Up::start(&Options::new()), Target::start());
    let admin = up.cli();
    applied(&admin, &configuration(&site).to_string(), "");
    let viewer = as_role(&admin, &Rest::admin(&up).with_role("viewer"));
    let file = up.directory().join("export.yaml");
    let complete = ok(&admin, "export --show-secrets");

    let exported = viewer.run(&["export", "--to", file.to_str().unwrap()]);
    for note in ["the steps of monitor login", "are redacted"] {
        assert!(exported.err.contains(note), "{exported:#?}");
    }
    let rejected = admin.run(&["apply", "-f", file.to_str().unwrap()]);
    assert!(
        rejected.code != 0 && rejected.err.contains("export as an editor"),
        "{rejected:#?}"
    );
    assert_eq!(ok(&admin, "export --show-secrets"), complete);

    ok(&admin, "monitor remove login");
    assert_eq!(
        applied(&admin, &ok(&viewer, "export"), "").out,
        "no changes\n"
    );
}

#[test]
fn a_username_without_a_password_is_a_secret() {
    const KEY: &str = "sk_live_4eC39HqLyjWD";
    let (up, site) = (Up::start(&Options::new()), Target::start());
    site.behave(Behaviour {
        status: 401,
        ..Behaviour::body(&format!("invalid key {KEY}"))
    });
    let (cli, rest) = (up.cli(), Rest::admin(&up));
    let editor = Visitor::with_role(&up, "editor");
    ok(
        &cli,
        &format!("monitor add pay --http {} --basic {KEY}:", site.url()),
    );
    let complete = ok(&cli, "export --show-secrets");

    let (export, form) = (ok(&cli, "export"), editor.get("/monitors/pay/edit"));
    let checked = cli.run(&["monitor", "check", "pay", "-o", "json"]).out;
    assert!(checked.contains("invalid key …"), "{checked}");
    for text in [&export, &form.body, &rest.get("/monitors/pay").text()] {
        assert!(!text.contains(KEY), "{text}");
    }
    for text in [export.replace('…', KEY), export] {
        assert_eq!(applied(&cli, &text, "").out, "no changes\n");
    }
    editor
        .submit_form("/monitors/pay/edit", &form, &[])
        .assert_saved();
    let patch = |basic: Value| {
        rest.patch(
            "/monitors/pay",
            &json!({"spec": {"http": {"basic": basic}}}),
        )
    };
    patch(json!({"user": "…"})).data(200);
    assert!(
        patch(json!({"password": "new"}))
            .text()
            .contains("enter the username too")
    );
    assert!(fails(&cli, "monitor edit pay --basic …:new", 1).contains("enter the username too"));
    assert_eq!(ok(&cli, "export --show-secrets"), complete);
}
