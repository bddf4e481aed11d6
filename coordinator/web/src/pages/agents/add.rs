//! *Add agent*: the form that creates a join token, and the page that shows the commands once and
//! waits for an agent with that token.

use askama::Template;
use axum::Form;
use axum::extract::{Path, State};
use axum::http::header::HOST;
use axum::http::{HeaderMap, Method};
use axum::response::IntoResponse;
use serde::Deserialize;
use vigilmon_api::api;
use vigilmon_api::api::access::account::LinkRequest;
use vigilmon_api::api::{Admin, Object};
use vigilmon_common::fleet::built_in;
use vigilmon_common::join_token::StartCommand;
use vigilmon_common::name::Region;
use vigilmon_common::redact::contains_token;
use vigilmon_proto::v1;

use super::{AgentToken, HERE, example_region, sharing};
use crate::hosts::host_of;
use crate::pages::components::code_spans::{CodeSpans, as_sentence};
use crate::pages::components::params::Params;
use crate::pages::forms::form_page::field_problems;
use crate::pages::settings::FormErrors;
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other};

/// The fields are named as in the API request, so that errors appear next to them.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Input {
    region: String,
    /// `private`, `shared`, or empty if neither is selected.
    sharing: String,
    agent_name: String,
    addresses: String,
    /// Not empty if the checkbox is selected.
    allow_private: String,
    /// Not empty if the checkbox is selected.
    system_ca: String,
}

#[derive(Template)]
#[template(path = "pages/agents/add.html", blocks = ["main"])]
struct AddPage {
    frame: Frame,
    input: Input,
    errors: FormErrors,
    /// The IDs of the project's own regions.
    regions: Vec<String>,
    /// Those of them whose agents run in the coordinator's process. `regions` omits them.
    built_in: Vec<String>,
    example_region: String,
    offers_sharing: bool,
    default_addresses: String,
    warning: Option<CodeSpans>,
}

impl AddPage {
    fn new(pages: &Pages, ctx: &Admin, input: Input) -> Self {
        let frame = Frame::new(pages, ctx, HERE, "Add agent");
        let offers_sharing = offers_sharing(pages, ctx);
        let resources = ctx.resources();
        let own = resources.regions().keys();
        let (built_in, regions): (Vec<_>, Vec<_>) =
            own.partition(|it| ctx.built_in_regions().contains(it));
        let ids = |regions: Vec<&Region>| regions.iter().map(ToString::to_string).collect();
        Self {
            example_region: example_region(&frame.project),
            offers_sharing,
            frame,
            input,
            errors: FormErrors::none(),
            regions: ids(regions),
            built_in: ids(built_in),
            default_addresses: String::new(),
            warning: None,
        }
    }

    async fn load_defaults(&mut self, ctx: &Admin, headers: &HeaderMap) -> api::Result<()> {
        // A token for a proxy has no default addresses.
        if !self.input.system_ca.is_empty() {
            return Ok(());
        }
        let defaults = api::fleet::default_join_addresses(ctx, browser_host(headers)).await?;
        self.default_addresses = defaults.addresses.join(", ");
        self.warning = address_warning(
            &defaults
                .warning
                .replace("and create another token", "first"),
        );
        Ok(())
    }
}

/// The setup instructions, shown only on the first view of a new token's page.
pub(crate) struct Instructions {
    token: String,
    docker: String,
    shell: String,
    addresses: String,
    is_local: bool,
    is_new_region: bool,
    warning: Option<CodeSpans>,
}

#[derive(Template)]
#[template(path = "pages/agents/token.html", blocks = ["main"])]
struct TokenPage {
    frame: Frame,
    token: AgentToken,
    instructions: Option<Instructions>,
    /// The names of the connected agents that use the token.
    connected: Vec<String>,
    /// Whether an agent has used the token, even if it is not connected now.
    is_used: bool,
    /// Whether the project has monitors, none of which uses the token's region.
    is_region_idle: bool,
    would_make_two_regions: bool,
    built_in_warning: Option<CodeSpans>,
}

pub(crate) async fn form(
    State(pages): State<Pages>,
    ctx: Admin,
    render_mode: RenderMode,
    headers: HeaderMap,
    params: Params,
) -> PageResult {
    let mut input = Input {
        region: params.one("region").to_owned(),
        ..Input::default()
    };
    // Other projects have shared regions for public targets, and run agents for private ones.
    if !ctx.project_settings().id.is_default() {
        input.allow_private = "yes".to_owned();
    }
    let mut page = AddPage::new(&pages, &ctx, input);
    // A live update does not replace the form.
    if !render_mode.part {
        page.load_defaults(&ctx, &headers).await?;
    }
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

pub(crate) async fn create(
    State(pages): State<Pages>,
    ctx: Admin,
    render_mode: RenderMode,
    headers: HeaderMap,
    Form(mut input): Form<Input>,
) -> PageResult {
    let region = input.region.trim().to_ascii_lowercase();
    let known = ctx.resources().usable_region_ids();
    let is_new_region = known.iter().all(|id| id.as_str() != region);
    let sharing_problem = sharing_problem(&pages, &ctx, &region, &input.sharing);
    let addresses = input.addresses.replace(',', " ");
    let request = request!(CreateAgentTokenRequest {
        region,
        agent_name: input.agent_name.trim().to_owned(),
        join: true,
        system_ca: !input.system_ca.is_empty(),
        addresses: addresses.split_whitespace().map(str::to_owned).collect(),
        caller_endpoint: browser_host(&headers).to_owned()
    });
    let private = input.sharing == "private";
    let checked = match sharing_problem {
        Some(_) => api::fleet::validate_agent_token(&ctx, request).await,
        None => match api::fleet::create_agent_token_with_sharing(&ctx, request, private).await {
            Ok(created) => {
                let token = created.token.unwrap_or_default();
                let join = created.join_token.unwrap_or_default();
                let instructions = Instructions::new(&token, &join, &input, is_new_region);
                let handoff = &pages.join_tokens;
                handoff.put(&token.id, &ctx.name(), instructions, ctx.now());
                return Ok(see_other(&format!("/agents/tokens/{}", token.id)));
            }
            Err(error) => Err(error),
        },
    };
    // A token that was pasted into a field must not be echoed.
    for value in [
        &mut input.region,
        &mut input.agent_name,
        &mut input.addresses,
    ] {
        if contains_token(value) {
            value.clear();
        }
    }
    let mut page = AddPage::new(&pages, &ctx, input);
    if let Err(error) = checked {
        page.errors = FormErrors(field_problems(error)?);
    }
    if let Some((message, remedy)) = sharing_problem {
        page.errors.0.add("sharing", message, remedy);
    }
    page.load_defaults(&ctx, &headers).await?;
    let response = render_mode.respond(&page.frame, &page, &page.as_main());
    Ok((page.errors.status(), response).into_response())
}

pub(crate) async fn token(
    State(pages): State<Pages>,
    ctx: Admin,
    render_mode: RenderMode,
    method: Method,
    Path(id): Path<String>,
) -> PageResult {
    let frame = Frame::new(&pages, &ctx, HERE, "Add agent");
    let mut tokens = AgentToken::list(&ctx).await?.into_iter();
    let token = tokens.find(|token| token.id == id);
    let token = token.ok_or_else(|| api::not_found(Object::AgentToken, &id))?;
    let instructions = match method == Method::GET && !render_mode.part {
        true => pages.join_tokens.take(&id, &ctx.name(), ctx.now()),
        false => None,
    };
    let resources = ctx.resources();
    let agents = resources.agents().values();
    let agents: Vec<_> = agents
        .filter(|it| it.record.token.to_string() == id)
        .collect();
    let connected = agents.iter().filter(|agent| agent.session.is_some());
    let used_regions = resources.region_counts();
    let region = Region::parse(&token.region).ok();
    let built_in = region.and_then(|it| built_in::name_warning(ctx.built_in_regions(), &it));
    let page = TokenPage {
        built_in_warning: built_in.as_deref().map(CodeSpans::sentence),
        frame,
        instructions,
        connected: connected.map(|it| it.record.name.to_string()).collect(),
        is_used: !agents.is_empty(),
        would_make_two_regions: super::region::would_make_two_regions(&resources, &token.region),
        is_region_idle: !used_regions.is_empty()
            && used_regions
                .keys()
                .all(|region| region.as_str() != token.region),
        token,
    };
    Ok(render_mode.respond(&page.frame, &page, &page.as_main()))
}

impl Instructions {
    fn new(
        token: &v1::AgentToken,
        join: &v1::JoinToken,
        input: &Input,
        is_new_region: bool,
    ) -> Self {
        let start = StartCommand {
            token: &join.secret,
            region: &token.region,
            has_name: !token.agent_name.is_empty(),
            addresses: &join.addresses,
            allow_private: !input.allow_private.is_empty(),
        };
        Self {
            token: join.secret.clone(),
            docker: start.docker(),
            shell: start.shell(),
            addresses: join.addresses.join(", "),
            is_local: start.needs_host_network(),
            is_new_region,
            warning: address_warning(&join.warning),
        }
    }
}

/// Whether a new region could be used by other projects, now or after a sign-up.
fn offers_sharing(pages: &Pages, ctx: &Admin) -> bool {
    ctx.project_settings().id.is_default()
        && (ctx.projects().len() > 1 || pages.accounts.offers(LinkRequest::SignUp))
}

/// A new region requires a choice. For an existing one, the choice must not contradict its setting.
fn sharing_problem(
    pages: &Pages,
    ctx: &Admin,
    region: &str,
    choice: &str,
) -> Option<(String, &'static str)> {
    let region = Region::parse(region)
        .ok()
        .filter(|_| offers_sharing(pages, ctx))?;
    let current = ctx
        .resources()
        .regions()
        .get(&region)
        .map(|it| sharing(it.private));
    match current {
        None if !["private", "shared"].contains(&choice) => Some((
            format!("{region} is a new region"),
            "select which projects can use it",
        )),
        Some(current) if !["", current].contains(&choice) => Some((
            format!("{region} already exists and is {current}"),
            "select the other option, or change the region on the Agents page",
        )),
        None | Some(_) => None,
    }
}

/// The host at which the browser reached the coordinator. Agents can probably reach it too.
fn browser_host(headers: &HeaderMap) -> &str {
    let host = headers.get(HOST).and_then(|host| host.to_str().ok());
    host.map(host_of).unwrap_or_default()
}

/// The API's warning, with the form's field in place of the CLI's flag.
fn address_warning(warning: &str) -> Option<CodeSpans> {
    let warning = warning
        .replace(
            "create a token with --address HOST[:PORT]",
            "add the agent with a coordinator address that they can reach",
        )
        .replace(
            "create the token with --system-ca",
            "select “Connect through a reverse proxy that terminates TLS”",
        );
    // The remaining flags are those of the coordinator, so they keep their dashes.
    (!warning.is_empty()).then(|| CodeSpans::new(as_sentence(&warning)))
}
