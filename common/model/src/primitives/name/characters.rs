//! Validates the characters of names: letters and digits of any script, combining marks, space
//! and `. _ - ' : & ( ) #`. Other punctuation separates names in lists and status page entries, or
//! is expanded in configuration files. A command in a hint must quote names with `shell_word`.
//!
//! Identical-looking names must compare equal, so text is normalized to NFC and invisible
//! characters are rejected. A joiner is allowed only where it affects rendering, by the rules for
//! hostnames (RFC 5892, appendix A.1 and A.2).
//!
//! Homoglyphs from different scripts are not detected: Latin `a` and Cyrillic `а` are different
//! names.

use std::borrow::Cow;
use std::collections::BTreeMap;

use icu_normalizer::ComposingNormalizerBorrowed;
use icu_properties::props::{
    CanonicalCombiningClass, DefaultIgnorableCodePoint, GeneralCategory, GeneralCategoryGroup,
    JoiningType,
};
use icu_properties::{
    CodePointMapData, CodePointMapDataBorrowed, CodePointSetData, CodePointSetDataBorrowed,
};

use super::InvalidName;
use crate::text::Lookalike;

/// The maximum number of combining marks per letter (UTS 39, section 5.4). More would overlap
/// adjacent lines.
const MARKS_MAX: usize = 4;

const ZERO_WIDTH_NON_JOINER: char = '\u{200c}';
const ZERO_WIDTH_JOINER: char = '\u{200d}';
const MINUS: char = '\u{2212}';

/// Letters and digits, including letter-like numerals such as the Chinese zero.
const LETTERS: GeneralCategoryGroup = GeneralCategoryGroup::Letter
    .union(GeneralCategoryGroup::DecimalNumber)
    .union(GeneralCategoryGroup::LetterNumber);
const MARKS: GeneralCategoryGroup =
    GeneralCategoryGroup::NonspacingMark.union(GeneralCategoryGroup::SpacingMark);

const NFC: ComposingNormalizerBorrowed<'static> = ComposingNormalizerBorrowed::new_nfc();
const CATEGORY: CodePointMapDataBorrowed<'static, GeneralCategory> = CodePointMapData::new();
const COMBINING: CodePointMapDataBorrowed<'static, CanonicalCombiningClass> =
    CodePointMapData::new();
const JOINING: CodePointMapDataBorrowed<'static, JoiningType> = CodePointMapData::new();
const IGNORABLE: CodePointSetDataBorrowed<'static> =
    CodePointSetData::new::<DefaultIgnorableCodePoint>();

/// The role of a character in a name.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Class {
    /// A letter or digit.
    Letter,
    /// A combining mark.
    Mark,
    /// One of `. _ - ' : &` or a plain space, which cannot start or end a name.
    Separator,
    /// `(`, `)` or `#`, which can also start or end a name.
    Punctuation,
    /// Invisible, and allowed only between certain letters.
    Joiner,
    /// Never allowed.
    Other,
}

impl Class {
    pub fn of(c: char) -> Self {
        match c {
            ' ' | '.' | '_' | '-' | '\'' | ':' | '&' => return Self::Separator,
            '(' | ')' | '#' => return Self::Punctuation,
            ZERO_WIDTH_NON_JOINER | ZERO_WIDTH_JOINER => return Self::Joiner,
            _ if c.is_ascii_alphanumeric() => return Self::Letter,
            // Unicode classifies some ignorable code points as letters or marks.
            _ if c.is_ascii() || IGNORABLE.contains(c) => return Self::Other,
            _ => {}
        }
        let category = CATEGORY.get(c);
        if LETTERS.contains(category) {
            Self::Letter
        } else if MARKS.contains(category) {
            Self::Mark
        } else {
            Self::Other
        }
    }
}

/// Normalizes text to NFC, so that different encodings of the same accents compare equal.
#[must_use]
pub fn composed(text: &str) -> Cow<'_, str> {
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    NFC.normalize(text)
}

/// Normalizes label values to NFC, their stored form.
#[must_use]
pub fn composed_values(
    labels: impl IntoIterator<Item = (String, String)>,
) -> BTreeMap<String, String> {
    let labels = labels.into_iter();
    labels
        .map(|(key, value)| (key, composed(&value).into_owned()))
        .collect()
}

/// Whether two strings are equal after NFC normalization. Used to compare labels.
#[must_use]
pub fn is_same(one: &str, other: &str) -> bool {
    one == other || composed(one) == composed(other)
}

/// Whether `labels` contains every key and value of `required`.
#[must_use]
pub fn has_labels<'a>(
    labels: &BTreeMap<String, String>,
    required: impl IntoIterator<Item = (&'a String, &'a String)>,
) -> bool {
    let mut required = required.into_iter();
    required.all(|(key, value)| labels.get(key).is_some_and(|own| is_same(own, value)))
}

/// Returns an error for the first invalid or misplaced character of NFC text.
pub(super) fn check(text: &str) -> Result<(), InvalidName> {
    let mut marks = 0;
    let mut before = Class::Separator;
    for (index, (at, c)) in text.char_indices().enumerate() {
        let class = Class::of(c);
        let is_valid = match class {
            Class::Letter | Class::Separator | Class::Punctuation => true,
            Class::Mark => matches!(before, Class::Letter | Class::Mark) && marks < MARKS_MAX,
            Class::Joiner => {
                let (before, after) = (&text[..at], &text[at + c.len_utf8()..]);
                joins(before, c, after)
            }
            Class::Other => false,
        };
        if !is_valid {
            return Err(InvalidName::Character(remedy(c, index + 1)));
        }
        match class {
            Class::Mark => marks += 1,
            // A joiner does not reset the count of marks.
            Class::Joiner => continue,
            Class::Letter | Class::Separator | Class::Punctuation | Class::Other => marks = 0,
        }
        before = class;
    }
    Ok(())
}

/// Whether a joiner affects the rendering of its neighbors.
fn joins(before: &str, joiner: char, after: &str) -> bool {
    let Some(last) = before.chars().next_back() else {
        return false;
    };
    if COMBINING.get(last) == CanonicalCombiningClass::Virama {
        let next = after.chars().next();
        return next.is_some_and(|next| Class::of(next) == Class::Letter);
    }
    let beside = |c: &char| JOINING.get(*c) != JoiningType::Transparent;
    let is_one_of = |c: Option<char>, types: [JoiningType; 2]| {
        c.is_some_and(|c| types.contains(&JOINING.get(c)))
    };
    joiner == ZERO_WIDTH_NON_JOINER
        && is_one_of(
            before.chars().rev().find(beside),
            [JoiningType::LeftJoining, JoiningType::DualJoining],
        )
        && is_one_of(
            after.chars().find(beside),
            [JoiningType::RightJoining, JoiningType::DualJoining],
        )
}

/// The fix for an invalid character. `position` starts at 1.
fn remedy(c: char, position: usize) -> String {
    let code = u32::from(c);
    let known = Lookalike::of(c).map(|one| one.name);
    if c.is_whitespace() {
        let what = match c {
            '\t' => "a tab",
            '\n' | '\r' => "a line break",
            _ => known.unwrap_or("a whitespace character"),
        };
        return format!(
            "replace character {position}, {what} (U+{code:04X}), with a regular space"
        );
    }
    if IGNORABLE.contains(c) || c.is_control() || CATEGORY.get(c) == GeneralCategory::Format {
        let what = match c {
            '\u{200b}' => "a zero-width space",
            ZERO_WIDTH_NON_JOINER | ZERO_WIDTH_JOINER => {
                "a misplaced zero-width joiner or non-joiner"
            }
            '\u{fe00}'..='\u{fe0f}' | '\u{e0100}'..='\u{e01ef}' => "a variation selector",
            _ => known.unwrap_or("an invisible character"),
        };
        return format!("remove character {position}, {what} (U+{code:04X})");
    }
    if c == MINUS || CATEGORY.get(c) == GeneralCategory::DashPunctuation {
        return format!("replace `{c}` with `-`");
    }
    // Phone keyboards insert typographic apostrophes.
    if matches!(c, '\u{2018}' | '\u{2019}') {
        return format!("replace `{c}` with `'`");
    }
    if Class::of(c) == Class::Mark {
        return format!(
            "remove character {position} (U+{code:04X}): combining marks must follow a letter, at \
             most {MARKS_MAX} per letter"
        );
    }
    format!("remove `{c}`: names can contain only letters, digits, spaces and . _ - ' : & ( ) #")
}

#[cfg(test)]
mod tests;
