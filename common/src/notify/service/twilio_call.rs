//! Twilio Voice: a phone call that reads a critical alert aloud, and acknowledges it with key 1.
//!
//! Lower severities never call, because a route cannot select among the channels of a rotation's member.
//! Routing does not select the channel for them. Updates and fallback copies still arrive, and are skipped here.
//!
//! See <https://www.twilio.com/docs/voice/api/call-resource> and
//! <https://www.twilio.com/docs/voice/twiml/gather>.

use std::collections::BTreeMap;
use std::time::Duration;

use super::twilio::{self, ACCOUNT, TWILIO};
use super::{Body, Message, Outgoing, RateLimit, Request, Service, Setting, Settings};
use crate::notify::template::xml;
use crate::notify::{ack, chat};

pub static TWILIO_CALL: Service = Service {
    name: "twilio_call",
    title: "Twilio call",
    what: "a Twilio call channel",
    about: "A phone number that Twilio calls for critical alerts",
    settings: &[
        Setting::required(
            ACCOUNT,
            "--twilio-call <ACCOUNT_SID>",
            "Twilio account SID, starting with AC",
        )
        .labeled("Account SID"),
        Setting::access_token("Auth token of the account").labeled("Auth token"),
        Setting::sender("Twilio phone number, such as +15551234567"),
        Setting::recipient("Phone number of the recipient, such as +15557654321"),
        Setting::URL_OVERRIDE,
    ],
    check: |settings, problems| {
        twilio::check_settings(TWILIO_CALL.name, |_| false, settings, problems);
    },
    requests,
    caveat: Some("the call is only queued; confirm that the phone rang"),
    // One call per minute, because three of these are reserves. An hourly limit would lose pages.
    rate_limit: Some(RateLimit {
        messages: 4,
        window: Duration::from_secs(60),
    }),
    category: TWILIO.category,
    address: TWILIO.address,
    content_type: TWILIO.content_type,
    headers: twilio::headers,
    classify_response: twilio::outcome,
    ..Service::DEFAULT
};

/// The key that acknowledges.
pub const KEY: &str = "1";
/// With these limits, the escaped TwiML stays below the 4,000 characters that Twilio accepts.
const SPEECH_MAX: usize = 300;
const LINK_MAX: usize = 400;

/// Whether a digest with these events causes a call.
#[must_use]
pub fn calls_for_digest(bodies: &[Body]) -> bool {
    let calls = |body: &Body| is_page(body, &Message::render(body, &BTreeMap::new(), None));
    ack::of_open_incidents(bodies).any(calls)
}

/// The response to a key, which reads a text aloud and ends the call.
#[must_use]
pub fn reply(text: &str) -> String {
    format!("<Response><Say>{}</Say></Response>", xml(text))
}

/// A comment on a system incident has the marker of an alert.
fn is_page(body: &Body, message: &Message) -> bool {
    let incident = body.data.incident.as_ref();
    let transition = body.data.transition.as_ref();
    incident.is_some_and(|it| it.status == "open")
        && transition.is_some_and(|it| it.kind != "commented")
        && message.is_critical_alert()
}

/// The sender has already applied [`calls_for_digest`] to a digest.
fn requests(settings: &Settings, outgoing: &Outgoing) -> Vec<Request> {
    let Outgoing { message, body, .. } = outgoing;
    let text = match body {
        Some(body) if body.event == "test" || is_page(body, message) => message.title.clone(),
        Some(_) => return Vec::new(),
        None => {
            // The title has the label of the first list. The critical alert may be in a later one.
            let mut facts = message.facts.iter();
            let first = facts.next().map_or("", |it| &it.value);
            let rest = facts.map(|it| format!(". {}: {}", it.label, it.value));
            format!("{}. {first}{}", message.title, String::from_iter(rest))
        }
    };
    let text = chat::fit(&text, SPEECH_MAX, |_, _| None).replace(chat::BREAK, "");
    let say = |end: &str| format!("<Say loop=\"3\">Vigilmon. {}.{end}</Say>", xml(&text));
    let link = message.ack_link.as_deref();
    let verb = match link.and_then(|link| chat::link_within(link, LINK_MAX)) {
        Some(link) => {
            let (action, say) = (xml(&link), say(&format!(" Press {KEY} to acknowledge.")));
            format!("<Gather numDigits=\"1\" action=\"{action}\">{say}</Gather>")
        }
        None => say(""),
    };
    let twiml = format!("<Response>{verb}</Response>");
    vec![twilio::request(settings, "Calls.json", ("Twiml", twiml))]
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use vigilmon_model::outcome::ReasonCode;

    use super::super::testkit::{outgoing, settings, transitions};
    use super::*;
    use crate::incident::TransitionKind::{
        Acknowledged, Commented, Flapping, Opened, Resolved, Widened,
    };
    use crate::incident::{Scope, TransitionKind};
    use crate::notify::testkit::{hostile, step, system_incident};

    fn calls(outgoing: &Outgoing) -> bool {
        !requests(&settings(&[]), outgoing).is_empty()
    }

    #[test]
    fn only_an_unacknowledged_critical_failure_calls() {
        let kinds = [Opened, Widened, Commented, Acknowledged, Flapping, Resolved];
        let called = Vec::from_iter(transitions(Scope::Regional, &kinds).iter().map(calls));
        assert_eq!(called, [false, true, false, false, true, false]);

        let mut system = system_incident(ReasonCode::RegionLost, "eu");
        for (kind, event, is_call) in [
            (Opened, "system.opened", true),
            (Commented, "system.updated", false),
        ] {
            step(&mut system, kind);
            let mut body = Body::of_incident(event, &system, "https://example.org").unwrap();
            "critical".clone_into(&mut body.data.incident.as_mut().unwrap().severity);
            assert_eq!(calls_for_digest(std::slice::from_ref(&body)), is_call);
            assert_eq!(calls(&outgoing(body)), is_call);
        }
    }

    #[test]
    fn a_digest_calls_for_a_critical_failure_that_is_still_unacknowledged() {
        let calls = |scope, kinds: &[TransitionKind]| {
            let events = transitions(scope, kinds).into_iter();
            calls_for_digest(&Vec::from_iter(events.filter_map(|it| it.body)))
        };
        assert!(calls(Scope::Global, &[Opened, Commented]));
        assert!(!calls(Scope::Global, &[Opened, Acknowledged]));
        assert!(!calls(Scope::Global, &[Opened, Resolved]));
        assert!(!calls(Scope::Regional, &[Opened, Commented]));
    }

    #[test]
    fn a_digest_reads_all_its_lists() {
        let mut message = transitions(Scope::Global, &[Opened]).remove(0).message;
        message.facts.truncate(2);
        for (fact, (label, value)) in message
            .facts
            .iter_mut()
            .zip([("Down", "blog"), ("Still down", "db")])
        {
            (fact.label, fact.value) = (label, value.to_owned());
        }
        let outgoing = Outgoing {
            message,
            body: None,
            key: String::new(),
        };
        let body = requests(&settings(&[]), &outgoing).remove(0).body;
        assert!(body.contains("blog.+Still+down%3A+db."), "{body}");
    }

    proptest! {
        #[test]
        fn any_message_is_text_within_the_size_limit(message in hostile()) {
            let outgoing = Outgoing { message, body: None, key: String::new() };
            let body = requests(&settings(&[]), &outgoing).remove(0).body;
            let (_, twiml) = url::form_urlencoded::parse(body.as_bytes()).last().unwrap();
            prop_assert!(chat::size(&twiml) <= 4000);
            prop_assert!(!twiml.contains(char::is_control));
            let tags = if twiml.starts_with("<Response><Gather") { 6 } else { 4 };
            prop_assert_eq!(twiml.matches('<').count(), tags);
        }
    }
}
