//! All CLI output: data on stdout, `error:` and `hint:` lines on stderr.

use std::io::Write;

use anstream::adapter::strip_str;
use anstream::eprintln;
use serde_json::Value;
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::mask_tokens;
use vigilmon_common::table::aligned;
use vigilmon_runtime::{telemetry, terminal};

use crate::failure::{Failure, exit};
use crate::format;

mod fit;
mod selected_project;
pub(crate) mod verbatim;

pub(crate) use fit::{widths, wrapped};
pub(crate) use selected_project::{select_project, with_selected_project};
pub(crate) use vigilmon_common::table::{GAP, columns, cut};

/// The output formats that all commands support.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Format {
    /// Human-readable text.
    #[default]
    Table,
    Json,
    /// The same data as JSON.
    Yaml,
}

/// The values of `--output`.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq, clap::ValueEnum)]
pub(crate) enum Output {
    /// Human-readable text
    #[default]
    Table,
    /// JSON, for scripts
    Json,
    /// The same data as JSON, in YAML
    Yaml,
    /// CSV, for `uptime` only
    Csv,
}

impl Output {
    /// `None` for a format that only some commands support.
    pub(crate) const fn format(self) -> Option<Format> {
        match self {
            Self::Table => Some(Format::Table),
            Self::Json => Some(Format::Json),
            Self::Yaml => Some(Format::Yaml),
            Self::Csv => None,
        }
    }
}

/// The table width if stdout is not a terminal.
const WIDTH: u16 = 80;
/// One system call per line would dominate the time for a long list.
const LINES_PER_WRITE: usize = 1000;

pub(crate) fn lines<T: AsRef<str>>(lines: &[T]) {
    for chunk in lines.chunks(LINES_PER_WRITE) {
        print_line(
            &chunk
                .iter()
                .map(AsRef::as_ref)
                .collect::<Vec<&str>>()
                .join("\n"),
        );
    }
}

/// Prints a line to stdout. Exits with success if the pipe is closed (`| head`), and with failure
/// on other errors, such as a full disk.
pub(crate) fn print_line(line: &str) {
    // The output of `up` must follow its earlier log lines.
    telemetry::flush();
    let mut out = anstream::stdout();
    exit_on_write_error(writeln!(out, "{line}").and_then(|()| out.flush()));
}

fn exit_on_write_error(printed: std::io::Result<()>) {
    let Err(error) = printed else { return };
    if error.kind() == std::io::ErrorKind::BrokenPipe {
        std::process::exit(exit::DONE.into());
    }
    self::error(&format!("cannot write to standard output: {error}"), "");
    std::process::exit(exit::FAILED.into());
}

/// Writes raw bytes to stdout.
pub(crate) fn bytes(data: &[u8]) {
    let mut out = std::io::stdout().lock();
    exit_on_write_error(out.write_all(data).and_then(|()| out.flush()));
}

/// Prints structured data. The table format falls back to JSON.
pub(crate) fn data(format: Format, value: &Value) {
    match format {
        Format::Table | Format::Json => print_line(&json(value)),
        Format::Yaml => print_line(yaml(value).trim_end()),
    }
}

/// Like [`data`] for an array. JSON is printed item by item, so the complete document is never built.
pub(crate) fn array(format: Format, items: impl Iterator<Item = Value>) {
    match format {
        Format::Table | Format::Json => json_array(items, print_line),
        Format::Yaml => data(format, &items.collect()),
    }
}

fn json_array(items: impl Iterator<Item = Value>, mut print: impl FnMut(&str)) {
    let mut items = items.peekable();
    if items.peek().is_none() {
        return print("[]");
    }
    print("[");
    while let Some(item) = items.next() {
        let comma = if items.peek().is_some() { "," } else { "" };
        print(&format!("  {}{comma}", json(&item).replace('\n', "\n  ")));
    }
    print("]");
}

/// Pretty-prints JSON. Also escapes U+007F to U+009F, which JSON allows but a terminal may
/// interpret as control codes.
fn json(value: &Value) -> String {
    let mut text = String::new();
    for c in format!("{value:#}").chars() {
        match c {
            '\u{7f}'..='\u{9f}' => text.extend(format!("\\u{:04x}", u32::from(c)).chars()),
            c => text.push(c),
        }
    }
    text
}

/// Serializes to YAML. Strings that look like another type (`no`, `1.0`, `2026-03-01`) are quoted.
pub(crate) fn yaml(value: &Value) -> String {
    serde_saphyr::to_string(value).expect("every JSON value can be serialized as YAML")
}

/// Prints a sentence to stdout, word-wrapped only on a terminal.
pub(crate) fn sentence(text: &str) {
    lines(&wrap_for_terminal(
        "",
        text,
        terminal_width(std::io::stdout()),
    ));
}

/// Prints a note to stderr.
pub(crate) fn note(text: &str) {
    print_stderr("", text);
}

/// Prints an error, followed by `hint` unless it is empty.
pub(crate) fn error(message: &str, hint: &str) {
    print_stderr("error: ", message);
    self::hint(hint);
}

fn hint(text: &str) {
    if !text.is_empty() {
        print_stderr("hint: ", text);
    }
}

/// Like [`sentence`], but prints to stderr after a prefix. Tokens are masked.
fn print_stderr(prefix: &str, text: &str) {
    let text = with_selected_project(text);
    for line in wrap_for_terminal(
        prefix,
        &mask_tokens(&text),
        terminal_width(std::io::stderr()),
    ) {
        if telemetry::is_queued() {
            terminal::print_error(&format!("{}\n", strip_str(&line)));
        } else {
            eprintln!("{line}");
        }
    }
}

fn terminal_width(stream: impl std::os::fd::AsFd) -> Option<usize> {
    terminal_size::terminal_size_of(stream).map(|(width, _)| width.0.into())
}

/// Wraps text to the terminal width. Without a terminal it is not wrapped, so that scripts can
/// search for a phrase.
fn wrap_for_terminal(prefix: &str, text: &str, width: Option<usize>) -> Vec<String> {
    let whole = format!("{prefix}{text}");
    let fits = |width: &usize| whole.lines().all(|line| columns(line) <= *width);
    match width.filter(|width| !fits(width)) {
        None => vec![whole],
        Some(width) => {
            let indent = " ".repeat(prefix.len());
            let prefixes = std::iter::once(prefix).chain(std::iter::repeat(indent.as_str()));
            let lines = prefixes.zip(text.lines());
            lines
                .flat_map(|(prefix, line)| format::wrapped_to(width, prefix, line))
                .collect()
        }
    }
}

pub(crate) fn failure(failure: &Failure) {
    for (index, message) in failure.messages.iter().enumerate() {
        error(
            message,
            failure.remedies.get(index).map_or("", String::as_str),
        );
    }
    hint(&failure.hint);
}

/// Prints each validation problem with its remedy.
pub(crate) fn problems(problems: &Problems) {
    for problem in problems.as_slice() {
        error(
            &format!("{}: {}", problem.field, problem.message),
            &problem.remedy,
        );
    }
}

/// The terminal width, or [`WIDTH`] without a terminal.
pub(crate) fn width() -> usize {
    terminal_size::terminal_size()
        .map_or(WIDTH, |(width, _)| width.0)
        .into()
}

/// Whether [`table`] prints these rows without shortening any cell.
pub(crate) fn fits<const N: usize>(header: &[&str; N], rows: &[[String; N]]) -> bool {
    fit::fits(header, rows, width())
}

/// Prints one line per row, within the terminal width or [`WIDTH`]. Columns whose header ends in
/// `…` can shrink, which elides the middle of long cells. JSON output has the full values.
/// `{zone}` in a header is replaced with `local` or `UTC`.
pub(crate) fn table<const N: usize>(header: [&str; N], rows: Vec<[String; N]>) {
    if rows.is_empty() {
        eprintln!("none");
        return;
    }
    let (header, rows) = fit::fit(header, rows, width());
    print_line(&aligned(&header, rows.into_flattened()));
}

/// Prints a table without shortening cells. On a terminal, columns whose header ends in `…` wrap.
/// Otherwise, each row is one line.
pub(crate) fn unabridged_table<const N: usize>(header: [&str; N], rows: Vec<[String; N]>) {
    let width = terminal_width(std::io::stdout()).unwrap_or(usize::MAX);
    print_wrapped(header, rows, width);
}

/// Like [`table`], but cells continue on the next line instead of being shortened.
pub(crate) fn wrapped_table<const N: usize>(header: [&str; N], rows: Vec<[String; N]>) {
    print_wrapped(header, rows, width());
}

fn print_wrapped<const N: usize>(header: [&str; N], rows: Vec<[String; N]>, width: usize) {
    if rows.is_empty() {
        eprintln!("none");
        return;
    }
    let (header, rows) = fit::wrap(header, rows, width);
    print_line(&aligned(&header, rows.into_flattened()));
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn json_escapes_terminal_control_codes_and_round_trips() {
        let value = json!({ "text": "a\u{1b}[31m\u{7f}\u{9b}31m ü\n" });
        let text = json(&value);
        assert!(!text.chars().any(|c| c.is_control() && c != '\n'), "{text}");
        assert!(text.contains("\\u009b31m ü"), "{text}");
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), value);
    }

    #[test]
    fn an_array_printed_by_item_equals_the_whole() {
        let items = [json!({ "a": ["two\nlines", {}] }), json!(null), json!([1])];
        for count in 0..=items.len() {
            let mut printed = Vec::new();
            json_array(items[..count].iter().cloned(), |it| {
                printed.push(it.to_owned())
            });
            assert_eq!(printed.join("\n"), json(&json!(items[..count])));
        }
    }

    #[test]
    fn a_long_hint_is_wrapped_on_a_terminal_and_one_line_elsewhere() {
        let text = "start one with `vigilmon up`, or give --endpoint and --token";
        let whole = format!("hint: {text}");
        assert_eq!(wrap_for_terminal("hint: ", text, None).concat(), whole);
        assert_eq!(wrap_for_terminal("hint: ", text, Some(80)), [whole]);
        let wrapped = [
            "hint: start one with `vigilmon up`, or",
            "      give --endpoint and --token",
        ];
        assert_eq!(wrap_for_terminal("hint: ", text, Some(40)), wrapped);
        let two = wrap_for_terminal("", "first\nsecond line", Some(10));
        assert_eq!(two, ["first", "second", "line"]);
    }

    #[test]
    fn yaml_preserves_the_values_and_types_of_json() {
        let value = json!({
            "texts": ["no", "true", "null", "~", "1.0", "0x1f", "2026-03-01", "", "a: b", "- x",
                "#", "two\nlines", " blank ", "it's \"quoted\"", "tab\there", "ümlaut → ✓", "@x",
                "{a}", "[1]", "%", "&a", "*a", "!t", "|", ">", "1_000", "12:30", "=", "<<", "\u{7}"],
            "numbers": [0, -1, 12.5, 18_446_744_073_709_551_615_u64],
            "nothing": null,
            "flags": [true, false],
            "empty": [{}, []],
            "nested": [{ "a": [{ "b": { "c": "d" } }] }],
        });
        let text = yaml(&value);
        let read: Value = serde_saphyr::from_str(&text).unwrap();
        assert_eq!(read, value, "{text}");
        assert!(text.contains("nothing: null"), "{text}");
    }
}
