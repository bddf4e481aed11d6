use super::*;

fn values(pairs: &[(&str, &str)]) -> FormValues {
    let pairs = pairs
        .iter()
        .map(|(a, b)| ((*a).to_owned(), (*b).to_owned()));
    FormValues::from_pairs(pairs.collect())
}

#[test]
fn a_suggested_json_assertion_replaces_its_keyword() {
    let mut values = values(&[
        (CONTAINS, "all is well\r\n\"status\": \"ok\""),
        (JSON, "$.version >= 2"),
    ]);
    let assertion = "$.status == \"ok\"";
    apply_suggestion(&mut values, assertion);
    assert_eq!(values.lines(CONTAINS), ["all is well"]);
    assert_eq!(values.lines(JSON), ["$.version >= 2", assertion]);
    apply_suggestion(&mut values, assertion);
    assert_eq!(values.lines(JSON).len(), 2);
}

#[test]
fn every_check_type_and_the_keyword_check_have_a_form() {
    let titles: Vec<String> = MonitorType::all().map(MonitorType::title).collect();
    assert_eq!(titles[..2], ["HTTP", "Keyword"]);
    let kinds = MONITOR.one_of.as_ref().unwrap().keys;
    assert_eq!(titles.len(), kinds.len() + 1);
    assert!(MonitorType::named("http").is_some() && MonitorType::named("heartbeat").is_none());
}
