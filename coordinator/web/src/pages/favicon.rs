//! The favicon that shows how many monitors and heartbeats are down.

use axum::extract::RawQuery;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};

/// Serves `/assets/down.svg?count=N`. The image depends only on its URL, so it needs no session.
pub(super) async fn serve(RawQuery(query): RawQuery) -> Response {
    let count = query.and_then(|query| query.strip_prefix("count=")?.parse().ok());
    let headers = [
        (CONTENT_TYPE, "image/svg+xml"),
        (CACHE_CONTROL, "max-age=86400"),
    ];
    (headers, draw(count)).into_response()
}

fn draw(count: Option<usize>) -> String {
    let (text, size) = match count {
        None => ("!".to_owned(), 28),
        Some(count @ 0..=9) => (count.to_string(), 28),
        Some(count @ 10..=99) => (count.to_string(), 22),
        Some(_) => ("99+".to_owned(), 15),
    };
    format!(
        "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 32 32'>\
         <rect width='32' height='32' rx='7' fill='#c4281c'/>\
         <text x='16' y='16' dy='.36em' text-anchor='middle' font-family='Arial, sans-serif' \
         font-weight='700' font-size='{size}' fill='#fff'>{text}</text></svg>"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_above_99_are_abbreviated() {
        for (count, text) in [
            (Some(1), "1"),
            (Some(99), "99"),
            (Some(100), "99+"),
            (None, "!"),
        ] {
            assert!(
                draw(count).contains(&format!(">{text}</text>")),
                "{count:?}"
            );
        }
    }
}
