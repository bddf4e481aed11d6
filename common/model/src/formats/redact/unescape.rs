//! Decodes percent-encoding, backslash escapes and HTML character references, and tracks where each
//! decoded byte came from. The result is only searched for secrets and is never displayed.

/// How many nested encodings are decoded, such as a URL in a URL in an HTML page.
const DEPTH_MAX: usize = 3;

/// The named references that common HTML escapers produce for ASCII characters.
const ENTITIES: [(&str, char); 12] = [
    ("amp", '&'),
    ("lt", '<'),
    ("gt", '>'),
    ("quot", '"'),
    ("apos", '\''),
    ("sol", '/'),
    ("bsol", '\\'),
    ("plus", '+'),
    ("equals", '='),
    ("colon", ':'),
    ("commat", '@'),
    ("lowbar", '_'),
];

/// A text after zero or more rounds of decoding.
pub(super) struct Layer {
    /// In lowercase and with `+` as a space, because hostnames and form encoding change both.
    pub(super) bytes: Vec<u8>,
    /// The offset of each byte in the original text, followed by the length of that text.
    pub(super) offsets: Vec<usize>,
}

/// The text itself, then the result of each round of decoding that changes it.
pub(super) fn layers(text: &[u8]) -> Vec<Layer> {
    let original = Layer {
        bytes: text.iter().copied().map(fold).collect(),
        offsets: (0..=text.len()).collect(),
    };
    let all = std::iter::successors(Some(original), Layer::decoded);
    all.take(DEPTH_MAX + 1).collect()
}

impl Layer {
    fn decoded(&self) -> Option<Self> {
        let (mut bytes, mut offsets) = (Vec::new(), Vec::new());
        let mut at = 0;
        while at < self.bytes.len() {
            let rest = &self.bytes[at..];
            let offset = self.offsets[at];
            if let Some((character, length)) = backslash(rest).or_else(|| entity(rest)) {
                bytes.extend(character.encode_utf8(&mut [0; 4]).bytes().map(fold));
                at += length;
            } else if let Some(byte) = percent(rest) {
                bytes.push(fold(byte));
                at += "%00".len();
            } else {
                bytes.push(rest[0]);
                at += 1;
            }
            offsets.resize(bytes.len(), offset);
        }
        offsets.push(self.offsets[at]);
        (bytes != self.bytes).then_some(Self { bytes, offsets })
    }
}

const fn fold(byte: u8) -> u8 {
    match byte {
        b'+' => b' ',
        other => other.to_ascii_lowercase(),
    }
}

fn number(digits: &[u8], radix: u32) -> Option<u32> {
    u32::from_str_radix(str::from_utf8(digits).ok()?, radix).ok()
}

fn percent(text: &[u8]) -> Option<u8> {
    u8::try_from(number(text.strip_prefix(b"%")?.get(..2)?, 16)?).ok()
}

/// The character that a JSON or JavaScript escape represents, and the length of the escape.
fn backslash(text: &[u8]) -> Option<(char, usize)> {
    let unit = |at: usize| {
        let digits = text.get(at..at + 6)?.strip_prefix(b"\\u")?;
        u16::try_from(number(digits, 16)?).ok()
    };
    match *text.strip_prefix(b"\\")?.first()? {
        b'u' => {
            let units = std::iter::once(unit(0)?).chain(unit(6));
            let character = char::decode_utf16(units).next()?.ok()?;
            Some((character, 6 * character.len_utf16()))
        }
        b'x' => Some((char::from_u32(number(text.get(2..4)?, 16)?)?, 4)),
        b't' => Some(('\t', 2)),
        other => other
            .is_ascii_punctuation()
            .then_some((char::from(other), 2)),
    }
}

/// The character that an HTML character reference represents, and the length of the reference.
fn entity(text: &[u8]) -> Option<(char, usize)> {
    let rest = text.strip_prefix(b"&")?;
    let mut longest = rest.iter().take("#x0010ffff;".len());
    let name = &rest[..longest.position(|&byte| byte == b';')?];
    let character = match name {
        [b'#', b'x', digits @ ..] => char::from_u32(number(digits, 16)?)?,
        [b'#', digits @ ..] => char::from_u32(number(digits, 10)?)?,
        _ => {
            ENTITIES
                .iter()
                .find(|(known, _)| known.as_bytes() == name)?
                .1
        }
    };
    Some((character, name.len() + "&;".len()))
}
