//! Validates text that one user writes for others to read.

use vigilmon_model::name::composed;

/// Normalizes line endings, and rejects text that is empty, unprintable or over `max` characters.
pub(crate) fn public_text(input: &str, max: usize) -> Result<String, String> {
    let text = input.replace("\r\n", "\n").replace('\r', "\n");
    let text = composed(text.trim()).into_owned();
    let count = text.chars().count();
    let control = text
        .chars()
        .find(|c| c.is_control() && !matches!(c, '\n' | '\t'));
    match (count, control) {
        (0, _) => Err("is empty".to_owned()),
        _ if count > max => Err(format!(
            "is too long ({count} characters; the limit is {max})"
        )),
        (_, Some(control)) => Err(format!(
            "contains the control character U+{:04X}, which cannot be displayed",
            u32::from(control)
        )),
        _ => Ok(text),
    }
}
