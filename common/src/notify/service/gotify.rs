//! Gotify: a plain text message to an application.

use serde_json::json;

use super::{
    ACCESS_TOKEN, Category, DeliveryOutcome, Outgoing, Reply, Request, Service, Setting, Settings,
    URL, endpoint, split_endpoint, without_parameter,
};
use crate::notify::chat;

pub static GOTIFY: Service = Service {
    name: "gotify",
    title: "Gotify",
    category: Category::Push,
    what: "a Gotify channel",
    about: "A Gotify application",
    settings: &[
        Setting::secret(
            URL,
            "--gotify <URL>",
            "URL of the Gotify server, such as https://gotify.example.org",
            "Gotify server URL; accepts @FILE or env:NAME",
        )
        .labeled("Server URL"),
        Setting::access_token("Token of an application, from the Apps page of Gotify"),
    ],
    headers: |settings| vec![("X-Gotify-Key", settings.get(ACCESS_TOKEN).to_owned())],
    requests,
    classify_response: outcome,
    ..Service::DEFAULT
};

/// In bytes. Gotify documents no limit.
const MESSAGE_MAX: usize = 8_000;

fn requests(settings: &Settings, outgoing: &Outgoing) -> Vec<Request> {
    let message = &outgoing.message;
    let body = json!({
        "title": chat::plain_title(message),
        "message": chat::plain_body(message, MESSAGE_MAX),
        "priority": if message.is_critical_alert() { 8 } else { 4 },
    });
    let (server, _) = split_endpoint(settings.get(URL), |path| path == ["message"]);
    // Gotify prefers a token in the query to the one in the header.
    let server = without_parameter(&server, "token");
    vec![Request {
        url: endpoint(&server, &["message"], &[]),
        body: body.to_string(),
    }]
}

fn outcome(settings: &Settings, reply: &Reply) -> DeliveryOutcome {
    let outcome = reply.api_outcome(reply.json()["errorDescription"].as_str(), settings);
    match reply.status {
        401 | 403 => outcome.with_hint("set --access-token to a token from Gotify's Apps page"),
        404 | 405 => outcome.with_hint("set --gotify to the URL of the Gotify server"),
        _ => outcome,
    }
}

#[cfg(test)]
mod tests {
    use super::super::testkit::{json, settings, transitions};
    use super::*;
    use crate::incident::Scope;
    use crate::incident::TransitionKind::{Opened, Resolved};

    #[test]
    fn the_server_url_and_the_endpoint_are_both_accepted() {
        let opened = &transitions(Scope::Global, &[Opened])[0];
        for (path, expected) in [
            ("", "/message"),
            ("/#/applications", "/message"),
            ("/message?token=old", "/message"),
            ("/gotify/", "/gotify/message"),
            ("/gotify/message/?proxy=1", "/gotify/message?proxy=1"),
            ("/message/gotify", "/message/gotify/message"),
        ] {
            let settings = settings(&[(URL, &format!("https://example.org{path}"))]);
            let url = requests(&settings, opened).remove(0).url;
            assert_eq!(url, format!("https://example.org{expected}"));
        }
    }

    #[test]
    fn only_critical_alerts_have_a_high_priority() {
        let settings = settings(&[(URL, "https://example.org")]);
        for (scope, expected) in [(Scope::Global, [8, 4]), (Scope::Regional, [4, 4])] {
            let priorities: Vec<_> = transitions(scope, &[Opened, Resolved])
                .iter()
                .map(|outgoing| json(&requests(&settings, outgoing)[0])["priority"].clone())
                .collect();
            assert_eq!(priorities, expected);
        }
    }
}
