//! Text that can contain environment variables.

use std::fmt;

use super::Document;

/// Stands for a literal `$` directly before a variable, which a configuration file cannot express.
const DOLLAR_VARIABLE: &str = "${DOLLAR_SIGN}";

/// The longest default of a variable, in bytes. This also limits the nesting of defaults.
const DEFAULT_MAX: usize = 512;

/// A sequence of literal text and variables. Strings convert to it as literals.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Text(Vec<Part>);

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
enum Part {
    /// Never empty, and never next to another literal.
    Literal(String),
    Variable {
        name: String,
        default: Option<Text>,
    },
}

impl Text {
    /// Parses `$X`, `${X}` and `${X:-default}`, whose default can contain variables. `$$` is `$`,
    /// and any other `$` is literal.
    pub(crate) fn with_variables(text: &str) -> Self {
        let mut parsed = Self::default();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('$') {
            parsed.push_literal(before);
            rest = match leading_variable(after) {
                Some((variable, rest)) => {
                    parsed.0.push(variable);
                    rest
                }
                None => {
                    parsed.push_literal("$");
                    after.trim_prefix('$')
                }
            };
        }
        parsed.push_literal(rest);
        parsed
    }

    pub(crate) fn variable(name: &str) -> Self {
        let name = name.to_owned();
        Self(vec![Part::Variable {
            name,
            default: None,
        }])
    }

    pub(crate) fn then(mut self, more: impl Into<Self>) -> Self {
        for part in more.into().0 {
            match part {
                Part::Literal(text) => self.push_literal(&text),
                variable @ Part::Variable { .. } => self.0.push(variable),
            }
        }
        self
    }

    /// The text, unless it contains a variable.
    pub(crate) fn literal(&self) -> Option<&str> {
        match self.0.as_slice() {
            [] => Some(""),
            [Part::Literal(text)] => Some(text),
            _ => None,
        }
    }

    pub(crate) fn has_variables(&self) -> bool {
        self.literal().is_none()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Replaces each variable that has a default with that default.
    pub(crate) fn with_defaults(&self) -> Self {
        self.map(|part| match part {
            Part::Variable { default, .. } => default.as_ref().map(Self::with_defaults),
            Part::Literal(_) => None,
        })
    }

    /// Transforms the literal parts, for example to escape them.
    pub(crate) fn map_literals(&self, transform: impl Fn(&str) -> String) -> Self {
        self.map(|part| match part {
            Part::Literal(text) => Some(transform(text).into()),
            Part::Variable { .. } => None,
        })
    }

    /// The form that [`Self::with_variables`] parses, without defaults.
    pub(crate) fn encoded(&self) -> String {
        self.map_literals(|text| text.replace('$', "$$"))
            .to_string()
    }

    /// Replaces the parts for which `replacement` returns a text.
    fn map(&self, replacement: impl Fn(&Part) -> Option<Self>) -> Self {
        self.0.iter().fold(Self::default(), |mapped, part| {
            mapped.then(replacement(part).unwrap_or_else(|| Self(vec![part.clone()])))
        })
    }

    fn push_literal(&mut self, text: &str) {
        match self.0.last_mut() {
            _ if text.is_empty() => {}
            Some(Part::Literal(last)) => last.push_str(text),
            Some(Part::Variable { .. }) | None => self.0.push(Part::Literal(text.to_owned())),
        }
    }
}

/// Parses the variable that follows a `$`, and returns the text after it.
fn leading_variable(text: &str) -> Option<(Part, &str)> {
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let (name, default, rest) = match text.strip_prefix('{') {
        Some(braced) => {
            let (name, rest) = braced.split_at(braced.find(|c| !is_name(c))?);
            // Flux and shells accept `:-`, `:=`, `-` and `=`.
            let operator = rest.trim_prefix(':');
            match operator.strip_prefix(['-', '=']) {
                Some(rest) => {
                    let (default, rest) = split_at_closing_brace(rest)?;
                    (name, Some(Text::with_variables(default)), rest)
                }
                None => (name, None, rest.strip_prefix('}')?),
            }
        }
        None => {
            let (name, rest) = text.split_at(text.find(|c| !is_name(c)).unwrap_or(text.len()));
            (name, None, rest)
        }
    };
    let is_valid = name.starts_with(|c: char| !c.is_ascii_digit());
    let name = name.to_owned();
    is_valid.then_some((Part::Variable { name, default }, rest))
}

/// Splits around the first `}` that does not close a `{`.
fn split_at_closing_brace(text: &str) -> Option<(&str, &str)> {
    let mut depth = 0_usize;
    for (at, byte) in text.bytes().enumerate().take(DEFAULT_MAX) {
        match byte {
            b'{' => depth += 1,
            b'}' if depth == 0 => return Some((&text[..at], &text[at + 1..])),
            b'}' => depth -= 1,
            _ => {}
        }
    }
    None
}

/// The variables in a string of a [`Document`].
pub(super) fn variables(text: &str) -> impl Iterator<Item = &str> {
    let starts = text.match_indices('$').map(|(at, _)| at);
    starts
        .filter(|at| text[at + 1..].starts_with('{') && !text[..*at].ends_with('$'))
        .filter_map(|at| text[at + 2..].split('}').next())
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|part| match part {
            Part::Literal(text) => f.write_str(text),
            Part::Variable { name, .. } => write!(f, "${{{name}}}"),
        })
    }
}

impl From<&str> for Text {
    fn from(text: &str) -> Self {
        let mut literal = Self::default();
        literal.push_literal(text);
        literal
    }
}

impl From<&String> for Text {
    fn from(text: &String) -> Self {
        text.as_str().into()
    }
}

impl From<String> for Text {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl From<&Self> for Text {
    fn from(text: &Self) -> Self {
        text.clone()
    }
}

impl From<&Text> for Document {
    fn from(text: &Text) -> Self {
        let mut written = String::new();
        for part in &text.0 {
            match part {
                Part::Literal(text) => written.push_str(&text.replace("${", "$${")),
                Part::Variable { name, .. } => {
                    let kept = written.trim_end_matches('$').len();
                    let dollars = DOLLAR_VARIABLE.repeat(written.len() - kept);
                    written.truncate(kept);
                    written.extend([dollars.as_str(), "${", name, "}"]);
                }
            }
        }
        Self::Text(written)
    }
}

impl From<Text> for Document {
    fn from(text: Text) -> Self {
        (&text).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_stay_variables_and_everything_else_stays_literal() {
        for (input, written) in [
            ("$A/${B}x/${C:-1}", "${A}/${B}x/${C}"),
            ("$$A costs $5 or $", "$A costs $5 or $"),
            ("$${A} ${} ${a b} ${open", "$${A} $${} $${a b} $${open"),
            ("${A:-${B:-${C}}}.x/${D:={}}", "${A}.x/${D}"),
            ("$$$A", "${DOLLAR_SIGN}${A}"),
        ] {
            let document = Document::from(Text::with_variables(input));
            assert_eq!(document, Document::Text(written.to_owned()), "{input}");
        }
    }

    #[test]
    fn defaults_can_be_nested() {
        let text = Text::with_variables("${A:-${B}-${C:=1}}.x");
        assert_eq!(text.with_defaults(), Text::variable("B").then("-1.x"));
    }

    #[test]
    fn escaped_variables_are_not_listed() {
        assert_eq!(variables("$${A} ${B}${C}").collect::<Vec<_>>(), ["B", "C"]);
    }
}
