//! The appearance of a status page: logo, accent color and language.

use std::fmt;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use vigilmon_model::problem::InvalidKeyword;
use vigilmon_model::text::excerpt;

/// Largest logo, in bytes.
pub const LOGO_MAX: usize = 100_000;
const PNG: &[u8] = b"\x89PNG\r\n\x1a\n";

/// A logo. It is only ever displayed as an image, so its scripts do not run.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Logo {
    pub kind: LogoKind,
    pub bytes: Arc<[u8]>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LogoKind {
    Png,
    Svg,
}

impl LogoKind {
    #[must_use]
    pub const fn media_type(self) -> &'static str {
        match self {
            Self::Png => "image/png",
            Self::Svg => "image/svg+xml",
        }
    }
}

impl Logo {
    /// Detects the format from the file's contents.
    ///
    /// # Errors
    /// The file is too large, or neither PNG nor SVG.
    pub fn of(bytes: &[u8]) -> Result<Self, String> {
        if bytes.len() > LOGO_MAX {
            let kilobytes = bytes.len().div_ceil(1000);
            return Err(format!(
                "the image is too large ({kilobytes} kB; the limit is 100 kB)"
            ));
        }
        let is_svg = || {
            let text = std::str::from_utf8(bytes).unwrap_or_default();
            text.trim_start_matches(['\u{feff}', ' ', '\n', '\r', '\t'])
                .starts_with('<')
                && text.contains("<svg")
        };
        let kind = match bytes {
            _ if bytes.starts_with(PNG) => LogoKind::Png,
            _ if is_svg() => LogoKind::Svg,
            _ => return Err("the image is not a PNG or SVG".to_owned()),
        };
        Ok(Self {
            kind,
            bytes: bytes.into(),
        })
    }

    /// Parses a base64 `data:` URL.
    ///
    /// # Errors
    /// The URL is malformed or does not contain a valid logo.
    pub fn parse(url: &str) -> Result<Self, String> {
        let data = url.trim().strip_prefix("data:");
        let data = data.and_then(|data| data.split_once(";base64,"));
        let (_, data) = data.ok_or("not a base64-encoded data: URL")?;
        let bytes = STANDARD.decode(data.trim());
        Self::of(&bytes.map_err(|_| "the base64 data is invalid")?)
    }

    /// The logo as a `data:` URL.
    #[must_use]
    pub fn data_url(&self) -> String {
        let (kind, data) = (self.kind.media_type(), STANDARD.encode(&self.bytes));
        format!("data:{kind};base64,{data}")
    }
}

/// The background color of the header.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Accent([u8; 3]);

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
#[error("`{0}` is not a valid color; use '#RRGGBB', such as '#1f5f8b'")]
pub struct InvalidAccent(String);

impl Accent {
    /// Parses `#RRGGBB` or `#RGB`. The `#` is optional.
    ///
    /// # Errors
    /// The color is malformed.
    pub fn parse(text: &str) -> Result<Self, InvalidAccent> {
        let text = text.trim();
        let digits = text.trim_prefix('#');
        let digits: Option<Vec<u8>> = digits
            .chars()
            .map(|c| u8::try_from(c.to_digit(16)?).ok())
            .collect();
        match digits.as_deref() {
            Some(&[r, g, b]) => Ok(Self([r * 17, g * 17, b * 17])),
            Some(&[r, s, g, h, b, c]) => Ok(Self([r * 16 + s, g * 16 + h, b * 16 + c])),
            _ => Err(InvalidAccent(excerpt(text))),
        }
    }

    /// `#000000` or `#ffffff`, whichever contrasts more with this color. The WCAG 2 contrast ratio is
    /// always at least 4.58.
    #[must_use]
    pub fn text_color(self) -> &'static str {
        // Black has luminance 0, and white 1.
        let own = self.luminance() + 0.05;
        match own / 0.05 > 1.05 / own {
            true => "#000000",
            false => "#ffffff",
        }
    }

    fn luminance(self) -> f64 {
        let linear = |part: u8| match f64::from(part) / 255.0 {
            part if part <= 0.040_45 => part / 12.92,
            part => ((part + 0.055) / 1.055).powf(2.4),
        };
        let [r, g, b] = self.0.map(linear);
        0.2126 * r + 0.7152 * g + 0.0722 * b
    }
}

impl fmt::Display for Accent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [r, g, b] = self.0;
        write!(f, "#{r:02x}{g:02x}{b:02x}")
    }
}

vigilmon_model::keyword_enum! {
    /// The names are BCP 47 language tags.
    #[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
    pub enum Language {
        #[default]
        English = "en";
        German = "de";
        French = "fr";
        Spanish = "es";
        /// Simplified Chinese.
        Chinese = "zh";
    }
}

impl std::str::FromStr for Language {
    type Err = InvalidKeyword;

    fn from_str(text: &str) -> Result<Self, InvalidKeyword> {
        Self::from_name(&text.trim().to_ascii_lowercase()).ok_or_else(|| InvalidKeyword {
            value: text.to_owned(),
            allowed: "en, de, fr, es or zh",
        })
    }
}
