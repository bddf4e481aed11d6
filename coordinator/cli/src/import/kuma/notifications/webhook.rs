//! Webhook channels, with templates that reproduce Uptime Kuma's request bodies.

use vigilmon_common::notify::service::FORM;
use vigilmon_common::notify::template;
use vigilmon_common::problem::Problems;

use super::Notification;
use crate::import::template::NO_MINOR_UPDATE;
use crate::import::{Object, Value};

/// Defines the values that Uptime Kuma's bodies consist of.
const PRELUDE: &str = r#"{%- set is_check = data.incident and data.monitor -%}
{%- set is_up = type == "incident.resolved" -%}
{%- set name = data.monitor.name or "Vigilmon" -%}
{%- set target = data.monitor.target or "" -%}
{%- set status = ("✅ Up" if is_up else "🔴 Down") if is_check else "" -%}
{%- set detail = "OK" if is_up else (data.reason.text or title) -%}
{%- set msg = ("[" ~ name ~ "] [" ~ status ~ "] " ~ detail) if is_check else title -%}
"#;

const PRESET_BODY: &str = r#"{%- set beat = {"status": 1 if is_up else 0, "time": timestamp, "msg": detail, "important": true} -%}
{%- set kind = "push" if data.monitor.kind == "heartbeat" else data.monitor.kind -%}
{%- set check = {"name": name, "url": target, "type": "port" if kind == "tcp" else kind} -%}
{%- set body = {"heartbeat": beat if is_check else none, "monitor": check if is_check else none, "msg": msg} -%}
"#;

/// Variables of Uptime Kuma's Liquid templates, and the expressions that replace them.
const VARIABLES: [(&str, &str); 12] = [
    ("msg", "msg"),
    ("name", "name"),
    ("NAME", "name"),
    ("status", "status"),
    ("STATUS", "status"),
    ("hostnameOrURL", "target"),
    ("HOSTNAME_OR_URL", "target"),
    ("monitorJSON.name", "name"),
    ("monitorJSON.url", "target"),
    ("heartbeatJSON.msg", "detail"),
    ("heartbeatJSON.status", "(1 if is_up else 0)"),
    ("heartbeatJSON.time", "timestamp"),
];

pub(super) fn channel(from: &mut Notification<'_>) -> Result<Object, String> {
    let method = from.get("httpMethod").unwrap_or("post");
    if !method.eq_ignore_ascii_case("post") {
        let reason = "it sends GET requests, but Vigilmon sends only POST requests; add a webhook \
            channel once the receiver accepts them";
        return Err(reason.to_owned());
    }
    let mut channel = from.channel("webhook", &[("url", "webhookURL")]);
    let mut content_type = None;
    if let Some(json) = from.get("webhookAdditionalHeaders") {
        let headers = Value::from_json(json)
            .map_err(|_| "its headers are not valid JSON or are too large")?;
        for (name, value) in headers.entries() {
            let value = value.text().unwrap_or_default();
            channel.options.header(name, value);
            if name.eq_ignore_ascii_case("Content-Type") {
                content_type = Some(value.to_owned());
            }
        }
    }
    match from.get("webhookContentType") {
        Some("custom") => custom_body(from, content_type.as_deref(), &mut channel),
        Some("form-data") => {
            channel.options.header("Content-Type", FORM);
            preset_body("data={{ body | tojson | urlencode }}", &mut channel);
            from.warn_checks(
                "sends a URL-encoded form instead of multipart data; test it with \
                 `vigilmon channel test`",
            );
        }
        _ => preset_body("{{ body }}", &mut channel),
    }
    Ok(channel)
}

fn complete(body: &str) -> String {
    format!("{{%- if {NO_MINOR_UPDATE} -%}}\n{PRELUDE}{body}\n{{%- endif -%}}\n")
}

fn preset_body(output: &str, channel: &mut Object) {
    let template = complete(&format!("{PRESET_BODY}{output}"));
    channel.options.set("template", template);
    channel.warn(
        "the template reproduces only `msg` and the main fields of `heartbeat` and `monitor`, \
         without IDs; extend it if the receiver reads other fields",
    );
}

fn custom_body(from: &mut Notification<'_>, content_type: Option<&str>, channel: &mut Object) {
    let liquid = from.get("webhookCustomBody").unwrap_or_default();
    let looks_like_json = liquid.starts_with('{') && !liquid.starts_with("{{");
    // Uptime Kuma's HTTP client labels a string as a form unless a header specifies otherwise.
    let implied_type = (content_type.is_none() && !looks_like_json).then_some(FORM);
    let content_type = content_type.or(implied_type);
    let is_json = content_type.is_none_or(|name| name.to_ascii_lowercase().contains("json"));
    let template = translate(liquid, is_json).map(|body| complete(&body));
    let template = template.filter(|template| {
        let mut problems = Problems::none();
        template::check(template, content_type, &mut problems);
        problems.is_empty()
    });
    let Some(template) = template else {
        return from.warn_checks(
            "has a custom body that cannot be converted, so the receiver gets Vigilmon's payload \
             and may reject it; set the channel's `template`",
        );
    };
    channel.options.set("template", template);
    if let Some(content_type) = implied_type {
        channel.options.header("Content-Type", content_type);
    }
}

/// Converts a Liquid template that only prints known variables.
fn translate(liquid: &str, is_json: bool) -> Option<String> {
    if liquid.is_empty() || liquid.contains("{%") || liquid.contains("{#") {
        return None;
    }
    let mut parts = liquid.split("{{");
    let mut jinja = parts.next()?.to_owned();
    for part in parts {
        let (output, rest) = part.split_once("}}")?;
        let (variable, filter) = output.split_once('|').unwrap_or((output, ""));
        let variable = variable.trim().replace('[', ".");
        let variable = variable.replace([']', '\'', '"'], "");
        let (_, value) = VARIABLES.iter().find(|(name, _)| *name == variable)?;
        let expression = match filter.trim() {
            // Liquid prints no quotes, so the template has its own.
            "" if is_json => format!("(({value} ~ \"\") | tojson)[1:-1] | safe"),
            "" => format!("({value} ~ \"\") | safe"),
            "json" => format!("{value} | tojson"),
            "url_encode" if !is_json => format!("{value} | urlencode"),
            _ => return None,
        };
        jinja.push_str(&format!("{{{{ {expression} }}}}{rest}"));
    }
    Some(jinja)
}
