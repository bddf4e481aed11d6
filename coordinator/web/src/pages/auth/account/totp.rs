//! Enables and disables two-factor authentication.

use askama::Template;
use axum::Form;
use axum::extract::State;
use axum::response::Response;
use qrcodegen::{QrCode, QrCodeEcc};
use serde::Deserialize;
use vigilmon_api::api::access::account::{Rejections, SignedIn};
use vigilmon_api::markdown::Markdown;
use vigilmon_common::public_url::BasePath;

use super::form::{AccountForm, Input, Link};
use super::password::no_password;
use crate::pages::{Pages, see_other};

/// The light border that scanners need, in modules.
const QUIET_ZONE: i32 = 4;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Fields {
    code: String,
    password: String,
    /// What the form was rendered for, so that submitting it twice does not undo it.
    action: String,
}

#[derive(Template)]
#[template(path = "pages/auth/account/totp.html")]
struct EnablePage<'a> {
    base: &'a BasePath,
    footer: Markdown,
    qr: Option<Qr>,
    uri: &'a str,
    key: &'a str,
    form: &'a AccountForm<'a>,
}

/// A QR code as the side length and the path of an SVG image.
struct Qr {
    size: i32,
    path: String,
}

impl Qr {
    fn encode(text: &str) -> Option<Self> {
        let code = QrCode::encode_text(text, QrCodeEcc::Low).ok()?;
        let modules = (0..code.size()).flat_map(|y| (0..code.size()).map(move |x| (x, y)));
        let dark = modules.filter(|&(x, y)| code.get_module(x, y));
        let squares = dark.map(|(x, y)| format!("M{} {}h1v1h-1z", x + QUIET_ZONE, y + QUIET_ZONE));
        Some(Self {
            size: code.size() + 2 * QUIET_ZONE,
            path: squares.collect(),
        })
    }
}

pub(super) async fn page(State(pages): State<Pages>, user: SignedIn) -> Response {
    form(&pages, &user, Rejections::default())
}

pub(super) async fn submit(
    State(pages): State<Pages>,
    user: SignedIn,
    Form(fields): Form<Fields>,
) -> Response {
    let (code, password) = (&fields.code, &fields.password);
    let result = match (user.account.totp.is_some(), fields.action.as_str()) {
        (true, "enable") | (false, "disable") => Ok(()),
        (true, _) => pages.accounts.disable_totp(&user, code, password).await,
        (false, _) => pages.accounts.enable_totp(&user, code, password).await,
    };
    match result {
        Ok(()) => see_other("/account?changed=totp"),
        Err(rejections) => form(&pages, &user, rejections),
    }
}

fn form(pages: &Pages, user: &SignedIn, rejections: Rejections) -> Response {
    if user.account.password_hash.is_none() {
        return no_password(pages, user, &rejections);
    }
    let (base, is_enabled) = (&pages.base, user.account.totp.is_some());
    let (action, submit) = match is_enabled {
        true => ("disable", "Disable two-factor authentication"),
        false => ("enable", "Enable two-factor authentication"),
    };
    // On a small screen, focusing the first field would scroll the QR code out of view.
    let autofocus = is_enabled || !rejections.as_slice().is_empty();
    let inputs = [Input::Code, Input::CurrentPassword];
    let form = AccountForm::new(pages, "/account/totp", &inputs, submit, rejections)
        .hidden("action", action)
        .username(user.account.email.as_str())
        .autofocus(autofocus);
    if is_enabled {
        let text =
            "Two-factor authentication is enabled. To disable it, enter a code and your password.";
        let back = Link::new("/account", "Back to account");
        return form.page("Two-factor authentication", text, &[back]);
    }
    let (uri, key) = pages.accounts.proposed_totp(user);
    form.respond(&EnablePage {
        base,
        footer: pages.footer(),
        qr: Qr::encode(&uri),
        uri: &uri,
        key: &key,
        form: &form,
    })
}
