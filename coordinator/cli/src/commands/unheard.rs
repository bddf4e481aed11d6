//! The warning of monitors and heartbeats that a change leaves without a channel: nobody is told when they
//! fail.

use serde_json::{Value, json};
use vigilmon_proto::v1;

use super::done;
use crate::output::{self, Format};

/// Most names that the warning lists.
const NAMED_MAX: usize = 10;

/// Says what was done, and on stderr what it left without a channel. JSON has that under `unheard`, where
/// there is any.
pub(super) fn done_with_warning(
    format: Format,
    text: &str,
    mut value: Value,
    unheard: Option<&v1::Unheard>,
) -> u8 {
    if unheard.is_some() {
        value["unheard"] = to_json(unheard);
    }
    let code = done(format, text, &value);
    warn("is", unheard);
    code
}

/// Says on stderr of whose failures nobody `is` told, or of a plan `would be`.
pub(super) fn warn(is: &str, unheard: Option<&v1::Unheard>) {
    for line in unheard.into_iter().flat_map(|one| lines(is, one)) {
        output::note(&line);
    }
}

fn lines(is: &str, unheard: &v1::Unheard) -> [String; 2] {
    let count = usize::try_from(unheard.count).unwrap_or(usize::MAX);
    let shown: Vec<&str> = unheard.names.iter().map(String::as_str).collect();
    let shown = &shown[..shown.len().min(NAMED_MAX)];
    let more = match count.saturating_sub(shown.len()) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    let (names, fail) = (shown.join(", "), if count == 1 { "fails" } else { "fail" });
    [
        format!("warning: no channel {is} notified when {names}{more} {fail}"),
        format!("hint: {}", unheard.remedy),
    ]
}

/// Those without a channel; `null` where there are none.
pub(super) fn to_json(unheard: Option<&v1::Unheard>) -> Value {
    let value = unheard.map(|one| {
        json!({
            "names": one.names,
            "count": one.count,
            "remedy": one.remedy,
        })
    });
    value.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_list_is_cut_and_counted() {
        let of = |count: u32| v1::Unheard {
            names: (1..=count.min(100)).map(|n| format!("m{n}")).collect(),
            count,
            remedy: "add a route".to_owned(),
        };
        let said = |count| lines("is", &of(count))[0].clone();
        assert_eq!(said(1), "warning: no channel is notified when m1 fails");
        assert_eq!(said(2), "warning: no channel is notified when m1, m2 fail");
        let long = said(5_000);
        assert!(long.ends_with("m9, m10 and 4990 more fail"), "{long}");
    }
}
