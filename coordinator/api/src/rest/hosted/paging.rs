//! Numbered pages: `?page=N` in requests, and `current_page` and `total` in `meta`.
//!
//! The page tokens of these lists start with the number of their page, so that `current_page` is also
//! correct for a client that follows `next_page_token`.

use std::num::NonZeroU32;

use serde_json::{Value, json};
use vigilmon_common::problem::Problems;
use vigilmon_proto::json::{Message, WireView};

use crate::api::PAGE_SIZE_MAX;

const PAGE: &str = "page";
const PAGE_TOKEN: &str = "page_token";

/// The page that a request selects.
pub(in crate::rest) struct Paging {
    page: NonZeroU32,
    has_token: bool,
    default_size: u64,
}

impl Paging {
    /// `None` if the operation has no numbered pages.
    pub(in crate::rest) fn default_size(operation_id: &str) -> Option<u64> {
        match operation_id {
            "listMonitors" => Some(20),
            "listMonitorIncidents" => Some(30),
            _ => None,
        }
    }

    /// Removes the page number from the query. `None` if the operation has no numbered pages.
    pub(super) fn rewrite(
        operation_id: &str,
        query: &mut Vec<(String, String)>,
        problems: &mut Problems,
    ) -> Option<Self> {
        let default_size = Self::default_size(operation_id)?;
        query.retain(|(key, value)| key != PAGE_TOKEN || !value.is_empty());
        let has_token = query.iter().any(|(key, _)| key == PAGE_TOKEN);
        let mut page = NonZeroU32::MIN;

        let mut numbers: Vec<_> = query.extract_if(.., |(key, _)| key == PAGE).collect();
        numbers.dedup();
        match &numbers[..] {
            [] => {}
            _ if has_token => {
                let remedy = "use only one of the two parameters";
                problems.add(PAGE, "cannot be combined with `page_token`", remedy);
            }
            [(_, number)] => match number.trim().parse() {
                Ok(number) => page = number,
                Err(_) => {
                    let remedy = format!("use an integer from 1 to {}", u32::MAX);
                    problems.add(PAGE, "is not a valid page number", remedy);
                }
            },
            _ => problems.add(PAGE, "has more than one value", "specify it once"),
        }
        // The API layer rejects a token that is still invalid after this.
        for (_, token) in query.iter_mut().filter(|(key, _)| key == PAGE_TOKEN) {
            if let Some((number, rest)) = token.split_once(':')
                && let Ok(number) = number.parse()
                && !rest.is_empty()
            {
                (page, *token) = (number, rest.to_owned());
            }
        }
        Some(Self {
            page,
            has_token,
            default_size,
        })
    }

    /// The fields that select the page, given the rest of the encoded request.
    pub(super) fn fields(
        &self,
        message: Message,
        request: WireView<'_>,
    ) -> [(&'static str, Value); 2] {
        let requested_size = message
            .field("page_size")
            .map(|field| request.varint(field.number));
        let requested_size = requested_size.filter(|size| *size != 0);
        let size = requested_size
            .unwrap_or(self.default_size)
            .min(PAGE_SIZE_MAX as u64);
        let earlier_pages = if self.has_token {
            0
        } else {
            self.page.get() - 1
        };
        // No list is that long, so the page is empty either way.
        let skip = i32::try_from(u64::from(earlier_pages) * size).unwrap_or(i32::MAX);
        let default_size = requested_size.is_none().then_some(size);
        [("page_size", default_size.into()), ("skip", skip.into())]
    }

    /// The JSON of `meta` for an encoded response.
    pub(in crate::rest) fn meta(&self, message: Message, response: &[u8]) -> String {
        let response = WireView::new(response);
        let token = message
            .field("next_page_token")
            .map(|field| response.str(field.number));
        let token = token.filter(|token| !token.is_empty());
        let token = token.map(|token| format!("{}:{token}", self.page.saturating_add(1)));
        let mut meta = json!({
            "current_page": self.page,
            "next_page_token": token.unwrap_or_default(),
        });
        if let Some(field) = message.field("total_size") {
            let total = response.varint(field.number);
            meta["total"] = total.into();
            meta[field.json_name] = total.into();
        }
        meta.to_string()
    }
}
