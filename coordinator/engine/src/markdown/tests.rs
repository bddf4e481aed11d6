use std::assert_matches;

use proptest::prelude::*;
use vigilmon_common::problem::Problems;
use vigilmon_common::status_page::post_text;

use super::Markdown;

const REL: &str = " rel=\"nofollow noopener\"";

fn html(source: &str) -> String {
    Markdown::parse(source).to_string()
}

#[test]
fn the_accepted_constructs_are_converted() {
    for (source, expected) in [
        (
            "**a** 已**修复**",
            "<strong>a</strong> 已<strong>修复</strong>",
        ),
        (
            "`<**a**> http://a.test`",
            "<code>&#60;**a**&#62; http://a.test</code>",
        ),
        (
            "a\r\n\r\n## B\r\n\r\nc\r\n  d",
            "a<h2>B</h2>c<br>\u{a0}\u{a0}d",
        ),
        ("###### \\*C# ##", "<h2>\\*C#</h2>"),
        (
            "a:\n- b\n  c\n\n* d\n\ne",
            "a:<ul><li>b<br>c</li><li>d</li></ul>e",
        ),
        (
            "- a\n\n  b\n\t- c\n- d",
            "<ul><li>a<br><br>b<ul><li>c</li></ul></li><li>d</li></ul>",
        ),
        (
            "3. a\n7. b",
            "<ol><li value=\"3\">a</li><li value=\"7\">b</li></ol>",
        ),
        ("- a\n\n[b]: c", "<ul><li>a</li></ul>[b]: c"),
        (
            "```sh\n a\n\n**b**\n```\nc",
            "<pre><code> a\n\n**b**</code></pre>c",
        ),
        (
            "```error: full\ndisk\n```",
            "<pre><code>error: full\ndisk</code></pre>",
        ),
        (
            "A:\n- b\nNot:\n- c\n**未：**\n\n1. d",
            "A:<ul><li>b</li></ul>Not:<ul><li>c</li></ul><strong>未：</strong><ol><li value=\"1\">d</li></ol>",
        ),
        (
            "- a\nwrapped\n- b\n  indented:\n- c\nnested:\n  - d\n- e\nlast:",
            "<ul><li>a<br>wrapped</li><li>b<br>indented:</li><li>c<br>nested:<ul><li>d</li></ul></li><li>e<br>last:</li></ul>",
        ),
        (
            "- a\n  ```\n  b\n   c\n  ```",
            "<ul><li>a<pre><code>b\n c</code></pre></li></ul>",
        ),
        ("> **a**\n> - b", "&#62; <strong>a</strong><br>&#62; - b"),
        (
            "[`a` b](mailto:c@a.test)",
            "<a href=\"mailto:c@a.test\"><code>a</code> b</a>",
        ),
        (
            "[http://a.test](HTTP://b.test/(c))",
            "<a href=\"http://b.test/(c)\">http://a.test</a>",
        ),
        (
            "**http://a.test**",
            "<strong><a href=\"http://a.test\">http://a.test</a></strong>",
        ),
    ] {
        assert_eq!(html(source).replace(REL, ""), expected, "{source:?}");
    }
}

#[test]
fn everything_else_remains_text() {
    for source in [
        r"5*60*1000 __init__.py \\server \*a\* _b_ &amp; <b>c</b>",
        "2**8**2 a***b*** src/**a**",
        "# 1 cause\n##\n##a\n---\nb\n===\n\n* * *",
        "+ a\n+ b\n\n503.\n\n-",
        "a  \nb\\\n\n\n    - **c**\n\td",
        "```ECONNRESET\nretrying```\nSee https://a.test/x",
        "+ a\nb:\n+ c",
        "~~~\n**a**\n~~~\n```",
        "> ## a\n> ```\n> b\n> ```",
        "![**a**](http://a.test) <http://a.test>",
        "[a][1] [1]\n\n[1]: http://a.test",
        "[](http://a.test) [ ](http://a.test) [a](http://a.test 'title')",
        "[a](javascript:b) [a](java&#115;cript:b) [a](data:b) [a](/b) [a](//a.test)",
    ] {
        assert_eq!(html(source), Markdown::plain(source).to_string());
    }
}

#[test]
fn the_first_line_has_no_markers() {
    for (source, expected) in [
        ("## **A** & `b`\nc", "A & b"),
        ("- [a](http://a.test)\n- b", "a"),
        ("a\n- b", "a"),
        ("```sh\na\nb\n```", "a"),
        ("3. Oktober: 5*60*1000", "3. Oktober: 5*60*1000"),
    ] {
        assert_eq!(Markdown::parse(source).first_line(), expected);
    }
}

#[test]
fn constructs_nested_more_than_four_deep_remain_text() {
    let nested = |open: &str, close: &str, depth, text: &str| {
        format!("{}{text}{}", open.repeat(depth), close.repeat(depth))
    };
    for (open, close, start_tag, end_tag) in [
        ("- ", "", "<ul><li>", "</li></ul>"),
        ("**", "**", "<strong>", "</strong>"),
        ("+ ", "", "+ ", ""),
        ("[", "]", "[", "]"),
    ] {
        let expected = nested(start_tag, end_tag, 4, &nested(open, close, 3_996, "a"));
        assert_eq!(html(&nested(open, close, 4_000, "a")), expected);
    }
}

/// Asserts that all tags are permitted and balanced, and returns the text between them.
fn checked_text(html: &str) -> String {
    let mut pieces = html.split('<');
    let mut text = pieces.next().unwrap().to_owned();
    let mut open = Vec::new();
    for piece in pieces {
        let (tag, rest) = piece.split_once('>').unwrap();
        if let Some(name) = tag.strip_prefix('/') {
            assert_eq!(open.pop(), Some(name));
        } else if let Some(link) = tag.strip_prefix("a href=\"") {
            let (url, attributes) = link.split_once('"').unwrap();
            assert_matches!(url.split_once(':'), Some(("http" | "https" | "mailto", _)));
            assert!(attributes == REL && !open.contains(&"a"));
            open.push("a");
        } else if let Some(value) = tag.strip_prefix("li value=") {
            text += &value.trim_matches('"').parse::<u32>().unwrap().to_string();
            open.push("li");
        } else if tag != "br" {
            assert!(["strong", "code", "pre", "h2", "ul", "ol", "li"].contains(&tag));
            open.push(tag);
        }
        text += rest;
    }
    assert!(open.is_empty());
    "<>\"'&".chars().fold(text, |text, c| {
        text.replace(&format!("&#{};", u32::from(c)), &c.to_string())
    })
}

fn assert_post_is_safe_and_complete(input: &str) {
    let source = post_text(input, &mut Problems::default());
    let text = checked_text(&html(&source));
    assert!(!Markdown::parse(&source).first_line().contains('\n'));
    // The destination of a link is not displayed.
    if !source.contains("](") {
        let letters =
            |text: &str| text.replace(|it: char| it.is_ascii() || !it.is_alphabetic(), "");
        assert_eq!(letters(&text), letters(&source));
    }
}

#[cfg(fuzz_target = "markdown")]
libfuzzer_sys::fuzz_target!(|input: &str| assert_post_is_safe_and_complete(input));

/// Markers and text, separated by `|`. No word is ASCII, so none is the language of a fence.
const FRAGMENTS: &str = "\n|\n|\n\n|\r\n| |  |    |\t|*|**|**|`|```|~~~|## |#|- |- |* |+ |7. |7) |> |\
    [|![|]|[é]: é|[é]|](mailto:)|](data:é)|<é>|<p>|&lt;|\\|_|__|=|:|\"|/|é|语|\u{a0}";

fn fragment() -> impl Strategy<Value = String> {
    prop::sample::select(FRAGMENTS.split('|').map(str::to_owned).collect::<Vec<_>>())
}

proptest! {
    #[test]
    fn any_text_produces_only_permitted_tags_and_schemes(
        pieces in prop::collection::vec(
            prop_oneof![8 => fragment(), 1 => ".{0,3}", 1 => r"(\]\()?(https://|javascript:)a.\)?"],
            0..40,
        ),
    ) {
        checked_text(&html(&pieces.concat()));
        assert_post_is_safe_and_complete(&pieces.concat());
    }

    #[test]
    fn only_markers_are_lost(pieces in prop::collection::vec(fragment(), 0..40)) {
        let content = |text: &str| {
            let is_marker = |c: char| c.is_whitespace() || "*`#-+.)[".contains(c);
            text.replace("](mailto:)", "").replace(is_marker, "")
        };
        let source = pieces.concat();
        prop_assert_eq!(content(&checked_text(&html(&source))), content(&source));
    }
}
