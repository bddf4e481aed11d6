use super::*;
use crate::assertion::CheckedResponse;
use crate::monitor::{Kind, MovedSecrets};

const SECRET: &str = "p&ss \"w/rd\"";

/// A step from `key value` lines.
fn step(lines: &str) -> StepDraft {
    let mut step = StepDraft::default();
    for (key, value) in lines.lines().filter_map(|it| it.split_once(' ')) {
        let (request, text) = (&mut step.request, Some(value.to_owned()));
        let pair = value.split_once('=').map(|(a, b)| (a.into(), b.into()));
        match key {
            "name" => step.name = value.to_owned(),
            "url" => request.url = text,
            "method" => request.method = text,
            "body" => request.body = text,
            "bearer" => request.bearer = Some(value.into()),
            "basic" => request.basic = Some(value.into()),
            "form" => step.form.extend(pair),
            "capture" => step.capture.extend(pair),
            "header" => request.header.get_or_insert_default().extend(text),
            "json" => request.json.get_or_insert_default().extend(text),
            "matches" => request.matches.get_or_insert_default().extend(text),
            _ => request.contains.get_or_insert_default().extend(text),
        }
    }
    step
}

fn draft(steps: &[&str]) -> MultistepDraft {
    MultistepDraft {
        url: Some("https://shop.example/app/".to_owned()),
        secret: vec![("password".to_owned(), SECRET.into())],
        steps: steps.iter().map(|lines| step(lines)).collect(),
        ..MultistepDraft::default()
    }
}

/// Renders a step after another one has captured `value` as `v`.
fn render(lines: &str, value: &str) -> Result<HttpSpec, RenderError> {
    let first = "url https://api.example/\ncapture v=cookie v";
    let spec = draft(&[first, lines]).check(None).unwrap();
    let mut variables = spec.variables([0; 16]);
    let cookie = |_: &str| Some(value.to_owned());
    let _ = spec.steps[0].capture(&CheckedResponse::default(), &cookie, &mut variables);
    let previous = "https://api.example/a/b".parse().unwrap();
    spec.render(&spec.steps[1], &variables, Some(&previous))
}

fn capture(source: &str, content_type: &str, body: &str) -> Result<String, String> {
    let spec = draft(&[&format!("capture v={source}")])
        .check(None)
        .unwrap();
    let mut variables = spec.variables([0; 16]);
    let response = CheckedResponse {
        headers: &[("content-type", content_type.as_bytes())],
        body: body.as_bytes(),
        ..CheckedResponse::default()
    };
    spec.steps[0].capture(&response, &|_| None, &mut variables)?;
    Ok(variables.get("v").unwrap().to_owned())
}

#[test]
fn a_value_is_encoded_for_its_position() {
    let value = "../a?b=c&d#\"\\é {{password}}";
    let encoded = "..%2Fa%3Fb%3Dc%26d%23%22%5C%C3%A9%20%7B%7Bpassword%7D%7D";
    let url = render("url x/{{v}}?q={{ v }}", value).unwrap().url;
    let expected = format!("https://shop.example/app/x/{encoded}?q={encoded}");
    assert_eq!(url.as_str(), expected);

    let form = render("form a b={{v}}\nform c=1+1", value).unwrap();
    assert_eq!(form.method.as_str(), "POST");
    assert_eq!(form.body.unwrap(), format!("a%20b={encoded}&c=1%2B1"));

    let body = |content_type: &str, body: &str| {
        let lines = format!("header Content-Type: {content_type}\nbody {body}");
        render(&lines, value).unwrap().body.unwrap()
    };
    let json = body("application/LD+JSON; a=b", r#"{"it's\"":{"a":"{{v}}"}}"#);
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["it's\""]["a"], value);
    assert_eq!(body("application/x-www-form-urlencoded", "{{v}}"), encoded);
    let text = body("text/plain", "{{{v}}} {{a-b}} {{1}} {{");
    assert_eq!(text, ["{", value, "} {{a-b}} {{1}} {{"].concat());

    let assertion = render("json $.a == \"{{v}}\"", value).unwrap();
    let document = serde_json::json!({ "a": value });
    let violation = assertion.json[0].violation(&document, &Default::default());
    assert!(violation.is_none());
    let basic = render("basic {{v}}:", "ann:a:b").unwrap().basic.unwrap();
    assert_eq!((&*basic.user, basic.password.expose()), ("ann", "a:b"));
}

#[test]
fn a_value_that_cannot_stay_data_fails_the_step() {
    let list = "header Content-Type: application/json\nbody [{{v}}]";
    assert_eq!(render(list, "12").unwrap().body.unwrap(), "[12]");
    let large = format!("body {}", "{{v}}".repeat(100));
    for (lines, value) in [
        ("url /a/{{v}}/b", ".."),
        ("url ../{{v}}?x", "."),
        ("url /a/.{{v}}", "."),
        ("url /a/%{{v}}", "2E"),
        ("header X-A: {{v}}", "canary\r\nX-B: b"),
        ("bearer {{v}}", "a canary"),
        ("basic {{v}}:x", "a:canary"),
        ("json $.a == {{v}}", "1 != canary"),
        (list, "1,2"),
        (&large, &"x".repeat(16_000)),
        ("url {{v}}", "https://canary.example/"),
        ("url {{v}}", "http://api.example/"),
        ("url {{v}}", "blob:https://api.example/"),
        ("url {{v}}", "https://canary@api.example/"),
    ] {
        let error = render(lines, value).unwrap_err().to_string();
        assert!(error.starts_with("variable `v` "), "{lines}: {error}");
        assert!(!error.contains("canary"), "{error}");
    }
    assert!(render("name {{w}}\nurl /a/{{v}}x?{{v}}", "..").is_ok());
    let unset = RenderError::Unset("v".to_owned());
    assert_eq!(render("contains {{v}}", ""), Err(unset));
}

#[test]
fn a_variable_url_is_resolved_against_the_previous_response() {
    let url = render("url {{ v }}", "c?d=%2F#e").unwrap().url;
    assert_eq!(url.as_str(), "https://api.example/a/c?d=%2F");
}

#[test]
fn captures_read_json_headers_and_html() {
    let body = r#"{"a": [18446744073709551617, 2], "b": {"c": true}, "d": null, "e": ""}"#;
    let json = |path: &str| capture(&format!("json {path}"), "", body);
    assert_eq!(json("$.a[*]").unwrap(), "18446744073709551617");
    assert_eq!(json("$.b").unwrap(), r#"{"c":true}"#);
    for path in ["$.d", "$.e", "$.f"] {
        assert!(json(path).unwrap_err().starts_with("cannot capture `v`: "));
    }
    assert_eq!(capture("header Content-Type", "a/b", "").unwrap(), "a/b");
    let html = "<&amp;lt;&#43;&#x2F;&nbsp;&>";
    let decoded = capture("regex <(.*)>", "text/html", html).unwrap();
    assert_eq!(decoded, "&lt;+/&nbsp;&");
    assert_eq!(capture("regex (.*)", "text/plain", html).unwrap(), html);
    assert!(capture("regex (.*)", "", &"x".repeat(16 * 1024 + 1)).is_err());
}

#[test]
fn only_the_xsrf_cookie_is_percent_decoded() {
    let captured = |name: &str, value: &str| {
        let lines = format!("capture v=cookie {name}");
        let spec = draft(&[&lines]).check(None).unwrap();
        let mut variables = spec.variables([0; 16]);
        let cookie = |_: &str| Some(value.to_owned());
        let response = CheckedResponse::default();
        spec.steps[0]
            .capture(&response, &cookie, &mut variables)
            .unwrap();
        variables.get("v").unwrap().to_owned()
    };
    assert_eq!(captured("XSRF-TOKEN", "a+b%3D%3d%253D"), "a+b==%3D");
    assert_eq!(captured("XSRF-TOKEN", "%zz%ff%C3%A9%aé%3"), "%zz%ffé%aé%3");
    assert_eq!(captured("session", "a%3D"), "a%3D");
}

#[test]
fn a_form_sends_the_origin_of_the_previous_response_as_referer() {
    let referers = |request: HttpSpec| -> Vec<String> {
        assert!(request.headers.iter().all(|it| it.name != "origin"));
        let named = request
            .headers
            .into_iter()
            .filter(|it| it.name == "referer");
        named.map(|it| it.value).collect()
    };
    let later = |lines: &str| referers(render(lines, "1").unwrap());
    assert_eq!(later("form a=b"), ["https://api.example/"]);
    assert_eq!(later("form a=b\nheader REFERER: /own"), ["/own"]);
    assert!(later("method POST\nbody a=b").is_empty());

    let lines = "url https://id.example:8443/in?a=b\nform a=b";
    let spec = draft(&[lines]).check(None).unwrap();
    let first = spec.render(&spec.steps[0], &spec.variables([0; 16]), None);
    assert_eq!(referers(first.unwrap()), ["https://id.example:8443/"]);
}

#[test]
fn an_invalid_step_is_rejected_with_its_number_and_key() {
    for (lines, key, message) in [
        (
            "url /{{v}}\ncapture v=header A",
            "url",
            "undefined variable",
        ),
        ("url https://{{password}}.example/", "url", "the host"),
        ("url https://a.example:{{password}}/", "url", "the host"),
        ("url https://a.example{{password}}", "url", "the host"),
        ("url {{password}}/a", "url", "the host"),
        ("url https://a:canary@a.example", "url", "credentials"),
        ("url ftp://a.example/", "url", "not an HTTP"),
        ("header Host: {{uuid}}", "header", "`Host` header"),
        ("header X-{{uuid}}: a", "header", "header name"),
        ("header X-Api-Key: canary", "header", "has no variable"),
        ("bearer canary", "bearer", "has no variable"),
        ("basic a:canary", "basic", "has no variable"),
        ("contains {{password}}", "contains", "the secret"),
        ("matches {{uuid}}", "matches", "regular expression"),
        (
            "json $.a matches \"{{uuid}}\"",
            "json",
            "regular expression",
        ),
        ("json $['{{uuid}}'] exists", "json", "JSONPath"),
        ("form a=b\nbody c", "form", "cannot be combined"),
        ("capture password=header A", "capture", "already defined"),
        ("capture uuid=header A", "capture", "already defined"),
        ("capture a-b=header A", "capture", "variable name"),
        ("capture v=regex a", "capture", "needs a group"),
        ("capture v=json a", "capture", "JSONPath"),
        ("capture v=header", "capture", "expected"),
        ("method HEAD\ncapture v=json $.a", "method", "no body"),
    ] {
        let draft = draft(&["url /", &format!("name b\n{lines}")]);
        let error = draft.check(None).unwrap_err().to_string();
        let start = format!("steps[1].{key}: step 2 (b): ");
        assert!(error.starts_with(&start), "{lines}: {error}");
        assert!(error.contains(message), "{lines}: {error}");
        assert!(!error.contains("canary"), "{error}");
    }
}

#[test]
fn all_errors_are_reported_together() {
    let mut draft = draft(&["url /{{a}}\nmethod ?", "bearer x"]);
    draft.url = None;
    draft.secret.push(("1".to_owned(), "x".into()));
    assert_eq!(draft.check(None).unwrap_err().as_slice().len(), 5);
    for count in [0, STEPS_MAX + 1] {
        assert!(self::draft(&vec!["url /"; count]).check(None).is_err());
    }
}

#[test]
fn the_address_policy_applies_to_every_step() {
    let policy = crate::address::AddressPolicy::public_only();
    let draft = draft(&["url /", "url //127.0.0.1/{{uuid}}"]);
    let error = draft.check(Some(&policy)).unwrap_err().to_string();
    assert!(error.starts_with("steps[1].url: "), "{error}");
}

#[test]
fn a_changed_request_moves_the_secrets_but_a_changed_assertion_does_not() {
    let kind = |steps: &[&str]| Kind::Multistep(Box::new(draft(steps).check(None).unwrap()));
    let stored = kind(&["url /a"]);
    let moves = |steps: &[&str]| MovedSecrets::find(&stored, &kind(steps), vec!["secret"]);
    assert!(moves(&["url /a\nname b\ncontains c"]).is_none());
    assert!(moves(&["url /b"]).is_some());
    assert!(moves(&["url /a", "url /a"]).is_some());
    assert!(moves(&["url /a\nheader A: {{password}}"]).is_some());
    let changes = crate::difference::difference(&[], &stored.fields());
    assert!(!format!("{stored:?}{changes:?}").contains("p&ss"));
}

#[test]
fn an_invalid_header_value_is_reported_with_its_header_and_cause() {
    let error = render("header A: {{password}}\nheader X-B: {{v}}", "a\nb").unwrap_err();
    assert_eq!(
        error.to_string(),
        "variable `v` puts a line break or control character in the header `x-b`"
    );
}

#[test]
fn a_literal_credential_causes_a_warning_without_its_value() {
    for (lines, expected) in [
        ("form password=canary\nform user=a", Some("password")),
        ("url /a?b={{uuid}}&api_key=canary", Some("api_key")),
        ("body a=b&user[password]=canary", Some("user[password]")),
        (
            r#"body {"a": {{uuid}}, "b": [{"clientSecret": "canary"}]}"#,
            Some("clientSecret"),
        ),
        ("form password={{password}}\nform token=", None),
        ("url /a?token={{password}}&author=a", None),
        (r#"body {"password": "{{password}}", "token": true}"#, None),
        ("body <password>canary</password><a b='c'/>", None),
    ] {
        let lines = format!("header Content-Type: a/b\n{lines}");
        let warnings = draft(&[&lines]).check(None).unwrap().warnings();
        let names = warnings.iter().filter_map(|it| it.split('`').nth(1));
        assert!(names.eq(expected), "{lines}: {warnings:?}");
        assert!(!warnings.concat().contains("canary"));
    }
}

#[test]
fn a_diff_shows_only_the_changed_keys_of_a_step() {
    let fields = |step: &str| draft(&["url /", step]).check(None).unwrap().fields();
    let (old, new) = (fields("url /a\nform b=c"), fields("url /b\nform b=c"));
    let changes = crate::difference::difference(&old, &new);
    let changes: Vec<_> = changes.iter().map(|c| [c.field, &c.from, &c.to]).collect();
    assert_eq!(changes, [["multistep.steps[1]", "url: /a", "url: /b"]]);
}

#[test]
fn the_length_of_a_url_is_checked_before_its_origin() {
    for start in [
        "blob:".repeat(12_800),
        format!("https://user@a.test/{}", "a".repeat(40_000)),
    ] {
        let problems = draft(&[&format!("url {start}https://a.test/")])
            .check(None)
            .unwrap_err();
        assert!(
            problems.to_string().contains("at most 4096 bytes"),
            "{problems:.300}"
        );
    }
}
