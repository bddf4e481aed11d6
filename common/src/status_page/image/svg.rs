//! Makes an SVG a standalone image, or explains why it would be blank.

use std::collections::BTreeSet;

use super::xml::{self, Element, shown};

const SVG_NAMESPACE: &str = "http://www.w3.org/2000/svg";
const XLINK_NAMESPACE: &str = "http://www.w3.org/1999/xlink";
const SHAPES: [&str; 9] = [
    "circle",
    "ellipse",
    "foreignObject",
    "line",
    "path",
    "polygon",
    "polyline",
    "rect",
    "text",
];

/// Adds the namespace declarations that HTML implies, and removes whitespace before the XML declaration.
pub(super) fn repair(document: &str) -> Result<String, String> {
    let trimmed = document.trim_start_matches('\u{feff}').trim_ascii_start();
    let document = match trimmed.starts_with("<?xml ") {
        true => trimmed,
        false => document,
    };
    let elements = xml::elements(document)?;
    let root = elements.first().filter(|root| local_name(root) == "svg");
    let root = root.ok_or("its root element is not `<svg>`")?;
    let mut declarations = String::new();
    match root.attributes.get("xmlns") {
        _ if root.name != "svg" => {}
        None => declarations.push_str(&format!(" xmlns=\"{SVG_NAMESPACE}\"")),
        // Adobe Illustrator specifies the namespace with an entity.
        Some(value) if *value == SVG_NAMESPACE || value.starts_with('&') => {}
        Some(_) => return Err(format!("its `xmlns` attribute must be `{SVG_NAMESPACE}`")),
    }
    for prefix in undeclared_prefixes(&elements) {
        if prefix != "xlink" {
            return Err(format!(
                "the namespace prefix `{}` is not declared",
                shown(prefix)
            ));
        }
        declarations.push_str(&format!(" xmlns:xlink=\"{XLINK_NAMESPACE}\""));
    }
    for size in ["width", "height"] {
        if matches!(root.attributes.get(size), Some(&("0" | "0px"))) {
            return Err(format!("its {size} is 0"));
        }
    }
    check_content(&elements)?;
    let (before, after) = document.split_at(root.name_end);
    Ok(format!("{before}{declarations}{after}"))
}

fn undeclared_prefixes<'a>(elements: &[Element<'a>]) -> BTreeSet<&'a str> {
    let mut declared = BTreeSet::from(["xml"]);
    let mut undeclared = BTreeSet::new();
    for element in elements {
        let keys = || element.attributes.keys().copied();
        declared.extend(keys().filter_map(|key| key.strip_prefix("xmlns:")));
        let names = keys().chain([element.name]);
        let prefixes = names.filter_map(|name| Some(name.split_once(':')?.0));
        undeclared
            .extend(prefixes.filter(|prefix| *prefix != "xmlns" && !declared.contains(prefix)));
    }
    undeclared
}

/// Rejects an image whose content is entirely in other files, or is defined but never used.
fn check_content(elements: &[Element<'_>]) -> Result<(), String> {
    let ids: BTreeSet<&str> = elements
        .iter()
        .filter_map(|element| element.attributes.get("id").copied())
        .collect();
    let mut cause = None;
    let mut definition_depth = None;
    for element in elements {
        definition_depth = definition_depth.filter(|depth| element.depth > *depth);
        if definition_depth.is_some() {
            continue;
        }
        let mut attributes = element.attributes.iter();
        let target = attributes.find(|(key, _)| **key == "href" || key.ends_with(":href"));
        let target = target.map_or("", |(_, value)| value.trim());
        match local_name(element) {
            name if SHAPES.contains(&name) => return Ok(()),
            "image" if target.starts_with("data:") => return Ok(()),
            "use" if target.strip_prefix('#').is_some_and(|id| ids.contains(id)) => return Ok(()),
            "image" | "use" => cause = Some("it only refers to content outside the file"),
            "defs" | "symbol" => {
                definition_depth = Some(element.depth);
                cause.get_or_insert("it defines shapes but draws none");
            }
            _ => {}
        }
    }
    cause.map_or(Ok(()), |cause| Err(cause.to_owned()))
}

fn local_name<'a>(element: &Element<'a>) -> &'a str {
    element.name.rsplit(':').next().unwrap_or(element.name)
}
