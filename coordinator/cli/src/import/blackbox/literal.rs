//! Extracts plain text from a regular expression, for options that accept only text.

/// Text that every match of a regular expression contains.
#[derive(Debug, Eq, PartialEq)]
pub(super) struct Literal {
    pub(super) text: String,
    pub(super) extent: Extent,
}

/// How much of the expression the text represents.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Extent {
    /// The expression matches exactly the input that contains the text.
    Anywhere,
    /// It matches exactly the input that starts with the text.
    Prefix,
    /// It matches only the text itself.
    Whole,
    /// It requires more than the text, which can be empty.
    Partial,
}

impl Literal {
    pub(super) fn of(regex: &str) -> Self {
        let (starts, rest) = match regex.strip_prefix('^') {
            Some(rest) => (!rest.starts_with(".*"), rest),
            None => (false, regex),
        };
        let rest = rest.trim_prefix(".*");
        let (ends, rest) = match without_suffix(rest, "$") {
            Some(rest) => (without_suffix(rest, ".*").is_none(), rest),
            None => (false, rest),
        };
        let runs = runs(without_suffix(rest, ".*").unwrap_or(rest)).unwrap_or_default();
        let extent = match (runs.len(), starts, ends) {
            (1, false, false) => Extent::Anywhere,
            (1, true, false) => Extent::Prefix,
            (1, true, true) => Extent::Whole,
            _ => Extent::Partial,
        };
        let text = runs.into_iter().rev().max_by_key(String::len);
        Self {
            text: text.unwrap_or_default(),
            extent,
        }
    }

    pub(super) fn matches_everything(&self) -> bool {
        self.text.is_empty() && matches!(self.extent, Extent::Anywhere | Extent::Prefix)
    }
}

/// Removes an operator from the end, unless it is escaped.
fn without_suffix<'a>(regex: &'a str, operator: &str) -> Option<&'a str> {
    regex
        .strip_suffix(operator)
        .filter(|rest| !rest.ends_with('\\'))
}

/// Splits an expression at everything that is not a required literal. Returns `None` if flags,
/// alternatives or uncommon escapes make the literals uncertain.
fn runs(regex: &str) -> Option<Vec<String>> {
    if regex.replace("(?:", "").contains("(?") || regex.contains("[:") {
        return None;
    }
    let mut runs = Vec::new();
    let mut run = String::new();
    let mut depth = 0_usize;
    let mut chars = regex.chars();
    while let Some(next) = chars.next() {
        let literal = match next {
            '\\' => match chars.next()? {
                't' => Some('\t'),
                'x' => {
                    let digits: String = chars.by_ref().take(2).collect();
                    Some(char::from(u8::from_str_radix(&digits, 16).ok()?))
                }
                'd' | 'D' | 's' | 'S' | 'w' | 'W' | 'b' | 'B' | 'r' | 'n' => None,
                escaped if escaped.is_ascii_alphanumeric() => return None,
                escaped => Some(escaped),
            },
            '[' => {
                // The first member can be `]`.
                let mut previous = chars.find(|member| *member != '^')?;
                loop {
                    match (previous, chars.next()?) {
                        ('\\', _) => previous = ' ',
                        (_, ']') => break None,
                        (_, member) => previous = member,
                    }
                }
            }
            '(' => {
                depth += 1;
                None
            }
            ')' => {
                depth = depth.checked_sub(1)?;
                None
            }
            '|' if depth == 0 => return None,
            '{' if !chars.as_str().starts_with(|c: char| c.is_ascii_digit()) => Some('{'),
            '*' | '?' | '{' => {
                if next == '{' {
                    chars.find(|c| *c == '}')?;
                }
                run.pop();
                None
            }
            '.' | '+' | '^' | '$' | '|' => None,
            literal => Some(literal),
        };
        match literal.filter(|_| depth == 0) {
            Some(literal) => run.push(literal),
            None => runs.push(std::mem::take(&mut run)),
        }
    }
    runs.push(run);
    Some(runs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_required_text_is_extracted() {
        for (regex, text, extent) in [
            ("PONG", "PONG", Extent::Anywhere),
            (r"^.*\+PONG.*$", "+PONG", Extent::Anywhere),
            ("^220 ", "220 ", Extent::Prefix),
            (r"^1\.0\$$", "1.0$", Extent::Whole),
            (r#"{"ok""#, r#"{"ok""#, Extent::Anywhere),
            ("done$", "done", Extent::Partial),
            (r"^220 ([^ )]+) ESMTP (.+)$", " ESMTP ", Extent::Partial),
            ("colou?r", "colo", Extent::Partial),
            ("ab{0,2}(longer)?", "a", Extent::Partial),
            (r"[\]abcdef]xy", "xy", Extent::Partial),
            ("yes|no", "", Extent::Partial),
            ("(?i)pong", "", Extent::Partial),
            (".*", "", Extent::Anywhere),
        ] {
            let text = text.to_owned();
            assert_eq!(Literal::of(regex), Literal { text, extent }, "{regex}");
        }
    }
}
