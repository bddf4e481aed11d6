//! Limits the complexity of a JSONPath before it is parsed or evaluated.
//!
//! The parser recurses per bracket and could overflow the stack. Some short paths select more nodes
//! than fit in memory, or compile a regular expression per node. An accepted path needs bounded
//! stack to parse, and selects a number of nodes that the body's size bounds. It can still be slow
//! if a filter [compiles regular expressions](compiles_patterns).

/// Longest path, in bytes.
pub(super) const PATH_MAX: usize = 1024;
/// Deepest nesting of brackets and parentheses.
const DEPTH_MAX: usize = 64;
/// The limit on `..` steps. Each can multiply the selected nodes by the document's depth.
const DESCENTS_MAX: usize = 2;
/// The limit on `,` between selectors. Each can double the selected nodes.
const UNIONS_MAX: usize = 8;
/// Deepest nesting of filters.
const FILTERS_MAX: usize = 2;

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum RejectedPath {
    #[error("the path is longer than {PATH_MAX} bytes")]
    TooLong,
    #[error("the path has more than {DEPTH_MAX} levels of nested brackets")]
    TooDeep,
    #[error("the path has unbalanced brackets or quotes")]
    Unpaired,
    #[error("the path is too expensive to evaluate: {0}")]
    TooCostly(&'static str),
}

/// Checks a path's length, nesting and cost without parsing it.
pub(super) fn check(path: &str) -> Result<(), RejectedPath> {
    if path.len() > PATH_MAX {
        return Err(RejectedPath::TooLong);
    }
    let mut scanner = Scanner::default();
    let mut bytes = path.bytes().peekable();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\'' | b'"' => skip_string(&mut bytes, byte)?,
            b'.' if bytes.peek() == Some(&b'.') => {
                bytes.next();
                scanner.descents += 1;
            }
            _ => scanner.scan(byte)?,
        }
    }
    if !scanner.open.is_empty() {
        return Err(RejectedPath::Unpaired);
    }
    scanner.check_cost(path)
}

/// Whether a filter may call `match` or `search`, whose expression can differ for each node.
pub(super) fn compiles_patterns(path: &str) -> bool {
    let mut callees = path.match_indices('(').map(|(at, _)| path[..at].trim_end());
    callees.any(|it| it.ends_with("match") || it.ends_with("search"))
}

fn skip_string(bytes: &mut impl Iterator<Item = u8>, quote: u8) -> Result<(), RejectedPath> {
    while let Some(byte) = bytes.next() {
        if byte == b'\\' {
            bytes.next();
        } else if byte == quote {
            return Ok(());
        }
    }
    Err(RejectedPath::Unpaired)
}

/// Counts the constructs of a path, outside string literals.
#[derive(Default)]
struct Scanner {
    /// The stack of open brackets.
    open: Vec<u8>,
    filters: usize,
    deepest_filter: usize,
    filter_starts: Vec<usize>,
    descents: usize,
    unions: usize,
    roots: usize,
}

impl Scanner {
    fn scan(&mut self, byte: u8) -> Result<(), RejectedPath> {
        match byte {
            b'[' | b'(' | b'{' => {
                self.open.push(byte);
                if self.open.len() > DEPTH_MAX {
                    return Err(RejectedPath::TooDeep);
                }
            }
            b']' | b')' | b'}' => self.close(byte)?,
            b'?' => {
                self.filter_starts.push(self.open.len());
                self.filters = self.filter_starts.len();
                self.deepest_filter = self.deepest_filter.max(self.filters);
            }
            b',' if self.open.last() == Some(&b'[') => {
                self.unions += 1;
                self.end_filters_at(self.open.len());
            }
            b'$' => self.roots += 1,
            _ => {}
        }
        Ok(())
    }

    fn close(&mut self, byte: u8) -> Result<(), RejectedPath> {
        let is_paired = match self.open.last() {
            Some(b'[') => byte == b']',
            Some(b'(') => byte == b')',
            Some(b'{') => byte == b'}',
            _ => false,
        };
        if !is_paired {
            return Err(RejectedPath::Unpaired);
        }
        self.end_filters_at(self.open.len());
        self.open.pop();
        Ok(())
    }

    fn end_filters_at(&mut self, depth: usize) {
        self.filter_starts.retain(|start| *start < depth);
    }

    fn check_cost(&self, path: &str) -> Result<(), RejectedPath> {
        let regex = path.contains("match") || path.contains("search");
        let too_costly = [
            (self.descents > DESCENTS_MAX, "more than two `..` operators"),
            (self.unions > UNIONS_MAX, "too many `,` selectors"),
            (
                self.unions > 1 && self.descents > 0,
                "`,` selectors combined with `..`",
            ),
            (
                self.deepest_filter > FILTERS_MAX,
                "filters nested more than two levels deep",
            ),
            (self.roots > 1, "`$` inside a filter"),
            (
                regex && path.contains('{'),
                "counted repetition in a regular expression",
            ),
        ];
        match too_costly.into_iter().find(|(applies, _)| *applies) {
            Some((_, reason)) => Err(RejectedPath::TooCostly(reason)),
            None => Ok(()),
        }
    }
}
