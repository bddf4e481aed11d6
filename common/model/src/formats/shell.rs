//! Quotes arguments in the commands that hints suggest.

/// `text` as one argument of a POSIX shell, in single quotes if necessary.
#[must_use]
pub fn shell_word(text: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "-_.,:/=@%".contains(c);
    if text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_words_with_special_characters_are_quoted() {
        assert_eq!(shell_word("db-1.büro"), "db-1.büro");
        assert_eq!(shell_word("nightly job"), "'nightly job'");
        assert_eq!(shell_word("$it's"), r"'$it'\''s'");
    }
}
