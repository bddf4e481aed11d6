//! Decimal numbers of any size, compared without rounding.

use std::cmp::Ordering;

/// The value `sign * 0.DIGITS * 10^exponent`, in a canonical form.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Decimal {
    /// -1, 0 or 1.
    sign: i8,
    /// `i64::MAX` represents infinity.
    exponent: i64,
    /// Without leading or trailing zeros.
    digits: String,
}

impl Decimal {
    /// Parses numbers such as `42`, `-0.5`, `1.5e+09` and `+Inf`. `NaN` is not a number.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let sign = if text.starts_with('-') { -1 } else { 1 };
        let text = text.trim_prefix(['-', '+']);
        if text.eq_ignore_ascii_case("inf") || text.eq_ignore_ascii_case("infinity") {
            return Some(Self {
                sign,
                exponent: i64::MAX,
                digits: String::new(),
            });
        }
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = [whole, fraction].concat();
        if all.is_empty() || !all.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let exponent = i64::from(exponent.parse::<i32>().ok()?);
        let significant = all.trim_start_matches('0');
        if significant.is_empty() {
            return Some(Self {
                sign: 0,
                exponent: 0,
                digits: String::new(),
            });
        }
        let shift = i64::try_from(significant.len()).ok()? - i64::try_from(fraction.len()).ok()?;
        Some(Self {
            sign,
            exponent: exponent + shift,
            digits: significant.trim_end_matches('0').to_owned(),
        })
    }
}

impl Ord for Decimal {
    fn cmp(&self, other: &Self) -> Ordering {
        let magnitude = (self.exponent, &self.digits).cmp(&(other.exponent, &other.digits));
        let by_sign = self.sign.cmp(&other.sign);
        by_sign.then(if self.sign < 0 {
            magnitude.reverse()
        } else {
            magnitude
        })
    }
}

impl PartialOrd for Decimal {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn other_text_is_not_a_number() {
        for text in [
            "", ".", "-", "NaN", "1,5", "1.2.3", "0x10", "1e", "e1", "--1", "1 2", "٣",
        ] {
            assert_eq!(Decimal::parse(text), None, "{text}");
        }
    }

    proptest! {
        #[test]
        fn the_order_is_that_of_the_values(a: f64, b: f64) {
            let plain = Decimal::parse(&format!("{a}")).unwrap();
            let scientific = Decimal::parse(&format!("{b:e}")).unwrap();
            prop_assert_eq!(Some(plain.cmp(&scientific)), a.partial_cmp(&b));
            prop_assert_eq!(Decimal::parse(&format!("{a:e}")), Some(plain));
        }
    }
}
