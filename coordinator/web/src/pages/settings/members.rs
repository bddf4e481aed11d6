//! Members and invitations. An invitation link appears only in the response to the form that created
//! it, and only if the API layer returns it.

use askama::Template;
use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::response::IntoResponse;
use axum::{Extension, Form};
use serde::Deserialize;
use vigilmon_api::api;
use vigilmon_api::api::{Admin, ApiError};
use vigilmon_common::account::Email;
use vigilmon_proto::v1;

use super::{FormErrors, NAV_ITEM, parse_role, role_name};
use crate::pages::components::list::{Cursor, Paging};
use crate::pages::forms::confirmation::Confirmation;
use crate::pages::forms::fields::sentences;
use crate::pages::forms::form_page::field_problems;
use crate::pages::forms::saved;
use crate::pages::project_path::LeavesProject;
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other};

const LIST: &str = "/settings/members";

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Input {
    email: String,
    role: String,
    confirmed: String,
}

struct Row {
    email: String,
    role: &'static str,
    is_invited: bool,
    is_self: bool,
    /// The API tokens that a removal would revoke.
    tokens: Vec<String>,
    /// How a removal would affect channels.
    warnings: Vec<String>,
}

#[derive(Template)]
#[template(path = "pages/settings/members.html", blocks = ["main"])]
struct MembersPage {
    frame: Frame,
    rows: Vec<Row>,
    paging: Paging,
    input: Input,
    errors: FormErrors,
    /// A role change that is not saved yet.
    demotion: Option<(Input, Confirmation)>,
    /// Why a role change or a removal was rejected.
    rejection: Option<String>,
    /// The channels, tokens and invitations to review after the change in this request.
    warnings: Vec<String>,
    /// The invitation that this request created.
    invitation: Option<v1::Invitation>,
}

impl MembersPage {
    async fn load(pages: &Pages, ctx: &Admin, cursor: &Cursor) -> api::Result<Self> {
        let frame = Frame::new(pages, ctx, NAV_ITEM, "Members");
        let page_token = cursor.token();
        let listed = api::member::list(ctx, request!(ListMembersRequest { page_token })).await?;
        let revoked_tokens = api::member::revocation_preview(ctx);
        let row = |member: v1::Member| Row {
            role: role_name(member.role()),
            is_invited: member.state() == v1::MemberState::Invited,
            is_self: is_self(ctx, &member.email),
            warnings: Email::parse(&member.email)
                .map(|email| without_remedies(&ctx.removal_warnings(&email)))
                .unwrap_or_default(),
            tokens: Email::parse(&member.email)
                .map(|email| revoked_tokens(&email, None))
                .unwrap_or_default(),
            email: member.email,
        };
        Ok(Self {
            frame,
            rows: listed.members.into_iter().map(row).collect(),
            paging: cursor.paging(LIST, &listed.next_page_token),
            input: Input::default(),
            errors: FormErrors::none(),
            demotion: None,
            rejection: None,
            warnings: Vec::new(),
            invitation: None,
        })
    }
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Admin,
    render_mode: RenderMode,
    Query(cursor): Query<Cursor>,
) -> PageResult {
    let page = MembersPage::load(&pages, &ctx, &cursor).await?;
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

pub(crate) async fn invite(
    State(pages): State<Pages>,
    ctx: Admin,
    render_mode: RenderMode,
    Form(input): Form<Input>,
) -> PageResult {
    let request = request!(CreateInvitationRequest {
        email: input.email.clone(),
        role: parse_role(&input.role).into()
    });
    let invited = api::member::invite(&ctx, request).await;
    let mut page = MembersPage::load(&pages, &ctx, &Cursor::default()).await?;
    match invited {
        Ok(invitation) => page.invitation = Some(invitation),
        Err(ApiError::Exists { .. }) => {
            page.input = input;
            let (message, remedy) = ("is already a member", "change the role in the list below");
            page.errors.0.add("email", message, remedy);
        }
        Err(error) => (page.input, page.errors) = (input, FormErrors(field_problems(error)?)),
    }
    let response = render_mode.respond(&page.frame, &page, &page.as_main());
    Ok((page.errors.status(), response).into_response())
}

pub(crate) async fn set_role(
    State(pages): State<Pages>,
    ctx: Admin,
    render_mode: RenderMode,
    Form(input): Form<Input>,
) -> PageResult {
    let role = parse_role(&input.role);
    // Users who demote themselves can no longer open the list.
    let loses_access = role != v1::Role::Admin && is_self(&ctx, &input.email);
    let request = request!(UpdateMemberRequest {
        email: input.email.clone(),
        role: role.into()
    });
    let tokens = api::member::revoked_by_update(&ctx, &request).join(", ");
    let sentence = format!("This permanently revokes {}.", tokens.replace('`', ""));
    if !tokens.is_empty()
        && let Some(confirmation) =
            Confirmation::pending(&sentence, "Revoke these tokens", &input.confirmed)
    {
        let mut page = MembersPage::load(&pages, &ctx, &Cursor::default()).await?;
        page.demotion = Some((input, confirmation));
        let response = render_mode.respond(&page.frame, &page, &page.as_main());
        return Ok((StatusCode::UNPROCESSABLE_ENTITY, response).into_response());
    }
    let warnings = match api::member::update(&ctx, request).await {
        Ok(member) => member.warnings,
        Err(error) => return rejected(&pages, &ctx, &render_mode, error).await,
    };
    if loses_access {
        let frame = Frame::new(&pages, &ctx, NAV_ITEM, "Members");
        return Ok(saved::respond(
            frame,
            &render_mode,
            "Role changed",
            "/",
            warnings,
        ));
    }
    if !warnings.is_empty() {
        return warned(&pages, &ctx, &render_mode, &warnings).await;
    }
    Ok(see_other(LIST))
}

pub(crate) async fn remove(
    State(pages): State<Pages>,
    ctx: Admin,
    render_mode: RenderMode,
    Form(input): Form<Input>,
) -> PageResult {
    let leaves = is_self(&ctx, &input.email);
    let request = request!(DeleteMemberRequest { email: input.email });
    let warnings = match api::member::delete(&ctx, request).await {
        Ok(removed) => removed.warnings,
        Err(error) => return rejected(&pages, &ctx, &render_mode, error).await,
    };
    if !leaves && !warnings.is_empty() {
        return warned(&pages, &ctx, &render_mode, &warnings).await;
    }
    Ok(match leaves {
        true => (Extension(LeavesProject), see_other("/")).into_response(),
        false => see_other(LIST),
    })
}

/// The list with the warnings of a change.
async fn warned(
    pages: &Pages,
    ctx: &Admin,
    render_mode: &RenderMode,
    warnings: &[String],
) -> PageResult {
    let mut page = MembersPage::load(pages, ctx, &Cursor::default()).await?;
    page.warnings = without_remedies(warnings);
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

/// A warning ends with a remedy for the CLI. The page has links instead.
fn without_remedies(warnings: &[String]) -> Vec<String> {
    let fact = |it: &String| {
        it.rsplit_once("; ")
            .map_or(&**it, |it| it.0)
            .replace('`', "")
    };
    warnings.iter().map(fact).collect()
}

/// The list with the reason why a change is not allowed. Other errors get an error page.
async fn rejected(
    pages: &Pages,
    ctx: &Admin,
    render_mode: &RenderMode,
    error: ApiError,
) -> PageResult {
    let ApiError::Rejected { message, hint } = &error else {
        return Err(error.into());
    };
    let mut page = MembersPage::load(pages, ctx, &Cursor::default()).await?;
    page.rejection = Some(sentences(message, hint));
    let response = render_mode.respond(&page.frame, &page, &page.as_main());
    Ok((StatusCode::CONFLICT, response).into_response())
}

fn is_self(ctx: &Admin, email: &str) -> bool {
    ctx.email().is_some_and(|own| own.as_str() == email)
}
