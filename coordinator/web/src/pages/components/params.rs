//! The query parameters of filtered lists: reading them, and writing links that keep them.

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use url::form_urlencoded;
use vigilmon_common::time::Time;

/// The parameters that are not blank, trimmed. Unlike `Query`, this accepts every query string.
pub(crate) struct Params(Vec<(String, String)>);

impl<S: Sync> FromRequestParts<S> for Params {
    type Rejection = !;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, !> {
        Ok(Self::parse(parts.uri.query().unwrap_or_default()))
    }
}

impl Params {
    /// Parses a query string without its `?`.
    pub(crate) fn parse(query: &str) -> Self {
        let pairs = form_urlencoded::parse(query.as_bytes());
        let pairs = pairs.map(|(name, value)| (name.into_owned(), value.trim().to_owned()));
        Self(pairs.filter(|(_, value)| !value.is_empty()).collect())
    }

    pub(crate) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let named = self.0.iter().filter(move |(key, _)| key == name);
        named.map(|(_, value)| value.as_str())
    }

    /// The last value, or an empty string.
    pub(crate) fn one<'a>(&'a self, name: &'a str) -> &'a str {
        self.all(name).last().unwrap_or_default()
    }

    /// The page number, from 1.
    pub(crate) fn page(&self) -> usize {
        self.one("page").parse().unwrap_or(1).max(1)
    }

    /// The `label` parameters, as the text of one input.
    pub(crate) fn label_text(&self) -> String {
        self.all("label").collect::<Vec<_>>().join(", ")
    }
}

/// Parses the time of a `datetime-local` input. Without scripts, it has no offset and is in UTC. In a query
/// string that was typed by hand, the `+` of an offset arrives as a space.
pub(crate) fn parse_time(text: &str) -> Option<Time> {
    let with_plus = || {
        let (time, offset) = text.rsplit_once(' ')?;
        Time::parse_rfc3339(&format!("{time}+{offset}")).ok()
    };
    let in_utc = || Time::parse_rfc3339(&format!("{text}Z")).ok();
    let parsed = Time::parse_rfc3339(text).ok();
    parsed.or_else(with_plus).or_else(in_utc)
}

/// `path` with those parameters that are not empty.
pub(crate) fn link(path: &str, params: &[(&str, &str)]) -> String {
    let params = params.iter().filter(|(_, value)| !value.is_empty());
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(params)
        .finish();
    with_query(path, &query)
}

/// Appends a query string to a path, unless it is empty.
pub(crate) fn with_query(path: &str, query: &str) -> String {
    match query {
        "" => path.to_owned(),
        _ => format!("{path}?{query}"),
    }
}
