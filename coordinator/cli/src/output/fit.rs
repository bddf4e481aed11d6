//! Table layout: aligns columns, and shortens cells so that a row fits on a line. A line that breaks
//! inside a URL or a time is hard to read and cannot be copied.

use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

use crate::{format, local_zone};

/// The number of spaces between columns.
pub(crate) const GAP: u16 = 2;
/// A header suffix that allows the column to shrink.
const SHRINK_MARKER: char = '…';
/// A placeholder in a header for the zone of the column's times.
const ZONE_MARKER: &str = "{zone}";
/// Columns never shrink below this width.
const COLUMN_WIDTH_MIN: usize = 8;
/// Below this width, a shortened cell keeps only its start.
const BOTH_ENDS_MIN: usize = 20;

/// Whether the rows fit in `width` without shortening.
pub(super) fn fits<const N: usize>(header: &[&str; N], rows: &[[String; N]], width: usize) -> bool {
    let header = header.map(header_text);
    line_width(&widths(&header, rows)) <= width
}

fn header_text(header: &str) -> String {
    let text = header.trim_end_matches(SHRINK_MARKER);
    match text.contains(ZONE_MARKER) {
        true => text.replace(ZONE_MARKER, local_zone::label()),
        false => text.to_owned(),
    }
}

fn widths<const N: usize>(header: &[impl AsRef<str>; N], rows: &[[String; N]]) -> [usize; N] {
    std::array::from_fn(|column| {
        let cells = rows.iter().map(|row| columns(&row[column]));
        let header = columns(header[column].as_ref());
        cells.chain([header]).max().unwrap_or(0)
    })
}

fn line_width<const N: usize>(widths: &[usize; N]) -> usize {
    widths.iter().sum::<usize>() + usize::from(GAP) * N.saturating_sub(1)
}

/// Shortens cells so that each row fits in `width`, if possible.
pub(super) fn fit<const N: usize>(
    header: [&str; N],
    mut rows: Vec<[String; N]>,
    width: usize,
) -> ([String; N], Vec<[String; N]>) {
    let (header, widths) = narrowed(header, &rows, width);
    for row in &mut rows {
        for (cell, &width) in row.iter_mut().zip(&widths) {
            if columns(cell) > width {
                *cell = shortened(cell, width);
            }
        }
    }
    (header, rows)
}

/// Like [`fit`], but wraps cells instead of shortening them.
pub(super) fn wrap<const N: usize>(
    header: [&str; N],
    rows: Vec<[String; N]>,
    width: usize,
) -> ([String; N], Vec<[String; N]>) {
    let (header, widths) = narrowed(header, &rows, width);
    let lines = rows.into_iter().flat_map(|row| {
        let mut cells: [_; N] =
            std::array::from_fn(|column| wrapped(&row[column], widths[column]).into_iter());
        let height = cells.iter().map(ExactSizeIterator::len).max();
        (0..height.unwrap_or(0))
            .map(|_| cells.each_mut().map(|cell| cell.next().unwrap_or_default()))
            .collect::<Vec<_>>()
    });
    (header, lines.collect())
}

/// The lines of a table, with the columns padded to equal width. A line break in a cell continues in
/// the same column.
pub(super) fn aligned<const N: usize>(header: &[String; N], rows: &[[String; N]]) -> Vec<String> {
    let rows = || std::iter::once(header).chain(rows);
    let widths: [usize; N] = std::array::from_fn(|column| {
        let parts = rows().flat_map(|row| row[column].split('\n'));
        parts.map(columns).fold(1, usize::max)
    });
    let mut lines = Vec::new();
    for row in rows() {
        let mut cells = row.each_ref().map(|cell| cell.split('\n').peekable());
        while cells.iter_mut().any(|cell| cell.peek().is_some()) {
            let mut line = String::new();
            for (cell, width) in cells.iter_mut().zip(widths) {
                let part = cell.next().unwrap_or_default();
                let padding = width - columns(part) + usize::from(GAP);
                line.push_str(part);
                line.extend(std::iter::repeat_n(' ', padding));
            }
            line.truncate(line.trim_end().len());
            lines.push(line);
        }
    }
    lines
}

/// Word-wraps a cell. Only words that are wider than the column are split.
pub(crate) fn wrapped(text: &str, width: usize) -> Vec<String> {
    if columns(text) <= width {
        return vec![text.to_owned()];
    }
    let mut lines = Vec::new();
    for line in format::wrapped_to(width, "", text) {
        let mut rest = line.as_str();
        while columns(rest) > width {
            let first = beginning(rest, width);
            // A column is wider than any character, so the loop makes progress.
            lines.push(first.to_owned());
            rest = &rest[first.len()..];
        }
        lines.push(rest.to_owned());
    }
    lines
}

/// Returns the headers without markers, and the column widths after shrinking.
fn narrowed<const N: usize>(
    header: [&str; N],
    rows: &[[String; N]],
    width: usize,
) -> ([String; N], [usize; N]) {
    let can_shrink = header.map(|text| text.ends_with(SHRINK_MARKER));
    let header = header.map(header_text);
    let mut widths = widths(&header, rows);
    while line_width(&widths) > width {
        // Shrink the widest column first, so that narrow ones stay intact.
        let widest = (0..N)
            .filter(|&column| can_shrink[column] && widths[column] > COLUMN_WIDTH_MIN)
            .max_by_key(|&column| widths[column]);
        match widest {
            Some(column) => widths[column] -= 1,
            None => break,
        }
    }
    (header, widths)
}

/// Elides the middle of the text, because the start and end distinguish URLs best.
fn shortened(text: &str, width: usize) -> String {
    let kept = width.saturating_sub(1);
    let tail = if width < BOTH_ENDS_MIN { 0 } else { kept / 3 };
    format!("{}…{}", beginning(text, kept - tail), end(text, tail))
}

/// The display width of a line. Most CJK characters take two columns, and combining marks take none.
pub(crate) fn columns(text: &str) -> usize {
    if text.is_ascii() {
        text.len()
    } else {
        text.width()
    }
}

/// The longest prefix that fits in `max_width` columns.
fn beginning(text: &str, max_width: usize) -> &str {
    &text[..fitting(text.chars(), max_width)]
}

/// Truncates text that is too wide, and appends an ellipsis.
pub(crate) fn cut(text: &str, max_width: usize) -> String {
    if columns(text) <= max_width {
        return text.to_owned();
    }
    format!(
        "{}…",
        beginning(text, max_width.saturating_sub(1)).trim_end()
    )
}

/// The longest suffix that fits in `max_width` columns, without leading combining marks.
fn end(text: &str, max_width: usize) -> &str {
    let end = &text[text.len() - fitting(text.chars().rev(), max_width)..];
    end.trim_start_matches(|c| width_of(c) == 0)
}

/// The length in bytes of the leading characters that fit in `max_width` columns.
fn fitting(characters: impl Iterator<Item = char>, max_width: usize) -> usize {
    let sum = |(width, bytes): &mut (usize, usize), c: char| {
        (*width, *bytes) = (*width + width_of(c), *bytes + c.len_utf8());
        Some((*width, *bytes))
    };
    let mut all = characters.scan((0, 0), sum);
    let fitting = all.by_ref().take_while(|(width, _)| *width <= max_width);
    fitting.last().map_or(0, |(_, bytes)| bytes)
}

fn width_of(c: char) -> usize {
    c.width().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_middle_of_a_long_target_is_elided() {
        let target = "https://payments.example.com/api/v1/checkout/health/ready?x=…";
        let row = ["checkout", "down", target].map(str::to_owned);
        let (header, rows) = fit(["NAME…", "STATUS", "TARGET…"], vec![row], 60);
        assert_eq!(header, ["NAME", "STATUS", "TARGET"]);
        assert_eq!(rows[0][..2], ["checkout", "down"]);
        assert_eq!(rows[0][2], "https://payments.example.com…lth/ready?x=…");
        let wide: usize = rows[0].iter().map(|cell| columns(cell)).sum();
        assert_eq!(wide + 2 + 2 + "STATUS".len() - "down".len(), 60);
    }

    #[test]
    fn columns_are_aligned_by_their_display_width() {
        let rows = [
            ["支付支付", "up", ""],
            ["a", "two\nlines", "x"],
            ["", "", "y"],
        ];
        let rows = rows.map(|row| row.map(str::to_owned));
        let expected = [
            "NAME      WHY    Z",
            "支付支付  up",
            "a         two    x",
            "          lines",
            "                 y",
        ];
        assert_eq!(
            aligned(&["NAME", "WHY", "Z"].map(str::to_owned), &rows),
            expected
        );
    }

    #[test]
    fn a_wrapped_table_loses_nothing() {
        let header = ["ID", "SUBJECT…", "DETAIL…"];
        let detail = "answered 452 4.2.2 Mailbox full, try again later";
        let row = || vec![["7", "DOWN: payments-api-in-one-word", detail].map(str::to_owned)];
        assert_eq!(wrap(header, row(), usize::MAX).1, row());
        let (_, lines) = wrap(header, row(), 40);
        let column = |column: usize, between: &str| {
            let cells = lines.iter().map(|line| line[column].as_str());
            cells
                .filter(|cell| !cell.is_empty())
                .collect::<Vec<_>>()
                .join(between)
        };
        assert_eq!(column(0, ""), "7");
        assert_eq!(
            column(1, "").replace(' ', ""),
            "DOWN:payments-api-in-one-word"
        );
        assert_eq!(column(2, " "), detail);
        let widest = |column: usize| lines.iter().map(|line| columns(&line[column])).max();
        assert!(
            widest(1).unwrap() + widest(2).unwrap() + "ID".len() + 4 <= 40,
            "{lines:#?}"
        );
    }

    #[test]
    fn wide_characters_take_two_columns_and_marks_none() {
        assert_eq!(
            [columns("支付"), columns("Störung"), columns("o\u{308}")],
            [4, 7, 1]
        );
        let [name, state] = fit(
            ["NAME…", "STATUS"],
            vec![["支付".repeat(9), "up".to_owned()]],
            30,
        )
        .1
        .remove(0);
        assert_eq!(
            (name.as_str(), state.as_str()),
            ("支付支付支付支…付支付", "up")
        );
        assert!(columns(&name) + 2 + "STATUS".len() <= 30);
        assert_eq!(beginning("o\u{308}o\u{308}", 1), "o\u{308}");
        assert_eq!(end("o\u{308}o\u{308}", 1), "o\u{308}");
    }

    #[test]
    fn truncated_text_ends_with_an_ellipsis() {
        assert_eq!(cut("no ping since 01:06", 19), "no ping since 01:06");
        assert_eq!(cut("no ping since 01:06", 9), "no ping…");
    }

    #[test]
    fn short_cells_and_fixed_columns_are_not_shortened() {
        let row = || vec![["a".repeat(36), "b".repeat(30)]];
        assert_eq!(fit(["ID", "WHAT…"], row(), 80).1, row());
        let [id, what] = fit(["ID", "WHAT…"], row(), 20).1.remove(0);
        assert_eq!((id, what), ("a".repeat(36), "bbbbbbb…".to_owned()));
    }
}
