//! Renders the Markdown subset of status page posts and footers.
//!
//! Both were released as plain text, and standard Markdown would corrupt `5*60*1000`, `__init__.py`
//! and `\\server`. Everything except the constructs that `parse` accepts is copied from the source.

mod parse;
#[cfg(test)]
mod tests;

use std::fmt::{self, Display, Formatter};

use askama::filters::{Escaper, Html, HtmlSafe};
use vigilmon_common::status_page::{Text, parts};

use parse::{Element, Node};

/// A parsed text. It displays as HTML that needs no style sheet, because feeds have none.
pub struct Markdown {
    nodes: Vec<Node>,
    heading_tag: &'static str,
}

/// All source text is escaped.
impl HtmlSafe for Markdown {}

impl Markdown {
    fn of(nodes: Vec<Node>) -> Self {
        Self {
            nodes,
            heading_tag: "h2",
        }
    }

    /// Renders headings as `h4` instead of `h2`, for a text whose title is an `h3`.
    #[must_use]
    pub fn below_h3(mut self) -> Self {
        self.heading_tag = "h4";
        self
    }

    #[must_use]
    pub fn parse(source: &str) -> Self {
        Self::of(parse::nodes(
            &source.replace("\r\n", "\n").replace('\r', "\n"),
        ))
    }

    /// A text in which only URLs and line breaks are converted.
    #[must_use]
    pub fn plain(text: &str) -> Self {
        Self::of(vec![Node::Text(text.to_owned())])
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// The first line as plain text, without markers.
    #[must_use]
    pub fn first_line(&self) -> String {
        let text = unmarked(&self.nodes);
        text.trim().lines().next().unwrap_or_default().to_owned()
    }
}

impl Display for Markdown {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write_nodes(f, &self.nodes, self.heading_tag, true)
    }
}

fn unmarked(nodes: &[Node]) -> String {
    let text = |node: &Node| match node {
        Node::Text(text) => text.clone(),
        // The number can be part of a sentence, as in the German date `3. Oktober`.
        Node::Element(Element::Item(Some(number)), children) => {
            format!("\n{number}. {}\n", unmarked(children).trim_start())
        }
        Node::Element(element, children) if element.is_block() => {
            format!("\n{}\n", unmarked(children))
        }
        Node::Element(_, children) => unmarked(children),
    };
    nodes.iter().map(text).collect()
}

fn list_tag(node: &Node) -> Option<&'static str> {
    match node {
        Node::Element(Element::Item(Some(_)), _) => Some("ol"),
        Node::Element(Element::Item(None), _) => Some("ul"),
        _ => None,
    }
}

fn write_nodes(
    f: &mut Formatter<'_>,
    nodes: &[Node],
    heading_tag: &str,
    link_urls: bool,
) -> fmt::Result {
    for run in nodes.chunk_by(|a, b| list_tag(a) == list_tag(b)) {
        let list = run.first().and_then(list_tag);
        if let Some(tag) = list {
            write!(f, "<{tag}>")?;
        }
        for node in run {
            match node {
                Node::Text(text) if link_urls => write_linked(f, text)?,
                Node::Text(text) => write_text(f, text)?,
                Node::Element(element, children) => {
                    write_element(f, element, children, heading_tag, link_urls)?
                }
            }
        }
        if let Some(tag) = list {
            write!(f, "</{tag}>")?;
        }
    }
    Ok(())
}

fn write_element(
    f: &mut Formatter<'_>,
    element: &Element,
    children: &[Node],
    heading_tag: &str,
    link_urls: bool,
) -> fmt::Result {
    let (tag, link_urls) = match element {
        Element::Link(url) => return write_link(f, url.as_str(), children),
        Element::CodeBlock => {
            f.write_str("<pre><code>")?;
            Html.write_escaped_str(&mut *f, &unmarked(children))?;
            return f.write_str("</code></pre>");
        }
        Element::Bold => ("strong", link_urls),
        Element::Code => ("code", false),
        Element::Heading => (heading_tag, link_urls),
        Element::Item(_) => ("li", link_urls),
    };
    match element {
        Element::Item(Some(number)) => write!(f, "<{tag} value=\"{number}\">")?,
        _ => write!(f, "<{tag}>")?,
    }
    write_nodes(f, children, heading_tag, link_urls)?;
    write!(f, "</{tag}>")
}

fn write_link(f: &mut Formatter<'_>, url: &str, label: &[Node]) -> fmt::Result {
    f.write_str("<a href=\"")?;
    Html.write_escaped_str(&mut *f, url)?;
    f.write_str("\" rel=\"nofollow noopener\">")?;
    // A label cannot contain a heading.
    write_nodes(f, label, "", false)?;
    f.write_str("</a>")
}

fn write_linked(f: &mut Formatter<'_>, text: &str) -> fmt::Result {
    parts(text).into_iter().try_for_each(|part| match part {
        Text::Plain(text) => write_text(f, text),
        Text::Link(url) => write_link(f, url, &[Node::Text(url.to_owned())]),
    })
}

/// Preserves line breaks and the spaces that follow them, which HTML would collapse.
fn write_text(f: &mut Formatter<'_>, text: &str) -> fmt::Result {
    let mut lines = text.split('\n');
    Html.write_escaped_str(&mut *f, lines.next().unwrap_or_default())?;
    for line in lines {
        let rest = line.trim_start_matches(' ');
        write!(f, "<br>{}", "\u{a0}".repeat(line.len() - rest.len()))?;
        Html.write_escaped_str(&mut *f, rest)?;
    }
    Ok(())
}
