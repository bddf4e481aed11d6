//! Ranks the sections of the manual for a query, and extracts their excerpts. Each search scans the
//! embedded HTML, so that no index occupies memory and the binary holds the text only once.

use std::cmp::Reverse;

use super::query::{FULL_WEIGHT, Match, Query, words};
use super::sections::{self, Section};

const HITS_MAX: usize = 20;
/// The length of an excerpt, and of its part before the first match, in bytes.
const EXCERPT_BYTES: usize = 220;
const LEAD_BYTES: usize = 50;

/// The points for a term in the section's heading, in the page's title, and at most in the text.
const HEADING_POINTS: usize = 12 * FULL_WEIGHT;
const TITLE_POINTS: usize = 5 * FULL_WEIGHT;
const TEXT_POINTS: usize = 40;
/// The points for a term that follows the previous one, as in the query.
const HEADING_PHRASE_POINTS: usize = 40;
const TEXT_PHRASE_POINTS: usize = 20;
/// The points for a heading that consists only of matches.
const HEADING_COVERAGE_POINTS: usize = 30;
/// The points for a flag or key as typed, which outranks the same words in a sentence.
const VERBATIM_POINTS: usize = 100;

pub(super) struct Results<'a> {
    /// The best sections first.
    pub(super) hits: Vec<Hit<'a>>,
    pub(super) total: usize,
    /// Whether the hits contain only most of the words, because no section contains all. Pasted
    /// errors include names that the manual cannot contain.
    pub(super) is_partial: bool,
}

pub(super) struct Hit<'a> {
    pub(super) path: &'a str,
    pub(super) title: &'a str,
    pub(super) anchor: &'a str,
    pub(super) heading: Vec<Span>,
    pub(super) excerpt: Vec<Span>,
}

/// A run of plain text.
pub(super) struct Span {
    pub(super) text: String,
    pub(super) is_match: bool,
}

struct Candidate<'a> {
    path: &'a str,
    title: &'a str,
    section: Section<'a>,
    score: usize,
    has_all_terms: bool,
}

/// Searches pages, each given as its path, title and HTML.
pub(super) fn search<'a>(pages: &[[&'a str; 3]], query: &Query) -> Results<'a> {
    let mut found: Vec<Candidate> = Vec::new();
    for &[path, title, html] in pages.iter().filter(|_| !query.terms.is_empty()) {
        found.extend(sections::split(html).filter_map(|it| evaluate(query, path, title, it)));
    }
    found.sort_by_key(|it| Reverse(it.score));
    let hits = found.iter().take(HITS_MAX).map(|it| Hit {
        path: it.path,
        title: it.title,
        anchor: it.section.anchor,
        heading: highlight(query, &it.section.heading),
        excerpt: highlight(
            query,
            &excerpt(query, &sections::plain_text(it.section.html)),
        ),
    });
    Results {
        hits: hits.collect(),
        total: found.len(),
        is_partial: found.iter().all(|it| !it.has_all_terms),
    }
}

/// Scores a section, unless it lacks half of the required terms or more.
fn evaluate<'a>(
    query: &Query,
    path: &'a str,
    title: &'a str,
    section: Section<'a>,
) -> Option<Candidate<'a>> {
    let text = sections::plain_text(section.html);
    let in_title = query.matches(title);
    let in_heading = query.matches(&section.heading);
    let in_text = query.matches(&text);
    let (mut score, mut required, mut present) = (0, 0, 0);
    for (index, term) in query.terms.iter().enumerate() {
        let [title_weight, heading_weight, text_weight] =
            [&in_title, &in_heading, &in_text].map(|matches| {
                let own = matches.iter().filter(|it| it.term == index);
                own.map(|it| it.weight).sum::<usize>()
            });
        if term.is_required {
            required += 1;
            present += usize::from(title_weight + heading_weight + text_weight > 0);
            score += HEADING_POINTS * heading_weight.min(FULL_WEIGHT) / FULL_WEIGHT;
            score += TITLE_POINTS * title_weight.min(FULL_WEIGHT) / FULL_WEIGHT;
            // As in BM25, repetitions count less and less, and less in a long section.
            score += TEXT_POINTS * text_weight / (text_weight + 6 + text.len() / 250);
        }
        let is_in_phrase = |it: &Match| it.term == index && it.continues_phrase;
        score += HEADING_PHRASE_POINTS * usize::from(in_heading.iter().any(is_in_phrase));
        score += TEXT_PHRASE_POINTS * usize::from(in_text.iter().any(is_in_phrase));
    }
    if present * 2 <= required {
        return None;
    }
    let heading_words = words(&section.heading).count().max(1);
    score += HEADING_COVERAGE_POINTS * in_heading.len().min(heading_words) / heading_words;
    let has_punctuation = query.text.contains(|c: char| c.is_ascii_punctuation());
    if has_punctuation && text.to_lowercase().contains(&query.text.to_lowercase()) {
        score += VERBATIM_POINTS;
    }
    // Prefer the guides, which explain what these pages only list.
    if path.starts_with("reference/") || path.starts_with("development/") {
        score = score * 3 / 4;
    }
    if present < required {
        score = score * 2 / 3;
    }
    Some(Candidate {
        path,
        title,
        section,
        score,
        has_all_terms: present == required,
    })
}

/// The matches that a reader should see: all except stop words outside phrases.
fn visible_matches(query: &Query, text: &str) -> Vec<Match> {
    let mut matches = query.matches(text);
    matches.retain(|it| it.continues_phrase || query.terms[it.term].is_required);
    matches
}

/// The first passage with the best match for the most terms.
fn excerpt(query: &Query, text: &str) -> String {
    let matches = visible_matches(query, text);
    let best = (0..matches.len()).min_by_key(|&first| {
        let end = matches[first].bytes.start + EXCERPT_BYTES - LEAD_BYTES;
        let mut weights = vec![0; query.terms.len()];
        for it in matches[first..].iter().take_while(|it| it.bytes.end <= end) {
            let weight = it.weight + FULL_WEIGHT * usize::from(it.continues_phrase);
            weights[it.term] = weight.max(weights[it.term]);
        }
        Reverse(weights.iter().sum::<usize>())
    });
    let from = best.map_or(0, |first| {
        matches[first].bytes.start.saturating_sub(LEAD_BYTES)
    });
    let start = match from {
        0 => 0,
        _ => words(text)
            .find(|word| word.start >= from)
            .map_or(0, |word| word.start),
    };
    let cut = words(text).find(|word| word.end > start + EXCERPT_BYTES);
    let end = cut.map_or(text.len(), |word| word.start);
    let before = if start > 0 { "… " } else { "" };
    let after = if end < text.len() { " …" } else { "" };
    format!("{before}{}{after}", text[start..end].trim_end())
}

fn highlight(query: &Query, text: &str) -> Vec<Span> {
    let span = |text: &str, is_match: bool| Span {
        text: text.to_owned(),
        is_match,
    };
    let mut spans = Vec::new();
    let mut end = 0;
    for it in visible_matches(query, text) {
        // A word that matches several terms is marked once.
        if it.bytes.start >= end {
            spans.push(span(&text[end..it.bytes.start], false));
            end = it.bytes.end;
            spans.push(span(&text[it.bytes], true));
        }
    }
    spans.push(span(&text[end..], false));
    spans
}

#[cfg(test)]
mod tests;
