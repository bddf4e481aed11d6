//! Pagination. A page token identifies the last item of the previous page, so concurrent changes neither
//! repeat nor skip other items.

use prost::Message;
use vigilmon_common::name::NAME_MAX;
use vigilmon_proto::limits::PAGE_BYTES;

use super::{Result, error};

const SIZE_DEFAULT: usize = 100;
pub(crate) const SIZE_MAX: usize = 1000;
/// The maximum token length in bytes: the prefix, plus the longest name in four-byte characters.
const TOKEN_MAX: usize = 2 + 4 * NAME_MAX;

/// Validates a requested page size, and applies the default and the maximum.
pub(super) fn size(requested: i32) -> Result<usize> {
    match usize::try_from(requested) {
        Ok(0) => Ok(SIZE_DEFAULT),
        Ok(size) => Ok(size.min(SIZE_MAX)),
        Err(_) => Err(error::invalid_field(
            "page_size",
            "must not be negative",
            "",
        )),
    }
}

pub(super) fn skip(requested: i32) -> Result<usize> {
    usize::try_from(requested).map_err(|_| error::invalid_field("skip", "must not be negative", ""))
}

/// Parses a page token. Returns `None` for the first page.
pub(super) fn token<T>(text: &str, read: impl FnOnce(&str) -> Option<T>) -> Result<Option<T>> {
    if text.is_empty() {
        return Ok(None);
    }
    let known = Some(text)
        .filter(|text| text.len() <= TOKEN_MAX)
        .and_then(read);
    let remedy = "use the token returned with the previous page, or omit it for the first page";
    known
        .map(Some)
        .ok_or_else(|| error::invalid_field("page_token", "is not a valid page token", remedy))
}

/// Takes up to `size` items, or fewer if they exceed the response size limit. Also returns whether
/// more items follow.
pub(super) fn fill<M: Message>(size: usize, items: impl IntoIterator<Item = M>) -> (Vec<M>, bool) {
    let mut page = Vec::new();
    let mut bytes = 0;
    for item in items {
        bytes += item.encoded_len();
        if page.len() == size || (bytes > PAGE_BYTES && !page.is_empty()) {
            return (page, true);
        }
        page.push(item);
    }
    (page, false)
}

/// A page of up to `size` of the `found` items, and the token of its last item if more follow.
pub(super) fn fill_with_token<T, M: Message>(
    size: usize,
    found: &[T],
    to_wire: impl Fn(&T) -> M,
    token: impl Fn(&T) -> String,
) -> (Vec<M>, String) {
    let (page, more) = fill(size, found.iter().map(to_wire));
    let last = found[..page.len()].last().filter(|_| more);
    (page, last.map(token).unwrap_or_default())
}

/// A page of a list that is sorted by name. The token holds the last name of the previous page.
pub(super) struct ByName {
    size: usize,
    after: Option<String>,
}

impl ByName {
    pub(super) fn from_request(page_size: i32, page_token: &str) -> Result<Self> {
        Ok(Self {
            size: size(page_size)?,
            after: token(page_token, |text| {
                text.strip_prefix("n:").map(str::to_owned)
            })?,
        })
    }

    /// The page starts after this name. It is empty for the first page.
    pub(super) fn after(&self) -> &str {
        self.after.as_deref().unwrap_or_default()
    }

    /// The number of items to fetch: one more than the page holds shows whether another page follows.
    pub(super) const fn limit(&self) -> usize {
        self.size + 1
    }

    /// The first [`limit`](Self::limit) items after the token, sorted by name. This reads all items, so
    /// long lists should seek in an index instead.
    pub(super) fn of<'a, T: Clone + 'a>(
        &self,
        all: impl IntoIterator<Item = &'a T>,
        name: impl Fn(&T) -> &str,
    ) -> Vec<T> {
        let later = all.into_iter().filter(|item| name(item) > self.after());
        let mut later: Vec<&T> = later.collect();
        if later.len() > self.limit() {
            later.select_nth_unstable_by(self.limit(), |a, b| name(a).cmp(name(b)));
            later.truncate(self.limit());
        }
        later.sort_unstable_by(|a, b| name(a).cmp(name(b)));
        later.into_iter().cloned().collect()
    }

    /// Fills the page with sorted `items`. Also returns the next page's token, which is empty on the last page.
    pub(super) fn fill<M: Message>(
        &self,
        items: impl IntoIterator<Item = M>,
        name: impl Fn(&M) -> &str,
    ) -> (Vec<M>, String) {
        let (page, more) = fill(self.size, items);
        let last = page.last().filter(|_| more);
        let next = last.map(|last| format!("n:{}", name(last)));
        (page, next.unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_ends_at_its_size_or_before_it_grows_too_large() {
        let (page, more) = fill(2, ["a", "b", "c"].map(str::to_owned));
        assert_eq!((page.len(), more), (2, true));
        let (page, more) = fill(3, ["a", "b", "c"].map(str::to_owned));
        assert_eq!((page.len(), more), (3, false));
        let large = || "x".repeat(PAGE_BYTES / 2 + 1);
        let (page, more) = fill(10, [large(), large()]);
        assert_eq!((page.len(), more), (1, true));
        let (page, more) = fill(10, ["x".repeat(PAGE_BYTES * 2)]);
        assert_eq!(
            (page.len(), more),
            (1, false),
            "one item is never too large for a page"
        );
    }

    #[test]
    fn a_page_has_the_next_names_of_an_unsorted_list() {
        let all = ["f", "ä", "b", "e", "A", "c"].map(str::to_owned);
        let page = |token| {
            ByName::from_request(2, token)
                .unwrap()
                .of(&all, String::as_str)
        };
        assert_eq!(page(""), ["A", "b", "c"]);
        assert_eq!(page("n:b"), ["c", "e", "f"]);
        assert_eq!(page("n:d"), ["e", "f", "ä"]);
        assert_eq!(page("n:f"), ["ä"]);
        assert!(page("n:ä").is_empty());
    }

    #[test]
    fn invalid_sizes_and_tokens_are_rejected() {
        assert_eq!(size(0).unwrap(), SIZE_DEFAULT);
        assert_eq!(size(i32::MAX).unwrap(), SIZE_MAX);
        assert!(size(-1).is_err());
        let after = |token: &str| ByName::from_request(0, token).map(|page| page.after);
        assert_eq!(after("").unwrap(), None);
        assert_eq!(after("n:api").unwrap().as_deref(), Some("api"));
        let longest = "\u{20000}".repeat(NAME_MAX);
        assert_eq!(after(&format!("n:{longest}")).unwrap(), Some(longest));
        assert!(after("api").is_err());
        assert!(after(&format!("n:{}", "x".repeat(TOKEN_MAX))).is_err());
    }
}
