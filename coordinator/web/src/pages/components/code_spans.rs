//! Displays a message from the API layer, in which commands are enclosed in backticks.

use askama::Template;
use vigilmon_proto::keys::without_flags;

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

/// [`CodeSpans::message`] for templates.
pub(crate) fn message(text: &str) -> CodeSpans {
    CodeSpans::message(text)
}

/// Turns a phrase into a sentence. A first word with digits or punctuation, such as `db-1` or an
/// email address, keeps its case.
pub(crate) fn as_sentence(phrase: &str) -> String {
    let first_word = phrase.split([' ', ',', ':']).next().unwrap_or_default();
    let is_word = first_word.chars().all(|it| it.is_ascii_lowercase());
    let mut text = phrase.trim_end_matches('.').to_owned();
    if is_word && let Some(initial) = text.get_mut(..1) {
        initial.make_ascii_uppercase();
    }
    if !text.ends_with('?') {
        text.push('.');
    }
    text
}

impl CodeSpans {
    /// A message that was written for the CLI. Flags become key names, except in code spans, where
    /// that would corrupt a command.
    pub(crate) fn message(text: &str) -> Self {
        let original = Self::new(text);
        let parts = original
            .parts()
            .into_iter()
            .map(|(is_code, part)| match is_code {
                true => part.to_owned(),
                false => without_flags(part),
            });
        Self(Vec::from_iter(parts).join("`"))
    }

    /// A [message](Self::message) as a sentence.
    pub(crate) fn sentence(phrase: &str) -> Self {
        Self::message(&as_sentence(phrase))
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

    #[test]
    fn a_sentence_keeps_commands_and_names_intact() {
        for (phrase, html) in [
            ("set --access-token", "Set access_token."),
            (
                "run `edit --access-token`.",
                "Run <code>edit --access-token</code>.",
            ),
            ("a--timeout is paused", "a--timeout is paused."),
            ("did you mean it?", "Did you mean it?"),
        ] {
            assert_eq!(CodeSpans::sentence(phrase).to_string(), html);
        }
    }
}
