//! The first page of a new installation. With the setup code, it creates the operator's account and
//! stores the first settings.

use std::net::IpAddr;

use axum::http::HeaderMap;
use axum::http::header::HOST;
use axum::response::Response;
use serde::Deserialize;
use vigilmon_api::api::ServerSettings;
use vigilmon_api::api::access::account::{FirstRun, Rejection, Rejections};

use super::form::{AccountForm, Input, Link};
use crate::pages::Pages;
use crate::pages::auth::{guard, sign_in};

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Fields {
    setup_code: String,
    pub(super) email: String,
    pub(super) password: String,
    public_url: String,
    private_networks: bool,
}

pub(super) fn page(pages: &Pages, settings: &ServerSettings, headers: &HeaderMap) -> Response {
    let fields = Fields {
        public_url: proposed_url(pages, headers),
        private_networks: settings.allows_private_networks(),
        ..Fields::default()
    };
    form(pages, settings, &fields, Rejections::default())
}

pub(super) async fn submit(
    pages: &Pages,
    settings: &ServerSettings,
    client: IpAddr,
    headers: &HeaderMap,
    mut fields: Fields,
) -> Response {
    let origin = guard::origin(headers);
    // A proxy can hide the scheme and the port from the proposal. The holder of the setup code can
    // enter any URL, so this header needs no more trust than the field.
    if let Some(origin) = &origin
        && fields.public_url == proposed_url(pages, headers)
    {
        fields.public_url = origin.origin().ascii_serialization();
    }
    let input = FirstRun {
        code: &fields.setup_code,
        email: &fields.email,
        password: &fields.password,
        public_url: is_editable(settings, "public_url").then(|| fields.public_url.clone()),
        private_networks: is_editable(settings, "private_networks")
            .then_some(fields.private_networks),
        client,
        origin,
    };
    match pages.accounts.set_up_with_code(settings, input).await {
        Ok(secret) => sign_in::signed_in(pages, headers, &secret, "/"),
        Err(rejections) => {
            // A correct code is kept in the form. Other text may be a password in the wrong field.
            match rejections.as_slice() {
                [Rejection::WrongSetupCode, ..] => {
                    tracing::info!(peer = %client, "setup rejected: wrong code");
                    fields.setup_code.clear();
                }
                [Rejection::SetupThrottled(_), ..] => fields.setup_code.clear(),
                _ => {}
            }
            form(pages, settings, &fields, rejections)
        }
    }
}

fn is_editable(settings: &ServerSettings, field: &str) -> bool {
    let is_set = field == "public_url" && settings.has_public_url();
    !is_set && settings.locked().all(|locked| locked != field)
}

/// A guess at the address in the browser. The client controls these headers, so the visitor must confirm it.
fn proposed_url(pages: &Pages, headers: &HeaderMap) -> String {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let scheme = match text("x-forwarded-proto") {
        Some("https") => "https",
        _ => pages.public_url.scheme(),
    };
    let proposed = text(HOST.as_str()).map(|host| format!("{scheme}://{host}"));
    proposed.unwrap_or_else(|| pages.gateway.public_url().to_owned())
}

fn form(
    pages: &Pages,
    settings: &ServerSettings,
    fields: &Fields,
    rejections: Rejections,
) -> Response {
    let mut inputs = vec![
        Input::SetupCode(&fields.setup_code),
        Input::Email(&fields.email),
        Input::NewPassword("password"),
        Input::PublicUrl(&fields.public_url),
        Input::PrivateNetworks(fields.private_networks),
    ];
    inputs.retain(|input| is_editable(settings, input.name()));
    let text = "Create the operator's account, which has full access to this installation.";
    let links = [Link::new("/sign-in", "Sign in with an API token instead")];
    AccountForm::new(
        pages,
        "/account/setup",
        &inputs,
        "Create account",
        rejections,
    )
    .page("Set up Vigilmon", text, &links)
}
