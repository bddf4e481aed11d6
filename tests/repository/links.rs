//! Links in the documentation, and references to it from other files, point to something that exists.

use std::collections::BTreeMap;
use std::path::{Component, Path};

use crate::assert_no_findings;
use crate::files::{self, File};

const INDEX: &str = "docs/README.md";

/// The lines of a page that are outside fenced code blocks.
fn prose(page: &str) -> impl Iterator<Item = &str> {
    let mut is_fenced = false;
    page.lines().filter(move |line| {
        let is_fence = line.trim_start().starts_with("```");
        is_fenced ^= is_fence;
        !is_fence && !is_fenced
    })
}

/// The anchors that GitHub generates for the headings of a page.
fn anchors(page: &str) -> Vec<String> {
    let mut seen: BTreeMap<String, usize> = BTreeMap::new();
    let headings = prose(page).filter(|line| line.starts_with('#'));
    let anchor = |heading: &str| {
        let title = heading.trim_start_matches('#').trim().to_lowercase();
        let title = title.replace(' ', "-");
        let anchor = title.replace(|c: char| !c.is_alphanumeric() && !"-_".contains(c), "");
        let count = seen.entry(anchor.clone()).or_default();
        *count += 1;
        match *count {
            1 => anchor,
            count => format!("{anchor}-{}", count - 1),
        }
    };
    headings.map(anchor).collect()
}

/// The targets of the relative links and images of a page.
fn links(page: &str) -> Vec<String> {
    let mut targets = Vec::new();
    for line in prose(page) {
        let outside_code: String = line.split('`').step_by(2).collect();
        for (start, end) in [("](", ')'), ("src=\"", '"'), ("srcset=\"", '"')] {
            let found = outside_code.split(start).skip(1);
            targets.extend(found.filter_map(|rest| Some(rest.split_once(end)?.0.to_owned())));
        }
    }
    targets.retain(|target| !target.contains(':'));
    targets
}

/// The repository path and the anchor of a link on the page `from`.
fn resolve<'a>(from: &str, link: &'a str) -> (String, Option<&'a str>) {
    let (path, anchor) = match link.split_once('#') {
        Some((path, anchor)) => (path, Some(anchor)),
        None => (link, None),
    };
    let mut resolved = Path::new(from).to_owned();
    if !path.is_empty() {
        resolved.pop();
    }
    for component in Path::new(path).components() {
        if component != Component::ParentDir || !resolved.pop() {
            resolved.push(component);
        }
    }
    (resolved.display().to_string(), anchor)
}

fn exists(all: &[File], path: &str, anchor: Option<&str>) -> bool {
    match anchor {
        None => files::root().join(path).exists(),
        Some(anchor) => all
            .iter()
            .any(|file| file.path == path && anchors(&file.text).iter().any(|one| one == anchor)),
    }
}

#[test]
fn every_link_and_anchor_exists() {
    let all = files::all();
    let mut findings = Vec::new();
    for page in all.iter().filter(|file| file.path.ends_with(".md")) {
        for link in links(&page.text) {
            let (path, anchor) = resolve(&page.path, &link);
            if !exists(&all, &path, anchor) {
                findings.push(format!("{}: {link}", page.path));
            }
        }
    }
    assert_no_findings("these links are broken:", &findings);
}

#[test]
fn every_page_that_other_files_mention_exists() {
    let all = files::all();
    let mut findings = Vec::new();
    for file in all.iter().filter(|file| file.path != file!()) {
        let is_separator = |c: char| !c.is_alphanumeric() && !"/.-_#".contains(c);
        let words = file.text.split(is_separator);
        for word in words.filter(|word| word.starts_with("docs/") && word.contains(".md")) {
            let (path, anchor) = resolve("", word.trim_end_matches('.'));
            if !exists(&all, &path, anchor) {
                findings.push(format!("{}: {word}", file.path));
            }
        }
    }
    assert_no_findings("these pages do not exist:", &findings);
}

#[test]
fn the_index_lists_every_page() {
    let all = files::all();
    let index = all.iter().find(|file| file.path == INDEX).unwrap();
    let links = links(&index.text);
    let listed: Vec<String> = links.iter().map(|link| resolve(INDEX, link).0).collect();
    let paths = all.iter().map(|file| file.path.clone());
    let findings: Vec<String> = paths
        .filter(|path| path.starts_with("docs/") && path.ends_with(".md"))
        .filter(|path| path != INDEX && !listed.contains(path))
        .collect();
    assert_no_findings("add these pages to docs/README.md:", &findings);
}

#[test]
fn links_and_anchors_are_read_as_github_renders_them() {
    let page = "# Dead man's switch\n[a](a.md#b) `[c](d)` [`e`](../e.md) [f](https://example.com)\n\
        ```sh\n# comment [g](h)\n```\n## `-o json`\n## Dead man's switch\n<img src=\"i.png\">\n";
    assert_eq!(links(page), ["a.md#b", "../e.md", "i.png"]);
    assert_eq!(
        anchors(page),
        ["dead-mans-switch", "-o-json", "dead-mans-switch-1"]
    );
    let resolved = resolve("docs/a/b.md", "../c/d.md#e");
    assert_eq!(resolved, ("docs/c/d.md".to_owned(), Some("e")));
    assert_eq!(resolve("docs/a/b.md", "#e").0, "docs/a/b.md");
}
