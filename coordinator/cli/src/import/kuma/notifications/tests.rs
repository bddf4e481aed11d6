use serde_json::{Value, json};
use vigilmon_common::notify::service::FORM;

use super::Tables;
use crate::import::testing::{self, Finished};
use crate::import::{Import, Object};

/// Imports a notification named `ops` and a monitor named `web` that uses it.
fn imported(config: &Value) -> Finished {
    let row = json!({"id": 1, "name": "ops", "config": config.to_string()});
    let tables = Tables::from_json(json!({"notification": [row]}));
    let mut import = Import::default();
    let recipient = super::import(&tables, &mut import).remove(&1).unwrap();
    let mut monitor = Object::monitor("web", "http");
    monitor.options.set("url", "https://example.com");
    for channel in recipient.channels {
        monitor.notify(channel);
    }
    for warning in recipient.warnings {
        monitor.warn(warning);
    }
    import.add(monitor);
    testing::finish(import)
}

fn warns_monitor(finished: &Finished) -> bool {
    let mut warnings = finished.warnings.iter();
    warnings.any(|warning| warning.starts_with("monitor \"web\""))
}

const URL: &str = "https://example.com/hook";
const KEY: &str = "0123456789abcdef0123456789abcdef";

#[test]
fn supported_providers_become_channels_without_warnings() {
    let pushover_key = &KEY[..30];
    let account = format!("AC{KEY}");
    for (config, service, expected) in [
        (
            json!({"type": "slack", "slackwebhookURL": URL, "slackchannel": ""}),
            "slack",
            json!({"url": URL}),
        ),
        (
            json!({"type": "mattermost", "mattermostWebhookUrl": URL}),
            "slack",
            json!({"url": URL}),
        ),
        (
            json!({"type": "rocket.chat", "rocketwebhookURL": URL}),
            "slack",
            json!({"url": URL}),
        ),
        (
            json!({"type": "teams", "webhookUrl": URL}),
            "teams",
            json!({"url": URL}),
        ),
        (
            json!({"type": "GoogleChat", "googleChatWebhookURL": URL}),
            "google_chat",
            json!({"url": URL}),
        ),
        (
            json!({"type": "discord", "discordWebhookUrl": URL,
                "discordChannelType": "postToThread", "threadId": "7"}),
            "discord",
            json!({"url": format!("{URL}?thread_id=7")}),
        ),
        (
            json!({"type": "telegram", "telegramBotToken": "1:a", "telegramChatID": "@ops_room",
                "telegramServerUrl": "https://example.com/tg/"}),
            "telegram",
            json!({"token": "1:a", "chat": "@ops_room",
                "url": "https://example.com/tg/bot1:a/sendMessage"}),
        ),
        (
            json!({"type": "matrix", "homeserverUrl": URL, "accessToken": "t",
                "internalRoomId": "!r:example.com"}),
            "matrix",
            json!({"url": URL, "access_token": "t", "room": "!r:example.com"}),
        ),
        (
            json!({"type": "gotify", "gotifyserverurl": URL, "gotifyapplicationToken": "t"}),
            "gotify",
            json!({"url": URL, "access_token": "t"}),
        ),
        (
            json!({"type": "ntfy", "ntfyserverurl": "https://example.com/", "ntfytopic": "ops",
                "ntfyAuthenticationMethod": "accessToken", "ntfyaccesstoken": "tk_1",
                "ntfyusername": "stale"}),
            "ntfy",
            json!({"url": "https://:tk_1@example.com/ops"}),
        ),
        (
            json!({"type": "ntfy", "ntfyserverurl": "https://example.com/n", "ntfytopic": "ops",
                "ntfyAuthenticationMethod": "usernamePassword", "ntfyusername": "u",
                "ntfypassword": "p@%41"}),
            "ntfy",
            json!({"url": "https://u:p%40%2541@example.com/n/ops"}),
        ),
        (
            json!({"type": "HomeAssistant", "homeAssistantUrl": URL, "longLivedAccessToken": "t",
                "notificationService": "phone"}),
            "home_assistant",
            json!({"url": URL, "access_token": "t", "action": "phone"}),
        ),
        (
            json!({"type": "pushover", "pushoverapptoken": pushover_key,
                "pushoveruserkey": pushover_key, "pushoverpriority": "2"}),
            "pushover",
            json!({"token": pushover_key, "user_key": pushover_key, "priority": 2}),
        ),
        (
            json!({"type": "twilio", "twilioAccountSID": account, "twilioAuthToken": "t",
                "twilioFromNumber": "+15550100001", "twilioToNumber": "+15550100002"}),
            "twilio",
            json!({"account": account, "access_token": "t",
                "from": "+15550100001", "to": "+15550100002"}),
        ),
        (
            json!({"type": "PagerDuty", "pagerdutyIntegrationKey": KEY,
                "pagerdutyIntegrationUrl": "https://events.pagerduty.com/v2/enqueue"}),
            "pagerduty",
            json!({"key": KEY}),
        ),
        (
            json!({"type": "Opsgenie", "opsgenieApiKey": KEY, "opsgenieRegion": "eu"}),
            "jira",
            json!({"key": KEY, "url": "https://api.eu.opsgenie.com"}),
        ),
    ] {
        let finished = imported(&config);
        assert_eq!(finished.warnings, [""; 0], "{config}");
        assert_eq!(finished.object("channels", "ops")[service], expected);
        assert_eq!(finished.object("monitors", "web")["notify"], json!(["ops"]));
    }
}

#[test]
fn recipients_that_cannot_share_a_channel_get_their_own() {
    let email = json!({"type": "smtp", "smtpTo": "Ops <a@example.com>, b@example.com",
        "smtpCC": "a@example.com", "smtpBCC": "c@example.com"});
    let signal = json!({"type": "signal", "signalURL": URL, "signalNumber": "+15550100001",
        "signalRecipients": "+15550100002, +15550100003"});
    for (config, service, expected) in [
        (
            email,
            "email",
            json!([["a@example.com", "b@example.com"], ["c@example.com"]]),
        ),
        (signal, "signal", json!(["+15550100002", "+15550100003"])),
    ] {
        let finished = imported(&config);
        let names = finished.object("monitors", "web")["notify"].as_array();
        let channels = names.unwrap().iter();
        let channels = channels.map(|name| finished.object("channels", name.as_str().unwrap()));
        let recipients: Value = channels.map(|it| it[service]["to"].clone()).collect();
        assert_eq!(recipients, expected);
        assert!(!warns_monitor(&finished));
    }
}

#[test]
fn a_monitor_whose_recipients_can_differ_gets_a_warning_without_secrets() {
    let url = "https://example.com/s3cret";
    for config in [
        json!({"type": "line", "lineChannelAccessToken": "s3cret"}),
        json!({"type": "apprise", "appriseURL": url}),
        json!({"type": "mattermost", "mattermostWebhookUrl": url, "mattermostchannel": "dev"}),
        json!({"type": "discord", "discordWebhookUrl": url,
            "discordChannelType": "createNewForumPost"}),
        json!({"type": "webhook", "webhookURL": url, "httpMethod": "get"}),
        json!({"type": "webhook", "webhookURL": url, "webhookContentType": "form-data"}),
        json!({"type": "webhook", "webhookURL": url, "webhookContentType": "custom",
            "webhookCustomBody": "{% if msg %}s3cret{% endif %}"}),
        json!("s3cret"),
    ] {
        let finished = imported(&config);
        assert!(warns_monitor(&finished), "{config}");
        assert!(!finished.warnings.concat().contains("s3cret"), "{config}");
    }
}

#[test]
fn a_variable_replaces_an_unusable_url_or_token_and_the_routing_is_kept() {
    for config in [
        json!({"type": "slack"}),
        json!({"type": "teams", "webhookUrl": "https://a.webhook.office.com/s3cret"}),
        json!({"type": "discord", "discordWebhookUrl": "s3cret"}),
        json!({"type": "telegram", "telegramBotToken": "", "telegramChatID": 12345}),
        json!({"type": "ntfy", "ntfyserverurl": "s3cret", "ntfytopic": "ops"}),
        json!({"type": "webhook", "webhookURL": ""}),
    ] {
        let finished = imported(&config);
        let channel = finished.object("channels", "ops").to_string();
        assert!(channel.contains("\"${"), "{channel}");
        assert_eq!(finished.object("monitors", "web")["notify"], json!(["ops"]));
        assert!(!warns_monitor(&finished), "{config}");
        assert!(!finished.warnings.concat().contains("s3cret"), "{config}");
    }
}

#[test]
fn a_webhook_is_called_for_every_page_but_for_no_other_update() {
    let finished = imported(&json!({"type": "webhook", "webhookURL": URL}));
    let render = |event| testing::render(finished.object("channels", "ops"), event);
    for event in testing::PAGES {
        let expected = match event {
            "system.opened opened" => "SYSTEM: home has no agent",
            "system.reminder opened" => "STILL OPEN: home has no agent",
            _ => "[web] [🔴 Down]",
        };
        assert!(
            render(event).is_some_and(|it| it.contains(expected)),
            "{event}"
        );
    }
    assert_eq!(testing::MINOR_UPDATES.map(render), [const { None }; 4]);
}

#[test]
fn webhook_bodies_become_valid_templates() {
    for (kind, body, content_type) in [
        ("json", "", None),
        ("form-data", "", Some(FORM)),
        (
            "custom",
            r#"{"a": "{{ monitorJSON['name'] }}: {{msg}}"}"#,
            None,
        ),
        (
            "custom",
            r#"{"a": {{ msg | json }}, "b": {{ heartbeatJSON.status }}}"#,
            None,
        ),
        (
            "custom",
            "text={{ msg | url_encode }}&to={{ name }}",
            Some(FORM),
        ),
    ] {
        let finished = imported(&json!({"type": "webhook", "webhookURL": URL,
            "webhookContentType": kind, "webhookCustomBody": body,
            "webhookAdditionalHeaders": r#"{"X-Team": "ops"}"#}));
        let webhook = &finished.object("channels", "ops")["webhook"];
        assert!(webhook["template"].is_string(), "{kind} {body}");
        assert_eq!(webhook["header"]["X-Team"], "ops");
        assert_eq!(webhook["header"]["Content-Type"].as_str(), content_type);
    }
}
