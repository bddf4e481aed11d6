use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::*;

const XMLNS: &str = r#"xmlns="http://www.w3.org/2000/svg""#;
/// One gray pixel.
const PIXEL: &str =
    "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAAAAAA6fptVAAAACklEQVR4nGNoAAAAggCBd81ytgAAAABJRU5ErkJggg==";

fn displayable(bytes: &[u8]) -> Result<Vec<u8>, String> {
    Ok(Logo::of(bytes)?.displayable()?.bytes.to_vec())
}

/// A stored logo is validated again with every edit of its page.
fn assert_repair_is_idempotent(input: &[u8]) {
    if let Ok(stored) = displayable(input) {
        assert_eq!(displayable(&stored), Ok(stored));
    }
}

#[cfg(fuzz_target = "logo")]
libfuzzer_sys::fuzz_target!(|input: &[u8]| assert_repair_is_idempotent(input));

#[test]
fn an_svg_copied_from_a_web_page_is_repaired_once() {
    let linked = r##"<defs><path id="p"/></defs><use xlink:href="#p"/></svg>"##;
    for (input, expected) in [
        (
            r#"<svg width="4"><circle r="2"/></svg>"#.to_owned(),
            format!(r#"<svg {XMLNS} width="4"><circle r="2"/></svg>"#),
        ),
        (
            format!("<svg>{linked}"),
            format!(r#"<svg {XMLNS} xmlns:xlink="http://www.w3.org/1999/xlink">{linked}"#),
        ),
        (
            "\n<?xml version='1.0'?><!-- <svg> --><svg/>".to_owned(),
            format!("<?xml version='1.0'?><!-- <svg> --><svg {XMLNS}/>"),
        ),
    ] {
        assert_eq!(displayable(input.as_bytes()).unwrap(), expected.as_bytes());
        assert_repair_is_idempotent(input.as_bytes());
    }
}

#[test]
fn a_valid_svg_is_unchanged() {
    for svg in [
        r#"<!DOCTYPE svg [<!-- it's --><!ENTITY ns "http://www.w3.org/2000/svg">]><svg xmlns="&ns;"/>"#.to_owned(),
        r#"<svg:svg xmlns:svg="http://www.w3.org/2000/svg"><svg:rect/></svg:svg>"#.to_owned(),
        format!("<svg {XMLNS}><style><![CDATA[a > b & c]]></style><text xml:space = 'a>'>&#xA0;&#169;&amp;ü</text ></svg>\n"),
        format!("<svg {XMLNS}><defs><g/></defs><image href='data:image/png;base64,{PIXEL}'/></svg>"),
    ] {
        assert_eq!(displayable(svg.as_bytes()), Ok(svg.into_bytes()));
    }
}

#[test]
fn an_svg_that_browsers_would_not_display_is_rejected_with_the_cause() {
    for (svg, cause) in [
        ("<html><svg/></html>", "root element is not"),
        (
            "<svg>\n<path d='M0 0'>\n</svg>",
            "`<path>` is not closed (line 3)",
        ),
        ("<svg><g>", "`<g>` is not closed"),
        ("<svg><path d='M0", "a closing `'` is missing"),
        ("<svg width=4/>", "`width` needs a quoted value"),
        ("<svg data-v-1></svg>", "`data-v-1` needs a quoted value"),
        ("<svg a='1' a='2'/>", "`a` is repeated"),
        (
            "<svg><text>a&nbsp;b</text></svg>",
            "`&nbsp;` is not defined",
        ),
        ("<svg><text>R & D</text></svg>", "`&amp;`"),
        ("<svg><text>\u{1}</text></svg>", "control character"),
        ("<svg/><svg/>", "more than one root"),
        ("<svg/>;", "text outside"),
        ("<!-- a --><?xml version='1.0'?><svg/>", "XML declaration"),
        (
            "<svg xmlns='https://www.w3.org/2000/svg'/>",
            "`xmlns` attribute",
        ),
        ("<svg inkscape:version='1'/>", "`inkscape` is not declared"),
        ("<svg height='0'><rect/></svg>", "height is 0"),
        ("<svg><use href='#brand'/></svg>", "outside the file"),
        ("<svg><image href='brand.png'/></svg>", "outside the file"),
        ("<svg><symbol id='a'><rect/></symbol></svg>", "draws none"),
    ] {
        let error = displayable(svg.as_bytes()).unwrap_err();
        assert!(error.contains(cause), "{svg}: {error}");
    }
}

#[test]
fn a_damaged_png_is_rejected() {
    let file = STANDARD.decode(PIXEL).unwrap();
    assert_eq!(displayable(&file).unwrap(), file);
    for length in 8..file.len() {
        let error = displayable(&file[..length]).unwrap_err();
        assert!(error.contains("truncated"), "{length}: {error}");
    }
    let mut changed = file.clone();
    changed[43] ^= 1;
    assert!(displayable(&changed).unwrap_err().contains("checksum"));

    let without_data = [&file[..33], &file[file.len() - 12..]].concat();
    assert!(
        displayable(&without_data)
            .unwrap_err()
            .contains("no image data")
    );

    let mut without_width = file;
    without_width[19] = 0;
    let checksum = png::crc32(&without_width[12..29]);
    without_width[29..33].copy_from_slice(&checksum.to_be_bytes());
    assert!(displayable(&without_width).unwrap_err().contains("is 0"));
}
