//! Reads the form of a page as a browser would submit it.

use super::Page;

/// The fields that a browser submits for the page's unmodified form.
#[track_caller]
#[must_use]
pub fn fields(page: &str) -> Vec<(String, String)> {
    let (_, form) = page
        .split_once("<form id=\"form\"")
        .or_else(|| page.split_once("<form id=\"edit\""))
        .expect("the page has the form");
    let (mut rest, _) = form
        .split_once("</form>")
        .expect("the form has a closing tag");
    let mut fields = Vec::new();
    while let Some((_, tag)) = rest.split_once('<') {
        let (head, after) = tag.split_once('>').expect("the tag is closed");
        rest = after;
        let Some(name) = attribute(head, "name") else {
            continue;
        };
        let value = match head.split(' ').next() {
            Some("input") => {
                let is_box = head.contains("type=\"checkbox\"") || head.contains("type=\"radio\"");
                let value = attribute(head, "value").unwrap_or_default();
                // Browsers remove line breaks from the value of an input.
                let value = value.replace(['\r', '\n'], "");
                (!is_box || head.contains(" checked")).then_some(value)
            }
            Some("textarea") => {
                let (text, after) = after
                    .split_once("</textarea>")
                    .expect("the textarea has a closing tag");
                rest = after;
                // Browsers ignore a newline directly after the opening tag.
                let text = text.trim_prefix('\n');
                Some(unescape(text).replace("\r\n", "\n").replace('\n', "\r\n"))
            }
            Some("select") => {
                let (options, after) = after
                    .split_once("</select>")
                    .expect("the select has a closing tag");
                rest = after;
                let mut options = options.split("<option").skip(1);
                let chosen = options.clone().find(|option| option.contains(" selected"));
                chosen.or_else(|| options.next()).and_then(|option| {
                    let text = option.split(['>', '<']).nth(1);
                    attribute(option, "value").or(text.map(unescape))
                })
            }
            _ => None,
        };
        fields.extend(value.map(|value| (name, value)));
    }
    fields
}

/// The value of a form field.
#[track_caller]
#[must_use]
pub fn value(page: &Page, field: &str) -> String {
    let found = fields(&page.body)
        .into_iter()
        .find(|(name, _)| name == field);
    found
        .unwrap_or_else(|| panic!("no field {field}: {}", page.body))
        .1
}

fn attribute(tag: &str, name: &str) -> Option<String> {
    let (_, value) = tag.split_once(&format!(" {name}=\""))?;
    Some(unescape(value.split('"').next()?))
}

/// Decodes HTML character references.
fn unescape(text: &str) -> String {
    let escapes = [
        ("&#34;", "\""),
        ("&#39;", "'"),
        ("&#60;", "<"),
        ("&#62;", ">"),
        ("&#38;", "&"),
    ];
    escapes
        .iter()
        .fold(text.to_owned(), |text, (from, to)| text.replace(from, to))
}
