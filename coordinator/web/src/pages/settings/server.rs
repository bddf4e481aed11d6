//! The server settings, for operators. The SMTP password is never sent to the browser.

use askama::Template;
use axum::Form;
use axum::extract::{RawQuery, State};
use axum::http::HeaderMap;
use axum::response::IntoResponse;
use serde::Deserialize;
use url::Url;
use vigilmon_api::api::settings::{self, Encryption, Server};
use vigilmon_api::api::{self, Operator, Viewer};
use vigilmon_common::name::Region;
use vigilmon_common::problem::Problems;
use vigilmon_proto::v1;

use super::{FormErrors, NAV_ITEM};
use crate::pages::auth::guard;
use crate::pages::components::switcher::shared_regions;
use crate::pages::forms::form_page::field_problems;
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other};

/// The options of the encryption menu: value, label and meaning. The first is the default.
const ENCRYPTIONS: [(&str, &str, Encryption); 4] = [
    ("starttls", "STARTTLS (port 587)", Encryption::Required),
    ("tls", "TLS (port 465)", Encryption::Wrapped),
    (
        "optional",
        "STARTTLS if offered (port 587)",
        Encryption::Opportunistic,
    ),
    ("none", "None (port 25)", Encryption::None),
];

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Input {
    public_url: String,
    private_networks: bool,
    smtp_host: String,
    smtp_port: String,
    smtp_encryption: String,
    smtp_user: String,
    smtp_password: String,
    smtp_from: String,
    /// The recipient of the test email.
    to: String,
    /// Whether to send a test email after saving.
    test: bool,
    sign_up: bool,
    footer: String,
}

#[derive(Template)]
#[template(path = "pages/settings/server.html", blocks = ["main"])]
struct ServerPage {
    frame: Frame,
    current: v1::Settings,
    shared_regions: Vec<Region>,
    input: Input,
    errors: FormErrors,
    /// What this request has done.
    notice: String,
    /// Consequences of the change that the operator may not expect.
    warnings: Vec<&'static str>,
}

impl ServerPage {
    async fn load(pages: &Pages, ctx: &Operator) -> api::Result<Self> {
        let frame = Frame::new(pages, ctx, NAV_ITEM, "Server settings");
        let current = settings::get(ctx, v1::GetSettingsRequest {}).await?;
        let mut input = Input {
            public_url: current.public_url.clone(),
            private_networks: current.private_networks,
            smtp_from: current.smtp_from.clone(),
            to: ctx.email().map(ToString::to_string).unwrap_or_default(),
            sign_up: current.sign_up,
            footer: current.footer.clone(),
            ..Input::default()
        };
        if let Some(server) = settings::smtp_server(ctx) {
            let selected = ENCRYPTIONS.iter().find(|it| it.2 == server.encryption);
            input.smtp_encryption = selected.map(|it| it.0.to_owned()).unwrap_or_default();
            // An empty port follows the encryption.
            if server.port != server.encryption.default_port() {
                input.smtp_port = server.port.to_string();
            }
            (input.smtp_host, input.smtp_user) = (server.host, server.user);
        }
        Ok(Self {
            frame,
            current,
            shared_regions: shared_regions(ctx),
            input,
            errors: FormErrors::none(),
            notice: String::new(),
            warnings: Vec::new(),
        })
    }

    fn is_locked(&self, field: &str) -> bool {
        self.current.locked.iter().any(|it| it == field)
    }

    /// Shows the submitted input. A browser does not submit the locked checkboxes and menu.
    fn keep(&mut self, mut input: Input) {
        if self.is_locked("private_networks") {
            input.private_networks = self.input.private_networks;
        }
        if self.is_locked("sign_up") {
            input.sign_up = self.input.sign_up;
        }
        if self.is_locked("smtp_url") {
            input
                .smtp_encryption
                .clone_from(&self.input.smtp_encryption);
        }
        self.input = input;
    }

    fn request(&self, problems: &mut Problems) -> v1::UpdateSettingsRequest {
        let (input, is_editable) = (&self.input, |field| !self.is_locked(field));
        let smtp_url = is_editable("smtp_url")
            .then(|| smtp_url(input, problems))
            .flatten();
        v1::UpdateSettingsRequest {
            public_url: is_editable("public_url").then(|| input.public_url.clone()),
            smtp_from: smtp_url.as_ref().map(|_| input.smtp_from.clone()),
            smtp_url,
            private_networks: is_editable("private_networks").then_some(input.private_networks),
            sign_up: is_editable("sign_up").then_some(input.sign_up),
            footer: Some(input.footer.clone()),
        }
    }
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    RawQuery(query): RawQuery,
) -> PageResult {
    let mut page = ServerPage::load(&pages, &Operator::try_from(&ctx)?).await?;
    if query.as_deref() == Some("saved") {
        "Saved.".clone_into(&mut page.notice);
    }
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

pub(crate) async fn save(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    headers: HeaderMap,
    Form(input): Form<Input>,
) -> PageResult {
    let ctx = Operator::try_from(&ctx)?;
    let mut page = ServerPage::load(&pages, &ctx).await?;
    let (sends_test, to) = (input.test, input.to.clone());
    page.keep(input);
    let mut problems = Problems::none();
    let request = page.request(&mut problems);
    let saved = match problems.is_empty() {
        true => settings::update_from(&ctx, request, guard::origin(&headers))
            .await
            .map(drop),
        false => settings::validate_update(&ctx, request).await,
    };
    if let Err(error) = saved {
        problems.extend(field_problems(error)?);
    }
    if problems.is_empty() {
        let before = page.current;
        page = ServerPage::load(&pages, &ctx).await?;
        page.warnings = warnings(&before, &page.current, guard::origin(&headers));
        if !sends_test && page.warnings.is_empty() {
            return Ok(see_other("/settings/server?saved"));
        }
        "Saved.".clone_into(&mut page.notice);
        if sends_test {
            page.input.to.clone_from(&to);
            let accepted = format!("Saved. The SMTP server accepted a test email to {to}.");
            match settings::send_test_email(&ctx, v1::SendTestEmailRequest { to }).await {
                Ok(_) => page.notice = accepted,
                Err(error) => problems = field_problems(error)?,
            }
        }
    }
    page.errors = FormErrors(problems);
    let response = render_mode.respond(&page.frame, &page, &page.as_main());
    Ok((page.errors.status(), response).into_response())
}

fn warnings(before: &v1::Settings, after: &v1::Settings, origin: Option<Url>) -> Vec<&'static str> {
    let mut warnings = Vec::new();
    if after.public_url != before.public_url && Url::parse(&after.public_url).ok() != origin {
        warnings.push(
            "The public URL differs from the address in your browser. Check that it opens this \
             dashboard, because ping URLs and links now begin with it.",
        );
    }
    if before.private_networks && !after.private_networks {
        warnings.push(
            "The built-in agents no longer check private addresses, so such monitors become \
             unknown. Channels with a private address fail.",
        );
    }
    warnings
}

/// The URL for the SMTP fields, which is empty without a host. `None` after adding a problem.
fn smtp_url(input: &Input, problems: &mut Problems) -> Option<String> {
    let host = input.smtp_host.trim();
    if host.is_empty() {
        return Some(String::new());
    }
    let selected = ENCRYPTIONS.iter().find(|it| it.0 == input.smtp_encryption);
    let encryption = selected.unwrap_or(&ENCRYPTIONS[0]).2;
    // Providers often list their server as `HOST:PORT`.
    let (host, port) = match (host.split_once(':'), input.smtp_port.trim()) {
        (Some((host, port)), "") if !port.contains([':', '/']) => (host, port),
        (_, port) => (host, port),
    };
    let port = match port {
        "" => Some(encryption.default_port()),
        port => port.parse().ok().filter(|port| *port > 0),
    };
    if port.is_none() {
        let remedy = "use a number from 1 to 65535";
        problems.add("smtp_port", "is not a valid port", remedy);
    }
    let host = host.trim_matches(['[', ']']);
    if url::Host::parse(host).is_err() && host.parse::<std::net::Ipv6Addr>().is_err() {
        let remedy = "enter only the hostname, such as smtp.example.org";
        problems.add("smtp_url", "is not a valid hostname", remedy);
        return None;
    }
    let server = Server {
        host: host.to_owned(),
        port: port?,
        encryption,
        user: input.smtp_user.trim().to_owned(),
    };
    Some(server.url(&input.smtp_password))
}
