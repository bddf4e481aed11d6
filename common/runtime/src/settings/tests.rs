use super::*;

fn parse(text: &str) -> Settings {
    Settings::parse(Path::new("/etc/x/x.toml"), text)
}

fn error_messages(problems: &Problems) -> Vec<String> {
    problems
        .as_slice()
        .iter()
        .map(ToString::to_string)
        .collect()
}

#[test]
fn values_record_their_line_numbers() {
    let mut settings =
        parse("data = \"d\"\n\n[http]\nlisten = \"a:1\"\nmany = [\n \"x\",\n \"y\",\n]\n");
    assert_eq!(settings.path("data").unwrap().value, Path::new("/etc/x/d"));
    let listen = settings.text("http.listen").unwrap();
    assert_eq!(
        (listen.value.as_str(), listen.place.as_str()),
        ("a:1", "/etc/x/x.toml:4: http.listen")
    );
    let places: Vec<_> = settings
        .texts("http.many")
        .into_iter()
        .map(|text| text.place)
        .collect();
    assert_eq!(
        places,
        ["/etc/x/x.toml:6: http.many", "/etc/x/x.toml:7: http.many"]
    );
    assert!(settings.text("http.absent").is_none());
    assert_eq!(error_messages(&settings.finish()), Vec::<String>::new());
}

#[test]
fn all_errors_are_reported_together_with_line_numbers() {
    let text = "lisen = 1\nlisten = 2\n[smtp\n[http]\nport = \"x\"\nlist = [1]\n[foreign]\nkey = 1\n[[region]]\nname = 1.5\n";
    let mut settings = parse(text);
    settings.text("listen");
    settings.number("http.port");
    settings.texts("http.list");
    for region in settings.each("region") {
        settings.text(&format!("{region}.name"));
    }
    let reported = error_messages(&settings.finish());
    let prefixes = [
        "/etc/x/x.toml:3: ",
        "/etc/x/x.toml:2: listen: found an integer; use a quoted string",
        "/etc/x/x.toml:5: http.port: found a string; use an integer",
        "/etc/x/x.toml:6: http.list: found a list; use a list of strings",
        "/etc/x/x.toml:10: region[0].name: found a floating-point number; use a quoted string",
        "/etc/x/x.toml:1: lisen: unknown setting; valid keys: listen",
        "/etc/x/x.toml:7: foreign: unknown setting",
    ];
    for prefix in prefixes {
        assert!(
            reported.iter().any(|reported| reported.starts_with(prefix)),
            "{prefix} in {reported:#?}"
        );
    }
    assert!(
        reported
            .iter()
            .all(|reported| !reported.contains("foreign.key")),
        "{reported:#?}"
    );
}

#[test]
fn confusing_sections_and_values_is_explained() {
    let mut settings = parse("http = 3\n[data]\n[empty]\n");
    settings.text("http.listen");
    settings.text("data");
    let reported = error_messages(&settings.finish());
    assert!(
        reported
            .iter()
            .any(|reported| reported.contains(":1: http: unknown setting; this is a section")),
        "{reported:?}"
    );
    assert!(
        reported
            .iter()
            .any(|reported| reported.contains(":2: data: unexpected section")),
        "{reported:?}"
    );
    assert!(
        reported
            .iter()
            .any(|reported| reported.contains(":3: empty: unknown setting")),
        "{reported:?}"
    );
}

#[test]
fn flags_override_the_file_and_are_recorded_as_the_source() {
    let file = || parse("listen = \"file\"\nmany = [\"file\"]\n");
    let flag = || "flag".to_owned();
    let listen = file().text_under("--listen", &Some(flag()), "listen");
    assert_eq!(listen, Some(Sourced::flag("--listen", flag())));
    let listen = file().text_under("--listen", &None, "listen").unwrap();
    assert_eq!(
        (listen.value.as_str(), listen.place.as_str()),
        ("file", "/etc/x/x.toml:1: listen")
    );
    assert_eq!(
        all_over("--many", &[], file().texts("many"))[0].value,
        "file"
    );
    assert_eq!(
        all_over("--many", &[flag()], file().texts("many"))[0].place,
        "--many"
    );
}

#[test]
fn an_unreadable_file_is_reported_with_its_path() {
    let settings = Settings::read(Path::new("/nowhere/x.toml"));
    assert!(
        error_messages(&settings.finish())[0].starts_with("/nowhere/x.toml: cannot read the file")
    );
}

#[test]
fn quoted_scalars_and_single_strings_as_lists_are_accepted() {
    let mut settings = parse("checks = \"30\"\nreflection = \"False\"\nallow = \"10.0.0.0/8\"\n");
    assert_eq!(settings.number("checks").unwrap().value, "30");
    assert!(!settings.boolean("reflection").unwrap().value);
    let allow = settings.texts("allow");
    assert_eq!(allow.len(), 1);
    assert_eq!(allow[0].place, "/etc/x/x.toml:3: allow");
    assert_eq!(error_messages(&settings.finish()), Vec::<String>::new());
}

#[test]
fn a_lookalike_character_is_identified() {
    let reported = error_messages(&parse("listen = “a:1”\n").finish());
    assert!(
        reported[0].contains("character 10 of the line is a typographic quote (U+201C)"),
        "{reported:?}"
    );
}
