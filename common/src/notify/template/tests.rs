use super::*;

const FORM: Option<&str> = Some("application/x-www-form-urlencoded");
const XML: Option<&str> = Some("Application/SOAP+XML; charset=utf-8");
const TEXT: Option<&str> = Some("text/plain");

fn rejection(source: &str, content_type: Option<&str>) -> Option<String> {
    let mut problems = Problems::none();
    check(source, content_type, &mut problems);
    problems.as_slice().first().map(|it| it.message.clone())
}

/// Renders an accepted template for an event with this title.
fn with_title(content_type: Option<&str>, source: &str, title: &str) -> String {
    assert_eq!(rejection(source, content_type), None, "{source}");
    let body = samples::all().remove(0);
    let message = Message {
        title: title.to_owned(),
        ..sample_message(&body)
    };
    render(content_type, source, &body, &message)
        .unwrap()
        .unwrap()
}

fn rendered(source: &str, event: &str) -> Option<String> {
    let body = samples::all()
        .into_iter()
        .find(|it| it.event == event)
        .unwrap();
    render(
        None,
        source,
        &body,
        &Message::render(&body, &BTreeMap::new(), None),
    )
    .unwrap()
}

#[test]
fn values_print_as_json_and_missing_ones_as_null() {
    let source = "[{{ data.reason.text }},{{ data.reason.status_code }},{{ data.step.route }}]";
    assert_eq!(
        rendered(source, "incident.opened").unwrap(),
        r#"["no \"ok\"",503,null]"#
    );
    assert_eq!(rendered(source, "test").unwrap(), "[null,null,null]");
    assert_eq!(rendered("{% if link %}1{% endif %}\n ", "test"), None);
}

#[test]
fn an_error_includes_its_event_and_line() {
    for (source, expected) in [
        ("[\n{{ title ]", "line 2: "),
        (
            "[\n{{ titel }}]",
            "line 2: unknown variable `titel` (available: ",
        ),
        (
            "\n{{ data.incident.duration_seconds / 60 }}",
            "incident.opened: line 2",
        ),
        (
            "{% if type == 'incident.reminder' %}]{% endif %}",
            "incident.reminder: the output is not valid JSON",
        ),
        ("\"{{ title }}\"", "not valid JSON"),
        (
            "{% for n in range(99999) %}{% endfor %}",
            "more than 20000 steps",
        ),
        ("{{ title * 9999 }}", "larger than 65536 bytes"),
        (&" ".repeat(SOURCE_MAX + 1), "longer than"),
    ] {
        let error = rejection(source, None).unwrap();
        assert!(error.contains(expected), "{source}: {error}");
    }
    assert_eq!(rejection("{{ title | safe }}", TEXT), None);
}

#[test]
fn all_invalid_headers_are_reported_together() {
    let mut problems = Problems::none();
    check_headers(
        &[
            ("A", "1"),
            ("a", "2"),
            ("b c", ""),
            ("Webhook-Id", "x"),
            ("D", "1\n2"),
        ],
        &mut problems,
    );
    assert_eq!(problems.as_slice().len(), 4, "{problems}");
}

#[test]
fn a_form_receiver_decodes_the_original_text() {
    let title = "a&b=c+d 100%;\n\"é\"";
    for source in [
        "To=1&Body={{ title | urlencode }}",
        "To=1&Body={{ title | escape }}",
        "To=1&Body={{ title | safe | urlencode }}",
        "To=1&{{ {'Body': title} | urlencode }}",
    ] {
        let sent = with_title(FORM, source, title);
        let fields: Vec<_> = url::form_urlencoded::parse(sent.as_bytes()).collect();
        assert_eq!(
            fields,
            [("To".into(), "1".into()), ("Body".into(), title.into())]
        );
        assert!(sent.chars().all(|c| c.is_ascii_graphic()), "{sent}");
    }
}

#[test]
fn values_are_escaped_for_the_content_type() {
    let title = "<a b='c'>\"&\u{1b}\n";
    let xml = "&lt;a b=&#39;c&#39;&gt;&quot;&amp;\u{fffd}\n";
    for (content_type, source, expected) in [
        (XML, "{{ title | e }}", xml),
        (XML, "<![CDATA[{{ title[:2] }}]]>", "<![CDATA[\"<a\"]]>"),
        (Some("text/html"), "{{ title | escape }}", xml),
        (TEXT, "{{ title | xml }}", xml),
        (TEXT, "{{ title | escape }}", "<a b='c'>\"&\u{fffd}\n"),
        (None, "{{ title[:2] | escape }}", "\"<a\""),
        (None, "{{ '?q=' ~ title[:2] | urlencode }}", "\"?q=%3Ca\""),
        (
            XML,
            "{{ data.step.route | e }}|{{ none | e }}|{{ 5 | e }}|{{ true | e }}",
            "||5|true",
        ),
        (FORM, "a={{ data.step.route | urlencode }}", "a="),
    ] {
        assert_eq!(
            with_title(content_type, source, title),
            expected,
            "{source}"
        );
    }
}

#[test]
fn values_without_a_filter_remain_json_and_cannot_corrupt_the_body() {
    for (content_type, source, expected) in [
        (TEXT, "{{ title }} {{ title | safe }}", "\"a&<b\" a&<b"),
        (FORM, "p={\"t\": {{ title }}}", "p={\"t\": \"a%26<b\"}"),
        (XML, "<m t={{ title }}/>", "<m t=\"a&amp;&lt;b\"/>"),
        (XML, "<m>{{ title | safe }}</m>", "<m>a&<b</m>"),
        (
            XML,
            "{% autoescape 'html' %}{{ title }}{% endautoescape %}",
            "a&amp;&lt;b",
        ),
    ] {
        assert_eq!(with_title(content_type, source, "a&<b"), expected);
    }
}

#[test]
fn a_field_that_no_event_has_is_rejected_with_the_valid_names() {
    let expected = "unknown field `data.monitor.nmae` (available: ";
    for source in [
        r#"{"name": {{ data.monitor.nmae }}}"#,
        "{{ data['monitor']['nmae'] }}",
        "{{ data.monitor.nmae[:10] }}",
        "{{ data.monitor.nmae.first | default('x') }}",
        "{% set m = data.monitor %}{{ m.nmae }}",
        "{% if type == 'other' %}{{ data.monitor.nmae }}{% endif %}",
    ] {
        let error = rejection(source, None).unwrap_or_default();
        assert!(
            error.contains(expected) && error.contains("name"),
            "{source}: {error}"
        );
        let mut problems = Problems::none();
        check_stored(source, None, &mut problems);
        assert!(problems.is_empty(), "{source}: {problems}");
    }
    for (source, expected) in [
        ("{{ titel[:250] }}", "unknown variable `titel`"),
        (
            "\n{{ data.labels.env }}",
            "line 2: unknown field `data.labels`",
        ),
        ("{{ title.text }}", "`title` has no fields"),
    ] {
        let error = rejection(source, None).unwrap_or_default();
        assert!(error.contains(expected), "{source}: {error}");
    }
}

#[test]
fn fields_of_only_some_events_and_any_label_are_accepted() {
    for expression in [
        "data.monitor.labels.anything",
        "data.monitor.labels['example.org/team']",
        "data.transition.note",
        "data.incident.up_seconds",
        "data.incident.down_since",
        "data.heartbeat.cron",
        "data.heartbeat.time_zone",
        "data.step.route",
        "data.first_reason.text",
        "data.warning.certificate",
        "data.system.affected[0]",
        "data.warning.reason.text",
        "data.warning.threshold_days",
        "range(2) | list",
        "data",
    ] {
        let source = format!("{{{{ {expression} }}}}");
        assert_eq!(rejection(&source, None), None, "{source}");
    }
    let local = "{% if link %}{% set x = {'a': 1} %}{% endif %}{{ x.a }}";
    assert_eq!(rejection(local, None), None);
}

#[test]
fn a_template_can_use_or_ignore_the_largest_report() {
    let name = "n".repeat(63);
    let report = crate::report::sample(Some(100.0), &[(name.as_str(), 29, 61); 300]);
    let body = report.into_body(vigilmon_model::time::Time::EPOCH);
    let message = Message::render(&body, &BTreeMap::new(), None);
    for (source, expected) in [
        ("{{ data }}", "down_seconds"),
        ("{{ data.report.counts.below_target }}", "300"),
        ("[{{ title }},{{ data.monitor.name }}]", "2026-11\",null]"),
    ] {
        assert_eq!(rejection(source, None), None);
        let text = render(None, source, &body, &message).unwrap().unwrap();
        assert!(text.contains(expected), "{text}");
    }
}
