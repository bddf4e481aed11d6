//! Pagination of the API's list methods.

use crate::failure::Failure;

/// Requests the largest page that the coordinator allows.
pub(crate) const LARGEST: i32 = i32::MAX;

/// Fetches all items. `page` fetches the page for a token and returns the next token. The token is
/// empty before the first page and after the last.
pub(crate) async fn all<T>(
    mut page: impl AsyncFnMut(String) -> Result<(Vec<T>, String), Failure>,
) -> Result<Vec<T>, Failure> {
    let every = up_to(usize::MAX, String::new(), async |_, token| {
        page(token).await
    });
    Ok(every.await?.items)
}

/// A list that may be incomplete.
#[derive(Debug, Eq, PartialEq)]
pub(crate) struct PartialList<T> {
    pub(crate) items: Vec<T>,
    /// The token of the next page, or empty if the list is complete.
    pub(crate) next: String,
}

impl<T> PartialList<T> {
    pub(crate) const fn has_more(&self) -> bool {
        !self.next.is_empty()
    }
}

/// Like [`all`], but starts at the token `from` and fetches at most `limit` items. `page` also
/// receives the remaining count, which it must not exceed.
pub(crate) async fn up_to<T>(
    limit: usize,
    from: String,
    mut page: impl AsyncFnMut(usize, String) -> Result<(Vec<T>, String), Failure>,
) -> Result<PartialList<T>, Failure> {
    let mut items = Vec::new();
    let mut next = from;
    while items.len() < limit {
        let (more, token) = page(limit - items.len(), next).await?;
        items.extend(more);
        next = token;
        if next.is_empty() {
            break;
        }
    }
    items.truncate(limit);
    Ok(PartialList { items, next })
}

/// The page size for at most `limit` items.
pub(crate) fn size(limit: usize) -> i32 {
    i32::try_from(limit).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pages `[0, 1]`, `[2, 3]`, `[4]`.
    fn read(token: &str) -> (Vec<u8>, String) {
        match token {
            "" => (vec![0, 1], "b".to_owned()),
            "b" => (vec![2, 3], "c".to_owned()),
            _ => (vec![4], String::new()),
        }
    }

    #[tokio::test]
    async fn a_list_is_read_to_its_end() {
        let all = all(async |token| Ok(read(&token))).await;
        assert_eq!(all.unwrap(), [0, 1, 2, 3, 4]);
    }

    #[tokio::test]
    async fn no_page_is_fetched_beyond_the_limit() {
        let mut requested = Vec::new();
        let some = up_to(3, String::new(), async |limit, token| {
            requested.push(limit);
            Ok(read(&token))
        });
        assert_eq!(some.await.unwrap().items, [0, 1, 2]);
        assert_eq!(requested, [3, 1]);
    }

    #[tokio::test]
    async fn a_partial_list_has_the_next_page_token() {
        let part = async |limit, from: &str| {
            let part = up_to(limit, from.to_owned(), async |_, token| Ok(read(&token)));
            part.await.unwrap()
        };
        let first = part(2, "").await;
        assert_eq!((first.has_more(), first.next.as_str()), (true, "b"));
        let rest = part(9, &first.next).await;
        assert_eq!(rest.items, [2, 3, 4]);
        assert!(!rest.has_more());
    }
}
