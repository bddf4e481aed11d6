//! Displays a message from the API layer, in which commands are enclosed in backticks.

use askama::Template;

/// Renders as escaped HTML with a `code` element for each pair of backticks.
#[derive(Template)]
#[template(
    ext = "html",
    source = "{% for (is_code, part) in self.parts() %}{% if is_code %}<code>{{ part }}</code>\
              {% else %}{{ part }}{% endif %}{% endfor %}"
)]
pub(crate) struct CodeSpans(String);

impl askama::filters::HtmlSafe for CodeSpans {}

/// For templates, which call it by its full path.
pub(crate) fn code(text: &str) -> CodeSpans {
    CodeSpans::new(text)
}

impl CodeSpans {
    /// Also turns a lowercase phrase into a sentence.
    pub(crate) fn sentence(phrase: &str) -> Self {
        let mut chars = phrase.chars();
        let first = chars.next().map(|first| first.to_uppercase().to_string());
        Self(format!("{}{}.", first.unwrap_or_default(), chars.as_str()))
    }

    pub(crate) fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    fn parts(&self) -> Vec<(bool, &str)> {
        let parts = self.0.split('`').enumerate();
        parts.map(|(index, part)| (index % 2 == 1, part)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_escaped_inside_and_outside_of_code() {
        let html = CodeSpans::sentence("run `a <b>` or <i>").to_string();
        assert_eq!(html, "Run <code>a &#60;b&#62;</code> or &#60;i&#62;.");
    }
}
