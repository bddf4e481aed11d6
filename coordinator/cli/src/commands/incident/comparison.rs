//! The comparison of what the regions saw, as text and as JSON.

use serde_json::{Value, json};
use vigilmon_proto::v1;

use crate::format;

/// One line per value rather than one column per group, so that any number of regions and IPv6
/// addresses fit in 80 columns.
pub(super) fn lines(comparison: &v1::RegionComparison) -> Vec<String> {
    let time = format::zoned_text(comparison.record_time.as_ref());
    let mut lines = vec![format!(
        "Region comparison at {time} (* marks a difference)"
    )];
    lines.extend(format::wrapped("  ", &comparison.conclusion));
    if comparison.superseded {
        lines.push("  All regions later failed in the same way.".to_owned());
    }
    lines.push(String::new());
    let mut field = |label: &str, differs: bool, text: &str| {
        let mark = if differs { '*' } else { ' ' };
        lines.extend(format::wrapped(&format!("  {label:16} {mark} "), text));
    };
    for group in &comparison.groups {
        let label = if group.failing { "Failing" } else { "Healthy" };
        field(label, false, &group.regions.join(", "));
    }
    if !comparison.omitted_regions.is_empty() {
        field(
            "Not compared",
            false,
            &comparison.omitted_regions.join(", "),
        );
    }
    for row in &comparison.rows {
        let values: Vec<(bool, &v1::ComparisonValue)> = row
            .cells
            .iter()
            .flat_map(|cell| cell.values.iter().map(|value| (cell.differs, value)))
            .collect();
        match &values[..] {
            [(_, first), rest @ ..] if rest.iter().all(|(_, it)| it.text == first.text) => {
                field(&row.label, false, &format!("{} (all)", first.text));
            }
            _ => {
                for (index, (differs, value)) in values.iter().enumerate() {
                    let label = if index == 0 { row.label.as_str() } else { "" };
                    let text = format!("{} ({})", value.text, value.regions.join(", "));
                    field(label, *differs && value.observed, &text);
                }
            }
        }
    }
    lines
}

pub(super) fn to_json(comparison: &v1::RegionComparison) -> Value {
    let group = |it: &v1::ComparisonGroup| json!({"failing": it.failing, "regions": it.regions});
    let value = |it: &v1::ComparisonValue| json!({"text": it.text, "observed": it.observed, "regions": it.regions});
    let cell = |it: &v1::ComparisonCell| json!({"differs": it.differs, "values": it.values.iter().map(value).collect::<Value>()});
    let row = |it: &v1::ComparisonRow| {
        json!({
            "fact": it.fact,
            "label": it.label,
            "cells": it.cells.iter().map(cell).collect::<Value>(),
        })
    };
    json!({
        "recorded_at": format::time_json(comparison.record_time.as_ref()),
        "superseded": comparison.superseded,
        "conclusion": comparison.conclusion,
        "groups": comparison.groups.iter().map(group).collect::<Value>(),
        "rows": comparison.rows.iter().map(row).collect::<Value>(),
        "omitted_regions": comparison.omitted_regions,
    })
}
