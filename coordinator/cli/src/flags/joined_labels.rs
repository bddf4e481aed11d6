//! Warns of `--label a=1,b=2`, which is one label because a value may contain commas.

use clap::ArgMatches;

use super::entries::quoted;

/// A warning and a hint for each label of the command that looks like several labels.
pub(crate) fn joined_label_warnings(mut matches: &ArgMatches) -> Vec<String> {
    while let Some((_, subcommand)) = matches.subcommand() {
        matches = subcommand;
    }
    let mut lines = Vec::new();
    for id in ["label", "add-label"] {
        let values = matches.try_get_raw(id).ok().flatten();
        for text in values
            .into_iter()
            .flatten()
            .filter_map(|text| text.to_str())
        {
            let labels = split(text);
            let Some((key, value)) = text.split_once('=').filter(|_| labels.len() > 1) else {
                continue;
            };
            let flags: Vec<_> = labels
                .iter()
                .map(|label| format!("--{id} {}", quoted(label)))
                .collect();
            lines.extend([
                format!(
                    "warning: --{id} specifies one label, {}, with the value {}",
                    quoted(key),
                    quoted(value)
                ),
                format!(
                    "hint: for several labels, repeat the flag: {}",
                    flags.join(" ")
                ),
            ]);
        }
    }
    lines
}

/// Splits at each comma that is followed by `KEY=`.
fn split(text: &str) -> Vec<String> {
    let mut labels: Vec<String> = Vec::new();
    for piece in text.split(',') {
        match labels.last_mut().filter(|_| !piece.contains('=')) {
            Some(last) => last.extend([",", piece]),
            None => labels.push(piece.trim_start().to_owned()),
        }
    }
    labels
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_comma_before_another_key_separates_labels() {
        assert_eq!(split("a=1,2, b=3"), ["a=1,2", "b=3"]);
        assert_eq!(split("a=b=c,d"), ["a=b=c,d"]);
    }
}
