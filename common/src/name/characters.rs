//! Which characters names have: letters and digits of any script with the marks on them, and
//! space, `.`, `_`, `-`.
//!
//! Two names that look the same must be the same. So texts are composed (Unicode's form NFC, in
//! which `ö` is one character however it was typed), and what nobody sees is refused. A joiner is
//! taken where it changes how letters are written, by the rules of host names (RFC 5892,
//! appendix A.1 and A.2).
//!
//! Letters of one script that look like those of another are not told apart: Latin `a` and
//! Cyrillic `а` make two names.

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

/// Most marks on one letter, as Unicode's security mechanisms (UTS 39, section 5.4) advise: more
/// run into the lines above and below.
const MARKS_MAX: usize = 4;

const ZERO_WIDTH_NON_JOINER: char = '\u{200c}';
const ZERO_WIDTH_JOINER: char = '\u{200d}';
const MINUS: char = '\u{2212}';

/// Letters and digits; among them numerals that are letters, such as the Chinese zero.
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

/// What a character is to a name.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Class {
    /// A letter or digit.
    Letter,
    /// A mark on the letter before it.
    Mark,
    /// `.`, `_`, `-` or a plain space.
    Separator,
    /// Invisible, and taken between some letters.
    Joiner,
    /// In no name.
    Other,
}

impl Class {
    pub(crate) fn of(c: char) -> Self {
        match c {
            ' ' | '.' | '_' | '-' => return Self::Separator,
            ZERO_WIDTH_NON_JOINER | ZERO_WIDTH_JOINER => return Self::Joiner,
            _ if c.is_ascii_alphanumeric() => return Self::Letter,
            // Some of these count as letters or marks.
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

/// The text in Unicode's composed form (NFC). Two texts that differ in nothing that a reader sees
/// but in how accents were typed have the same.
#[must_use]
pub fn composed(text: &str) -> Cow<'_, str> {
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    NFC.normalize(text)
}

/// Labels with their values composed, as they are kept.
#[must_use]
pub fn composed_values(
    labels: impl IntoIterator<Item = (String, String)>,
) -> BTreeMap<String, String> {
    let labels = labels.into_iter();
    labels
        .map(|(key, value)| (key, composed(&value).into_owned()))
        .collect()
}

/// Whether two texts are the same in their composed forms, as labels are compared.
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

/// Finds the first character of a composed text that a name cannot have at its place.
pub(super) fn check(text: &str) -> Result<(), InvalidName> {
    let mut marks = 0;
    let mut before = Class::Separator;
    for (place, (at, c)) in text.char_indices().enumerate() {
        let class = Class::of(c);
        let fits = match class {
            Class::Letter | Class::Separator => true,
            Class::Mark => matches!(before, Class::Letter | Class::Mark) && marks < MARKS_MAX,
            Class::Joiner => {
                let (before, after) = (&text[..at], &text[at + c.len_utf8()..]);
                joins(before, c, after)
            }
            Class::Other => false,
        };
        if !fits {
            return Err(InvalidName::Character(remedy(c, place + 1)));
        }
        match class {
            Class::Mark => marks += 1,
            // The letter and its marks go on behind it.
            Class::Joiner => continue,
            Class::Letter | Class::Separator | Class::Other => marks = 0,
        }
        before = class;
    }
    Ok(())
}

/// Whether a joiner changes how its neighbours are written.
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

/// What to do about a character, which is the text's `place`th.
fn remedy(c: char, place: usize) -> String {
    let code = u32::from(c);
    let known = Lookalike::of(c).map(|one| one.name);
    if c.is_whitespace() {
        let what = match c {
            '\t' => "a tab",
            '\n' | '\r' => "a line break",
            _ => known.unwrap_or("a whitespace character"),
        };
        return format!("replace character {place}, {what} (U+{code:04X}), with a regular space");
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
        return format!("remove character {place}, {what} (U+{code:04X})");
    }
    if c == MINUS || CATEGORY.get(c) == GeneralCategory::DashPunctuation {
        return format!("replace `{c}` with `-`");
    }
    if Class::of(c) == Class::Mark {
        return format!(
            "remove character {place} (U+{code:04X}): combining marks must follow a letter, at \
             most {MARKS_MAX} per letter"
        );
    }
    format!("remove `{c}`: names can contain only letters, digits, spaces and . _ -")
}

#[cfg(test)]
mod tests;
