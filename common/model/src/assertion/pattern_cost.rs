//! Estimates the time that compiling a regular expression takes, without compiling it.
//!
//! A compiled expression has a size limit, which also limits most of that time. Case folding precedes the
//! limit, and visits every code point of a class.

use regex_syntax::ast::{self, Ast, ClassSet, ClassSetBinaryOp, ClassSetItem, Flag, Flags};

use super::PATTERN_MAX;

/// The cost of folding one class, in ordinary expressions.
const FOLDING: usize = 2;

/// The cost of an expression. An ordinary or an invalid one costs 1.
#[must_use]
pub fn pattern_cost(text: &str) -> usize {
    let parse = || ast::parse::Parser::new().parse(text).ok();
    // The margin is for the anchors around the expression of a label.
    let syntax = (text.len() <= 2 * PATTERN_MAX).then(parse).flatten();
    let Ok(folded) = syntax.map_or(Ok(0), |it| ast::visit(&it, FoldedClasses::default()));
    1 + FOLDING * folded
}

/// Counts the classes that may be large, if any part of the expression ignores case.
#[derive(Default)]
struct FoldedClasses {
    ignores_case: bool,
    count: usize,
}

impl ast::Visitor for FoldedClasses {
    type Output = usize;
    type Err = !;

    fn finish(self) -> Result<usize, !> {
        Ok(if self.ignores_case { self.count } else { 0 })
    }

    fn visit_pre(&mut self, node: &Ast) -> Result<(), !> {
        let ignores_case = |flags: &Flags| flags.flag_state(Flag::CaseInsensitive) == Some(true);
        if let Ast::Flags(set) = node {
            self.ignores_case |= ignores_case(&set.flags);
        } else if let Ast::Group(group) = node {
            self.ignores_case |= group.flags().is_some_and(ignores_case);
        } else if matches!(node, Ast::ClassUnicode(_))
            || matches!(node, Ast::ClassBracketed(class) if !is_ascii_set(&class.kind))
        {
            self.count += 1;
        }
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), !> {
        if matches!(item, ClassSetItem::Unicode(_))
            || matches!(item, ClassSetItem::Bracketed(class) if !is_ascii_set(&class.kind))
        {
            self.count += 1;
        }
        Ok(())
    }

    fn visit_class_set_binary_op_pre(&mut self, _: &ClassSetBinaryOp) -> Result<(), !> {
        self.count += 1;
        Ok(())
    }
}

fn is_ascii_set(set: &ClassSet) -> bool {
    matches!(set, ClassSet::Item(item) if is_ascii(item))
}

/// Whether it consists of ASCII literals and ranges.
fn is_ascii(item: &ClassSetItem) -> bool {
    match item {
        ClassSetItem::Literal(literal) => literal.c.is_ascii(),
        ClassSetItem::Range(range) => range.end.c.is_ascii(),
        ClassSetItem::Union(union) => union.items.iter().all(is_ascii),
        ClassSetItem::Empty(_)
        | ClassSetItem::Ascii(_)
        | ClassSetItem::Unicode(_)
        | ClassSetItem::Perl(_)
        | ClassSetItem::Bracketed(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_large_classes_that_ignore_case_add_to_the_cost() {
        for (text, cost) in [
            (r"[\s\S]\pL[^\w]", 1),
            (r"(?-i)[\s\S]", 1),
            (r"(?i)[a-z0-9_][^/]\w+.", 1),
            (r"(?i)[\s\S](", 1),
            (r"(?i)pay[\s\S]*ok", 3),
            (r"[\s\S](?si:a)", 3),
            (r"(?i)\pL[a-\x{10FFFF}]", 5),
            (r"(?i)[[^a]b]", 3),
            (r"(?i)[[\s\S]\pL]", 7),
            (r"(?i)[\w&&\d--a]", 7),
        ] {
            assert_eq!(pattern_cost(text), cost, "{text}");
        }
    }
}
