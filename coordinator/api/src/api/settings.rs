//! The server settings that operators can change at runtime.

use url::Url;
use vigilmon_common::account::Email;
use vigilmon_common::id::ProjectId;
use vigilmon_common::problem::Problems;
use vigilmon_common::redact::Secret;
use vigilmon_engine::settings::{Edit, Effective};
use vigilmon_engine::smtp::PASSWORDS_DISABLED_ADVICE;
pub use vigilmon_engine::smtp::{Encryption, Server};
use vigilmon_proto::v1;

use super::{ApiError, Operator, Result, ServerSettings, blocked_channels};

pub async fn get(ctx: &Operator, _: v1::GetSettingsRequest) -> Result<v1::Settings> {
    let settings = ctx.require_settings()?;
    Ok(to_wire(settings, &settings.current()))
}

pub(crate) async fn update(
    ctx: &Operator,
    request: v1::UpdateSettingsRequest,
) -> Result<v1::Settings> {
    update_from(ctx, request, None).await
}

/// Like `update`, for a browser at `origin`.
pub async fn update_from(
    ctx: &Operator,
    request: v1::UpdateSettingsRequest,
    origin: Option<Url>,
) -> Result<v1::Settings> {
    let settings = ctx.require_settings()?;
    let revise = settings.reviser(edit(request, origin));
    let version = ctx.change_settings(revise).await?;
    Ok(to_wire(settings, &*settings.applied(version).await?))
}

pub async fn validate_update(ctx: &Operator, request: v1::UpdateSettingsRequest) -> Result<()> {
    Ok(ctx.require_settings()?.validate(edit(request, None))?)
}

pub async fn send_test_email(
    ctx: &Operator,
    request: v1::SendTestEmailRequest,
) -> Result<v1::SendTestEmailResponse> {
    // The context may be older than a change that the same request made.
    let current = ctx.require_settings()?.current();
    let to = Email::parse(&request.to).map_err(|invalid| {
        let mut problems = Problems::none();
        problems.add("to", "is not a valid email address", invalid.to_string());
        problems
    })?;
    let rejected = |message: String, hint: &str| ApiError::Rejected {
        message,
        hint: hint.to_owned(),
    };
    let Some(smtp) = current.smtp.clone() else {
        let message = "no SMTP server is configured".to_owned();
        return Err(rejected(
            message,
            "set the SMTP server and the sender first",
        ));
    };
    let sent = crate::account_mail::send_test(smtp, &to, current.link_base(), ctx.now()).await;
    sent.map_err(|cause| {
        let general = "check the SMTP server's hostname, port, encryption and credentials";
        let (cause, hint) = match cause.strip_suffix(PASSWORDS_DISABLED_ADVICE) {
            Some(reply) => (reply.trim_end_matches("; "), PASSWORDS_DISABLED_ADVICE),
            None => (cause.as_str(), general),
        };
        rejected(format!("the test email was not sent: {cause}"), hint)
    })?;
    ctx.record_smtp_result(ProjectId::DEFAULT, Ok(())).await;
    Ok(v1::SendTestEmailResponse {})
}

/// The SMTP server that is in effect, for a form.
pub fn smtp_server(ctx: &Operator) -> Option<Server> {
    let current = ctx.server_settings()?.current();
    current
        .smtp
        .as_ref()
        .map(vigilmon_engine::smtp::Smtp::server)
}

fn edit(request: v1::UpdateSettingsRequest, origin: Option<Url>) -> Edit {
    Edit {
        public_url: request.public_url,
        smtp_url: request.smtp_url.map(Secret::new),
        smtp_from: request.smtp_from,
        private_networks: request.private_networks,
        sign_up: request.sign_up,
        footer: request.footer,
        origin,
    }
}

fn to_wire(settings: &ServerSettings, effective: &Effective) -> v1::Settings {
    let (smtp_url, smtp_from) = effective.smtp_text();
    let allowed = effective.addresses.allowed().iter();
    v1::Settings {
        public_url: effective.link_base().to_owned(),
        smtp_url,
        smtp_from,
        private_networks: effective.private_networks,
        sign_up: effective.sign_up,
        footer: effective.footer.clone(),
        allowed_networks: allowed.map(ToString::to_string).collect(),
        locked: settings.locked().map(str::to_owned).collect(),
        warnings: blocked_channels::warnings(&settings.blocked_channels()),
    }
}
