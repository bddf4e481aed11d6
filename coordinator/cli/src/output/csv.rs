//! CSV as RFC 4180 has it, for spreadsheets.

use serde_json::Value;

/// What a spreadsheet takes for the begin of a formula.
const FORMULA: [char; 6] = ['=', '+', '-', '@', '\t', '\r'];

/// Prints rows under their heads: of each, the fields of these names.
pub(crate) fn csv(head: &[&str], rows: &[Value]) {
    super::bytes(written(head, rows).as_bytes());
}

fn written(head: &[&str], rows: &[Value]) -> String {
    let mut text = line(head.iter().map(|name| (*name).to_owned()));
    for row in rows {
        text += &line(head.iter().map(|name| cell(&row[*name])));
    }
    text
}

fn line(cells: impl Iterator<Item = String>) -> String {
    cells.collect::<Vec<_>>().join(",") + "\r\n"
}

/// A text that would be run as a formula begins with an apostrophe, as spreadsheets have it
/// themselves.
fn cell(value: &Value) -> String {
    let text = match value {
        Value::Null => return String::new(),
        Value::String(text) if text.starts_with(FORMULA) => format!("'{text}"),
        Value::String(text) => text.clone(),
        other => return other.to_string(),
    };
    if text.contains([',', '"', '\r', '\n']) {
        return format!("\"{}\"", text.replace('"', "\"\""));
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_row_is_a_line_and_no_text_becomes_a_formula() {
        let rows = [
            json!({ "name": "shop, \"new\"", "percent": 99.95, "other": 1 }),
            json!({ "name": "=1+1", "percent": null }),
            json!({ "name": "two\nlines", "percent": -1 }),
        ];
        assert_eq!(
            written(&["name", "percent"], &rows),
            "name,percent\r\n\"shop, \"\"new\"\"\",99.95\r\n'=1+1,\r\n\"two\nlines\",-1\r\n"
        );
    }
}
