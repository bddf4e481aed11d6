//! Renders the start of an on-call shift.

use super::{Marker, Message, Zone};
use crate::notify::body::ShiftPart;

pub(super) fn of_shift(shift: &ShiftPart) -> Message {
    let mut message = Message::new(Marker::Grey, format!("On call for {}", summary(shift)));
    // Some services reject a message that has only a title.
    message.add_fact("Rotation", shift.rotation.as_str());
    message.link = Some(shift.url.clone());
    message.link_to = "rotation";
    message
}

/// `primary until 2027-01-11 09:00 CET`.
pub(super) fn summary(shift: &ShiftPart) -> String {
    let zone = Zone::from_stored(Some(shift.tz.clone()));
    match shift.ends_at {
        Some(end) => format!("{} until {}", shift.rotation, zone.format_minute(end)),
        None => shift.rotation.clone(),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::notify::template::{self, samples};

    #[test]
    fn the_end_is_shown_in_the_zone_of_the_channel_or_else_of_the_rotation() {
        let mut body = samples::shift();
        let title = |body: &_, zone: Option<&str>| {
            let zone = Zone::from_stored(zone.map(str::to_owned));
            Message::render_in(&zone, body, &BTreeMap::new(), None).title
        };
        assert_eq!(
            title(&body, None),
            "On call for primary until 2027-01-11 09:00 CET"
        );
        assert!(title(&body, Some("Asia/Tokyo")).ends_with("17:00 JST"));
        body.data.shift.as_mut().unwrap().ends_at = None;
        assert_eq!(title(&body, None), "On call for primary");
    }

    #[test]
    fn a_digest_lists_each_shift_after_the_alerts() {
        let mut other = samples::shift();
        let shift = other.data.shift.as_mut().unwrap();
        (shift.rotation, shift.ends_at) = ("support".to_owned(), None);
        let bodies = [other, samples::shift(), samples::all().remove(0)];
        let digest = Message::digest(&Default::default(), &bodies, None, None);
        assert_eq!(digest.title, "SUMMARY: 1 down, 2 on-call shifts");
        assert!(digest.is_critical_alert());
        let listed = "primary until 2027-01-11 09:00 CET, support";
        assert_eq!(digest.facts[1].value, listed);
        assert!(
            !Message::digest(&Default::default(), &bodies[..2], None, None).is_critical_alert()
        );
    }

    #[test]
    fn a_template_can_use_the_shift() {
        let (source, body) = ("[{{ data.shift.ends_at }}]", samples::shift());
        let mut problems = vigilmon_model::problem::Problems::none();
        template::check(source, None, &mut problems);
        assert_eq!(problems.to_string(), "");
        let message = Message::render(&body, &BTreeMap::new(), None);
        let text = template::render(None, source, &body, &message)
            .unwrap()
            .unwrap();
        assert_eq!(text, r#"["2027-01-11T08:00:00.000Z"]"#);
    }
}
