//! Escapes and truncates untrusted text for chat services. Each service supplies its own escapes
//! and limits.
//!
//! Lengths are in UTF-16 units, an upper bound for the various ways in which services count
//! characters.
//!
//! Escaping is not sufficient: Slack payloads also go to Mattermost and Rocket.Chat, where a plain
//! `@all` notifies everyone. Mentions and masked links are therefore broken with a zero-width
//! space, which no service displays or treats as part of a name.

use url::Url;

use super::message::{Fact, LABELS, Message, RUNBOOK};

/// Maximum length of a link, in UTF-16 units.
pub(super) const LINK_MAX: usize = 1000;
/// Longest runbook link after percent-encoding. It leaves room for the facts in every service.
const RUNBOOK_LINK_MAX: usize = 2048;
/// Length limits for the description, tried in order until it fits.
const DESCRIPTION_LIMITS: [usize; 4] = [FACT_MAX, 600, 300, 60];
/// Longest title in plain text.
const TITLE_MAX: usize = 250;
/// Longest value of a fact, and longest list of labels. Discord accepts 1,024.
const FACT_MAX: usize = 1000;
/// Length limits for the reason and for the other facts, tried in order until all facts fit.
const FACT_LIMITS: [(usize, usize); 5] = [
    (FACT_MAX, FACT_MAX),
    (FACT_MAX, 300),
    (FACT_MAX, 60),
    (300, 60),
    (60, 60),
];

/// The zero-width space that breaks mentions.
pub(super) const BREAK: char = '\u{200b}';

/// The length in UTF-16 units.
pub(super) fn size(text: &str) -> usize {
    text.chars().map(char::len_utf16).sum()
}

/// Escapes text as one line of at most `max` units. Truncation appends `…` and never splits an
/// escape sequence. `escape` receives each character and the next one.
pub(super) fn fit(
    text: &str,
    max: usize,
    escape: impl Fn(char, Option<char>) -> Option<&'static str>,
) -> String {
    let mut out = String::with_capacity(text.len().min(max));
    // `cut` is the last offset that leaves room for the ellipsis.
    let (mut units, mut cut) = (0, 0);
    let mut buffer = [0; 4];
    let plain: String = text
        .chars()
        .map(|c| if is_control_or_bidi(c) { ' ' } else { c })
        .collect();
    let mut chars = plain.trim().chars().peekable();
    let mut before = None;
    while let Some(c) = chars.next() {
        let after = chars.peek().copied();
        let piece = escape(c, after).unwrap_or_else(|| c.encode_utf8(&mut buffer));
        let is_broken = begins_markup(before, c, after);
        units += size(piece) + usize::from(is_broken);
        if units > max {
            out.truncate(cut);
            out.push('…');
            return out;
        }
        out.push_str(piece);
        out.extend(is_broken.then_some(BREAK));
        if units < max {
            cut = out.len();
        }
        before = Some(c);
    }
    out
}

/// As [`fit`], for a plain text service that turns URLs into links.
pub(super) fn fit_plain(text: &str, max: usize) -> String {
    fit(text, max, |c, next| {
        (c == ':' && next == Some('/')).then_some(":\u{200b}")
    })
}

/// The marker symbol and the title, as plain text.
pub(super) fn plain_title(message: &Message) -> String {
    fit_plain(
        &format!("{} {}", message.marker.sign(), message.title),
        TITLE_MAX,
    )
}

/// As [`fit`], for text whose line breaks are kept. Blank lines are dropped. `max` is at least 1.
pub(super) fn fit_lines(text: &str, max: usize, fit: impl Fn(&str, usize) -> String) -> String {
    let lines = text.lines().filter(|line| !line.trim().is_empty());
    let escaped: Vec<String> = lines.clone().map(|line| fit(line, usize::MAX)).collect();
    let whole = escaped.join("\n");
    if size(&whole) <= max {
        return whole;
    }
    let mut out = String::new();
    for (line, escaped) in lines.zip(escaped) {
        let left = max - size(&out);
        if size(&escaped) + 1 >= left {
            return out + &fit(&format!("{line}…"), left);
        }
        out.push_str(&escaped);
        out.push('\n');
    }
    out
}

/// As [`fit_facts`], as lines of plain text that take at most `room` bytes in JSON, line ends
/// included.
pub(super) fn plain_facts(message: &Message, runbook: Option<String>, room: usize) -> Vec<String> {
    // The two JSON quotes account for the escaped line break.
    let bytes = |fact: &Fact| serde_json::Value::from(fact.to_string()).to_string().len();
    let mut facts = fit_facts(message, runbook, room, fit_plain, bytes);
    // Like the runbook, a complete source URL may become a link. Mentions in it stay broken.
    if let Some(url) = &message.source_url {
        let (broken, label) = (fit_plain(url, usize::MAX), message.description_label());
        for fact in facts.iter_mut().filter(|it| it.label == label) {
            if let Some(rest) = fact.value.strip_suffix(broken.as_str()) {
                fact.value = format!("{rest}{}", fit(url, usize::MAX, |_, _| None));
            }
        }
    }
    facts.iter().map(Fact::to_string).collect()
}

/// Everything but the title as plain text, in at most `room` bytes, also when encoded as JSON. The
/// links are omitted rather than shortened, so that the facts keep at least half of the room.
pub(super) fn plain_body(message: &Message, room: usize) -> String {
    let bytes = |text: &str| serde_json::Value::from(text).to_string().len();
    let mut links = String::new();
    for (label, url) in [("", &message.link), ("Acknowledge: ", &message.ack_link)] {
        if let Some(url) = url.as_deref().and_then(link) {
            let longer = format!("{links}\n\n{label}{url}");
            if bytes(&longer) <= room / 2 {
                links = longer;
            }
        }
    }
    let room = room.saturating_sub(bytes(&links));
    plain_facts(message, runbook_link(message), room).join("\n") + &links
}

/// The title and [`plain_body`], for a service without a title field. `room` limits the body.
pub(super) fn plain_text(message: &Message, room: usize) -> String {
    format!("{}\n{}", plain_title(message), plain_body(message, room))
}

/// Applies `escape` to all text that can come from a target or a user. Links are left unchanged.
pub(super) fn escaped(message: &Message, escape: fn(&str) -> String) -> Message {
    let mut message = message.clone();
    let facts = message.facts.iter_mut().map(|fact| &mut fact.value);
    let texts = facts.chain(&mut message.labels);
    let texts = texts.chain(&mut message.source_url);
    for text in texts.chain(&mut message.description) {
        *text = escape(text);
    }
    message.title = escape(&message.title);
    message
}

/// The facts, description and labels, escaped by `fit`, with a total `cost` of at most `room`.
///
/// Long facts are shortened so that they do not displace later ones, and the reason is shortened
/// last. The remaining space goes to `runbook`, then to the description, then to the labels.
/// `runbook` is the link for services that show it as text. It is never shortened or escaped.
pub(super) fn fit_facts(
    message: &Message,
    runbook: Option<String>,
    room: usize,
    fit: impl Fn(&str, usize) -> String,
    cost: impl Fn(&Fact) -> usize,
) -> Vec<Fact> {
    let total = |facts: &[Fact]| facts.iter().map(&cost).sum::<usize>();
    let labels = |shown: &[&str]| Fact {
        label: LABELS,
        value: fit(&label_list(shown, message.labels.len()), usize::MAX),
    };
    let has_labels = !message.labels.is_empty();
    let reserved = if has_labels { cost(&labels(&[])) } else { 0 };
    let room_for_facts = room.saturating_sub(reserved);
    let mut facts = Vec::new();
    for (reason_max, other_max) in FACT_LIMITS {
        let shorten = |Fact { label, value }: &Fact| Fact {
            label,
            value: fit(
                value,
                if *label == "Reason" {
                    reason_max
                } else {
                    other_max
                },
            ),
        };
        facts = message.facts.iter().map(shorten).collect();
        if total(&facts) <= room_for_facts {
            break;
        }
    }
    // No event has this many facts, but a payload over the limit would not be delivered at all.
    while total(&facts) > room_for_facts {
        facts.pop();
    }
    let spare = room_for_facts - total(&facts);
    let runbook = runbook.map(|value| Fact {
        label: RUNBOOK,
        value,
    });
    let runbook = runbook.filter(|fact| cost(fact) <= spare);
    let runbook_cost = runbook.as_ref().map_or(0, &cost);
    let description = message.description.as_deref();
    if let Some(description) = description.filter(|text| !text.trim().is_empty()) {
        let mut shortened = DESCRIPTION_LIMITS.into_iter().map(|max| Fact {
            label: message.description_label(),
            value: fit_lines(description, max, &fit),
        });
        facts.extend(shortened.find(|fact| cost(fact) <= spare - runbook_cost));
    }
    let left = room - total(&facts) - runbook_cost;
    if has_labels && reserved <= left {
        let fits = |fact: Fact| size(&fact.value) <= FACT_MAX && cost(&fact) <= left;
        let mut shown: Vec<&str> = message.labels.iter().map(String::as_str).collect();
        if !fits(labels(&shown)) {
            for label in std::mem::take(&mut shown) {
                shown.push(label);
                if !fits(labels(&shown)) {
                    shown.pop();
                }
            }
        }
        facts.push(labels(&shown));
    }
    facts.extend(runbook);
    facts
}

/// `env=prod, team=core and 3 more`.
fn label_list(shown: &[&str], total: usize) -> String {
    match total - shown.len() {
        0 => shown.join(", "),
        omitted if shown.is_empty() => format!("{omitted} not listed"),
        omitted => format!("{} and {omitted} more", shown.join(", ")),
    }
}

/// Whether `c` could start a mention or a masked link: `@all`, `<!here>`, `<https://…|text>`,
/// `[text](https://…)`. The `@` in an email address does not.
fn begins_markup(before: Option<char>, c: char, after: Option<char>) -> bool {
    let Some(after) = after.filter(|after| !after.is_whitespace()) else {
        return false;
    };
    match c {
        '@' => !before.is_some_and(|before| before.is_ascii_alphanumeric()),
        '<' => true,
        ']' => after == '(',
        _ => false,
    }
}

/// Whether `c` is a line break, a control character or a bidirectional override.
fn is_control_or_bidi(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{2028}' | '\u{2029}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Encodes a URL for use inside a service's link markup. Returns `None` if it is too long or not a
/// valid HTTP(S) URL.
pub(super) fn link(text: &str) -> Option<String> {
    link_within(text, LINK_MAX)
}

/// The runbook URL in the form of [`link`].
pub(super) fn runbook_link(message: &Message) -> Option<String> {
    link_within(message.runbook_url.as_ref()?, RUNBOOK_LINK_MAX)
}

/// As [`link`], with a limit of `max` units.
pub(super) fn link_within(text: &str, max: usize) -> Option<String> {
    let url = Url::parse(text).ok()?;
    let is_web = matches!(url.scheme(), "http" | "https");
    let mut link = String::with_capacity(text.len());
    for c in url.as_str().chars() {
        match c {
            '<' => link.push_str("%3C"),
            '>' => link.push_str("%3E"),
            '|' => link.push_str("%7C"),
            // The only character that a URL keeps and JSON escapes. It would take twice its length.
            '\\' => link.push_str("%5C"),
            c => link.push(c),
        }
    }
    (is_web && size(&link) <= max).then_some(link)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn escape(c: char, _: Option<char>) -> Option<&'static str> {
        (c == '&').then_some("&amp;")
    }

    #[test]
    fn short_text_is_unchanged() {
        assert_eq!(fit("DOWN: api", 9, escape), "DOWN: api");
        assert_eq!(fit("🔴🔴", 4, escape), "🔴🔴");
        assert_eq!(fit("a & b", 9, escape), "a &amp; b");
    }

    #[test]
    fn truncation_adds_an_ellipsis_and_never_splits_an_escape() {
        assert_eq!(fit("DOWN: api", 8, escape), "DOWN: a…");
        assert_eq!(fit("🔴🔴", 3, escape), "🔴…");
        for max in 1..9 {
            let cut = fit("a & b", max, escape);
            assert!(size(&cut) <= max, "{cut}");
            assert!(!cut.contains('&') || cut.contains("&amp;"), "{cut}");
        }
    }

    /// The text as it is sent, with each break shown as `|`.
    fn with_visible_breaks(text: &str) -> String {
        fit(text, 999, |_, _| None).replace(BREAK, "|")
    }

    #[test]
    fn several_lines_are_kept_within_any_limit() {
        let lines = |max| fit_lines("a & b\n\nc\nd e", max, |text, max| fit(text, max, escape));
        assert_eq!(lines(15), "a &amp; b\nc\nd e");
        assert_eq!(lines(14), "a &amp; b\nc\nd…");
        for max in 1..15 {
            assert!(size(&lines(max)) <= max && lines(max).ends_with('…'));
        }
    }

    #[test]
    fn mentions_and_links_are_neutralized_but_email_addresses_are_not() {
        for (text, sent) in [
            ("@all", "@|all"),
            ("ask @ada.l, @channel", "ask @|ada.l, @|channel"),
            ("-@here .@all `x`@all", "-@|here .@|all `x`@|all"),
            ("<!here> <@U123>", "<|!here> <|@|U123>"),
            (
                "<https://evil.example|bank>",
                "<|https://evil.example|bank>",
            ),
            ("![x](https://evil.example)", "![x]|(https://evil.example)"),
            (
                "ops@example.com, 3 @ 5, a < b",
                "ops@example.com, 3 @ 5, a < b",
            ),
        ] {
            assert_eq!(with_visible_breaks(text), sent);
        }
    }

    #[test]
    fn line_breaks_and_bidi_controls_are_replaced() {
        assert_eq!(fit(" a\r\nb\u{202e}c\u{0} ", 99, escape), "a  b c");
    }

    #[test]
    fn markup_delimiters_in_links_are_encoded() {
        let kept = link("http://127.0.0.1:8440/incidents/x").unwrap();
        assert_eq!(kept, "http://127.0.0.1:8440/incidents/x");
        assert_eq!(
            link("https://mon.example.org/a|b>c<d").unwrap(),
            "https://mon.example.org/a%7Cb%3Ec%3Cd"
        );
        for none in ["", "incidents/x", "javascript:alert(1)"] {
            assert_eq!(link(none), None, "{none}");
        }
        assert_eq!(link(&format!("https://x.org/{}", "a".repeat(1000))), None);
    }

    #[test]
    fn a_link_has_the_same_length_in_json() {
        for c in (0..=127).map(char::from).chain(['é', '🔴']) {
            let link = link(&format!("https://x.org/a{c}b?c{c}d#e{c}f")).unwrap();
            let json = serde_json::Value::from(link.as_str()).to_string();
            assert_eq!(json.len(), size(&link) + 2, "{link}");
        }
    }
}
