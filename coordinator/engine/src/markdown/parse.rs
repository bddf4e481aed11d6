//! Finds the accepted constructs. Text comes from the source, because the parser's events have lost
//! backslashes, entities and indentation.

use std::ops::Range;

use pulldown_cmark::{CodeBlockKind, Event, LinkType, Parser, Tag};
use url::Url;

/// Deeper constructs remain text. This also limits recursion.
const DEPTH_MAX: usize = 4;
const TAB_WIDTH: usize = 4;

type Spanned<'a> = (Event<'a>, Range<usize>);

pub(super) enum Node {
    Text(String),
    Element(Element, Vec<Node>),
}

pub(super) enum Element {
    Bold,
    Code,
    Link(Url),
    CodeBlock,
    Heading,
    /// A list item, and its number if it has one.
    Item(Option<u32>),
}

impl Element {
    pub(super) fn is_block(&self) -> bool {
        matches!(self, Self::CodeBlock | Self::Heading | Self::Item(_))
    }
}

pub(super) fn nodes(source: &str) -> Vec<Node> {
    let source = &with_separate_captions(source);
    let events: Vec<_> = Parser::new(source).into_offset_iter().collect();
    let scope = Scope {
        source,
        content: 0..source.len(),
        depth: 0,
        indent: 0,
    };
    scope.nodes(&events)
}

/// Puts blank lines around a caption between two lists, such as `Not affected:`. CommonMark would continue
/// the previous item with it, as with any hard-wrapped line.
fn with_separate_captions(source: &str) -> String {
    let is_unindented =
        |at: usize| last_line(&source[..at]).is_empty() && !source[at..].starts_with([' ', '\t']);
    let items = Parser::new(source)
        .into_offset_iter()
        .filter(|(event, _)| matches!(event, Event::Start(Tag::Item)));
    // Items with `+` remain text, where blank lines would be visible.
    let items: Vec<_> = items
        .map(|(_, it)| trimmed(source, it))
        .filter(|it| is_unindented(it.start) && !source[it.start..].starts_with('+'))
        .collect();
    let mut separated = source.to_owned();
    for (item, next) in items.iter().zip(items.iter().skip(1)).rev() {
        let line = last_line(&source[item.clone()]);
        let start = item.end - line.len();
        if start > item.start
            && is_unindented(start)
            && line.trim_end_matches("**").ends_with([':', '：'])
            && source
                .get(item.end..next.start)
                .is_some_and(|it| it.trim_ascii().is_empty())
        {
            separated.insert(item.end, '\n');
            separated.insert(start, '\n');
        }
    }
    separated
}

/// The whole text, or the content of a construct.
struct Scope<'a> {
    source: &'a str,
    content: Range<usize>,
    depth: usize,
    /// The columns of each line that only assign it to a list item or code block.
    indent: usize,
}

impl Scope<'_> {
    fn nodes(&self, mut events: &[Spanned<'_>]) -> Vec<Node> {
        let mut nodes = Vec::new();
        let mut copied = self.content.start;
        while self.depth < DEPTH_MAX
            && let Some(((event, range), rest)) = events.split_first()
        {
            events = rest;
            if matches!(event, Event::Start(Tag::Image { .. })) {
                events = &rest[descendants(event, rest).len()..];
                continue;
            }
            let range = trimmed(
                self.source,
                range.start.max(copied)..range.end.min(self.content.end),
            );
            let Some((element, content)) = self.construct(event, range.clone(), rest) else {
                continue;
            };
            let indent = match element {
                Element::Item(_) => self.column(content.start),
                Element::CodeBlock => self.column(range.start),
                _ => self.indent,
            };
            let scope = Scope {
                source: self.source,
                content,
                depth: self.depth + 1,
                indent,
            };
            let inner = descendants(event, rest);
            self.copy(copied..range.start, element.is_block(), &mut nodes);
            nodes.push(Node::Element(element, scope.nodes(inner)));
            (copied, events) = (range.end, &rest[inner.len()..]);
        }
        self.copy(copied..self.content.end, false, &mut nodes);
        nodes
    }

    /// The construct that an event starts and the range of its content, unless it remains text.
    fn construct(
        &self,
        event: &Event<'_>,
        range: Range<usize>,
        following: &[Spanned<'_>],
    ) -> Option<(Element, Range<usize>)> {
        let Range { start, end } = range;
        let (before, text) = (self.source.get(..start)?, self.source.get(range)?);
        let after_markers = |marker: char| end - text.trim_start_matches(marker).len();
        let content_end = || {
            descendants(event, following)
                .last()
                .map(|(_, range)| range.end.min(end))
        };
        // A block after another marker, such as the `>` of a quote, would split that line.
        let in_scope = before.get(self.content.start..)?;
        let starts_line = || last_line(in_scope).trim_ascii().is_empty();
        let (element, content) = match event {
            Event::Start(Tag::Strong) if text.starts_with("**") && !ends_in_word(before) => {
                (Element::Bold, start + 2..end - 2)
            }
            Event::Code(_) => (
                Element::Code,
                after_markers('`')..start + text.trim_end_matches('`').len(),
            ),
            Event::Start(Tag::Link {
                link_type: LinkType::Inline,
                dest_url,
                title,
                ..
            }) if title.is_empty() => {
                let label_end = content_end()?;
                let bracket = label_end + self.source[label_end..end].find("](")?;
                (Element::Link(link_target(dest_url)?), start + 1..bracket)
            }
            Event::Start(Tag::Heading { .. })
                if text.starts_with("##") && !text.contains('\n') && starts_line() =>
            {
                (
                    Element::Heading,
                    trimmed(self.source, after_markers('#')..content_end()?),
                )
            }
            // An unclosed fence would turn the rest of the text into code.
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(_)))
                if text.starts_with('`') && starts_line() && content_end()? < end =>
            {
                let code = self
                    .source
                    .get(after_markers('`')..content_end()?)?
                    .trim_ascii_end();
                let code_end = after_markers('`') + code.len();
                (
                    Element::CodeBlock,
                    code_end - without_language(code).len()..code_end,
                )
            }
            Event::Start(Tag::Item) if starts_line() => {
                let (marker, _) = text.split_once([' ', '\t', '\n'])?;
                let number = match marker {
                    "-" | "*" => None,
                    _ => Some(marker.strip_suffix(['.', ')'])?.parse().ok()?),
                };
                (
                    Element::Item(number),
                    trimmed(self.source, start + marker.len()..end),
                )
            }
            _ => return None,
        };
        let is_blank = self.source.get(content.clone())?.trim().is_empty();
        (!is_blank).then_some((element, content))
    }

    /// Appends source text. Blocks have margins, so the blank lines around them are omitted.
    fn copy(&self, range: Range<usize>, precedes_block: bool, nodes: &mut Vec<Node>) {
        let starts_line = self.source[..range.start].ends_with('\n');
        let lines = self.source[range].split_inclusive('\n').enumerate();
        let follows_block = matches!(nodes.last(), Some(Node::Element(it, _)) if it.is_block());
        let mut text: String = lines
            .skip_while(|(_, line)| {
                follows_block && line.ends_with('\n') && line.trim_ascii().is_empty()
            })
            .map(|(index, line)| match index > 0 || starts_line {
                true => self.unindented(line),
                false => line,
            })
            .collect();
        if precedes_block {
            text.truncate(text.trim_ascii_end().len());
        }
        if !text.is_empty() {
            nodes.push(Node::Text(text));
        }
    }

    fn unindented<'a>(&self, line: &'a str) -> &'a str {
        let mut column = 0;
        line.trim_start_matches(|c| {
            column = next_column(column, c);
            matches!(c, ' ' | '\t') && column <= self.indent
        })
    }

    fn column(&self, offset: usize) -> usize {
        last_line(&self.source[..offset])
            .chars()
            .fold(0, next_column)
    }
}

/// The events between `event` and its end.
fn descendants<'a, 'b>(event: &Event<'_>, following: &'a [Spanned<'b>]) -> &'a [Spanned<'b>] {
    if !matches!(event, Event::Start(_)) {
        return &[];
    }
    let mut open = 1;
    let inside = following.iter().take_while(|(event, _)| {
        match event {
            Event::Start(_) => open += 1,
            Event::End(_) => open -= 1,
            _ => {}
        }
        open > 0
    });
    &following[..inside.count()]
}

/// Whether asterisks after this text belong to a formula or a glob, as in `2**8` and `src/**`.
fn ends_in_word(text: &str) -> bool {
    text.trim_end_matches('*')
        .ends_with(|c: char| c.is_ascii_alphanumeric() || c == '/')
}

fn link_target(url: &str) -> Option<Url> {
    Url::parse(url)
        .ok()
        .filter(|url| matches!(url.scheme(), "http" | "https" | "mailto"))
}

/// Removes a language such as `json` after an opening fence. Any other text there is code.
fn without_language(code: &str) -> &str {
    let (first, rest) = code.split_once('\n').unwrap_or((code, ""));
    let is_language = first
        .trim_ascii()
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "+#-".contains(c));
    if is_language { rest } else { code }
}

fn trimmed(source: &str, range: Range<usize>) -> Range<usize> {
    let text = source
        .get(range.clone())
        .unwrap_or_default()
        .trim_ascii_start();
    let start = range.end - text.len();
    start..start + text.trim_ascii_end().len()
}

fn last_line(text: &str) -> &str {
    text.rsplit_once('\n').map_or(text, |(_, line)| line)
}

fn next_column(column: usize, c: char) -> usize {
    match c {
        '\t' => (column + 1).next_multiple_of(TAB_WIDTH),
        _ => column + 1,
    }
}
