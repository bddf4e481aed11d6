//! Twilio's Messages and Calls resources, and the request that a `<Gather>` sends for a key.

use serde_json::json;

use super::{Received, Response, has_up_to};
use crate::background::{self, send};

pub const ACCOUNT: &str = "AC0123456789abcdef0123456789abcdef";
pub const TOKEN: &str = "canary5f1c0123456789abcdef012345";
/// `ACCOUNT:TOKEN` in base64.
pub const LOGIN: &str =
    "QUMwMTIzNDU2Nzg5YWJjZGVmMDEyMzQ1Njc4OWFiY2RlZjpjYW5hcnk1ZjFjMDEyMzQ1Njc4OWFiY2RlZjAxMjM0NQ==";
/// A recipient who has replied STOP.
pub const OPTED_OUT: &str = "+15005550004";

#[must_use]
pub fn respond(request: &Received, _: &[Received]) -> Response {
    let error = |status: u16, code: u32, message: &str| {
        let body = json!({ "code": code, "message": message, "status": status });
        (status, body)
    };
    let is = |name: &str| request.path() == format!("/2010-04-01/Accounts/{ACCOUNT}/{name}.json");
    if request.method != "POST" || !(is("Messages") || is("Calls")) {
        return error(404, 20404, "The requested resource was not found");
    }
    if request.header("authorization") != format!("Basic {LOGIN}") {
        return error(401, 20003, "Authenticate");
    }
    let is_form = request.header("content-type") == "application/x-www-form-urlencoded";
    let is_number = |text: &str| text.starts_with('+') && text.parse::<u64>().is_ok();
    match request.text("/To") {
        to if to.is_empty() || !is_form => error(400, 21604, "A 'To' phone number is required."),
        to if !is_number(to) => error(400, 21211, "Invalid 'To' Phone Number"),
        OPTED_OUT => error(400, 21610, "Attempt to send to unsubscribed recipient"),
        _ if !is_number(request.text("/From")) => error(400, 21212, "Invalid 'From' Number"),
        _ if is("Calls") && request.text("/Twiml").is_empty() => error(400, 21200, "No TwiML"),
        _ if is("Calls") && !has_up_to(&request.body["Twiml"], 4000) => {
            error(400, 32018, "Twiml size exceeded maximum allowed value")
        }
        _ if is("Calls") => (201, json!({ "sid": "CA1", "status": "queued" })),
        _ if !has_up_to(&request.body["Body"], 1600) => error(400, 21617, "Invalid body length"),
        _ => (201, json!({ "sid": "SM1", "status": "queued" })),
    }
}

/// Presses a key during a call. Twilio posts it to the `action` of the `<Gather>`, with the call's details.
#[must_use]
pub fn press(call: &Received, key: char) -> background::Response {
    let (_, gather) = call
        .text("/Twiml")
        .split_once("<Gather ")
        .expect("the call accepts keys");
    let (_, action) = gather.split_once("action=\"").expect("it has an action");
    let (url, _) = action.split_once('"').expect("the attribute ends");
    let form = format!(
        "AccountSid={ACCOUNT}&ApiVersion=2010-04-01&CallSid=CA1&CallStatus=in-progress&Digits={key}\
         &Direction=outbound-api&From=%2B15551234567&To=%2B15557654321"
    );
    let content_type = "application/x-www-form-urlencoded; charset=UTF-8";
    let response = send(http::Method::POST, url, content_type, form.as_bytes());
    response.expect("the action responds")
}
