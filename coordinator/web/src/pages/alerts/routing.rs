//! The routing page: lists the routes, and explains which channels a monitor, heartbeat or incoming
//! alert would notify.

use askama::Template;
use axum::Form;
use axum::extract::{Path, Query, State};
use axum::response::Response;
use serde::Deserialize;
use vigilmon_api::api;
use vigilmon_api::api::{Editor, Resources, Viewer};
use vigilmon_common::duration;
use vigilmon_common::id::ChannelId;
use vigilmon_common::notify::channel::Route;
use vigilmon_common::notify::explain::{Explanation, SelectedBy, SelectedChannel, explain_alert};
use vigilmon_common::notify::routing::Routing;
use vigilmon_common::notify::unrouted::{Watched, by_severity};
use vigilmon_common::problem::Problems;
use vigilmon_proto::v1;

use super::silences::Silences;
use crate::pages::components::code_spans::{CodeSpans, as_sentence};
use crate::pages::components::format::event_label;
use crate::pages::components::params::link;
use crate::pages::forms::fields::watched_names;
use crate::pages::forms::filter_form::{FilterErrors, parse_labels};
use crate::pages::forms::saved;
use crate::pages::monitors::monitor::actions::ConfirmationForm;
use crate::pages::{Frame, PageResult, Pages, RenderMode, unconfirmed};

pub(crate) mod form;

const LIST: &str = "/alerts/routing";
/// The maximum number of monitor and heartbeat names for autocompletion.
const SUGGESTIONS_MAX: usize = 200;
/// The maximum number of unrouted monitors and heartbeats to list.
const UNROUTED_MAX: usize = 10;

/// Selects what is explained: a monitor or heartbeat by name, or an alert by its labels.
#[derive(Deserialize)]
pub(crate) struct ExplainQuery {
    #[serde(default)]
    of: String,
}

struct Row {
    id: String,
    name: String,
    conditions: Vec<String>,
    /// `None` in a route to nobody.
    to: Option<String>,
    steps: Vec<String>,
}

/// The notified channels and non-matching routes for one incident scope or warning.
struct ExplanationSection {
    what: String,
    note: Option<String>,
    recipients: Vec<RecipientRow>,
    passed: Vec<(String, String)>,
}

struct RecipientRow {
    channel: String,
    when: String,
    reason: String,
    disabled: Option<String>,
}

#[derive(Template)]
#[template(path = "pages/alerts/routing.html", blocks = ["main"])]
struct RoutingPage {
    gaps: Vec<CodeSpans>,
    frame: Frame,
    silences: Silences,
    rows: Vec<Row>,
    has_channels: bool,
    /// The names of unrouted monitors and heartbeats, and the number omitted.
    unrouted: (Vec<String>, usize),
    of: String,
    offered: Vec<String>,
    /// An error if the monitor does not exist, or the labels are malformed.
    explained: Option<Result<Vec<ExplanationSection>, String>>,
    down_ancestors: Vec<v1::AncestorIncident>,
}

pub(crate) async fn page(
    State(pages): State<Pages>,
    ctx: Viewer,
    render_mode: RenderMode,
    Query(query): Query<ExplainQuery>,
) -> Response {
    let frame = Frame::new(&pages, &ctx, "alerts", "Routing");
    let routing = ctx.effective_routing();
    let mut request = v1::ExplainRequest::default();
    let (of, mut explained) = match query.of.trim() {
        "" => (String::new(), None),
        // No name contains these characters.
        of if of.contains(['=', '~']) => {
            let mut problems = Problems::none();
            let labels = parse_labels(of, &mut problems);
            request.labels.extend(labels.clone());
            let sections = problems.or(labels).map(|labels| {
                let (_, explanation) = explain_alert(&labels, &routing, ctx.now());
                vec![explanation_section(&explanation, &routing)]
            });
            let sections = sections.map_err(|it| FilterErrors(it).messages().join(" "));
            (of.to_owned(), Some(sections))
        }
        of => match api::route::explanations(&ctx, of, &routing) {
            Ok((name, incidents, warnings)) => {
                request.monitor.clone_from(&name);
                let all = incidents.iter().chain(&warnings);
                (
                    name,
                    Some(Ok(all
                        .map(|one| explanation_section(one, &routing))
                        .collect())),
                )
            }
            Err(error) => {
                let error = error.to_string();
                let error = error.trim_end_matches('.');
                let hint = "For an incoming alert, enter its labels, such as team=db.";
                (of.to_owned(), Some(Err(format!("{error}. {hint}"))))
            }
        },
    };
    if let Some(Ok(sections)) = &mut explained
        && let Ok(response) = api::route::explain(&ctx, request).await
    {
        add_holds(sections, &response);
    }
    let mut routes: Vec<&Route> = routing.routes.values().collect();
    routes.sort_by(|a, b| a.name.cmp(&b.name));
    let silences = Silences::active(&ctx, None);
    let gaps = gaps(&ctx);
    let down_ancestors = api::dependency::current_outages(&ctx, &of);
    let directory = ctx.resources();
    let page = RoutingPage {
        gaps,
        silences,
        frame,
        rows: routes
            .into_iter()
            .map(|route| row(route, &routing, &directory))
            .collect(),
        has_channels: routing.has_alert_channels(),
        unrouted: unrouted_names(&directory, &routing),
        of,
        offered: watched_names(&directory).take(SUGGESTIONS_MAX).collect(),
        explained,
        down_ancestors,
    };
    drop(directory);
    render_mode.respond(&page.frame, &page, &page.as_main())
}

/// The path that explains the routing of an alert with these labels, each formatted as label text.
pub(crate) fn explainer_path(labels: &[String]) -> String {
    link(LIST, &[("of", labels.join(", ").as_str())]) + "#who"
}

/// The warnings about channels and events that the routes leave out.
pub(crate) fn gaps(ctx: &Viewer) -> Vec<CodeSpans> {
    let gaps = api::route::gaps(ctx);
    gaps.problems()
        .map(|(text, remedy)| {
            CodeSpans::message(&format!("{} {}", as_sentence(&text), as_sentence(remedy)))
        })
        .collect()
}

fn unrouted_names(directory: &Resources, routing: &Routing) -> (Vec<String>, usize) {
    let monitors = directory.monitors().map(|one| Watched::from(&**one));
    let heartbeats = directory.heartbeats().map(|one| Watched::from(&**one));
    let (urgent, info) = by_severity(monitors.chain(heartbeats), routing);
    let mut names = [urgent.names, info.names].concat();
    let more = names.len().saturating_sub(UNROUTED_MAX);
    names.truncate(UNROUTED_MAX);
    (names.iter().map(ToString::to_string).collect(), more)
}

fn row(route: &Route, routing: &Routing, directory: &Resources) -> Row {
    let matchers = [
        ("", list(&route.severity)),
        ("", list(&Vec::from_iter(route.labels.iter()))),
        ("", list(&route.monitors)),
        (
            "removed: ",
            directory.missing_monitors(&route.monitors).join(", "),
        ),
        ("only ", list(&route.events)),
        ("", list(&route.scopes)),
    ];
    let conditions = matchers.into_iter().filter(|(_, text)| !text.is_empty());
    let step = |step: &vigilmon_common::notify::channel::Step| {
        let to = channels(&step.to, routing);
        format!("after {}: {to}", duration::format(step.after))
    };
    Row {
        id: route.id.to_string(),
        name: route.name.to_string(),
        conditions: conditions
            .map(|(before, text)| format!("{before}{text}"))
            .collect(),
        to: (!route.is_to_nobody()).then(|| channels(&route.to, routing)),
        steps: route
            .then
            .iter()
            .map(step)
            .chain(
                route
                    .remind
                    .map(|after| format!("after {}: reminder", duration::format(after))),
            )
            .collect(),
    }
}

fn list<T: ToString>(of: &[T]) -> String {
    let words: Vec<String> = of.iter().map(ToString::to_string).collect();
    words.join(", ")
}

fn channel(id: ChannelId, routing: &Routing) -> String {
    let channel = routing.channels.get(&id);
    channel.map_or_else(|| id.to_string(), |channel| channel.name.to_string())
}

fn channels(ids: &[ChannelId], routing: &Routing) -> String {
    let name = |id: &ChannelId| {
        let name = channel(*id, routing);
        if !routing
            .channels
            .get(id)
            .is_some_and(|it| it.kind.is_rotation())
        {
            return name;
        }
        let on_call = routing.expand(&[*id]).into_iter();
        let on_call: Vec<String> = on_call.map(|id| channel(id, routing)).collect();
        format!("{name} (on call: {})", on_call.join("+"))
    };
    let names: Vec<String> = ids.iter().map(name).collect();
    names.join(", ")
}

/// Adds to each recipient why its notification would be held now.
fn add_holds(sections: &mut [ExplanationSection], response: &v1::ExplainResponse) {
    let explanations = response.explanations.iter().chain(&response.warnings);
    for (section, explanation) in sections.iter_mut().zip(explanations) {
        for (row, notified) in section.recipients.iter_mut().zip(&explanation.heard) {
            if row.channel == notified.channel && !notified.held.is_empty() {
                row.reason.extend(["; ", notified.held.as_str()]);
            }
        }
    }
}

fn explanation_section(one: &Explanation, routing: &Routing) -> ExplanationSection {
    let unmatched = one.passed.iter().map(|unmatched| {
        let mismatches = unmatched
            .mismatches
            .iter()
            .map(|mismatches| mismatches.text.clone());
        let route = routing.routes.get(&unmatched.route);
        let name = route.map_or_default(|route| route.name.to_string());
        (name, mismatches.collect::<Vec<_>>().join("; "))
    });
    ExplanationSection {
        what: match one.warning {
            None => format!("{} incidents, {}", one.scope, one.severity),
            Some(word) => format!("{}, {}", event_label(word), one.severity),
        },
        note: one.note.as_deref().map(as_sentence),
        recipients: one
            .selected
            .iter()
            .map(|recipient| recipient_row(recipient, routing))
            .collect(),
        passed: unmatched.collect(),
    }
}

fn recipient_row(recipient: &SelectedChannel, routing: &Routing) -> RecipientRow {
    let route = |id| {
        let route = routing.routes.get(id);
        route.map_or_default(|route| route.name.to_string())
    };
    let by = recipient.by.iter().map(|by| match by {
        SelectedBy::Route(id) => format!("route {}", route(id)),
        SelectedBy::Step(id, number) => format!("route {}, escalation step {number}", route(id)),
        SelectedBy::Notify => "listed under Notify channels".to_owned(),
        SelectedBy::Default => "no route has a channel, so default routing applies".to_owned(),
        SelectedBy::Rotation(id) => format!("on call for {}", channel(*id, routing)),
    });
    let mut reason = by.collect::<Vec<_>>().join(", ");
    if !recipient.events.is_empty() {
        reason.push_str(&format!("; event filter: {}", recipient.events.join(", ")));
    }
    let (when, unless) = match recipient.after {
        None => ("immediately".to_owned(), ""),
        Some(after) => (
            format!("after {}", duration::format(after)),
            "; unless acknowledged",
        ),
    };
    RecipientRow {
        channel: channel(recipient.channel, routing),
        when,
        reason: reason + unless,
        disabled: routing
            .channels
            .get(&recipient.channel)
            .and_then(|channel| channel.disabled.clone()),
    }
}

pub(crate) async fn remove(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
    Form(form): Form<ConfirmationForm>,
) -> PageResult {
    if !form.is_confirmed() {
        return Ok(unconfirmed("route"));
    }
    let request = request!(DeleteRouteRequest { r#ref: reference });
    let deleted = api::route::delete(&ctx, request).await?;
    let frame = Frame::new(&pages, &ctx, "alerts", "Routing");
    let warnings = saved::with_unrouted(deleted.warnings, deleted.unheard);
    Ok(saved::respond(
        frame,
        &render_mode,
        "Route deleted",
        LIST,
        warnings,
    ))
}
