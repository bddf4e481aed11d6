//! The form for creating and editing a status page.

use axum::extract::{Path, State};
use vigilmon_api::api;
use vigilmon_api::api::status_page::{create, update, validate_create, validate_update};
use vigilmon_api::api::{Editor, Viewer};
use vigilmon_common::problem::Problems;
use vigilmon_common::status_page::EntryParts;
use vigilmon_proto::keys::STATUS_PAGE;
use vigilmon_proto::v1;

use super::selection::add_selected;
use super::{LIST, path};
use crate::pages::components::params::Params;
use crate::pages::forms::confirmation::{CONFIRMED, Confirmation};
use crate::pages::forms::fields::{Form, FormValues, Group, Layout, field_layout};
use crate::pages::forms::form_page::{
    FormMode, FormRequest, Link, Stored, submit_confirmed, version,
};
use crate::pages::{PageResult, Pages, RenderMode};

/// The field that lists the page's entries.
const ENTRIES: &str = "monitors";
const PASSWORD: &str = "password";

static LAYOUT: Layout = Layout {
    groups: &[
        Group {
            title: "",
            fields: &[
                field_layout("title", "Title").example("Acme").short().hint("Shown at the top of the page."),
                field_layout("name", "URL slug")
                    .example("acme")
                    .derived_from("title")
                    .short()
                    .hint("Lowercase letters (a-z), digits and hyphens."),
                field_layout(ENTRIES, "Entries")
                    .example("my-site=Website")
                    .watched()
                    .script("entries")
                    .hint(
                        "One monitor or heartbeat per line. Use my-api=Public API to set a public name, or \
                         Core/my-api to put it in a group. Lines with the same public name and group appear as one entry.",
                    ),
            ],
        },
        Group {
            title: "Appearance and language",
            fields: &[
                field_layout("logo", "Logo").hint("SVG or PNG, up to 100 kB."),
                field_layout("accent", "Accent color")
                    .example("#1f5f8b")
                    .color()
                    .hint("Background color of the header. The title is black or white, whichever contrasts more."),
                field_layout("website", "Website")
                    .example("https://example.com")
                    .hint("The logo and title link to this URL."),
                field_layout("footer", "Footer")
                    .multiline()
                    .hint("Text below the page, such as a support or legal link. Supports basic Markdown."),
                field_layout("response_times", "Show response times")
                    .hint("Each monitor shows its current response time and a chart of up to 24 hours."),
                field_layout("language", "Language")
                    .option_labels(&[
                        ("en", "English"),
                        ("de", "Deutsch"),
                        ("fr", "Français"),
                        ("es", "Español"),
                        ("zh", "中文"),
                    ])
                    .hint("Language of the page's built-in text."),
            ],
        },
        Group {
            title: "Password protection",
            fields: &[field_layout(PASSWORD, "Password")
                .password()
                .hint("Visitors must enter it to view the page, its feed and its badges. Without one, the page is public.")],
        },
        Group {
            title: "Email subscriptions",
            fields: &[
                field_layout("subscriptions", "Send email updates to subscribers, and let visitors subscribe")
                    .hint("Subscribers receive posts, maintenance announcements and outages. Requires an SMTP server."),
                field_layout("notify_after", "Notify after")
                    .hint("How long an outage must last before subscribers are notified, from 0s to 24h."),
            ],
        },
        Group {
            title: "Advanced",
            fields: &[field_layout("host", "Custom domain")
                .example("status.example.com")
                .hint("This hostname serves only the status page, not the dashboard.")],
        },
    ],
};

/// The form for a new page. A selection from the overview prefills it, or that of the page in the query.
pub(crate) async fn new(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    params: Params,
) -> PageResult {
    let edited = params.all("status_page").last().map(|id| load(&ctx, id));
    let request = form_request(&pages, &ctx, render_mode, edited.transpose()?);
    let mut values = match &request.mode {
        FormMode::Edited(stored) => request.filled(stored),
        FormMode::New { .. } => FormValues::default(),
    };
    let mut entries = values.lines(ENTRIES);
    let problems = add_selected(&mut entries, &params, &ctx.resources());
    values.set_lines(ENTRIES, entries);
    Ok(if problems.is_empty() {
        request.prefilled_response(&values)
    } else {
        request.respond(&values, &problems)
    })
}

pub(crate) async fn add(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    values: FormValues,
) -> PageResult {
    handle_form(form_request(&pages, &ctx, render_mode, None), values).await
}

pub(crate) async fn edit(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
) -> PageResult {
    Ok(form_request(&pages, &ctx, render_mode, Some(load(&ctx, &reference)?)).initial_response())
}

/// Updates a status page, unless it was changed concurrently.
pub(crate) async fn save(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
    values: FormValues,
) -> PageResult {
    let request = form_request(&pages, &ctx, render_mode, Some(load(&ctx, &reference)?));
    handle_form(request, values).await
}

fn form_request<'a>(
    pages: &'a Pages,
    ctx: &'a Editor,
    render_mode: RenderMode,
    edited: Option<Stored<v1::StatusPage>>,
) -> FormRequest<'a, v1::StatusPage> {
    FormRequest {
        pages,
        ctx,
        render_mode,
        nav_item: "status-pages",
        list: Link::to(LIST, "Status pages"),
        can_test: false,
        load,
        form: Form {
            table: &STATUS_PAGE,
            kind: "",
            layout: &LAYOUT,
        },
        mode: match edited {
            Some(stored) => FormMode::Edited(stored),
            None => FormMode::New {
                heading: "New status page",
                form: "/new/status-page".to_owned(),
                kinds: Vec::new(),
                original: None,
            },
        },
    }
}

fn load(ctx: &Viewer, reference: &str) -> api::Result<Stored<v1::StatusPage>> {
    let page = &ctx.status_page(reference)?.page;
    Ok(Stored {
        id: page.id.to_string(),
        name: page.slug.to_string(),
        message: api::status_page::to_wire(ctx, page),
        version: page.version,
        page: path(page.id),
        form: format!("{}/edit", path(page.id)),
    })
}

async fn handle_form(
    form_request: FormRequest<'_, v1::StatusPage>,
    mut values: FormValues,
) -> PageResult {
    let mut problems = Problems::none();
    let is_private = matches!(&form_request.mode, FormMode::Edited(stored) if !stored.message.password().is_empty());
    let password = values.resolve_password(PASSWORD, is_private, &mut problems);
    if let Some(response) = form_request.skip_untouched(&values) {
        return Ok(response);
    }
    let page = v1::StatusPage {
        password: Some(password),
        ..form_request
            .read(&values, &mut problems)
            .with_explicit_subscriptions()
    };
    if problems.is_empty() && form_request.is_stale(&values) {
        return form_request.conflict_response(values, &page);
    }
    let named = v1::StatusPage {
        name: form_request.name(&values, &mut problems),
        etag: version(&values).to_string(),
        ..page.clone()
    };
    let pending = confirmation(&form_request, &values);
    let (ctx, status_page) = (form_request.ctx, Some(named));
    let saved = if let Some(r#ref) = form_request.edited_id() {
        let request = request!(UpdateStatusPageRequest { r#ref, status_page });
        submit_confirmed(ctx, (problems, pending), request, validate_update, update).await
    } else {
        let request = request!(CreateStatusPageRequest { status_page });
        submit_confirmed(ctx, (problems, pending), request, validate_create, create).await
    };
    match saved {
        Ok(Ok(saved)) => {
            Ok(form_request.saved_response("Status page saved", &path(saved.id), saved.warnings))
        }
        Ok(Err(confirmation)) => Ok(form_request.confirmation_response(values, confirmation)),
        Err(error) => form_request.error_response(values, &page, error),
    }
}

/// Requires a confirmation before the page publishes another monitor's name, which can contain an internal host.
fn confirmation(
    request: &FormRequest<'_, v1::StatusPage>,
    values: &FormValues,
) -> Option<Confirmation> {
    let stored = request
        .edited_id()
        .and_then(|id| request.ctx.status_page(&id).ok());
    let listed = stored.as_ref().map_or(&[][..], |it| &it.page.entries);
    let resources = request.ctx.resources();
    let mut names = Vec::new();
    for line in values.lines(ENTRIES) {
        let entry = EntryParts::of(&line);
        if entry.public.is_none()
            && let Some((id, name)) = resources.find_watched(entry.name)
            && !listed
                .iter()
                .any(|it| it.watched == id && it.name == name.as_str())
        {
            names.push(name.to_string());
        }
    }
    names.sort();
    names.dedup();
    let sentence = format!(
        "Visitors will see these monitor and heartbeat names: {}. To hide a name, enter a public name.",
        names.join(", ")
    );
    Confirmation::pending(&sentence, "Publish these names", values.one(CONFIRMED))
        .filter(|_| !names.is_empty())
}
