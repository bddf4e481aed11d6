//! Warns when a change leaves monitors or heartbeats unrouted, so that their failures notify no
//! channel.

use serde_json::{Value, json};
use vigilmon_proto::v1;

use super::done;
use crate::failure::exit;
use crate::output::{self, Format};

/// The maximum number of names in the warning.
const NAMED_MAX: usize = 10;

/// Prints the result, and the warning on stderr. JSON output lists unrouted monitors, if any, under
/// `unheard`.
pub(super) fn done_with_warning(
    format: Format,
    text: &str,
    value: Value,
    unrouted: Option<&v1::Unheard>,
) -> u8 {
    let code = done(format, text, &with_unrouted(value, unrouted));
    warn("is", unrouted);
    code
}

fn with_unrouted(mut value: Value, unrouted: Option<&v1::Unheard>) -> Value {
    if unrouted.is_some() {
        value["unheard"] = to_json(unrouted);
    }
    value
}

/// Like [`done_with_warning`], for a command that changes several objects. JSON output is an object
/// if there is one, and otherwise an array.
pub(super) struct Outcomes {
    format: Format,
    values: Vec<Value>,
}

impl Outcomes {
    pub(super) const fn new(format: Format) -> Self {
        Self {
            format,
            values: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, text: &str, value: Value, unrouted: Option<&v1::Unheard>) {
        match self.format {
            Format::Table => output::sentence(text),
            Format::Json | Format::Yaml => self.values.push(with_unrouted(value, unrouted)),
        }
        warn("is", unrouted);
    }

    /// Prints the JSON output, and returns the exit code.
    pub(super) fn finish(self) -> u8 {
        match &self.values[..] {
            [] => {}
            [only] => output::data(self.format, only),
            _ => output::array(self.format, self.values.into_iter()),
        }
        exit::DONE
    }
}

/// Prints the warning on stderr. `verb` is "is", or "would be" for a plan.
pub(super) fn warn(verb: &str, unrouted: Option<&v1::Unheard>) {
    for line in unrouted.into_iter().flat_map(|one| lines(verb, one)) {
        output::note(&line);
    }
}

fn lines(verb: &str, unrouted: &v1::Unheard) -> [String; 2] {
    let count = usize::try_from(unrouted.count).unwrap_or(usize::MAX);
    let shown: Vec<&str> = unrouted.names.iter().map(String::as_str).collect();
    let shown = &shown[..shown.len().min(NAMED_MAX)];
    let more = match count.saturating_sub(shown.len()) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    let (names, fail) = (shown.join(", "), if count == 1 { "fails" } else { "fail" });
    [
        format!("warning: no channel {verb} notified when {names}{more} {fail}"),
        format!("hint: {}", unrouted.remedy),
    ]
}

/// Returns `null` if nothing is unrouted.
pub(super) fn to_json(unrouted: Option<&v1::Unheard>) -> Value {
    let value = unrouted.map(|one| {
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
    fn a_long_list_is_truncated_with_a_count_of_the_rest() {
        let of = |count: u32| v1::Unheard {
            names: (1..=count.min(100)).map(|n| format!("m{n}")).collect(),
            count,
            remedy: "add a route".to_owned(),
        };
        let first_line = |count| lines("is", &of(count))[0].clone();
        assert_eq!(
            first_line(1),
            "warning: no channel is notified when m1 fails"
        );
        assert_eq!(
            first_line(2),
            "warning: no channel is notified when m1, m2 fail"
        );
        let long = first_line(5_000);
        assert!(long.ends_with("m9, m10 and 4990 more fail"), "{long}");
    }
}
