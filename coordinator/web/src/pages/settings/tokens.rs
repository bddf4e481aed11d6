//! API tokens. A secret appears only in the response to the form that created it.

use askama::Template;
use axum::Form;
use axum::extract::{Path, State};
use axum::response::IntoResponse;
use serde::Deserialize;
use vigilmon_api::api;
use vigilmon_api::api::Admin;
use vigilmon_common::duration;
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::contains_token;
use vigilmon_common::time::Time;
use vigilmon_proto::{convert, v1};

use super::{FormErrors, NAV_ITEM, parse_role, role_name};
use crate::pages::components::format::HtmlTime;
use crate::pages::forms::form_page::{field_problems, submit};
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other};

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Input {
    label: String,
    role: String,
    ttl: String,
}

struct Row {
    id: String,
    label: String,
    role: &'static str,
    state: &'static str,
    created: Option<HtmlTime>,
    created_by: String,
    expires: Option<HtmlTime>,
}

#[derive(Template)]
#[template(path = "pages/settings/tokens.html", blocks = ["main"])]
struct TokensPage {
    frame: Frame,
    rows: Vec<Row>,
    input: Input,
    errors: FormErrors,
    /// The secret of the token that this request created.
    secret: Option<String>,
}

impl TokensPage {
    async fn load(pages: &Pages, ctx: &Admin) -> api::Result<Self> {
        let frame = Frame::new(pages, ctx, NAV_ITEM, "API tokens");
        let listed = api::token::list(ctx, v1::ListTokensRequest::default()).await?;
        let now = ctx.now();
        let mut rows: Vec<Row> = listed.tokens.into_iter().map(|it| row(it, now)).collect();
        rows.sort_by_key(|row| row.state != "active");
        Ok(Self {
            frame,
            rows,
            input: Input::default(),
            errors: FormErrors::none(),
            secret: None,
        })
    }
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Admin,
    render_mode: RenderMode,
) -> PageResult {
    let page = TokensPage::load(&pages, &ctx).await?;
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

pub(crate) async fn create(
    State(pages): State<Pages>,
    ctx: Admin,
    render_mode: RenderMode,
    Form(mut input): Form<Input>,
) -> PageResult {
    let mut problems = Problems::none();
    // Labels are unique, so reloading the response cannot create a second token.
    if input.label.trim().is_empty() {
        problems.add("label", "must not be empty", "enter what the token is for");
    }
    let request = request!(CreateTokenRequest {
        label: input.label.clone(),
        role: parse_role(&input.role).into(),
        ttl: lifetime(&input.ttl, &mut problems)
    });
    let (validate, create) = (api::token::validate_create, api::token::create);
    let created = submit(&ctx, problems, request, validate, create).await;
    let mut page = TokensPage::load(&pages, &ctx).await?;
    match created {
        Ok(created) => page.secret = Some(created.secret),
        Err(error) => {
            // A token that was pasted as the label must not be echoed.
            if contains_token(&input.label) {
                input.label.clear();
            }
            (page.input, page.errors) = (input, FormErrors(field_problems(error)?));
        }
    }
    let response = render_mode.respond(&page.frame, &page, &page.as_main());
    Ok((page.errors.status(), response).into_response())
}

pub(crate) async fn revoke(ctx: Admin, Path(r#ref): Path<String>) -> PageResult {
    api::token::revoke(&ctx, request!(RevokeTokenRequest { r#ref })).await?;
    Ok(see_other("/settings/tokens"))
}

fn lifetime(text: &str, problems: &mut Problems) -> Option<prost_types::Duration> {
    let text = Some(text.trim()).filter(|text| !text.is_empty())?;
    let parsed =
        duration::parse(text).inspect_err(|error| problems.add("ttl", error.to_string(), ""));
    parsed.ok().map(convert::duration)
}

fn row(token: v1::Token, now: Time) -> Row {
    let expires = token.expire_time.as_ref().map(convert::time);
    Row {
        role: role_name(token.role()),
        state: match (token.revoke_time, expires) {
            (Some(_), _) => "revoked",
            (None, Some(at)) if at <= now => "expired",
            (None, _) => "active",
        },
        created: token
            .create_time
            .as_ref()
            .map(convert::time)
            .map(HtmlTime::at),
        expires: expires.map(HtmlTime::at),
        id: token.id,
        label: token.label,
        created_by: token.created_by,
    }
}
