//! Signal, through a signal-cli-rest-api server.

use serde_json::{Value, json};
use vigilmon_model::redact::SentSecrets;

use super::{
    DeliveryOutcome, FROM, Outgoing, Problems, Reply, Request, Service, Setting, Settings, TO, URL,
    endpoint, phone_number, redacted_excerpt, split_endpoint, url_secrets,
};
use crate::notify::chat;
use crate::notify::delivery::{Failure, FailureKind, RejectedRecipient};

pub static SIGNAL: Service = Service {
    name: "signal",
    title: "Signal",
    what: "a Signal channel",
    about: "A Signal user or group, notified through signal-cli-rest-api",
    settings: &[
        Setting::secret(
            URL,
            "--signal <URL>",
            "URL of the signal-cli-rest-api server, such as http://signal.internal:8080",
            "URL of a signal-cli-rest-api server; accepts @FILE or env:NAME",
        )
        .labeled("Server URL"),
        Setting::sender("Phone number of the account on that server, such as +15551234567"),
        Setting::recipient("Phone number, username, or group ID that starts with `group.`"),
    ],
    check,
    requests,
    classify_response: outcome,
    ..Service::DEFAULT
};

/// In bytes. signal-cli sends text beyond 2,000 bytes as a long message.
const MESSAGE_MAX: usize = 6_000;

fn check(settings: &mut Settings, problems: &mut Problems) {
    match phone_number(settings.get(FROM)) {
        Some(number) => settings.set(FROM, &number),
        None => problems.add(
            "signal.from",
            "is not an international phone number",
            "include `+` and the country code, such as +15551234567",
        ),
    }
    // Usernames, group IDs and UUIDs all contain letters.
    let to = settings.get(TO);
    let is_name = to.contains(char::is_alphabetic) && !to.contains([',', ';', ' ']);
    match phone_number(to) {
        Some(number) => settings.set(TO, &number),
        None if is_name && !to.starts_with(['+', '@']) && !to.starts_with("env:") => {}
        None => problems.add(
            "signal.to",
            "is not a single phone number, username or group ID",
            "use a number such as +15551234567, or a group ID to notify several people",
        ),
    }
}

fn requests(settings: &Settings, outgoing: &Outgoing) -> Vec<Request> {
    let body = json!({
        "number": settings.get(FROM),
        "recipients": [settings.get(TO)],
        "message": chat::plain_text(&outgoing.message, MESSAGE_MAX),
        // The server can be configured to parse markup by default.
        "text_mode": "normal",
    });
    let (server, _) = split_endpoint(settings.get(URL), |path| path == ["v2", "send"]);
    vec![Request {
        url: endpoint(&server, &["v2", "send"], &[]),
        body: body.to_string(),
    }]
}

fn outcome(settings: &Settings, reply: &Reply) -> DeliveryOutcome {
    let error = reply.json();
    let mut outcome = reply.api_outcome(error["error"].as_str(), settings);
    if outcome == DeliveryOutcome::Delivered {
        return accepted(settings, reply, &error);
    }
    // Temporary failures, such as network errors, also return 400.
    if let (400, DeliveryOutcome::Failed(failure)) = (reply.status, &mut outcome) {
        failure.kind = FailureKind::Transient;
    }
    let challenge = error["challenge_tokens"][0].as_str().unwrap_or_default();
    match reply.status {
        404 => outcome.with_hint("set --signal to the URL of the signal-cli-rest-api server"),
        429 if challenge.is_empty() => outcome,
        429 => outcome.with_hint(&format!(
            "submit a captcha with the challenge token {:.64}",
            challenge.escape_debug().to_string()
        )),
        _ => outcome,
    }
}

/// The outcome of a 2xx response, which lists the recipients who were not reached.
fn accepted(settings: &Settings, reply: &Reply, body: &Value) -> DeliveryOutcome {
    let secrets = url_secrets(settings.get(URL));
    let results = body
        .as_array()
        .map_or(std::slice::from_ref(body), Vec::as_slice);
    let errors = results
        .iter()
        .filter_map(|it| it["errors"]["recipients"].as_array());
    let rejected_recipients: Vec<RejectedRecipient> =
        errors.flatten().map(|it| rejection(it, &secrets)).collect();
    if rejected_recipients.is_empty() {
        DeliveryOutcome::Delivered
    } else if !settings.get(TO).starts_with("group.") {
        // The channel has no other recipient, so a retry repeats nothing.
        reply.undelivered(&RejectedRecipient::summary(&rejected_recipients), &secrets)
    } else {
        DeliveryOutcome::ByReceiver {
            reached: true,
            rejected_recipients,
        }
    }
}

/// It is permanent, because a retry would repeat the notification for the rest of the group.
fn rejection(error: &Value, secrets: &SentSecrets) -> RejectedRecipient {
    let field = |key: &str| {
        let text = error[key].as_str().filter(|text| !text.is_empty());
        text.map(|text| redacted_excerpt(text, secrets))
    };
    let receiver = ["number", "username", "uuid"].into_iter().find_map(field);
    let reason = field("reason").unwrap_or_else(|| "not reached".to_owned());
    RejectedRecipient {
        receiver: receiver.unwrap_or_else(|| "unknown recipient".to_owned()),
        failure: Failure::new(FailureKind::Permanent, reason),
    }
}

#[cfg(test)]
mod tests {
    use super::super::testkit::{failure, problems, settings};
    use super::*;

    #[test]
    fn a_notification_that_misses_its_only_recipient_is_not_delivered() {
        let body =
            r#"[{"errors":{"recipients":[{"number":"+15551234567","reason":"NETWORK_FAILURE"}]}}]"#;
        // The response can identify the recipient differently than the channel does.
        for to in ["+15551234567", "ann.42"] {
            let failure = failure(&SIGNAL, &settings(&[(TO, to)]), 201, body);
            assert_eq!(failure.kind, FailureKind::Rejected);
            assert!(failure.text.ends_with("+15551234567: NETWORK_FAILURE"));
        }
    }

    #[test]
    fn the_recipient_is_one_number_username_or_group() {
        let check = |from, to| {
            let values = [(URL, "http://example.org"), (FROM, from), (TO, to)];
            problems(&SIGNAL, &values)
        };
        for to in ["+1 (555) 123-4567", "ann.42", "group.YWJj+/=="] {
            assert!(check("+15550001111", to).is_empty(), "{to}");
        }
        for to in [
            "5551234567",
            "+15551234567,+15557654321",
            "ann.42, bob.7",
            "env:TO",
            "@to.txt",
        ] {
            assert_eq!(check("5550001111", to).len(), 2, "{to}");
        }
    }
}
