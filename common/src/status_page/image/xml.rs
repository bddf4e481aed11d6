//! Lists the elements of an XML document, and reports the syntax errors that make browsers discard it.
//!
//! A DTD is skipped and entities are not expanded, so any entity is accepted in a document with a DTD.

use std::collections::BTreeMap;

/// A start tag.
pub(super) struct Element<'a> {
    pub(super) name: &'a str,
    /// The offset of the end of the name in the document.
    pub(super) name_end: usize,
    /// The number of ancestors.
    pub(super) depth: usize,
    /// The values are not unescaped.
    pub(super) attributes: BTreeMap<&'a str, &'a str>,
}

/// Returns the elements in document order, or the first error with its line number.
pub(super) fn elements(document: &str) -> Result<Vec<Element<'_>>, String> {
    let mut parser = Parser {
        document,
        rest: document.trim_start_matches('\u{feff}'),
        has_dtd: false,
        open: Vec::new(),
        elements: Vec::new(),
    };
    match parser.parse() {
        Ok(()) => Ok(parser.elements),
        Err(cause) => {
            let line = document[..parser.offset()].matches('\n').count() + 1;
            Err(format!("{cause} (line {line})"))
        }
    }
}

/// Shortens a name for an error message.
pub(super) fn shown(name: &str) -> String {
    name.chars().take(40).collect()
}

struct Parser<'a> {
    document: &'a str,
    rest: &'a str,
    has_dtd: bool,
    open: Vec<&'a str>,
    elements: Vec<Element<'a>>,
}

impl<'a> Parser<'a> {
    fn parse(&mut self) -> Result<(), String> {
        let is_forbidden = |c| !matches!(c, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..);
        if let Some(at) = self.rest.find(is_forbidden) {
            self.rest = &self.rest[at..];
            return Err("it contains a control character".to_owned());
        }
        if self.eat("<?xml ") {
            self.until("?>")?;
        }
        while !self.rest.is_empty() {
            if self.eat("<!--") {
                if self.until("-->")?.contains("--") {
                    return Err("a comment contains `--`".to_owned());
                }
            } else if self.eat("<![CDATA[") {
                self.until("]]>")?;
            } else if self.eat("<?xml ") {
                return Err("the XML declaration is not at the start of the file".to_owned());
            } else if self.eat("<?") {
                self.until("?>")?;
            } else if self.eat("<!DOCTYPE") {
                self.doctype()?;
            } else if self.eat("</") {
                let name = self.until(">")?.trim_end();
                match self.open.pop() {
                    Some(open) if open == name => {}
                    Some(open) => return Err(format!("`<{}>` is not closed", shown(open))),
                    None => return Err(format!("`</{}>` has no start tag", shown(name))),
                }
            } else if self.eat("<") {
                self.start_tag()?;
            } else {
                let text = self.take_while(|c| c != '<');
                if self.open.is_empty() && !text.trim_ascii().is_empty() {
                    return Err("it has text outside the `<svg>` element".to_owned());
                }
                self.check_references(text)?;
            }
        }
        match self.open.last() {
            Some(open) => Err(format!("`<{}>` is not closed", shown(open))),
            None => Ok(()),
        }
    }

    fn doctype(&mut self) -> Result<(), String> {
        self.has_dtd = true;
        let mut in_subset = false;
        loop {
            self.take_while(|c| !"\"'[]<>".contains(c));
            if self.eat("<!--") {
                self.until("-->")?;
            } else if self.quoted()?.is_none() {
                let mut chars = self.rest.chars();
                let next = chars.next().ok_or("the DOCTYPE is not closed")?;
                self.rest = chars.as_str();
                match next {
                    '[' | ']' => in_subset = next == '[',
                    '>' if !in_subset => return Ok(()),
                    _ => {}
                }
            }
        }
    }

    fn start_tag(&mut self) -> Result<(), String> {
        let name = self
            .name()
            .ok_or("a `<` in text must be written as `&lt;`")?;
        if self.open.is_empty() && !self.elements.is_empty() {
            return Err("it has more than one root element".to_owned());
        }
        let mut element = Element {
            name,
            name_end: self.offset(),
            depth: self.open.len(),
            attributes: BTreeMap::new(),
        };
        loop {
            let is_separated = self.skip_whitespace();
            if self.eat("/>") {
                break;
            }
            if self.eat(">") {
                self.open.push(name);
                break;
            }
            let key = self.name().filter(|_| is_separated);
            let key = key.ok_or_else(|| format!("the tag `<{}>` is malformed", shown(name)))?;
            let value = self.attribute_value(key)?;
            if element.attributes.insert(key, value).is_some() {
                return Err(format!("the attribute `{}` is repeated", shown(key)));
            }
        }
        self.elements.push(element);
        Ok(())
    }

    fn attribute_value(&mut self, key: &str) -> Result<&'a str, String> {
        self.skip_whitespace();
        let has_value = self.eat("=");
        self.skip_whitespace();
        let value = self
            .quoted()?
            .filter(|value| has_value && !value.contains('<'));
        let value = value.ok_or_else(|| {
            format!(
                "the attribute `{}` needs a quoted value without `<`",
                shown(key)
            )
        })?;
        self.check_references(value)?;
        Ok(value)
    }

    fn check_references(&self, text: &str) -> Result<(), String> {
        for reference in text.split('&').skip(1) {
            let name = reference.split_once(';').map_or("", |(name, _)| name);
            let code = match name.strip_prefix("#x") {
                Some(hex) => u32::from_str_radix(hex, 16).ok(),
                None => name
                    .strip_prefix('#')
                    .and_then(|digits| digits.parse().ok()),
            };
            if matches!(
                code,
                Some(0x9 | 0xa | 0xd | 0x20..=0xd7ff | 0xe000..=0xfffd | 0x1_0000..=0x10_ffff)
            ) {
                continue;
            }
            if name.is_empty() || !name.chars().all(is_name_character) {
                return Err("an `&` must be written as `&amp;`".to_owned());
            }
            if !self.has_dtd && !["amp", "lt", "gt", "quot", "apos"].contains(&name) {
                return Err(format!(
                    "the entity `&{};` is not defined in XML",
                    shown(name)
                ));
            }
        }
        Ok(())
    }

    fn name(&mut self) -> Option<&'a str> {
        let name = self.take_while(is_name_character);
        name.starts_with(|c: char| c.is_alphabetic() || c == '_' || c == ':')
            .then_some(name)
    }

    fn quoted(&mut self) -> Result<Option<&'a str>, String> {
        let quote = ["\"", "'"].into_iter().find(|quote| self.eat(quote));
        quote.map(|quote| self.until(quote)).transpose()
    }

    /// Consumes the text up to and including `end`, and returns it without `end`.
    fn until(&mut self, end: &str) -> Result<&'a str, String> {
        let found = self.rest.split_once(end);
        let (text, rest) = found.ok_or_else(|| format!("a closing `{end}` is missing"))?;
        self.rest = rest;
        Ok(text)
    }

    fn skip_whitespace(&mut self) -> bool {
        !self.take_while(|c| c.is_ascii_whitespace()).is_empty()
    }

    fn take_while(&mut self, matches: impl Fn(char) -> bool) -> &'a str {
        let end = self.rest.find(|c| !matches(c)).unwrap_or(self.rest.len());
        let (text, rest) = self.rest.split_at(end);
        self.rest = rest;
        text
    }

    fn eat(&mut self, prefix: &str) -> bool {
        let rest = self.rest.strip_prefix(prefix);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn offset(&self) -> usize {
        self.document.len() - self.rest.len()
    }
}

fn is_name_character(c: char) -> bool {
    c.is_alphanumeric() || "_:-.".contains(c)
}
