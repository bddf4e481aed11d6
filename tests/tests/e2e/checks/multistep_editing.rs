//! Saving, editing and exporting multi-step monitors. `multistep.rs` tests how they run.

use std::fs;
use std::net::TcpListener;

use serde_json::{Value, json};
use tempfile::TempDir;
use vigilmon_tests::cli::Cli;
use vigilmon_tests::rest::Rest;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{Visitor, fields};

const SECRET: &str = " 'hunter2=canary'";

const STEPS: &str = r#"
- url: /login
  capture: {csrf: 'regex name="csrf" value="([^"]+)"', next: header Location}
- name: <login>
  url: "{{next}}"
  form: [{user: " probe"}, {password: "{{password}}"}, {tag: a}, {tag: ""}, {csrf: "{{csrf}}"}]
  expect_status: [302, 200]
  follow_redirects: 0
- method: get
  form: {q: "$${literal}"}
  basic: "probe:{{password}}"
  max_latency: 2s
- method: POST
  url: /orders?page=1
  header: {Content-Type: application/json, X-Api-Key: "{{key}}"}
  body: |
    {"note": "{{uuid}}"}
  json: '$.note == "{{uuid}}"'
  capture: {id: json $.id}
- {method: DELETE, url: "/orders/{{id}}", bearer: "{{key}}", always: true}
"#;

struct Setup {
    up: Up,
    cli: Cli,
    directory: TempDir,
    url: String,
    _server: TcpListener,
}

impl Setup {
    fn new() -> Self {
        let up = Up::start(&Options::new().args(&["--api-rate", "0"]));
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        Self {
            cli: up.cli().env("PASSWORD", "from-env-canary"),
            up,
            directory: tempfile::tempdir().unwrap(),
            url: format!("http://{}/", server.local_addr().unwrap()),
            _server: server,
        }
    }

    /// Has the monitor `shop`.
    fn with_monitor() -> Self {
        let setup = Self::new();
        setup.cli.ok(&[
            "monitor",
            "add",
            "shop",
            "--every=1h",
            &format!("--multistep={}", setup.url),
            &format!("--steps=@{}", setup.file(STEPS)),
            &format!("--secret=password={SECRET}"),
            "--secret=key=env:PASSWORD",
        ]);
        setup
    }

    fn file(&self, text: &str) -> String {
        let path = self.directory.path().join("file.yaml");
        fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    }

    /// The check of the monitor at this position, with its secrets.
    fn stored(&self, index: usize) -> Value {
        self.cli.json(&["export", "--show-secrets"])["monitors"][index]["multistep"].clone()
    }
}

#[test]
fn steps_and_secrets_survive_export_and_every_way_of_editing() {
    let setup = Setup::with_monitor();
    let (cli, stored) = (&setup.cli, setup.stored(0));
    let secrets = json!({ "key": "from-env-canary", "password": SECRET });
    assert_eq!(stored["secret"], secrets);
    assert_eq!(stored["steps"][2]["method"], "GET");
    assert_eq!(stored["steps"][3]["body"], "{\"note\": \"{{uuid}}\"}\n");

    let exported = cli.ok(&["export"]);
    assert!(exported.contains("password: keep"), "{exported}");
    for text in [&exported, &cli.ok(&["export", "--show-secrets"])] {
        assert_eq!(cli.ok(&["apply", "-f", &setup.file(text)]), "no changes\n");
    }

    cli.ok(&["monitor", "edit", "shop", "--max-latency=5s"]);
    let rest = Rest::admin(&setup.up).with_role("editor");
    let mut spec = rest.get("/monitors/shop").data(200)["spec"].clone();
    spec["interval_seconds"] = json!(7200);
    let patched = rest.patch("/monitors/shop", &json!({ "spec": spec }));

    let editor = Visitor::with_role(&setup.up, "editor");
    let form = editor.get("/monitors/shop/edit");
    assert!(form.body.contains("always: true"));
    assert!(!form.body.contains("<login>"));
    let changes = [("multistep.max_latency", "")];
    let saved = editor.submit_form("/monitors/shop/edit", &form, &changes);
    assert_eq!(saved.status, 303, "{}", saved.body);
    assert_eq!(setup.stored(0), stored);

    let copy = editor.get("/monitors/shop/duplicate");
    let saved = editor.submit_form("/new/monitor/multistep", &copy, &[]);
    assert_eq!(saved.status, 303, "{}", saved.body);
    assert_eq!(setup.stored(1), stored);

    cli.ok(&["monitor", "edit", "shop", "--add-secret=key=new-canary"]);
    let secrets = json!({ "key": "new-canary", "password": SECRET });
    assert_eq!(setup.stored(0)["secret"], secrets);

    for text in [
        exported,
        patched.data(200).to_string(),
        form.body,
        cli.ok(&["monitor", "show", "shop"]),
        cli.ok(&["audit", "-o", "json", "--since", "1h"]),
    ] {
        assert!(!text.contains("canary"), "{text}");
    }
}

#[test]
fn an_editor_who_changes_a_request_must_supply_the_secrets_again() {
    let setup = Setup::with_monitor();
    let rest = Rest::admin(&setup.up).with_role("editor");
    let mut spec = rest.get("/monitors/shop").data(200)["spec"].clone();
    let patch = |spec: &Value| rest.patch("/monitors/shop", &json!({ "spec": spec }));
    spec["check"]["multistep"]["steps"][0]["contains"] = json!(["Sign in"]);
    patch(&spec).data(200);

    spec["check"]["multistep"]["steps"][0]["url"] = json!("/search?q={{password}}");
    let keys = patch(&spec).invalid_keys();
    assert_eq!(keys, ["spec.check.multistep.secrets"]);

    let check = &mut spec["check"]["multistep"];
    check["secrets"] = json!([{ "name": "password", "value": "a" }]);
    assert_eq!(
        patch(&spec).invalid_keys(),
        [
            "spec.check.multistep.steps[3].headers",
            "spec.check.multistep.steps[4].bearer"
        ]
    );
}

#[test]
fn the_form_edits_steps_as_literal_text_and_protects_stored_secrets() {
    const EDIT: &str = "/monitors/shop/edit";
    const FIELD: &str = "multistep.steps";
    let setup = Setup::with_monitor();
    let (mut expected, editor) = (setup.stored(0), Visitor::with_role(&setup.up, "editor"));
    let form = editor.get(EDIT);
    let (_, steps) = fields(&form.body)
        .into_iter()
        .find(|it| it.0 == FIELD)
        .unwrap();
    assert!(
        steps.contains("${literal}") && !steps.contains("$${"),
        "{steps}"
    );

    let moved = steps.replace("/login", "/search?q={{password}}");
    let rejected = editor.submit_form(EDIT, &form, &[(FIELD, &moved)]);
    assert_eq!(rejected.status, 422, "{}", rejected.body);
    assert!(rejected.body.contains("multistep-secret-wrong"));
    assert!(!rejected.body.contains("canary"));
    let tested = editor.submit_form(EDIT, &form, &[(FIELD, &moved), ("do", "try")]);
    assert_eq!(tested.status, 422, "{}", tested.body);

    let alias = editor.submit_form(EDIT, &form, &[(FIELD, "- &a {url: /}\n- *a")]);
    assert!(
        alias.body.contains("Line 2: YAML aliases"),
        "{}",
        alias.body
    );
    assert!(!alias.body.contains("multistep-secret-wrong"));
    let invalid = "- url: /{{a}}\n- url: /\n  contians: x";
    let invalid = [(FIELD, invalid), ("multistep.secret", "")];
    let invalid = editor.submit_form(EDIT, &form, &invalid).body;
    let first = invalid.find("Line 1: step 1: undefined variable").unwrap();
    assert!(invalid[first..].contains("Line 3: step 2: unknown step key"));

    // An assertion does not change a request, so the secrets are kept.
    let asserted = format!("{}\n  contains: Deleted", steps.trim_end());
    let saved = editor.submit_form(EDIT, &form, &[(FIELD, &asserted)]);
    assert_eq!(saved.status, 303, "{}", saved.body);
    expected["steps"][4]["contains"] = json!(["Deleted"]);
    assert_eq!(setup.stored(0), expected);

    let literal = [
        (
            FIELD,
            "- form: {a: '${PATH}', b: 'env:PATH', c: '@Cargo.toml'}",
        ),
        ("multistep.secret", "a=${PATH}\nb=env:PATH\nc=@Cargo.toml"),
    ];
    assert_eq!(editor.submit_form(EDIT, &form, &literal).status, 409);
    let saved = editor.submit_form(EDIT, &editor.get(EDIT), &literal);
    assert_eq!(saved.status, 303, "{}", saved.body);
    // `export` escapes `${`.
    let values = json!({ "a": "$${PATH}", "b": "env:PATH", "c": "@Cargo.toml" });
    let stored = setup.stored(0);
    assert_eq!(
        [&stored["steps"][0]["form"], &stored["secret"]],
        [&values; 2]
    );
}

#[test]
fn an_admin_is_warned_about_reused_secrets_and_literal_credentials() {
    let setup = Setup::with_monitor();
    let steps = setup.file("- {url: /other, form: {password: '${PASSWORD}'}}");
    let steps = format!("--steps=@{steps}");
    let edit = ["monitor", "edit", "shop", &steps, "--add-secret=key=new"];
    let done = setup.cli.run(&edit);
    assert_eq!(done.code, 0, "{done:#?}");
    for warning in ["stored secrets (password)", "`password` looks like a"] {
        assert!(done.err.contains(warning), "{done:#?}");
    }
}

#[test]
fn all_errors_are_reported_with_their_step_and_line() {
    const INVALID: &str = "\
- url: /a
  contians: x
- name: login
  form:
    user: probe
    csrf: '{{csrf}}'
  header:
    Accept: '*/*'
    Authorization: Bearer canary
- url: 'http://{{uuid}}/'
";
    let setup = Setup::new();
    let assert_errors = |arguments: &[&str], offset: usize| {
        let done = setup.cli.run(arguments);
        assert_eq!(done.code, 1, "{done:#?}");
        let text = done.out + &done.err;
        for (line, message) in [
            (2, "step 1: unknown step key `contians`"),
            (6, "step 2 (login): undefined variable `csrf`"),
            (9, "step 2 (login): `authorization` has no variable"),
            (10, "step 3: the host cannot contain a variable"),
        ] {
            let location = format!("file.yaml:{}:", line + offset);
            let is_reported = |it: &str| it.contains(&location) && it.contains(message);
            assert!(text.lines().any(is_reported), "{message}: {text}");
        }
        assert!(!text.contains("canary") && !text.contains("template"));
    };
    let url = &setup.url;
    let steps = format!("--steps=@{}", setup.file(INVALID));
    assert_errors(&["monitor", "add", "a", "--multistep", url, &steps], 0);

    let head = format!("monitors:\n- name: a\n  multistep:\n    url: {url}\n");
    let head = head + "    secret: {a:canary}\n    steps:\n";
    let file = INVALID
        .lines()
        .fold(head, |all, it| all + "    " + it + "\n");
    assert_errors(&["apply", "-f", &setup.file(&file)], 6);

    let steps = format!("--steps=@{}", setup.file("- url: /\n- url: /{{a}}"));
    let done = setup
        .cli
        .run(&["monitor", "check", "--multistep", url, &steps]);
    assert!(
        done.err.contains("file.yaml:2:8: steps[1].url"),
        "{done:#?}"
    );
    let done = setup
        .cli
        .run(&["monitor", "add", "a", "--multistep", url, "--secret=canary"]);
    assert!(done.code != 0 && !done.err.contains("canary"), "{done:#?}");
}
