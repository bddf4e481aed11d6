//! Formats text from a target or an agent, which must not control the terminal.

use super::{fit, width};

/// Indents and wraps `text`. Line breaks remain, and other control characters are escaped.
pub(crate) fn block(text: &str) -> Vec<String> {
    block_within("  ", text, width())
}

/// Like [`block`], with a margin that sets a response apart from the command's own output.
pub(crate) fn quotation(text: &str) -> Vec<String> {
    block_within("  | ", text, width())
}

fn block_within(margin: &str, text: &str, width: usize) -> Vec<String> {
    let lines = text.lines().filter(|it| !it.trim().is_empty());
    let wrapped = lines.flat_map(|it| fit::wrapped(&escaped(it), width.max(20) - margin.len()));
    wrapped.map(|it| format!("{margin}{it}")).collect()
}

/// Escapes control characters other than line breaks, and those that reorder text.
pub(crate) fn escaped(text: &str) -> String {
    let escape = |it: char| match it {
        '\n' => it.to_string(),
        '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => it.escape_default().to_string(),
        _ if it.is_control() => it.escape_default().to_string(),
        _ => it.to_string(),
    };
    text.chars().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_keeps_its_lines_and_cannot_control_the_terminal() {
        let text = format!("\u{1b}[2Ja\rb\r\n\n  \u{9b}é\u{202e}\n{}", "x".repeat(20));
        let expected = [
            r"  \u{1b}[2Ja\rb",
            r"    \u{9b}é\u{202e}",
            "  xxxxxxxxxxxxxxxxxx",
            "  xx",
        ];
        assert_eq!(block_within("  ", &text, 20), expected);
    }
}
