//! Tests of status page entries and logos in configuration files.

use super::*;

const SVG: &str = "<svg xmlns=\"http://www.w3.org/2000/svg\"/>";

/// Parses `text` as a file in the given directory.
fn read_in(directory: &Path, text: &str) -> ParsedFiles {
    let file = File {
        directory: directory.to_owned(),
        ..file("conf/a.yaml", text)
    };
    read_texts(vec![file], &|_| None)
}

#[test]
fn a_page_round_trips() {
    let original = parse_valid(
        "
status_pages:
  - {name: acme, title: Acme, monitors: ['Core/api=Public API', shop], accent: '#1f5f8b',
     language: de, host: status.example.com}
  - {name: small, title: Small, monitors: api, language: en}
",
    );
    let [acme, small] = &original.status_pages[..] else {
        panic!("{original:?}");
    };
    assert_eq!(acme.monitors, ["Core/api=Public API", "shop"]);
    assert_eq!(acme.language(), v1::Language::De);
    assert_eq!(small.monitors, ["api"]);
    let text = serde_saphyr::to_string(&document(&original)).unwrap();
    assert!(!text.contains("language: en"), "{text}");
    let again = parse_valid(&text);
    assert_eq!(again.status_pages[0], *acme);
}

#[test]
fn the_documentation_example_is_valid() {
    let page = include_str!("../../../../../docs/web-ui/status-pages.md");
    let (_, example) = page.split_once("```yaml\n").unwrap();
    let (example, _) = example.split_once("```").unwrap();
    let read = parse_valid(example);
    assert_eq!(
        read.status_pages[0].monitors,
        ["Core/api=Public API", "shop"]
    );
}

#[test]
fn a_logo_path_is_relative_to_its_configuration_file() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::create_dir(directory.path().join("images")).unwrap();
    std::fs::write(directory.path().join("images/logo.svg"), SVG).unwrap();
    let page = "status_pages: [{name: acme, title: Acme, monitors: [api], logo: images/logo.svg}]";
    let read = read_in(directory.path(), page);
    assert_eq!(read.problems.lines(), [""; 0]);
    let logo = &read.desired.status_pages[0].logo;
    assert!(logo.starts_with("data:image/svg+xml;base64,"), "{logo}");
    let written = serde_saphyr::to_string(&document(&read.desired)).unwrap();
    let elsewhere = parse_valid(&written);
    assert_eq!(&elsewhere.status_pages[0].logo, logo, "{written}");
}

#[test]
fn an_invalid_logo_is_reported_once_with_its_location() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("notes.txt"), "no picture").unwrap();
    let mut read = read_in(
        directory.path(),
        "status_pages:
  - name: a
    title: A
    monitors: [api]
    logo: missing.png
  - {name: b, title: B, monitors: [api], logo: notes.txt}
  - {name: c, title: C, monitors: [api], logo: [x]}
",
    );
    read.problems.add_from_coordinator(vec![v1::ConfigProblem {
        field: "status_pages[0].logo".to_owned(),
        message: "is missing".to_owned(),
        remedy: String::new(),
    }]);
    let errors = read.problems.lines();
    let prefix = "conf/a.yaml:5:11: status page a: logo: missing.png cannot be read: ";
    assert!(errors[0].starts_with(prefix), "{errors:?}");
    assert_eq!(
        errors[1..],
        [
            "conf/a.yaml:6:48: status page b: logo: notes.txt: the image is not a PNG or SVG; specify an SVG or PNG file",
            "conf/a.yaml:7:48: status page c: logo: expected a string, found a list",
        ]
    );
}

#[test]
fn the_total_size_of_referenced_logos_is_limited() {
    let directory = tempfile::tempdir().unwrap();
    let svg = format!("{SVG}<!--{}-->", "x".repeat(99_000));
    std::fs::write(directory.path().join("logo.svg"), svg).unwrap();
    let page = |n: usize| format!("- {{name: p{n}, title: P, monitors: [api], logo: logo.svg}}\n");
    let pages: String = (0..200).map(page).collect();
    let read = read_in(directory.path(), &format!("status_pages:\n{pages}"));
    let errors = read.problems.lines();
    assert!(
        errors[0].contains("the combined size of the logos is too large"),
        "{errors:?}"
    );
    assert!((50..150).contains(&errors.len()), "{}", errors.len());
}

#[test]
fn an_unknown_entry_is_mapped_to_its_source_location() {
    let mut read = texts(&[(
        "a.yaml",
        "status_pages:
  - name: acme
    title: Acme
    monitors:
      - api
      - Core/shpo=Shop
",
    )]);
    read.problems.add_from_coordinator(vec![v1::ConfigProblem {
        field: "status_pages[0].monitors".to_owned(),
        message: "monitor or heartbeat `shpo` does not exist".to_owned(),
        remedy: "add it first".to_owned(),
    }]);
    assert_eq!(
        read.problems.lines(),
        [
            "a.yaml:6:9: status page acme: monitors: monitor or heartbeat `shpo` does not exist; add it first"
        ]
    );
}
