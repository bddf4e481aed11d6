//! Parses the `Max-Age` and `Expires` attributes of a cookie.
//!
//! Servers write dates in many forms that are not HTTP dates, so this follows the lenient algorithm
//! of RFC 6265, section 5.1.1.

use std::num::IntErrorKind;
use std::ops::RangeInclusive;

use vigilmon_model::time::Time;

const MONTHS: &str = "jan feb mar apr may jun jul aug sep oct nov dec";

pub(super) fn from_max_age(text: &str, now: Time) -> Option<Time> {
    let seconds = match text.parse::<i64>() {
        Ok(seconds) => seconds,
        Err(error) if *error.kind() == IntErrorKind::PosOverflow => i64::MAX,
        Err(error) if *error.kind() == IntErrorKind::NegOverflow => 0,
        Err(_) => return None,
    };
    Some(now.moved(seconds.saturating_mul(1000)))
}

pub(super) fn from_date(text: &str) -> Option<Time> {
    let (mut time, mut day, mut month, mut year) = (None, None, None, None);
    for token in text.split(|c: char| !c.is_ascii_alphanumeric() && c != ':') {
        if let (None, Some(found)) = (time, time_of_day(token)) {
            time = Some(found);
        } else if let (None, Some(found)) = (day, number(token, 1..=2)) {
            day = Some(found);
        } else if let (None, Some(found)) = (month, month_number(token)) {
            month = Some(found);
        } else if year.is_none() {
            year = number(token, 2..=4);
        }
    }
    let year = match year? {
        short @ 0..70 => short + 2000,
        short @ 70..100 => short + 1900,
        // `Time` cannot parse the last day of 9999, which servers use for "never".
        full => full.min(9996),
    };
    let ([hour, minute, second], day, month) = (time?, day?, month?);
    let text = format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}Z");
    Time::parse_rfc3339(&text).ok()
}

/// The number that starts a token, if it has that many digits.
fn number(token: &str, digits: RangeInclusive<usize>) -> Option<u16> {
    let length = token.bytes().take_while(u8::is_ascii_digit).count();
    token[..length]
        .parse()
        .ok()
        .filter(|_| digits.contains(&length))
}

fn time_of_day(token: &str) -> Option<[u16; 3]> {
    let mut fields = token.split(':').map(|field| number(field, 1..=2));
    Some([fields.next()??, fields.next()??, fields.next()??])
}

fn month_number(token: &str) -> Option<usize> {
    let start = token.get(..3)?;
    let index = MONTHS
        .split(' ')
        .position(|it| it.eq_ignore_ascii_case(start))?;
    Some(index + 1)
}
