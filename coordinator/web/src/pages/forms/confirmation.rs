//! The confirmation of a save that publishes or revokes something.
//!
//! Its checkbox submits the sentence that the user has read, so other consequences need a new confirmation.
//! The checkbox is not required, because the user may prefer to correct the input.

use askama::Template;
use askama::filters::HtmlSafe;

/// The name of the checkbox.
pub(crate) const CONFIRMED: &str = "confirmed";

#[derive(Template)]
#[template(path = "pages/forms/confirmation.html")]
pub(crate) struct Confirmation {
    sentence: String,
    label: &'static str,
}

/// Its template escapes user input.
impl HtmlSafe for Confirmation {}

impl Confirmation {
    /// `None` if the user has `confirmed` this sentence.
    pub(crate) fn pending(sentence: &str, label: &'static str, confirmed: &str) -> Option<Self> {
        (sentence != confirmed).then(|| Self {
            sentence: sentence.to_owned(),
            label,
        })
    }
}
