use super::*;

fn given(pairs: &[(&str, &str)]) -> Given {
    let pairs = pairs
        .iter()
        .map(|(a, b)| ((*a).to_owned(), (*b).to_owned()));
    Given::sent(pairs.collect())
}

#[test]
fn a_json_assertion_takes_the_place_of_the_keyword_that_white_space_kept_away() {
    let mut given = given(&[
        (CONTAINS, "all is well\r\n\"status\": \"ok\""),
        (JSON, "$.version >= 2"),
    ]);
    let assertion = "$.status == \"ok\"";
    write_instead(&mut given, assertion);
    assert_eq!(given.lines(CONTAINS), ["all is well"]);
    assert_eq!(given.lines(JSON), ["$.version >= 2", assertion]);
    write_instead(&mut given, assertion);
    assert_eq!(given.lines(JSON).len(), 2);
}

#[test]
fn every_kind_of_the_table_has_a_form_and_keywords_have_one_of_their_own() {
    let titles: Vec<String> = Sort::all().map(Sort::title).collect();
    assert_eq!(titles[..2], ["HTTP", "Keyword"]);
    let kinds = MONITOR.one_of.as_ref().unwrap().keys;
    assert_eq!(titles.len(), kinds.len() + 1);
    assert!(Sort::named("http").is_some() && Sort::named("heartbeat").is_none());
}
