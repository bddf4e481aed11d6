//! Encodes and decodes the responses of `ListMonitors`.
//!
//! The methods of prost are generic, so they are compiled in the crate that calls them. These functions
//! keep long lists fast although the release profile does not optimize the API and CLI crates for speed.

use prost::encoding::bytes;
use prost::{DecodeError, Message};

use crate::json::WireView;
use crate::v1;

const MONITORS: u32 = 1;
const NEXT_PAGE_TOKEN: u32 = 2;
/// A field of `Monitor`.
const NAME: u32 = 2;

/// Encodes one monitor of a page. Decoded monitors would use megabytes per page, even if few of
/// their fields are set.
#[must_use]
pub fn encode_monitor(monitor: &v1::Monitor) -> Vec<u8> {
    monitor.encode_to_vec()
}

/// The name of an encoded monitor.
#[must_use]
pub fn name(monitor: &[u8]) -> &str {
    WireView::new(monitor).str(NAME)
}

/// Encodes a page from its encoded monitors.
#[must_use]
pub fn encode(monitors: &[Vec<u8>], next_page_token: String, total_size: i32) -> Vec<u8> {
    let rest = v1::ListMonitorsResponse {
        monitors: Vec::new(),
        next_page_token,
        total_size,
    };
    let length = bytes::encoded_len_repeated(MONITORS, monitors) + rest.encoded_len();
    let mut page = Vec::with_capacity(length);
    bytes::encode_repeated(MONITORS, monitors, &mut page);
    page.extend(rest.encode_to_vec());
    page
}

/// The token of the next page. Empty on the last page.
#[must_use]
pub fn next_page_token(page: &[u8]) -> &str {
    WireView::new(page).str(NEXT_PAGE_TOKEN)
}

/// Decodes the monitors of a page one at a time.
///
/// # Errors
/// A monitor is malformed.
pub fn for_each(page: &[u8], visit: &mut dyn FnMut(&mut v1::Monitor)) -> Result<(), DecodeError> {
    for encoded in WireView::new(page).all(MONITORS) {
        let mut monitor = v1::Monitor::default();
        monitor.merge(encoded.bytes())?;
        visit(&mut monitor);
    }
    Ok(())
}
