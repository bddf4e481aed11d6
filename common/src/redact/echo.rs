//! Masks the secrets of a request where the target echoes them in its response.
//!
//! Masking applies to the finished report, so assertions see the real response. It recognizes
//! escaped and truncated secrets, but not ones that the target hashes or otherwise transforms.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};

use super::is_secret_header;
use super::unescape::{self, Layer};
use crate::monitor::HttpSpec;
use crate::outcome::{Outcome, Reason};
use crate::result::{EXCERPT_MAX, Observation};

/// Fewer bytes than this often occur by coincidence. A shorter secret is masked only as a whole
/// word, and a shorter prefix only where the text is known to be truncated.
const DISTINCTIVE_MIN: usize = 4;
/// Shorter parameter values are usually options, such as `v=1` or `format=json`. They are masked
/// only after their name, unless that name suggests a credential.
const PARAMETER_MIN: usize = 6;
/// Words that suggest a credential in a parameter name, in addition to those for header names.
const SECRET_PARAMETER_WORDS: [&str; 6] = ["key", "sig", "pass", "pw", "pin", "code"];

/// The secrets that one check sent.
#[derive(Default)]
pub struct SentSecrets {
    needles: Vec<Needle>,
}

impl SentSecrets {
    /// The query values, credentials and secret headers of a request.
    #[must_use]
    pub fn of(spec: &HttpSpec) -> Self {
        let mut secrets = Self::default();
        for pair in spec.url.query().unwrap_or_default().split('&') {
            let (name, value) = pair.split_once('=').unwrap_or(("", pair));
            secrets.add_parameter(name, value);
            if value.bytes().all(|byte| byte == b'=') && pair.len() > 2 * PARAMETER_MIN {
                // A bare base64 token, whose padding looks like a separator.
                secrets.add(pair);
            }
        }
        if let Some(bearer) = &spec.bearer {
            secrets.add(bearer.expose());
        }
        if let Some(basic) = &spec.basic {
            secrets.add_basic(&basic.user, basic.password.expose());
        }
        for header in &spec.headers {
            if is_secret_header(&header.name) {
                secrets.add_header(&header.name, &header.value);
            }
        }
        secrets
    }

    /// Adds the value of a query parameter or a cookie.
    pub fn add_parameter(&mut self, name: &str, value: &str) {
        let value = value.trim_matches('"');
        let name = name.to_ascii_lowercase();
        let is_credential = is_secret_header(&name)
            || SECRET_PARAMETER_WORDS
                .iter()
                .any(|word| name.contains(word));
        if is_credential || value.len() >= PARAMETER_MIN {
            self.add(value);
        } else if name.is_empty() {
            self.add_after("", value, true);
        } else {
            self.add_after(&format!("{name}="), value, true);
        }
    }

    /// Masks the reason of an outcome.
    pub fn mask_outcome(&self, outcome: &mut Outcome) {
        match outcome {
            Outcome::Up => {}
            Outcome::Degraded(reason) | Outcome::Down(reason) | Outcome::Inconclusive(reason) => {
                reason.text = Reason::new(reason.code, self.mask(&reason.text, false)).text;
            }
        }
    }

    /// Masks every field that can contain text from the response.
    pub fn mask_observation(&self, observation: &mut Observation) {
        // No `..`: a new field must be classified here.
        let Observation {
            status_code: _,
            address: _,
            certificate_not_after: _,
            body_excerpt,
            assertions,
            redirects,
            hint,
        } = observation;
        for text in assertions.iter_mut().chain(redirects).chain([hint]) {
            *text = self.mask(text, false);
        }
        // An excerpt ends at a character boundary, up to 3 bytes before the limit.
        let is_truncated = body_excerpt.len() + 3 >= EXCERPT_MAX;
        *body_excerpt = self.mask(body_excerpt, is_truncated);
        // The mask is longer than the shortest secrets.
        body_excerpt.truncate(body_excerpt.floor_char_boundary(EXCERPT_MAX));
    }

    fn add_header(&mut self, name: &str, value: &str) {
        match value.split_once(' ') {
            Some((scheme, credential)) if name.ends_with("authorization") => {
                let credential = credential.trim();
                self.add(credential);
                if scheme.eq_ignore_ascii_case("basic")
                    && let Ok(pair) = STANDARD.decode(credential)
                    && let Some((user, password)) = String::from_utf8_lossy(&pair).split_once(':')
                {
                    self.add_basic(user, password);
                }
            }
            Some(_) | None => self.add(value),
        }
        // A target may echo one part: a cookie, or the token in `Token id="…", key="…"`.
        for part in value.split([';', ',', ' ']) {
            match part.split_once('=') {
                Some((name, value)) => self.add_parameter(name, value),
                None if part.len() > "Bearer".len() => self.add(part),
                None => {}
            }
        }
    }

    fn add_basic(&mut self, user: &str, password: &str) {
        let pair = format!("{user}:{password}");
        self.add(password);
        self.add(&STANDARD.encode(&pair));
        self.add(&STANDARD_NO_PAD.encode(&pair));
    }

    fn add(&mut self, secret: &str) {
        self.add_after("", secret, secret.len() < DISTINCTIVE_MIN);
    }

    fn add_after(&mut self, label: &str, secret: &str, whole_word: bool) {
        if secret.is_empty() {
            return;
        }
        // The secret may itself contain escapes, which the target or our own decoding resolves.
        for layer in unescape::layers(format!("{label}{secret}").as_bytes()) {
            let visible = layer.offsets.partition_point(|&at| at < label.len());
            self.needles
                .push(Needle::new(layer.bytes, visible, whole_word));
        }
    }

    /// Replaces each run of secret characters with `…`.
    fn mask(&self, text: &str, is_truncated: bool) -> String {
        if self.needles.is_empty() {
            return text.to_owned();
        }
        // For each offset, the end of the longest secret that starts there.
        let mut ends = vec![0; text.len() + 1];
        for layer in unescape::layers(text.as_bytes()) {
            for needle in &self.needles {
                needle.mark(&layer, text.as_bytes(), is_truncated, &mut ends);
            }
        }
        let mut masked = String::with_capacity(text.len());
        let (mut hidden_until, mut was_hidden) = (0, false);
        for (at, character) in text.char_indices() {
            let starting = &ends[at..at + character.len_utf8()];
            hidden_until = starting.iter().copied().fold(hidden_until, usize::max);
            let is_hidden = at < hidden_until;
            match (is_hidden, was_hidden) {
                (true, false) => masked.push('…'),
                (true, true) => {}
                (false, true) if character == '…' => {}
                (false, _) => masked.push(character),
            }
            was_hidden = is_hidden;
        }
        masked
    }
}

impl std::fmt::Debug for SentSecrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SentSecrets").finish_non_exhaustive()
    }
}

/// One spelling of a secret. The search is Knuth-Morris-Pratt, which also finds truncated
/// occurrences and takes linear time on any response.
struct Needle {
    /// Never empty.
    bytes: Vec<u8>,
    /// The number of leading bytes that are a parameter's name and stay visible.
    visible: usize,
    whole_word: bool,
    /// For each prefix, the length of its longest proper suffix that is also a prefix.
    fallback: Vec<usize>,
}

impl Needle {
    fn new(bytes: Vec<u8>, visible: usize, whole_word: bool) -> Self {
        let mut needle = Self {
            bytes,
            visible,
            whole_word,
            fallback: vec![0],
        };
        for at in 1..needle.bytes.len() {
            let matched = needle.advance(needle.fallback[at - 1], needle.bytes[at]);
            needle.fallback.push(matched);
        }
        needle
    }

    /// The length of the match after one more byte.
    fn advance(&self, mut matched: usize, byte: u8) -> usize {
        while self.bytes.get(matched) != Some(&byte) {
            if matched == 0 {
                return 0;
            }
            matched = self.fallback[matched - 1];
        }
        matched + 1
    }

    /// Records in `ends` each range of `text` that this needle matches in `layer`.
    fn mark(&self, layer: &Layer, text: &[u8], is_truncated: bool, ends: &mut [usize]) {
        let is_word = |at: usize| layer.bytes.get(at).is_some_and(u8::is_ascii_alphanumeric);
        let mut matched = 0;
        for (last, &byte) in layer.bytes.iter().enumerate() {
            matched = self.advance(matched, byte);
            if matched <= self.visible {
                continue;
            }
            let (first, end) = (last + 1 - matched, layer.offsets[last + 1]);
            let end = if matched == self.bytes.len() {
                let in_word = first.checked_sub(1).is_some_and(is_word) || is_word(last + 1);
                (!self.whole_word || !in_word).then_some(end)
            } else {
                let is_distinctive = matched - self.visible >= DISTINCTIVE_MIN;
                truncation_at(text, end)
                    .filter(|&cut| is_distinctive || (is_truncated && cut == text.len()))
            };
            if let Some(end) = end {
                let start = layer.offsets[first + self.visible];
                ends[start] = ends[start].max(end);
            }
        }
    }
}

/// Where a value was truncated, if that was at `at` or within an escape that starts there. A
/// truncated value ends the text, or is followed by `…` or by its closing backtick.
fn truncation_at(text: &[u8], at: usize) -> Option<usize> {
    const ESCAPE_MAX: usize = r"\ud83d\ude00".len();
    let mut end = at;
    if matches!(text.get(at), Some(b'%' | b'\\' | b'&')) {
        let in_escape = |byte: &&u8| byte.is_ascii_alphanumeric() || b"%\\&#".contains(byte);
        end += text[at..]
            .iter()
            .take(ESCAPE_MAX)
            .take_while(in_escape)
            .count();
    }
    let rest = &text[end..];
    (rest.is_empty() || rest.starts_with(b"`") || rest.starts_with("…".as_bytes())).then_some(end)
}

#[cfg(test)]
mod tests;
