//! Masks the secrets of a request where the target echoes them in its response, and recognizable passwords.
//!
//! Mask only text from the response: masking a user's text would confirm guesses of a secret. Only
//! complete secrets are recognized, so pass the text before it is truncated.

use std::collections::BTreeSet;
use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use url::{Position, Url};

use super::{body, is_credential, is_masked_header, passwords, push_query, unescape};
use crate::monitor::HttpSpec;
use crate::monitor::http::Header;
use crate::result::EXCERPT_MAX;

/// Fewer bytes than this often occur by coincidence. A shorter parameter value is masked only after
/// its name, and any other secret only as a whole word.
const DISTINCTIVE_MIN: usize = 4;
/// Shorter parameter values are usually options, such as `format=json`. They are masked only after
/// their name, unless that name suggests a credential.
const PARAMETER_MIN: usize = 6;
/// Limits the work that a target can cause with one redirect. A signed URL has up to three.
const REDIRECT_SECRETS_MAX: usize = 16;
/// The limits on the number and the total bytes of the secrets that a target adds to one check. Each is
/// searched at every offset of a text. Beyond them, every text is masked entirely.
const RECEIVED_MAX: usize = 500;
const RECEIVED_BYTES_MAX: usize = 64 * 1024;
/// Upper estimate of the length of one escaped character, in bytes, including nested escapes.
const ESCAPE_MAX: usize = 32;

/// The secrets that one check sent.
#[derive(Clone, Default)]
pub struct SentSecrets {
    needles: BTreeSet<Needle>,
    /// The number of needles that came from responses.
    received: usize,
    received_bytes: usize,
}

#[derive(Clone, Eq, Ord, PartialEq, PartialOrd)]
struct Needle {
    text: String,
    /// The number of leading bytes that are a parameter's name and stay visible.
    visible: usize,
    whole_word: bool,
}

impl SentSecrets {
    /// The query values, credentials and secret headers of a request.
    #[must_use]
    pub fn of(spec: &HttpSpec) -> Self {
        let mut secrets = Self::default();
        secrets.add_request(spec);
        secrets
    }

    /// Adds the secrets of another request.
    pub fn add_request(&mut self, spec: &HttpSpec) {
        self.add_query(&spec.url);
        if let Some(bearer) = &spec.bearer {
            self.add(bearer.expose());
        }
        if let Some(basic) = &spec.basic {
            self.add_basic(&basic.user, basic.password.expose());
        }
        let proxy = spec.extras().proxy.as_ref();
        if let Some(basic) = proxy.and_then(|proxy| proxy.credentials.as_ref()) {
            self.add_basic(&basic.user, basic.password.expose());
        }
        if let Some(oauth) = &spec.extras().oauth {
            let encoded = oauth.encoded_client();
            self.add_query(&oauth.token_url);
            self.add(oauth.client.password.expose());
            self.add_basic(&encoded.user, encoded.password.expose());
        }
        self.add_secret_headers(&spec.headers);
        for (name, value) in body::credentials(spec.body.as_deref().unwrap_or_default()) {
            self.add_parameter(&name, &value);
        }
    }

    fn add_query(&mut self, url: &Url) {
        for pair in url.query().unwrap_or_default().split('&') {
            let (name, value) = pair.split_once('=').unwrap_or(("", pair));
            self.add_parameter(name, value);
            if value.bytes().all(|byte| byte == b'=') && pair.len() > 2 * PARAMETER_MIN {
                // A bare base64 token, whose padding looks like a separator.
                self.add(pair);
            }
        }
    }

    /// Adds the query values of a redirect whose name suggests a credential.
    pub fn add_redirect(&mut self, url: &Url) {
        let pairs = url.query().unwrap_or_default().split('&');
        let pairs = pairs.filter_map(|pair| pair.split_once('='));
        for (name, value) in pairs
            .filter(|(name, _)| is_credential(name))
            .take(REDIRECT_SECRETS_MAX)
        {
            self.add_received(name, value);
        }
    }

    /// Adds the value of a cookie or a redirect's parameter, up to a limit for the whole check.
    pub fn add_received(&mut self, name: &str, value: &str) {
        let known = self.needles.len();
        if !self.has_overflowed() {
            self.add_parameter(name, value);
        }
        if self.needles.len() > known {
            // A short value is searched together with its name.
            let label = if value.len() < PARAMETER_MIN {
                name
            } else {
                ""
            };
            self.received += 1;
            self.received_bytes += label.len() + value.len();
        }
    }

    /// The total size of the secrets that came from responses, with which the cost of masking grows.
    #[must_use]
    pub const fn received_bytes(&self) -> usize {
        self.received_bytes
    }

    const fn has_overflowed(&self) -> bool {
        self.received > RECEIVED_MAX || self.received_bytes > RECEIVED_BYTES_MAX
    }

    /// Adds the values of the masked headers.
    pub fn add_secret_headers(&mut self, headers: &[Header]) {
        for header in headers {
            if is_masked_header(&header.name, &header.value) {
                self.add_header(&header.name, &header.value);
            }
        }
    }

    /// Adds the value of a query parameter, a cookie or a field of the body.
    pub fn add_parameter(&mut self, name: &str, value: &str) {
        let value = value.trim_matches('"');
        let is_distinctive = value.len() >= DISTINCTIVE_MIN;
        if value.len() >= PARAMETER_MIN || (is_distinctive && is_credential(name)) {
            self.add(value);
        } else if name.is_empty() {
            self.add_after(if is_distinctive { "" } else { "?" }, value, true);
        } else {
            self.add_after(&format!("{name}="), value, true);
        }
    }

    /// Replaces each run of secret characters with `…`.
    #[must_use]
    pub fn mask(&self, text: &str) -> String {
        self.mask_start(text, text.len(), false)
    }

    /// Masks the secrets that parsing `html` could alter beyond recognition. Mask the extracted text too:
    /// other secrets are left in place here, because one may equal the name of a tag.
    #[must_use]
    pub fn mask_in_markup(&self, html: &str) -> String {
        let is_alterable = |it: &&Needle| {
            it.text
                .contains(|it: char| it.is_whitespace() || "<>&%+".contains(it))
        };
        let needles = self.needles.iter().filter(is_alterable).cloned().collect();
        // A tag ends the value of `password=`, so masking it here would reveal the part after the tag.
        let passwords = passwords::in_urls(html, html.len(), false);
        Self { needles, ..*self }.mask_with(html, html.len(), false, passwords)
    }

    /// The first `characters` characters of `text`, masked.
    #[must_use]
    pub fn quote(&self, text: &str, characters: usize) -> String {
        let end = text.char_indices().nth(characters);
        self.mask_start(text, end.map_or(text.len(), |(at, _)| at), false)
    }

    /// The masked start of a body. If the body `is_partial`, its end may be the start of a secret,
    /// and is omitted.
    #[must_use]
    pub fn excerpt(&self, body: &str, is_partial: bool) -> String {
        let mut excerpt = self.mask_start(body, EXCERPT_MAX, is_partial);
        // The mask is longer than the shortest secrets.
        excerpt.truncate(excerpt.floor_char_boundary(EXCERPT_MAX));
        excerpt
    }

    /// Like [`super::url`], but masked, for a URL without user info.
    #[must_use]
    pub fn url(&self, url: &Url) -> String {
        let mut shown = self.mask_start(url.as_str(), url[..Position::AfterPath].len(), false);
        if let Some(query) = url.query() {
            shown.push('?');
            let query = self.mask_start(&url[Position::BeforeQuery..], query.len(), false);
            push_query(&mut shown, &query);
        }
        shown
    }

    /// Like [`super::url_like`], but masked.
    #[must_use]
    pub fn url_like(&self, text: &str) -> String {
        let end = text.find(['?', '#']).unwrap_or(text.len());
        super::url_like(&(self.mask_start(text, end, false) + &text[end..]))
    }

    /// Adds the value of a secret header. `name` is in lower case.
    pub fn add_header(&mut self, name: &str, value: &str) {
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

    /// Adds a password, or a username that has none, and the encoding for Basic authentication.
    pub fn add_basic(&mut self, user: &str, password: &str) {
        let pair = format!("{user}:{password}");
        self.add(if password.is_empty() { user } else { password });
        self.add(&STANDARD.encode(&pair));
        self.add(&STANDARD_NO_PAD.encode(&pair));
    }

    /// Adds a password or a token.
    pub fn add(&mut self, secret: &str) {
        self.add_after("", secret, secret.len() < DISTINCTIVE_MIN);
    }

    fn add_after(&mut self, label: &str, secret: &str, whole_word: bool) {
        if !secret.is_empty() {
            self.needles.insert(Needle {
                text: format!("{label}{secret}"),
                visible: label.len(),
                whole_word,
            });
        }
    }

    /// Masks the first `limit` bytes of `text`. The rest is read only to recognize a secret that
    /// starts before the limit.
    fn mask_start(&self, text: &str, limit: usize, is_partial: bool) -> String {
        let limit = text.floor_char_boundary(limit);
        let passwords = passwords::find(text, limit, is_partial);
        self.mask_with(text, limit, is_partial, passwords)
    }

    fn mask_with(
        &self,
        text: &str,
        mut limit: usize,
        is_partial: bool,
        passwords: Vec<Range<usize>>,
    ) -> String {
        if self.has_overflowed() {
            return "…".repeat(limit.min(1));
        }
        let longest = self.needles.iter().map(|needle| needle.text.len()).max();
        if longest.is_none() && passwords.is_empty() {
            return text[..limit].to_owned();
        }
        let reach = longest.map_or(0, |it| it + ESCAPE_MAX);
        let window = text.len().min(limit + reach * ESCAPE_MAX);
        let layers = unescape::layers(&text.as_bytes()[..window]);
        if is_partial && let Some(decoded) = layers.last() {
            let safe = decoded.offsets[decoded.bytes.len().saturating_sub(reach)];
            limit = text.floor_char_boundary(limit.min(safe));
        }
        // For each offset, the end of the longest secret that starts there.
        let mut ends = vec![0; window + 1];
        for password in passwords {
            ends[password.start] = ends[password.start].max(password.end);
        }
        for needle in &self.needles {
            needle.mark(&layers, limit, &mut ends);
        }
        let text = &text[..limit];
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

impl Needle {
    /// Records in `ends` each occurrence that starts before `limit`.
    fn mark(&self, layers: &[unescape::Layer], limit: usize, ends: &mut [usize]) {
        // The secret may itself contain escapes, which the target or our own decoding resolves.
        for spelling in unescape::layers(self.text.as_bytes()) {
            let visible = spelling.offsets.partition_point(|&at| at < self.visible);
            for unescape::Layer { bytes, offsets } in layers {
                let is_word = |at: usize| bytes.get(at).is_some_and(u8::is_ascii_alphanumeric);
                let candidates = bytes.windows(spelling.bytes.len()).enumerate();
                for (first, candidate) in candidates.take_while(|&(at, _)| offsets[at] < limit) {
                    let after = first + candidate.len();
                    let in_word = || {
                        (is_word(first) && first.checked_sub(1).is_some_and(is_word))
                            || is_word(after)
                    };
                    if candidate == spelling.bytes && !(self.whole_word && in_word()) {
                        let start = offsets[first + visible];
                        ends[start] = ends[start].max(offsets[after]);
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
