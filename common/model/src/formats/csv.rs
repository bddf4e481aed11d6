//! Writes CSV (RFC 4180) that is safe to open in a spreadsheet.

use serde_json::Value;

/// The characters that start a formula in a spreadsheet.
const FORMULA: [char; 6] = ['=', '+', '-', '@', '\t', '\r'];

/// A header line with the names in `head`, and a line with those fields of each row.
#[must_use]
pub fn write(head: &[&str], rows: &[Value]) -> String {
    let mut text = line(head.iter().map(|name| (*name).to_owned()));
    for row in rows {
        text += &line(head.iter().map(|name| cell(&row[*name])));
    }
    text
}

fn line(cells: impl Iterator<Item = String>) -> String {
    cells.collect::<Vec<_>>().join(",") + "\r\n"
}

/// Prefixes an apostrophe to text that a spreadsheet would evaluate as a formula.
fn cell(value: &Value) -> String {
    let text = match value {
        Value::Null => return String::new(),
        Value::String(text) if text.starts_with(FORMULA) => format!("'{text}"),
        Value::String(text) => text.clone(),
        Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => {
            return value.to_string();
        }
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
            write(&["name", "percent"], &rows),
            "name,percent\r\n\"shop, \"\"new\"\"\",99.95\r\n'=1+1,\r\n\"two\nlines\",-1\r\n"
        );
    }
}
