//! Every secret of every check type survives each way of editing a monitor, and is never revealed.

use std::fs;
use std::net::TcpListener;

use serde_json::json;
use vigilmon_proto::keys::check::{CheckType, SpecKey};
use vigilmon_proto::keys::{Syntax, ValueType};
use vigilmon_tests::authority::Authority;
use vigilmon_tests::receiver::{self, Receiver};
use vigilmon_tests::rest::Rest;
use vigilmon_tests::target::Target;
use vigilmon_tests::up::{Options, REGIONS, Up};
use vigilmon_tests::visitor::{Visitor, fields};

use crate::operations::secrets::assert_no_secret_in_directory;

const SECRET: &str = "hunter2-canary";

/// A monitor that has one secret.
struct Sample {
    name: String,
    flags: Vec<String>,
}

impl Sample {
    /// `None` if the key holds no secret. `pem` has the paths of a certificate and its key.
    fn new(check_type: &str, key: &SpecKey, address: &str, pem: &[String; 2]) -> Option<Self> {
        let flag = key.flag.as_ref()?.name();
        let value = match (&key.value, key.syntax) {
            // It cannot have a query.
            _ if key.name == "rdap_url" => return None,
            (_, Syntax::ServerUrl) => {
                target(check_type, address).replace("monitor@", &format!("monitor:{SECRET}@"))
            }
            (_, Syntax::WebUrl) if key.required => {
                format!("{}?key={SECRET}", target(check_type, address))
            }
            (_, Syntax::WebUrl) => format!("https://{address}/?key={SECRET}"),
            (ValueType::Secret(_), _) if key.name == "proxy" => {
                format!("http://me:{SECRET}@{address}")
            }
            (ValueType::Secret(_) | ValueType::SecretBody(_), _) => SECRET.to_owned(),
            (ValueType::Secrets(_), _) => format!("token={SECRET}"),
            (ValueType::Basic(_), _) => format!("me:{SECRET}"),
            (ValueType::RequestHeaders(_), _) => format!("X-Api-Key: {SECRET}"),
            (ValueType::Body(_), _) if key.name == "body" => format!("password={SECRET}"),
            (ValueType::PrivateKey(_), _) => pem[1].clone(),
            _ => return None,
        };
        let mut flags = vec![format!("{flag}={value}")];
        if !key.required {
            flags.push(format!("--{check_type}={}", target(check_type, address)));
        }
        if CheckType::named(check_type)?
            .table
            .key("over_tls")
            .is_some()
        {
            flags.push("--over-tls".to_owned());
        }
        flags.extend(match key.name {
            "client_key" => Some(format!("--client-cert={}", pem[0])),
            "oauth_client" => Some(format!("--oauth-token-url=https://{address}/token")),
            "oauth_token_url" => Some("--oauth-client=me:other".to_owned()),
            _ if check_type == "script" => Some(format!("--param=server={address}")),
            _ => None,
        });
        if check_type == "redis" && !matches!(key.name, "url" | "password") {
            flags.push("--password=other".to_owned());
        }
        let name = format!("{check_type}.{}", key.name);
        Some(Self { name, flags })
    }
}

/// A target at `address` that is reached with TLS.
fn target(check_type: &str, address: &str) -> String {
    match check_type {
        "http" | "ws" => format!("{check_type}s://{address}/live"),
        "multistep" => format!("https://{address}/live"),
        "redis" | "mqtt" => format!("{check_type}s://monitor@{address}"),
        "postgres" | "mysql" => format!("{check_type}://monitor@{address}/shop?sslmode=require"),
        "script" => "login".to_owned(),
        _ => address.to_owned(),
    }
}

#[test]
fn every_secret_survives_every_interface_and_is_never_revealed() {
    let mut up = Up::start(&Options::new().args(&["--api-rate", "0"]));
    let (cli, rest, editor) = (
        up.cli(),
        Rest::admin(&up),
        Visitor::with_role(&up, "editor"),
    );
    let servers = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let [address, elsewhere] = servers
        .each_ref()
        .map(|server| server.local_addr().unwrap().to_string());
    let directory = tempfile::tempdir().unwrap();
    let pem = Authority::new().issue(directory.path(), |_| {});
    let pem = pem.map(|path| path.to_str().unwrap().to_owned());
    let private_key = fs::read_to_string(&pem[1]).unwrap();
    // The first line of Base64 is mostly the same in all keys.
    let secrets = [SECRET, private_key.lines().nth(2).unwrap()];
    let assert_hidden = |text: &str| {
        assert!(!secrets.iter().any(|it| text.contains(it)), "{text}");
    };
    let run = |arguments: &[&str]| {
        let done = cli.run(arguments);
        assert_eq!(done.code, 0, "{done:#?}");
        assert_hidden(&done.out);
        assert_hidden(&done.err);
        done.out
    };

    let steps = directory.path().join("steps.yaml");
    fs::write(&steps, "- url: /login").unwrap();
    let steps_flag = format!("--steps=@{}", steps.display());
    let mut samples = Vec::new();
    for check_type in CheckType::all() {
        let keys = check_type.table.keys.iter();
        samples.extend(keys.filter_map(|key| Sample::new(check_type.name, key, &address, &pem)));
    }
    for Sample { name, flags } in &samples {
        let mut add = vec!["monitor", "add", name, "--every=1h", "--timeout=1s"];
        add.extend(["--regions", REGIONS[0]]);
        add.extend(flags.iter().map(String::as_str));
        add.extend(name.starts_with("multistep").then_some(steps_flag.as_str()));
        run(&add);
    }
    let complete = cli.ok(&["export", "--show-secrets"]);
    let stored = secrets.iter().map(|it| complete.matches(it).count());
    assert_eq!(stored.sum::<usize>(), samples.len(), "{complete}");

    for Sample { name, .. } in &samples {
        run(&["monitor", "show", name]);
        run(&["monitor", "edit", name, "--every=2h"]);

        let path = format!("/monitors/{name}");
        let monitor = rest.get(&path).data(200);
        assert_hidden(&monitor.to_string());
        let mut spec = monitor["spec"].clone();
        spec["interval_seconds"] = json!(3 * 3600);
        rest.patch(&path, &json!({ "spec": spec })).data(200);

        assert_hidden(&editor.get(&path).body);
        let path = format!("{path}/edit");
        let form = editor.get(&path);
        assert_hidden(&form.body);
        let mut moved = fields(&form.body);
        for (_, value) in &mut moved {
            *value = value.replace(&address, &elsewhere);
        }
        let rejected = editor.post(
            &path,
            &Vec::from_iter(moved.iter().map(|it| (&*it.0, &*it.1))),
        );
        assert_eq!(rejected.status, 422, "{name}");
        assert!(rejected.body.contains(" again"), "{}", rejected.body);
        assert_hidden(&rejected.body);
        let saved = editor.submit_form(&path, &form, &[("every", "1h")]);
        saved.assert_saved();
    }
    assert_eq!(cli.ok(&["export", "--show-secrets"]), complete);

    for exported in [run(&["export"]), complete] {
        let file = directory.path().join("all.yaml");
        fs::write(&file, exported).unwrap();
        let applied = run(&["apply", "-f", file.to_str().unwrap()]);
        assert_eq!(applied, "no changes\n");
    }
    run(&["monitor", "list", "-o", "json"]);
    run(&["audit", "-o", "json", "--since", "1h"]);
    up.stop();
    for secret in secrets {
        assert_no_secret_in_directory(up.directory(), secret);
    }
}

#[test]
fn applying_a_masked_export_changes_no_secret_at_the_target_or_the_webhook() {
    let mut up = Up::start(&Options::new());
    let (cli, site, receiver) = (up.cli(), Target::start(), Receiver::start());
    let names = [
        "x-vercel-protection-bypass",
        "X-Origin-Verify",
        "X-JWT",
        "AccessKey",
    ];
    let value = |name: &str| format!("{SECRET}-{name}");
    let mut headers = names.map(|it| format!("{it}: {}", value(it))).to_vec();
    headers.push("X-Env: staging".to_owned());
    let body = json!({ "password": SECRET }).to_string();
    let original = json!({
        "channels": [{ "name": "hook", "webhook": {
            "url": receiver.url("hook"), "secret": receiver::SECRET, "header": headers,
            "template": body,
        }}],
        "monitors": [{ "name": "login", "every": "1h", "regions": [REGIONS[0]], "http": {
            "url": format!("{}?key={SECRET}", site.url()), "method": "POST", "header": headers,
            "body": body, "bearer": SECRET,
        }}],
    });
    let file = up.directory().join("all.yaml");
    let apply = |text: &str| {
        fs::write(&file, text).unwrap();
        let done = cli.run(&["apply", "-f", file.to_str().unwrap()]);
        assert_eq!(done.code, 0, "{done:#?}");
        assert!(!format!("{done:?}").contains(SECRET), "{done:#?}");
        done.out
    };
    let assert_sent = |environment: &str| {
        let (checked, delivered) = (site.hits().len(), receiver.messages("hook").len());
        cli.ok(&["monitor", "check", "login"]);
        cli.ok(&["channel", "test", "hook"]);
        // An earlier scheduled check can arrive late.
        let mut hits = site.hits().into_iter().skip(checked);
        let hit = hits.find(|it| it.headers["x-env"] == environment).unwrap();
        assert_eq!(hit.query, format!("key={SECRET}"));
        assert_eq!(hit.headers["authorization"], format!("Bearer {SECRET}"));
        // The receiver verifies the signature.
        let delivery = receiver.messages("hook").remove(delivered);
        for (headers, sent) in [(hit.headers, hit.body), (delivery.headers, delivery.raw)] {
            assert_eq!(sent, body);
            assert_eq!(headers["x-env"], environment);
            for name in names {
                assert_eq!(headers[name], value(name));
            }
        }
    };
    apply(&original.to_string());

    let exported = cli.ok(&["export"]);
    assert!(!exported.contains(SECRET), "{exported}");
    assert_eq!(apply(&exported), "no changes\n");
    assert_sent("staging");

    // Both objects are saved again, with the secrets that the placeholders refer to.
    apply(&exported.replace("staging", "prod"));
    assert_sent("prod");

    up.stop();
    assert_no_secret_in_directory(up.directory(), SECRET);
}

/// Asserts that every way of specifying a new check rejects the URL, without quoting `hunter2`.
#[track_caller]
fn assert_rejected(up: &Up, check_type: &str, url: &str, expected: &str) {
    let (flag, file) = (
        format!("--{check_type}={url}"),
        up.directory().join("new.yaml"),
    );
    let monitors = json!({ "monitors": [{ "name": "new", check_type: { "url": url } }] });
    fs::write(&file, monitors.to_string()).unwrap();
    for command in [
        &["monitor", "add", "new", &flag][..],
        &["monitor", "edit", "stored", &flag],
        &["monitor", "check", &flag],
        &["apply", "-f", file.to_str().unwrap()],
    ] {
        let done = up.cli().run(command);
        assert!(done.code != 0 && done.err.contains(expected), "{done:#?}");
        assert!(!done.err.contains("hunter2"), "{done:#?}");
    }
}

#[test]
fn a_password_that_is_not_utf8_is_rejected_unless_it_is_stored() {
    let (up, site) = (Up::start(&Options::new()), Target::start());
    let url = |login: &str| site.url().replace("://", &format!("://{login}@"));
    let cli = up.cli();
    // Earlier versions stored `p%E4ss` with this replacement character.
    cli.ok(&[
        "monitor",
        "add",
        "stored",
        "--http",
        &url("me:p%EF%BF%BDss"),
    ]);
    cli.ok(&[
        "monitor",
        "edit",
        "stored",
        "--http",
        &url("me:p%E4ss"),
        "--basic",
        "",
    ]);
    let (new, expected) = (url("me:hunter2%E4"), "not valid UTF-8");
    assert_rejected(&up, "http", &new, expected);
    assert_rejected(&up, "ws", &new.replace("http", "ws"), expected);
}

#[test]
fn a_password_that_starts_with_a_slash_is_rejected() {
    let up = Up::start(&Options::coordinator());
    let cli = up.cli();
    cli.ok(&["region", "add", "eu"]);
    for (name, url) in [
        ("stored", "http://api.test:8080/users/ops@example.com"),
        ("package", "http://packages.test:4873/react@18.2.0"),
    ] {
        cli.ok(&["monitor", "add", name, "--http", url]);
    }
    for (check_type, scheme) in [("http", "https"), ("ws", "wss"), ("multistep", "https")] {
        let url = format!("{scheme}://svc:/hunter2@shop.test/");
        assert_rejected(&up, check_type, &url, "%2F for /");
    }
    let list = up.directory().join("list.txt");
    fs::write(&list, "https://svc:/hunter2@shop.test/\nhttps://a.test/\n").unwrap();
    let done = cli.run(&["import", "list", list.to_str().unwrap()]);
    assert!(done.err.contains("%2F for /"), "{done:#?}");
    assert!(!(done.out + &done.err).contains("hunter2"));
}

#[test]
fn a_redis_username_without_a_password_is_rejected_unless_it_is_stored() {
    let up = Up::start(&Options::new());
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.local_addr().unwrap();
    let url = |login: &str| format!("redis://{login}@{address}");
    let cli = up.cli();
    cli.ok(&["monitor", "add", "stored", "--redis", &url("open:any")]);
    cli.ok(&["monitor", "edit", "stored", "--password", ""]);
    let exported = cli.ok(&["export"]);
    assert_rejected(&up, "redis", &url("hunter2"), "nopass");

    cli.ok(&["monitor", "edit", "stored", "--redis", &url("default")]);
    let changes = cli.rows(&["changes"]);
    cli.ok(&["undo", changes[0]["id"].as_str().unwrap()]);
    let file = up.directory().join("all.yaml");
    fs::write(&file, exported).unwrap();
    let applied = cli.ok(&["apply", "-f", file.to_str().unwrap()]);
    assert_eq!(applied, "no changes\n");
}

#[test]
fn a_password_in_a_new_url_replaces_the_stored_one() {
    let up = Up::start(&Options::new());
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.local_addr().unwrap();
    let url = |password: &str| format!("redis://monitor{password}@{address}");
    let cli = up.cli().env("REDIS_URL", &url(":fir%40st"));
    cli.ok(&["monitor", "add", "cache", "--redis", "env:REDIS_URL"]);
    for (flags, expected) in [
        (["--redis", &url("")], Some("fir@st")),
        (["--redis", &url(":second")], Some("second")),
        (["--password", "third"], Some("third")),
        (["--password", ""], None),
    ] {
        cli.ok(&[&["monitor", "edit", "cache"][..], &flags].concat());
        let exported = cli.json(&["export", "--show-secrets"]);
        let stored = exported["monitors"][0]["redis"]["password"].as_str();
        assert_eq!(stored, expected, "{flags:?}");
    }
}
