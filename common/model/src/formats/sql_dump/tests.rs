use proptest::prelude::*;

use super::*;

const CREATE: &str = "CREATE TABLE `a` (\n  `id` int(10) NOT NULL,\n  `text` text DEFAULT ';',\n  KEY `text` (`text`)\n) ENGINE=InnoDB;\n";
const END: &str = "\n-- Dump completed on 2027-01-01\n";

fn parse(text: &[u8]) -> Result<Vec<Vec<Option<String>>>, InvalidDump> {
    let mut parser = Parser::new(
        &["a"],
        Size {
            bytes: 10_000,
            values: 1000,
        },
    );
    text.split_inclusive(|it| *it == b'\n')
        .try_for_each(|line| parser.push(line))?;
    let table = parser.finish()?.remove("a").unwrap_or_default();
    assert!(table.rows.iter().all(|it| it.len() == table.columns.len()));
    Ok(table.rows)
}

/// Parses the input as a dump and as its statements, and also finds it again as a value.
fn assert_consistent(input: &[u8]) {
    let _ = parse(input);
    let _ = parse(&[CREATE.as_bytes(), input, END.as_bytes()].concat());
    let text = String::from_utf8_lossy(input);
    let escapes = [
        ("\\", "\\\\"),
        ("\0", "\\0"),
        ("\n", "\\n"),
        ("\r", "\\r"),
        ("\u{1a}", "\\Z"),
        ("'", "\\'"),
        ("\"", "\\\""),
    ];
    let escaped = escapes
        .iter()
        .fold(text.to_string(), |text, (from, to)| text.replace(from, to));
    let insert = |table| format!("INSERT INTO `{table}` VALUES (1,'{escaped}');\n");
    let dump = format!("{CREATE}{}{}{END}", insert("b"), insert("a"));
    assert_eq!(
        parse(dump.as_bytes()),
        Ok(vec![vec![Some("1".to_owned()), Some(text.into_owned())]])
    );
}

#[cfg(fuzz_target = "dump")]
libfuzzer_sys::fuzz_target!(|input: &[u8]| assert_consistent(input));

proptest! {
    #[test]
    fn any_text_is_a_value(text in r#"([\x00\n\r\x1a\\'"(),;`ä🙂]|NULL|INSERT INTO `a` VALUES |-- Dump completed){0,20}"#) {
        assert_consistent(text.as_bytes());
    }
}

#[test]
fn rows_can_share_a_line_and_a_table_can_have_several_statements() {
    let inserts = "INSERT INTO `a` VALUES (1,NULL),(-2.5e-3,'');\nINSERT INTO `a` VALUES\n(3,'NULL'),\n(4,');');";
    let text = format!("{CREATE}{inserts}\nINSERT INTO `ab` VALUES (0x00);{END}");
    let expected = [
        ("1", None),
        ("-2.5e-3", Some("")),
        ("3", Some("NULL")),
        ("4", Some(");")),
    ];
    let expected = expected.map(|(id, text)| vec![Some(id.to_owned()), text.map(str::to_owned)]);
    for text in [text.clone(), text.replace('\n', "\r\n")] {
        assert_eq!(parse(text.as_bytes()).unwrap(), expected);
    }
}

#[test]
fn anything_that_could_lose_a_row_is_rejected_with_its_line() {
    use InvalidDump::*;
    let large = format!("INSERT INTO `a` VALUES (1,'{}');", "x".repeat(10_000));
    let many = format!("INSERT INTO `a` VALUES {}(1,1);", "(1,1),".repeat(500));
    for (statements, expected) in [
        ("INSERT INTO `a` (`id`, `text`) VALUES (1,'');", Syntax(6)),
        ("INSERT IGNORE INTO `a` VALUES (1,'');", Syntax(6)),
        ("REPLACE INTO `a` VALUES (1,'');", Syntax(6)),
        ("CREATE TABLE \"b\" (", Syntax(6)),
        ("INSERT INTO `a` VALUES (1,0x41);", Syntax(6)),
        ("INSERT INTO `a` VALUES (1,'\\t');", Syntax(6)),
        ("INSERT INTO `a` VALUES (1,'two\nlines');", Syntax(6)),
        ("INSERT INTO `a` VALUES (1,'');(2,'');", Syntax(6)),
        ("INSERT INTO `a` VALUES\n(1,''),", Syntax(8)),
        ("INSERT INTO `a` VALUES\n(1,''),\n(2);", RowLength(8)),
        (CREATE, CreatedTwice(6)),
        (&large, TooLarge(6)),
        (&many, TooLarge(6)),
    ] {
        assert_eq!(
            parse(format!("{CREATE}{statements}{END}").as_bytes()),
            Err(expected),
            "{statements}"
        );
    }
    assert_eq!(parse(CREATE.as_bytes()), Err(Incomplete(5)));
    assert_eq!(
        parse(format!("{END}{CREATE}").as_bytes()),
        Err(Incomplete(7))
    );
    assert_eq!(parse(b"INSERT INTO `a` VALUES (1,'');"), Err(Syntax(1)));
    assert_eq!(
        parse(&[CREATE.as_bytes(), b"INSERT INTO `a` VALUES (1,'\xe4');"].concat()),
        Err(Encoding(6))
    );
}
