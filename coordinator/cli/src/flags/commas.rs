//! `\,` as a literal comma in a comma-separated flag, which status page entries need.

/// Joins the pieces of one value that clap split at an escaped comma.
pub(super) fn rejoin(pieces: impl Iterator<Item = String>) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    for piece in pieces {
        match names.last_mut().filter(|last| last.ends_with('\\')) {
            Some(last) => {
                last.pop();
                last.extend([",", &piece]);
            }
            None => names.push(piece),
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_backslash_before_a_comma_is_an_escape() {
        let names = |value: &str| rejoin(value.split(',').map(str::to_owned));
        assert_eq!(names(r"a=x\, y\,,b"), ["a=x, y,", "b"]);
        assert_eq!(names(r"a=x\y,b=z\"), [r"a=x\y", r"b=z\"]);
        assert_eq!(names(r"a=x\\,y"), [r"a=x\,y"]);
    }
}
