//! The status colors and symbols of notifications, which all channels share.

/// The status indicator of a notification.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Marker {
    /// An outage.
    Red,
    /// A partial failure or a warning.
    Yellow,
    /// A recovery.
    Green,
    /// A neutral update.
    Grey,
}

impl Marker {
    /// The color as `0xRRGGBB`, visible on light and dark backgrounds.
    #[must_use]
    pub const fn rgb(self) -> u32 {
        match self {
            Self::Red => 0x00d0_342c,
            Self::Yellow => 0x00c9_8a00,
            Self::Green => 0x002e_8b57,
            Self::Grey => 0x007a_8494,
        }
    }

    /// The color as `#rrggbb`.
    #[must_use]
    pub fn hex(self) -> String {
        format!("#{:06x}", self.rgb())
    }

    /// The emoji for text-only channels.
    #[must_use]
    pub const fn sign(self) -> &'static str {
        match self {
            Self::Red => "🔴",
            Self::Yellow => "🟡",
            Self::Green => "🟢",
            Self::Grey => "⚪",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_marker_has_a_distinct_color_and_symbol() {
        let all = [Marker::Red, Marker::Yellow, Marker::Green, Marker::Grey];
        let distinct: std::collections::BTreeSet<_> =
            all.into_iter().map(|m| (m.hex(), m.sign())).collect();
        assert_eq!(distinct.len(), 4);
        assert_eq!(Marker::Green.hex(), "#2e8b57");
    }
}
