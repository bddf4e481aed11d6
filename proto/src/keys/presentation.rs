//! The optional columns of a key table: how a key is displayed in forms, help and summaries.

use super::Key;

/// Refines a key's value type.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Syntax {
    /// The value type applies unchanged.
    Plain,
    /// A URL whose query values are secrets.
    WebUrl,
    /// A connection URL. It may contain a password, which is stored in the key `password`. Its flag
    /// accepts `@FILE` and `env:NAME`.
    ServerUrl,
    /// A request body, which is a secret if it contains a credential.
    RequestBody,
    /// Data that a check sends. It is masked only for viewers. `keep` is literal text.
    Payload,
    /// A secret in which surrounding spaces and quotes are significant.
    Password,
}

/// How `monitor show` and the monitor page list a key that is set.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Summary {
    /// Among the settings, with its value unless that is a secret.
    Setting,
    /// Among the settings, without its value, which may contain a secret.
    Sensitive,
    /// Among the assertions, with each value quoted after this phrase.
    Assertion(&'static str),
    /// Among the assertions, with each value unquoted after this phrase.
    Expression(&'static str),
    /// Not at all, because another line covers it.
    Omitted,
}

/// How a key is displayed.
#[derive(Clone, Copy, Debug)]
pub struct Presentation {
    /// The form label. If it is empty, it is derived from the key's name.
    pub label: &'static str,
    /// The text below the form field. `None` uses the key's help.
    pub hint: Option<&'static str>,
    /// The placeholder of the form field.
    pub example: &'static str,
    /// The title of the collapsed form section. If it is empty, the field is always visible.
    pub section: &'static str,
    /// Whether the form field needs only half of the width.
    pub short: bool,
    /// The flag's heading in help. `None` lists the types that have the flag.
    pub heading: Option<&'static str>,
    /// How summaries list it.
    pub summary: Summary,
    /// The name in the CLI's JSON output, if that differs from the default.
    pub json_name: Option<&'static str>,
    /// Whether the dashboard's forms have a field for it.
    pub in_forms: bool,
}

impl Presentation {
    pub(super) const DEFAULT: Self = Self {
        label: "",
        hint: None,
        example: "",
        section: "",
        short: false,
        heading: None,
        summary: Summary::Setting,
        json_name: None,
        in_forms: true,
    };
}

impl<M: 'static> Key<M> {
    /// Replaces the help of the key, but not that of its flag.
    pub(super) const fn help(mut self, help: &'static str) -> Self {
        self.help = help;
        self
    }

    pub(super) const fn web_url(mut self) -> Self {
        self.syntax = Syntax::WebUrl;
        self
    }

    pub(super) const fn request_body(mut self) -> Self {
        self.syntax = Syntax::RequestBody;
        self
    }

    pub(super) const fn payload(mut self) -> Self {
        self.syntax = Syntax::Payload;
        self
    }

    /// Marks the key as a [`Syntax::ServerUrl`].
    #[must_use]
    pub const fn server_url(mut self) -> Self {
        self.syntax = Syntax::ServerUrl;
        self
    }

    pub(super) const fn label(mut self, label: &'static str) -> Self {
        self.presentation.label = label;
        self
    }

    pub(super) const fn hint(mut self, hint: &'static str) -> Self {
        self.presentation.hint = Some(hint);
        self
    }

    pub(super) const fn example(mut self, example: &'static str) -> Self {
        self.presentation.example = example;
        self
    }

    pub(super) const fn section(mut self, title: &'static str) -> Self {
        self.presentation.section = title;
        self
    }

    pub(super) const fn not_in_forms(mut self) -> Self {
        self.presentation.in_forms = false;
        self
    }

    pub(super) const fn short(mut self) -> Self {
        self.presentation.short = true;
        self
    }

    pub(super) const fn heading(mut self, heading: &'static str) -> Self {
        self.presentation.heading = Some(heading);
        self
    }

    pub(super) const fn summary(mut self, summary: Summary) -> Self {
        self.presentation.summary = summary;
        self
    }

    pub(super) const fn assertion(self, phrase: &'static str) -> Self {
        self.summary(Summary::Assertion(phrase))
    }

    pub(super) const fn sensitive(self) -> Self {
        self.summary(Summary::Sensitive)
    }

    pub(super) const fn json_name(mut self, name: &'static str) -> Self {
        self.presentation.json_name = Some(name);
        self
    }
}
