//! Shortens the results that have no pages, and counts the omitted items in `meta`.

use std::cmp::Reverse;

use prost::Message;
use vigilmon_proto::v1;

use crate::api::{ApiError, Result};

/// The timeline of a flapping incident has no limit, and one transition can take over a kilobyte.
const TRANSITIONS_MAX: usize = 10;
const SILENCES_MAX: usize = 50;
/// In bytes. A silence can list many monitors, so their number does not limit the size.
const SILENCES_TEXT_MAX: usize = 25_000;
pub(super) const SILENCES_DESCRIPTION: &str = "Lists up to 50 silences and maintenance windows (`planned`), \
    active ones first. Ended ones need `show_over`. Both hold notifications, but incidents still open. Only a maintenance window that \
    matches all channels and severities is excluded from uptime.";

/// Keeps the first transition and the latest ones.
pub(super) fn explanation(
    reply: &[u8],
    render: impl Fn(&[u8]) -> Result<String>,
) -> Result<String> {
    let mut explanation: v1::ExplainIncidentResponse = decode(reply)?;
    let transitions = &mut explanation.incident.get_or_insert_default().transitions;
    let omitted = transitions.len().saturating_sub(TRANSITIONS_MAX);
    if omitted > 0 {
        transitions.drain(1..=omitted);
    }
    let text = render(&explanation.encode_to_vec())?;
    Ok(with_meta(&text, "omitted_transitions", omitted))
}

/// Keeps the active silences, then those that start next, and then those that ended last.
pub(super) fn silences(reply: &[u8], render: impl Fn(&[u8]) -> Result<String>) -> Result<String> {
    let mut list: v1::ListSilencesResponse = decode(reply)?;
    let total = list.silences.len();
    list.silences.sort_by_key(|it| {
        let start = it.next.first().and_then(|window| window.start_time);
        let [start, end] = [start, it.end_time].map(|time| time.map(|it| it.seconds));
        (!it.active, start.is_none(), start, Reverse(end))
    });
    list.silences.truncate(SILENCES_MAX);
    loop {
        let omitted = total - list.silences.len();
        let text = with_meta(&render(&list.encode_to_vec())?, "omitted_silences", omitted);
        if text.len() <= SILENCES_TEXT_MAX || list.silences.len() == 1 {
            return Ok(text);
        }
        list.silences.pop();
    }
}

fn decode<M: Default + Message>(reply: &[u8]) -> Result<M> {
    M::decode(reply).map_err(|error| ApiError::Internal(error.to_string()))
}

/// The envelope of a list already has an empty `meta`.
fn with_meta(envelope: &str, key: &str, count: usize) -> String {
    let data = envelope.trim_suffix('}');
    let data = data.trim_suffix(r#","meta":{}"#);
    format!(r#"{data},"meta":{{"{key}":{count}}}}}"#)
}
