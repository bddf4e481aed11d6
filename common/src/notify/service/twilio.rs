//! Twilio: an SMS with the title, as many details as fit in two segments, and one link.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use url::form_urlencoded::Serializer;

use super::{
    ACCESS_TOKEN, Category, DeliveryOutcome, FORM, FROM, Header, Message, Outgoing, Problems,
    Reply, Request, Service, Setting, Settings, TO, endpoint, phone_number, split_endpoint,
};
use crate::notify::chat;

pub static TWILIO: Service = Service {
    name: "twilio",
    title: "Twilio",
    category: Category::Push,
    what: "a Twilio channel",
    about: "A phone number that receives SMS through Twilio",
    settings: &[
        Setting::required(
            ACCOUNT,
            "--twilio <ACCOUNT_SID>",
            "Twilio account SID, starting with AC",
        )
        .labeled("Account SID"),
        Setting::access_token("Auth token of the account").labeled("Auth token"),
        Setting::sender("Twilio phone number or sender ID, such as +15551234567"),
        Setting::recipient("Phone number of the recipient, such as +15557654321"),
        Setting::URL_OVERRIDE,
    ],
    address: "https://api.twilio.com",
    check,
    content_type: FORM,
    headers,
    requests,
    classify_response: outcome,
    caveat: Some("the SMS is only queued; confirm that it arrived"),
    ..Service::DEFAULT
};

pub(super) const ACCOUNT: &str = "account";
const VERSION: &str = "2010-04-01";
/// Two segments of 153 GSM-7 characters. Twilio accepts 1,600 characters, but bills each segment.
const TEXT_MAX: usize = 306;
const LINK_MAX: usize = 180;
/// Characters of the GSM-7 extension table, which count twice.
const EXTENDED: &str = "^{}\\[~]|€";
const ELLIPSIS: &str = "...";
const SENDER_ID_MAX: usize = 11;
const INVALID_NUMBER: u64 = 21211;
const OPTED_OUT: u64 = 21610;

fn check(settings: &mut Settings, problems: &mut Problems) {
    check_settings(TWILIO.name, is_sender_id, settings, problems);
}

/// `is_other_sender` accepts the senders that are not phone numbers.
pub(super) fn check_settings(
    service: &str,
    is_other_sender: fn(&str) -> bool,
    settings: &mut Settings,
    problems: &mut Problems,
) {
    let account = settings.get(ACCOUNT);
    // The value is not quoted, because it may be the token.
    if !account.starts_with("AC") || !account.bytes().all(|it| it.is_ascii_alphanumeric()) {
        problems.add(
            format!("{service}.{ACCOUNT}"),
            "is not an account SID",
            "copy the value that starts with AC from the Twilio Console",
        );
    }
    for name in [FROM, TO] {
        match phone_number(settings.get(name)) {
            Some(number) => settings.set(name, &number),
            None if name == FROM && is_other_sender(settings.get(name)) => {}
            None => problems.add(
                format!("{service}.{name}"),
                "is not a phone number in international format",
                "specify one number with + and its country code, such as +15551234567",
            ),
        }
    }
}

/// Whether a sender is a short code or an alphanumeric sender ID.
fn is_sender_id(text: &str) -> bool {
    if text.parse::<u64>().is_ok() {
        return (3..=8).contains(&text.len());
    }
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || " +-_&".contains(c);
    text.len() <= SENDER_ID_MAX
        && text.chars().all(is_allowed)
        && text.contains(|c: char| c.is_ascii_alphabetic())
}

pub(super) fn headers(settings: &Settings) -> Vec<Header> {
    let login = format!("{}:{}", settings.get(ACCOUNT), settings.get(ACCESS_TOKEN));
    vec![("Authorization", format!("Basic {}", STANDARD.encode(login)))]
}

fn requests(settings: &Settings, outgoing: &Outgoing) -> Vec<Request> {
    let content = ("Body", text(&outgoing.message));
    vec![request(settings, "Messages.json", content)]
}

/// Creates a message or a call. `content` is the parameter that follows the two numbers.
pub(super) fn request(settings: &Settings, resource: &str, content: (&str, String)) -> Request {
    let account = settings.get(ACCOUNT);
    let base = settings.url_or(TWILIO.address);
    let (base, _) = split_endpoint(base, |path| matches!(path, [VERSION, ..]));
    let path = [VERSION, "Accounts", account, resource];
    let body = Serializer::new(String::new())
        .append_pair("From", settings.get(FROM))
        .append_pair("To", settings.get(TO))
        .append_pair(content.0, &content.1)
        .finish();
    Request {
        url: endpoint(&base, &path, &[]),
        body,
    }
}

fn text(message: &Message) -> String {
    let link = |label, url: &Option<String>| {
        let url = chat::link_within(url.as_ref()?, LINK_MAX)?;
        Some(format!("\n{label}{url}")).filter(|line| length(line) <= LINK_MAX)
    };
    let link = link("Ack: ", &message.ack_link).or_else(|| link("", &message.link));
    let link = link.unwrap_or_default();
    let room = TEXT_MAX - length(&link);
    // A long target must not displace the reason.
    let mut text = truncate(gsm(&message.title), room * 2 / 3);
    for fact in &message.facts {
        text = format!("{text}\n{}", gsm(&fact.to_string()));
    }
    truncate(text, room) + &link
}

/// One line without the punctuation that forces UCS-2, in which a segment has only 67 characters.
fn gsm(text: &str) -> String {
    let line = chat::fit(text, usize::MAX, |c, _| match c {
        '…' => Some(ELLIPSIS),
        '—' | '–' | '·' => Some("-"),
        '`' | '‘' | '’' => Some("'"),
        '“' | '”' => Some("\""),
        '→' => Some("->"),
        _ => None,
    });
    // SMS has no mentions. A space keeps a URL in a target's response from looking like our link.
    line.replace(chat::BREAK, "").replace("://", ": //")
}

fn length(text: &str) -> usize {
    chat::size(text) + text.matches(|c: char| EXTENDED.contains(c)).count()
}

fn truncate(mut text: String, max: usize) -> String {
    if length(&text) <= max {
        return text;
    }
    let mut used = ELLIPSIS.len();
    text.retain(|c| {
        used += length(c.encode_utf8(&mut [0; 4]));
        used <= max
    });
    text + ELLIPSIS
}

pub(super) fn outcome(settings: &Settings, reply: &Reply) -> DeliveryOutcome {
    let error = reply.json();
    if reply.is_success()
        && let Some(status @ ("failed" | "undelivered" | "canceled")) = error["status"].as_str()
    {
        let text = error["error_message"].as_str().unwrap_or(status);
        return reply.undelivered(text, &settings.secrets());
    }
    let code = error["code"].as_u64();
    let text = error["message"].as_str().map(|text| match code {
        Some(code) => format!("error {code}: {text}"),
        None => text.to_owned(),
    });
    let outcome = reply.api_outcome(text.as_deref(), settings);
    match code {
        Some(INVALID_NUMBER) => outcome.disabling(),
        Some(OPTED_OUT) => outcome
            .with_hint("the recipient must reply START")
            .disabling(),
        _ if reply.status == 401 => outcome.with_hint("check the account SID and --access-token"),
        _ => outcome,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::testkit::{failure, problems, settings, transitions};
    use super::*;
    use crate::incident::{Scope, TransitionKind};
    use crate::notify::delivery::FailureKind;
    use crate::notify::testkit::hostile;

    #[test]
    fn an_alert_is_ascii_and_keeps_its_reason_and_link_when_it_is_truncated() {
        let mut opened = transitions(Scope::Global, &[TransitionKind::Opened]);
        let mut message = opened.remove(0).message;
        let whole = text(&message);
        assert!(whole.is_ascii() && whole.contains(" - 2 of 2"), "{whole}");

        message.title = format!("DOWN: {}", "[…]".repeat(200));
        message.ack_link = Some("https://example.org/ack/token".to_owned());
        let cut = text(&message);
        assert!(cut.is_ascii() && cut.contains("...\nReason: "), "{cut}");
        assert!(
            cut.ends_with("\nAck: https://example.org/ack/token"),
            "{cut}"
        );
        assert!(cut.len() + cut.matches(['[', ']']).count() <= 306, "{cut}");
    }

    #[test]
    fn an_invalid_number_or_an_opt_out_disables_the_channel() {
        for (code, kind) in [
            (21211, FailureKind::Gone),
            (21610, FailureKind::Gone),
            (21606, FailureKind::Rejected),
        ] {
            let body = format!(r#"{{"code":{code},"message":"No."}}"#);
            let failure = failure(&TWILIO, &settings(&[]), 400, &body);
            assert_eq!(failure.kind, kind);
            assert!(failure.text.contains(&format!("error {code}: No")));
        }
    }

    #[test]
    fn the_account_and_both_numbers_are_validated() {
        let found = |account, from, to| {
            let values = [
                (ACCOUNT, account),
                (ACCESS_TOKEN, "t"),
                (FROM, from),
                (TO, to),
            ];
            problems(&TWILIO, &values).len()
        };
        for from in ["+1 555 123 4567", "Acme Ops", "12345"] {
            assert_eq!(found("AC1", from, "+15557654321"), 0, "{from}");
        }
        assert_eq!(found("AC1/..", "5551234567", "Acme"), 3);
    }

    proptest! {
        #[test]
        fn any_message_has_at_most_306_characters_in_a_long_run(message in hostile()) {
            prop_assert!(length(&text(&message)) <= 306);
        }
    }
}
