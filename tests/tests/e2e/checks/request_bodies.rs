//! A request body or header with a credential is neither shown nor sent in plain text.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use serde_json::json;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::nginx::Nginx;
use vigilmon_tests::ports;
use vigilmon_tests::target::{Behaviour, Target};
use vigilmon_tests::up::{Options, Up};

use super::{Case, assert_cases};
use crate::cli::restoration::{applied, apply, start};
use crate::fixture::Fixture;

#[test]
fn login_bodies_of_any_format_are_hidden_and_other_bodies_are_not() {
    let part = |name| {
        format!(
            "--b\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\nhunter2\r\n--b--\r\n"
        )
    };
    let fields = [
        "pwd",
        "Pw",
        "pass",
        "auth",
        "jwt",
        "access_key",
        "sessionId",
    ];
    let mut hidden = Vec::from_iter(fields.map(|name| format!("user=a&{name}=hunter2")));
    hidden.extend(fields.map(|name| json!({"login": {name: "hunter2"}}).to_string()));
    hidden.extend([part("password"), part("pwd")]);
    hidden.extend(
        [
            "<login><Password>hunter2</Password></login>",
            "{'user': 'a', 'token': 'hunter2'}",
            "<login><user>a</user><pwd>hunter2</pwd></login>",
            r#"<login user="a" pass="hunter2"/>"#,
            r#"{"user": "a", "pwd": "hunter2",}"#,
            r#"{"query": "mutation { login(password: \"hunter2\") { id } }"}"#,
        ]
        .map(str::to_owned),
    );
    let visible = [
        r#"{"service": "auth", "country_code": "DE"}"#,
        r#"{"max_tokens": 5, "prompt": "count tokens"}"#,
        "keyword=shoes&passenger=1",
        "QUJD/key/RA==",
        "<order><item>key</item><zip_code>1</zip_code></order>",
    ];
    let bodies = hidden.iter().map(String::as_str).chain(visible);
    let monitors = bodies.enumerate().map(|(n, body)| {
        let http = json!({"url": "https://shop.test/", "method": "POST", "body": body});
        json!({"name": format!("m{n:02}"), "http": http})
    });
    let file = json!({"monitors": Vec::from_iter(monitors)}).to_string();
    let (_up, cli) = start(&file);
    let export = cli.json(&["export"]);
    let shown = export["monitors"].as_array().unwrap().iter();
    let shown = Vec::from_iter(shown.map(|it| it["http"]["body"].as_str().unwrap()));
    assert_eq!(shown, [vec!["…"; hidden.len()], visible.into()].concat());
    for text in [export.to_string(), file] {
        assert_eq!(applied(&cli, &text, "").out, "no changes\n");
    }
}

#[test]
fn keep_refers_to_the_stored_body() {
    let (mut fixture, site) = (Fixture::start(), Target::start());
    let body = "password=hunter2";
    fixture.add_monitor("login", &site.url(), &["--method", "POST", "--body", body]);
    let export = ok(&fixture.cli, "export").replace('…', "keep");
    assert_eq!(applied(&fixture.cli, &export, "").out, "no changes\n");
    ok(&fixture.cli, "monitor edit login --body keep");
    let file = fixture.up.directory().join("export.yaml");
    fs::write(&file, &export).unwrap();
    let options = Options::new().args(&["-f", file.to_str().unwrap()]);
    fixture.up.start_again(&options);
    fixture.wait_for_checks(2);
    assert!(site.hits().iter().all(|it| it.body == body));

    let copy = export.replace("name: login", "name: copy");
    let error = apply(&fixture.cli, &copy, "").err;
    assert!(error.contains("`keep` is a placeholder"), "{error}");
    assert!(!error.contains("`keep` or"), "{error}");
}

#[test]
fn a_redirect_from_https_to_http_exposes_no_secret() {
    let (up, site, firewall) = (Up::start(&Options::new()), Target::start(), Target::start());
    firewall.behave(Behaviour::status(403));
    let directory = tempfile::tempdir().unwrap();
    fs::set_permissions(&directory, Permissions::from_mode(0o755)).unwrap();
    let [certificate, key] = Authority::new().issue(directory.path(), |_| {});
    let [plain, secure] = [ports::free(), ports::free()];
    let locations = format!(
        "listen 127.0.0.1:{secure} ssl; ssl_certificate {}; ssl_certificate_key {};\n\
         location /login {{ return 307 {}; }}\n\
         location /blocked {{ return 302 {}; }}\n\
         location /slash {{ return 302 http://127.0.0.1:{plain}/back; }}\n\
         location /back {{ if ($http_x_verify) {{ return 500; }}\n\
           return 302 https://127.0.0.1:{secure}/end; }}\n\
         location /end {{ if ($http_x_verify) {{ return 200; }} return 403; }}",
        certificate.display(),
        key.display(),
        site.url(),
        firewall.url(),
    );
    let _nginx = Nginx::start(plain, &locations);
    let url = |path| format!("--http=https://127.0.0.1:{secure}/{path}");
    let header = "--header=X-Verify: hunter2-0123456789";
    let post = |body| ["--insecure", "--method=POST", header, "--body", body];
    let login = url("login");
    assert_cases(
        &up.cli(),
        &[
            Case::down(
                &[&[&*login][..], &post("password=hunter2")].concat(),
                "http_redirects",
            )
            .containing("would expose the body; monitor the final HTTPS URL"),
            Case::up(&[&[&*login][..], &post("q=shoes")].concat()),
            Case::up(&[&url("slash"), "--insecure", header]),
            Case::down(&[&url("blocked"), "--insecure", header], "http_status")
                .containing("from HTTPS to HTTP"),
        ],
    );
    assert!(!site.hits().is_empty());
    for hit in [site.hits(), firewall.hits()].concat() {
        assert!(!format!("{hit:?}").contains("hunter2"), "{hit:?}");
    }
}
