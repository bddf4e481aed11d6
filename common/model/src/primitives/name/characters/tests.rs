use proptest::prelude::*;

use super::super::Name;
use super::*;

/// Returns the error message for an invalid name.
fn parse_error(text: &str) -> String {
    Name::parse(text).unwrap_err().to_string()
}

#[test]
fn names_have_letters_and_digits_of_any_script() {
    for good in [
        "Störung",
        "支付",
        "Оплата 2",
        "サーバー",
        "결제",
        "דואר",
        "نظام ٣",
        "สำรองข้อมูล",
        "भुगतान",
        "Việt Nam",
        "二〇二六",
        "µs",
    ] {
        assert_eq!(Name::parse(good).unwrap().as_str(), good);
    }
    assert_eq!(
        parse_error("Müller + Söhne"),
        "remove `+`: names can contain only letters, digits, spaces and . _ - ' : & ( ) #"
    );
    for bad in ["a/b", "✅ api", "½", "a\u{20e3}", "\u{e000}a", "\u{378}a"] {
        assert!(parse_error(bad).starts_with("remove `"), "{bad}");
    }
}

#[test]
fn a_name_is_the_same_however_its_accents_were_typed() {
    let typed = Name::parse("Sto\u{308}rung").unwrap();
    assert_eq!(typed, Name::parse("St\u{f6}rung").unwrap());
    assert_eq!(typed.as_str(), "St\u{f6}rung");
    let (kelvin, jamo) = ("\u{212a}", "\u{1112}\u{1161}\u{11ab}");
    assert_eq!(Name::parse(kelvin).unwrap().as_str(), "K");
    assert_eq!(Name::parse(jamo).unwrap().as_str(), "한");
}

#[test]
fn labels_are_the_same_however_their_accents_were_typed() {
    assert!(is_same("Büro", "Bu\u{308}ro"));
    assert!(!is_same("Büro", "büro") && !is_same("Büro", "Buro"));
}

#[test]
fn invisible_characters_are_rejected_and_identified() {
    for (text, expected) in [
        (
            "pay\u{200b}ments",
            "remove character 4, a zero-width space (U+200B)",
        ),
        ("api\u{ad}2", "remove character 4, a soft hyphen (U+00AD)"),
        (
            "\u{feff}api",
            "remove character 1, a byte order mark (U+FEFF)",
        ),
        (
            "a\u{202e}b",
            "remove character 2, a text direction mark (U+202E)",
        ),
        (
            "葛\u{e0100}",
            "remove character 2, a variation selector (U+E0100)",
        ),
        (
            "a\u{3164}b",
            "remove character 2, an invisible character (U+3164)",
        ),
        (
            "a\u{34f}b",
            "remove character 2, an invisible character (U+034F)",
        ),
        (
            "a\u{7}b",
            "remove character 2, a control character (U+0007)",
        ),
        (
            "a\u{200d}b",
            "remove character 2, a misplaced zero-width joiner or non-joiner (U+200D)",
        ),
        (
            "a\u{a0}b",
            "replace character 2, a no-break space (U+00A0), with a regular space",
        ),
        (
            "a\u{3000}b",
            "replace character 2, a non-standard space (U+3000), with a regular space",
        ),
        (
            "a\tb",
            "replace character 2, a tab (U+0009), with a regular space",
        ),
        ("Mom\u{2019}s NAS", "replace `\u{2019}` with `'`"),
        ("eu–west", "replace `–` with `-`"),
        ("eu\u{2212}1", "replace `\u{2212}` with `-`"),
    ] {
        assert_eq!(parse_error(text), expected);
    }
}

#[test]
fn joiners_are_accepted_where_they_affect_rendering() {
    for good in [
        "می\u{200c}خواهم",
        "श्री\u{94d}\u{200d}ल",
        "ක්\u{200d}රම",
        "क्\u{200c}ष",
    ] {
        assert_eq!(Name::parse(good).unwrap().as_str(), good);
    }
    for bad in [
        "می\u{200c}",
        "می\u{200d}خواهم",
        "ا\u{200c}ب",
        "क्\u{200d}",
        "م\u{200c}\u{200c}ی",
    ] {
        assert!(
            parse_error(bad).contains("misplaced zero-width joiner"),
            "{bad}"
        );
    }
}

#[test]
fn combining_marks_must_follow_a_letter_and_are_limited() {
    let piled = |marks: usize| format!("x{}y", "\u{32d}".repeat(marks));
    assert!(Name::parse(&piled(MARKS_MAX)).is_ok());
    for bad in [
        piled(MARKS_MAX + 1),
        "a \u{301}b".to_owned(),
        "\u{301}a".to_owned(),
    ] {
        assert!(
            parse_error(&bad).contains("combining marks must follow a letter"),
            "{bad}"
        );
    }
}

/// Generates mostly strings that are hard to normalize, and some arbitrary ones.
fn text() -> impl Strategy<Value = String> {
    let hard = "[a-zA-Z0-9 ._\\-öÅ가각कﬁ\u{212b}\u{958}\u{301}\u{308}\u{323}\u{327}\u{94d}\u{1161}\u{11a8}\u{200c}\u{200d}İΣς]{1,12}";
    prop_oneof![3 => hard, 1 => "\\PC{1,8}"]
}

proptest! {
    #[test]
    fn parsing_a_name_is_idempotent(text in text()) {
        if let Ok(name) = Name::parse(&text) {
            prop_assert_eq!(Name::parse(name.as_str()), Ok(name.clone()));
            prop_assert_eq!(composed(name.as_str()), name.as_str());
        }
    }

    #[test]
    fn names_with_the_same_nfc_form_are_equal(text in text()) {
        let apart = icu_normalizer::DecomposingNormalizerBorrowed::new_nfd().normalize(&text);
        prop_assert_eq!(Name::parse(&apart), Name::parse(&text));
    }

    #[test]
    fn previously_valid_names_are_accepted_unchanged(
        text in "[A-Za-z0-9]([A-Za-z0-9 ._-]{0,98}[A-Za-z0-9])?",
    ) {
        let name = Name::parse(&text).unwrap();
        prop_assert_eq!(name.as_str(), text);
    }
}
