//! Parser for JSON response bodies.
//!
//! Unlike `serde_json`, it accepts everything that Python's `json` module emits: `NaN`, `Infinity`,
//! numbers of any size and unpaired surrogates. A number that [`Value`] cannot represent is kept as
//! a string, which assertions still compare numerically.

use serde_json::{Map, Number, Value};

/// Limits recursion in the parser and in everything that walks the document.
const DEPTH_MAX: usize = 128;

/// The first syntax error in a document. It quotes nothing, so it cannot contain a secret.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("{problem} at line {line}, column {column}")]
pub(in crate::assertion) struct SyntaxError {
    problem: &'static str,
    line: usize,
    /// In characters, starting at 1.
    column: usize,
}

pub(in crate::assertion) fn parse(text: &str) -> Result<Value, SyntaxError> {
    let mut parser = Parser { rest: text };
    parser.document().map_err(|problem| {
        let parsed = &text[..text.len() - parser.rest.len()];
        let last_line = parsed.rsplit('\n').next().unwrap_or_default();
        SyntaxError {
            problem: if parser.rest.is_empty() {
                "unexpected end"
            } else {
                problem
            },
            line: parsed.matches('\n').count() + 1,
            column: last_line.chars().count() + 1,
        }
    })
}

/// After an error, `rest` starts at the offending character.
struct Parser<'a> {
    rest: &'a str,
}

type Parsed<T> = Result<T, &'static str>;

impl Parser<'_> {
    fn document(&mut self) -> Parsed<Value> {
        let value = self.value(0)?;
        self.skip_whitespace();
        match self.rest {
            "" => Ok(value),
            _ => Err("unexpected text after the document"),
        }
    }

    fn value(&mut self, depth: usize) -> Parsed<Value> {
        self.skip_whitespace();
        match self.rest.bytes().next() {
            Some(b'[' | b'{') if depth == DEPTH_MAX => Err("too many levels of nesting"),
            Some(b'[') => self.array(depth + 1),
            Some(b'{') => self.object(depth + 1),
            Some(b'"') => self.string().map(Value::String),
            _ => self.scalar(),
        }
    }

    fn array(&mut self, depth: usize) -> Parsed<Value> {
        self.eat('[');
        let mut elements = Vec::new();
        while !self.eat(']') {
            if !elements.is_empty() && !self.eat(',') {
                return Err("expected `,` or `]`");
            }
            elements.push(self.value(depth)?);
        }
        Ok(Value::Array(elements))
    }

    fn object(&mut self, depth: usize) -> Parsed<Value> {
        self.eat('{');
        let mut entries = Map::new();
        while !self.eat('}') {
            if !entries.is_empty() && !self.eat(',') {
                return Err("expected `,` or `}`");
            }
            let key = self.string()?;
            if !self.eat(':') {
                return Err("expected `:`");
            }
            entries.insert(key, self.value(depth)?);
        }
        Ok(Value::Object(entries))
    }

    fn string(&mut self) -> Parsed<String> {
        if !self.eat('"') {
            return Err("expected a key in double quotes");
        }
        let mut text = String::new();
        loop {
            let is_special = |byte: u8| byte == b'"' || byte == b'\\' || byte < b' ';
            let end = self.rest.bytes().position(is_special);
            let (plain, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
            text.push_str(plain);
            self.rest = rest;
            if let Some(rest) = rest.strip_prefix('"') {
                self.rest = rest;
                return Ok(text);
            }
            if !rest.starts_with('\\') {
                return Err("unescaped control character");
            }
            self.escape(&mut text)?;
        }
    }

    fn escape(&mut self, text: &mut String) -> Parsed<()> {
        let units: Vec<u16> = std::iter::from_fn(|| self.code_unit()).collect();
        if !units.is_empty() {
            text.push_str(&String::from_utf16_lossy(&units));
            return Ok(());
        }
        text.push(match self.rest.as_bytes().get(1) {
            Some(&byte @ (b'"' | b'\\' | b'/')) => char::from(byte),
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(b'n') => '\n',
            Some(b'r') => '\r',
            Some(b't') => '\t',
            _ => return Err("invalid escape sequence"),
        });
        self.rest = &self.rest[2..];
        Ok(())
    }

    fn code_unit(&mut self) -> Option<u16> {
        let (digits, rest) = self.rest.strip_prefix("\\u")?.split_at_checked(4)?;
        let unit = u16::from_str_radix(digits, 16)
            .ok()
            .filter(|_| !digits.starts_with('+'))?;
        self.rest = rest;
        Some(unit)
    }

    fn scalar(&mut self) -> Parsed<Value> {
        let is_end = |byte: u8| !byte.is_ascii_alphanumeric() && !b"+-.".contains(&byte);
        let end = self.rest.bytes().position(is_end);
        let (token, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        let value = match token {
            "null" => Value::Null,
            "true" => Value::Bool(true),
            "false" => Value::Bool(false),
            "NaN" | "Infinity" | "-Infinity" => token.into(),
            _ => number(token).ok_or("expected a value")?,
        };
        self.rest = rest;
        Ok(value)
    }

    fn eat(&mut self, token: char) -> bool {
        self.skip_whitespace();
        let rest = self.rest.strip_prefix(token);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn skip_whitespace(&mut self) {
        self.rest = self.rest.trim_start_matches([' ', '\t', '\n', '\r']);
    }
}

fn number(token: &str) -> Option<Value> {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    let unsigned = token.trim_prefix('-');
    let mantissa = unsigned.split(['e', 'E']).next()?;
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, "0"));
    if !is_digits(whole) || !is_digits(fraction) || (whole.starts_with('0') && whole != "0") {
        return None;
    }
    let number = if whole == unsigned {
        let signed = || token.parse::<i64>().ok().map(Number::from);
        token.parse::<u64>().ok().map(Number::from).or_else(signed)
    } else {
        Number::from_f64(token.parse().ok()?)
    };
    Some(number.map_or_else(|| token.into(), Value::Number))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[test]
    fn the_output_of_pythons_json_module_is_accepted() {
        let text =
            r#"[NaN, Infinity, -Infinity, 1e999, 18446744073709551616, "a\ud800\ud83d\ude00\n"]"#;
        let expected = json!([
            "NaN",
            "Infinity",
            "-Infinity",
            "1e999",
            "18446744073709551616",
            "a\u{fffd}😀\n"
        ]);
        assert_eq!(parse(text), Ok(expected));
    }

    #[test]
    fn a_syntax_error_has_a_line_and_a_column() {
        for (text, error) in [
            ("<html>", "expected a value at line 1, column 1"),
            (
                "{\"ä\": NaN,\n \"ö\": nope}",
                "expected a value at line 2, column 7",
            ),
            (
                "{'a': 1}",
                "expected a key in double quotes at line 1, column 2",
            ),
            ("[1,]", "expected a value at line 1, column 4"),
            ("[1 2]", "expected `,` or `]` at line 1, column 4"),
            ("{\"a\": \"b", "unexpected end at line 1, column 9"),
            (
                "{}\n{}",
                "unexpected text after the document at line 2, column 1",
            ),
            (r#""\x""#, "invalid escape sequence at line 1, column 2"),
            (
                &"[".repeat(100_000),
                "too many levels of nesting at line 1, column 129",
            ),
        ] {
            assert_eq!(parse(text).unwrap_err().to_string(), error);
        }
    }

    /// Large numbers are deliberately kept as strings, so numbers are not compared.
    fn is_equivalent(ours: &Value, theirs: &Value) -> bool {
        match (ours, theirs) {
            (Value::Number(_) | Value::String(_), Value::Number(_)) => true,
            (Value::Array(ours), Value::Array(theirs)) => {
                ours.len() == theirs.len()
                    && ours.iter().zip(theirs).all(|(a, b)| is_equivalent(a, b))
            }
            (Value::Object(ours), Value::Object(theirs)) => {
                ours.keys().eq(theirs.keys())
                    && ours.iter().all(|(key, it)| is_equivalent(it, &theirs[key]))
            }
            _ => ours == theirs,
        }
    }

    fn assert_agrees_with_serde_json(text: &str) {
        let ours = parse(text);
        if let Ok(theirs) = serde_json::from_str(text) {
            assert!(is_equivalent(&ours.unwrap(), &theirs));
        }
    }

    #[cfg(fuzz_target = "json")]
    libfuzzer_sys::fuzz_target!(|input: &str| assert_agrees_with_serde_json(input));

    proptest! {
        #[test]
        fn standard_documents_are_parsed_exactly(key in "(?s).{0,20}", int: i64, float: f64) {
            let document = json!({&key: [key, int, float, null, true, {}, []]});
            prop_assert_eq!(parse(&format!("{document:#}")), Ok(document));
        }

        #[test]
        fn validity_agrees_with_serde_json(text in r#"([\[\]{},:" \\ä.+-]|0|1|e1 |null|"a"){0,8}"#) {
            assert_agrees_with_serde_json(&text);
            prop_assert_eq!(parse(&text).is_ok(), serde_json::from_str::<Value>(&text).is_ok());
        }
    }
}
