//! The form of a status page, for a new one or one that is edited.

use axum::Form as Posted;
use axum::extract::{Path, State};
use axum::response::Response;
use vigilmon_common::id::StatusPageId;
use vigilmon_common::problem::Problems;
use vigilmon_common::status_page::{Known, StatusPage, StatusPageDraft};
use vigilmon_proto::convert::status_page::{draft_from_wire, status_page_to_wire};
use vigilmon_proto::keys::STATUS_PAGE;
use vigilmon_proto::v1;

use super::{LIST, path};
use crate::engine::{CommandError, Directory, Handle};
use crate::http::Site;
use crate::http::pages::fields::{Form, Given, Group, Layout, Sent, look, watched_names};
use crate::http::pages::form_page::{About, Asking, Link, Stored, add_new, by, version};
use crate::http::pages::guard::Editor;
use crate::http::pages::{Pages, Wanted, no, see_other};
use crate::web_sessions::SignedIn;

/// A new page shows all monitors and heartbeats, unless there are more than this.
const PROPOSED_MAX: usize = 20;
/// What it shows.
const ENTRIES: &str = "monitors";

static LAYOUT: Layout = Layout {
    groups: &[
        Group {
            title: "",
            looks: &[
                look("title", "Title").like("Acme").short().hint("Shown at the top of the page."),
                look("name", "URL slug")
                    .like("acme")
                    .made_of("title")
                    .short()
                    .hint("Lowercase letters (a-z), digits and hyphens."),
                look(ENTRIES, "Entries")
                    .like("my-site=Website")
                    .watched()
                    .hint(
                        "One monitor or heartbeat per line. Use my-api=Public API to set a display name, or \
                         Core/my-api to put it in a group.",
                    ),
            ],
        },
        Group {
            title: "Appearance and language",
            looks: &[
                look("logo", "Logo").hint("SVG or PNG, up to 100 kB."),
                look("accent", "Accent color")
                    .like("#1f5f8b")
                    .colour()
                    .hint("Background color of the header. The title is white."),
                look("language", "Language")
                    .called(&[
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
            title: "Advanced",
            looks: &[look("host", "Custom domain")
                .like("status.example.com")
                .hint("This hostname serves only the status page, not the dashboard.")],
        },
    ],
};

/// The form of a new one, which shows everything.
pub(crate) async fn new(
    State(pages): State<Pages>,
    Editor(user): Editor,
    wanted: Wanted,
) -> Response {
    let proposal = proposal(&pages.site.engine.directory().read());
    asking(&pages, &user, wanted, None).begin_with(&proposal)
}

fn proposal(directory: &Directory) -> Given {
    let mut given = Given::default();
    let names: Vec<String> = watched_names(directory).take(PROPOSED_MAX + 1).collect();
    if names.len() <= PROPOSED_MAX {
        given.set_lines(ENTRIES, names);
    }
    given
}

/// Saves a new one.
pub(crate) async fn add(
    State(pages): State<Pages>,
    Editor(user): Editor,
    wanted: Wanted,
    Posted(sent): Sent,
) -> Response {
    let asking = asking(&pages, &user, wanted, None);
    take(asking, None, Given::sent(sent)).await
}

/// The form, filled with what a page is.
pub(crate) async fn edit(
    State(pages): State<Pages>,
    Editor(user): Editor,
    wanted: Wanted,
    Path(reference): Path<String>,
) -> Response {
    match pages.site.engine.status_page(&reference) {
        Ok(one) => asking(&pages, &user, wanted, Some(&one.page)).begin(),
        Err(error) => no(&error),
    }
}

/// Saves what was edited, unless somebody else saved it meanwhile.
pub(crate) async fn save(
    State(pages): State<Pages>,
    Editor(user): Editor,
    wanted: Wanted,
    Path(reference): Path<String>,
    Posted(sent): Sent,
) -> Response {
    match pages.site.engine.status_page(&reference) {
        Ok(one) => {
            let asking = asking(&pages, &user, wanted, Some(&one.page));
            take(asking, Some(one.page.id), Given::sent(sent)).await
        }
        Err(error) => no(&error),
    }
}

/// The form of a new page, or of a stored one.
fn asking<'a>(
    pages: &'a Pages,
    user: &'a SignedIn,
    wanted: Wanted,
    edited: Option<&StatusPage>,
) -> Asking<'a, v1::StatusPage> {
    Asking {
        pages,
        user,
        wanted,
        here: "status-pages",
        list: Link::to(LIST, "Status pages"),
        can_try: false,
        form: Form {
            table: &STATUS_PAGE,
            kind: "",
            layout: &LAYOUT,
        },
        about: match edited {
            Some(page) => About::Edited(stored(&pages.site.engine, page)),
            None => About::New {
                heading: "New status page",
                form: "/new/status-page".to_owned(),
                kinds: Vec::new(),
                like: None,
            },
        },
    }
}

fn stored(engine: &Handle, page: &StatusPage) -> Stored<v1::StatusPage> {
    let directory = engine.directory().read();
    Stored {
        name: page.slug.to_string(),
        message: status_page_to_wire(page, "", &|id| directory.watched_name(id)),
        version: page.version,
        page: path(page),
        form: format!("{}/edit", path(page)),
    }
}

async fn take(
    asking: Asking<'_, v1::StatusPage>,
    edited: Option<StatusPageId>,
    given: Given,
) -> Response {
    if let Some(response) = asking.skip_untouched(&given) {
        return response;
    }
    let engine = &asking.pages.site.engine;
    let now = |id: StatusPageId| {
        let now = engine.status_page(&id.to_string());
        now.map(|one| stored(engine, &one.page))
    };
    let mut problems = Problems::none();
    let page = asking.read(&given, &mut problems);
    if let Some(id) = edited
        && problems.is_empty()
        && asking.is_late(&given)
    {
        return asking.too_late(given, &page, now(id));
    }
    let named = v1::StatusPage {
        name: given.one("name").trim().to_owned(),
        ..page.clone()
    };
    let draft = draft_from_wire(named, &mut problems);
    if let Err(found) = check(&draft, &asking.pages.site) {
        add_new(&mut problems, found);
    }
    if !problems.is_empty() {
        return asking.answer(&given, &problems);
    }
    let over = edited.map(|id| (id, Some(version(&given))));
    let saved = engine.save_status_page(by(asking.user), draft, over);
    match (saved.await, edited) {
        (Ok(saved), _) => see_other(&path(&saved)),
        (Err(CommandError::Conflict { .. }), Some(id)) => asking.too_late(given, &page, now(id)),
        (Err(error), _) => asking.refused(&given, error),
    }
}

fn check(draft: &StatusPageDraft, site: &Site) -> Result<StatusPage, Problems> {
    let directory = site.engine.directory().read();
    draft.check(&Known {
        watched: &|reference| directory.find_watched(reference),
        public_url: site.public_url.as_str(),
    })
}
