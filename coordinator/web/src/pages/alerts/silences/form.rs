//! The forms that create and edit a silence or a maintenance window.

use std::hash::{DefaultHasher, Hash, Hasher};

use axum::extract::{Path, State};
use axum::response::Response;
use jiff::ToSpan as _;
use vigilmon_api::api;
use vigilmon_api::api::silence::{create, find, update, validate_create, validate_update};
use vigilmon_api::api::{Editor, Viewer};
use vigilmon_common::duration;
use vigilmon_common::phrase::ENDS_BEFORE_START;
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_common::silence::Silence;
use vigilmon_common::time_input::TimeInput;
use vigilmon_proto::convert::silence::definition_to_wire;
use vigilmon_proto::keys::{MAINTENANCE, SILENCE};
use vigilmon_proto::v1;

use super::{DEFAULT_DURATION, LIST, TITLE};
use crate::pages::components::params::Params;
use crate::pages::forms::fields::{Form, FormOptions, FormValues, Group, Layout, field_layout};
use crate::pages::forms::filter_form::{date_at, time_zone, watched_name};
use crate::pages::forms::form_page::{
    FILL, FormMode, FormPage, FormRequest, Link, Stored, field_problems, submit,
};
use crate::pages::forms::saved;
use crate::pages::{Frame, PageResult, Pages, RenderMode, see_other};

#[rustfmt::skip] // One or two lines per field.
static LAYOUT: Layout = Layout {
    groups: &[
        Group {
            title: "",
            fields: &[
                field_layout("name", "Name").example("db-upgrade").hint(""),
                field_layout("scope", "Applies to")
                    .cases(&[("selected", "Selected monitors and heartbeats"), ("all", "Everything, including incoming alerts")])
                    .hint("Notifications are held. Checks continue to run, and incidents still open."),
                field_layout("monitor", "Monitors and heartbeats").only_for("selected").watched().without_default().example("my-site")
                    .hint("One name per line. Leave empty to select by label."),
                field_layout("labels", "Labels").label_selector().only_for("selected").without_default().example("team=web")
                    .hint("Match only monitors, heartbeats and incoming alerts with all of these labels. One key=value pair per line."),
                field_layout("at", "Start time").short().default_text("now").hint("Such as 22:00 or 2027-04-15 22:00."),
                field_layout("tz", "Time zone").short().time_zones()
                    .hint("If daylight saving time skips or repeats a time, both interpretations are covered."),
                field_layout("for", "Duration").suggest(&["30m", "1h", "2h", "4h", "8h", "1d", "7d"])
                    .hint("Such as 30m or 2h, at most 30d."),
                field_layout("until", "End time").short().hint("Instead of a duration. Same format as the start time."),
                field_layout("every", "Repeat").choices(&[("", "Never"), ("daily", "Daily"), ("weekly", "Weekly")])
                    .hint("Weekly repeats on the weekday of the start."),
                field_layout("reason", "Reason").hint("Optional. Shown in the dashboard and with the notifications that are held."),
                field_layout("announce", "Announcement").multiline()
                    .hint("Optional. The status pages of the affected monitors show it from 7 days before the start, and then email it to their subscribers. The name and the reason stay private."),
            ],
        },
        Group {
            title: "Advanced",
            fields: &[
                field_layout("cron", "Cron expression").short()
                    .hint("Instead of a start time and Repeat, such as 30 2 * * sun."),
                field_layout("severity", "Severities").hint("Select none to hold notifications of all severities."),
                field_layout("channel", "Channels").ordinary_channels().hint("Select none to hold notifications to all channels."),
            ],
        },
    ],
};

/// The API's errors refer to CLI flags. Longer phrases precede the flags that they contain.
const FORM_WORDING: [(&str, &str); 9] = [
    (
        "run `vigilmon incident exclude`",
        "open the incident and select “Exclude from uptime”",
    ),
    (
        "specify --for 2h or --until 07:00",
        "enter a duration or an end time",
    ),
    ("add --at, such as --at 22:00", "enter one, such as 22:00"),
    ("add it first, or remove the matcher", "check the spelling"),
    ("'2027-03-28 02:30'", "2027-04-15 22:00"),
    ("--at", "a start time"),
    ("--every", "Repeat"),
    ("--for", "a duration"),
    ("--cron", "a cron expression"),
];

/// The fields of the request that the edit form sets.
const EDITED_FIELDS: [&str; 9] = [
    "reason",
    "match",
    "at",
    "every",
    "cron",
    "duration",
    "until",
    "time_zone",
    "announce",
];

/// The type of object that the form creates or edits.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Silence,
    Maintenance,
}

impl Kind {
    fn link(self, current: Self) -> Link {
        let link = match self {
            Self::Silence => Link::to("/new/silence", "Silence"),
            Self::Maintenance => Link::to("/new/maintenance", "Maintenance window"),
        };
        Link {
            is_current: self == current,
            ..link
        }
    }
}

pub(crate) async fn new_silence(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    params: Params,
) -> Response {
    SilenceForm::new(&pages, &ctx, render_mode, Kind::Silence).begin(&params)
}

pub(crate) async fn new_maintenance(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    params: Params,
) -> Response {
    SilenceForm::new(&pages, &ctx, render_mode, Kind::Maintenance).begin(&params)
}

pub(crate) async fn add_silence(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    values: FormValues,
) -> PageResult {
    let form = SilenceForm::new(&pages, &ctx, render_mode, Kind::Silence);
    form.save(values).await
}

pub(crate) async fn add_maintenance(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    values: FormValues,
) -> PageResult {
    let form = SilenceForm::new(&pages, &ctx, render_mode, Kind::Maintenance);
    form.save(values).await
}

pub(crate) async fn edit(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
) -> PageResult {
    let silence = find(&ctx, &reference)?;
    let form = SilenceForm::editing(&pages, &ctx, render_mode, &silence);
    let mut values = form.form_request.filled(&stored(&ctx, &silence));
    if silence.monitors.is_empty() && silence.labels.is_empty() {
        values.set("scope", "all");
    }
    Ok(form.render(&values, &Problems::none()))
}

pub(crate) async fn save(
    State(pages): State<Pages>,
    ctx: Editor,
    render_mode: RenderMode,
    Path(reference): Path<String>,
    values: FormValues,
) -> PageResult {
    let silence = find(&ctx, &reference)?;
    let form = SilenceForm::editing(&pages, &ctx, render_mode, &silence);
    form.update(&silence, values).await
}

fn stored(ctx: &Viewer, silence: &Silence) -> Stored<v1::SilenceDefinition> {
    let mut message = definition_to_wire(silence, &|id| ctx.channel_name(id));
    message.at = without_seconds(&message.at).to_owned();
    if let Some(at) = weekly_start(silence) {
        message.at = at;
        "weekly".clone_into(&mut message.every);
        message.cron.clear();
    }
    // Silences have no version, so a hash detects concurrent edits.
    let mut hasher = DefaultHasher::new();
    format!("{silence:?}").hash(&mut hasher);
    Stored {
        id: silence.id.to_string(),
        name: silence.name(),
        message,
        version: hasher.finish(),
        page: format!("{LIST}#s-{}", silence.id),
        form: format!("{LIST}/{}/edit", silence.id),
    }
}

/// A start time for a weekly schedule that has no start date and is stored only as a cron expression.
/// The date is in the week of its creation, so it does not change while the form is open.
fn weekly_start(silence: &Silence) -> Option<String> {
    let draft = silence.schedule_draft();
    let mut fields = draft.cron.split(' ').map(|field| field.parse().ok());
    let (minute, hour) = (fields.next()??, fields.next()??);
    let time = jiff::civil::Time::new(hour, minute, 0, 0).ok()?;
    let created = date_at(silence.created_at, &time_zone(&draft.time_zone));
    let week = created.to_datetime(time).series(1.day()).take(7);
    week.map(|start| (start, start.strftime("%-M %-H * * %a").to_string()))
        .find(|(_, cron)| cron.eq_ignore_ascii_case(&draft.cron))
        .map(|(start, _)| start.strftime("%Y-%m-%d %H:%M").to_string())
}

/// A silence that started immediately has milliseconds in its start time.
fn without_seconds(at: &str) -> &str {
    at.get(.."2027-04-15 22:00".len()).unwrap_or(at)
}

struct SilenceForm<'a> {
    form_request: FormRequest<'a, v1::SilenceDefinition>,
    kind: Kind,
}

impl<'a> SilenceForm<'a> {
    fn new(pages: &'a Pages, ctx: &'a Editor, render_mode: RenderMode, kind: Kind) -> Self {
        let (heading, table) = match kind {
            Kind::Silence => ("New silence", &SILENCE),
            Kind::Maintenance => ("New maintenance window", &MAINTENANCE),
        };
        let form_request = FormRequest {
            pages,
            ctx,
            render_mode,
            nav_item: "alerts",
            list: Link::to(LIST, TITLE),
            can_test: false,
            load: |ctx, reference| Ok(stored(ctx, &find(ctx, reference)?)),
            form: Form {
                table,
                kind: "",
                layout: &LAYOUT,
            },
            mode: FormMode::New {
                heading,
                form: kind.link(kind).path,
                kinds: vec![Kind::Silence.link(kind), Kind::Maintenance.link(kind)],
                original: None,
            },
        };
        Self { form_request, kind }
    }

    fn editing(
        pages: &'a Pages,
        ctx: &'a Editor,
        render_mode: RenderMode,
        silence: &Silence,
    ) -> Self {
        let kind = match silence.maintenance {
            Some(_) => Kind::Maintenance,
            None => Kind::Silence,
        };
        let mut form = Self::new(pages, ctx, render_mode, kind);
        form.form_request.mode = FormMode::Edited(stored(ctx, silence));
        form
    }

    /// The form with the monitors and labels that the URL specifies.
    fn begin(&self, params: &Params) -> Response {
        let name = |reference: &str| watched_name(self.form_request.ctx, reference);
        let mut values = FormValues::default();
        values.set("for", DEFAULT_DURATION);
        values.set_lines("monitor", params.all("monitor").map(name).collect());
        values.set_lines("labels", params.all("label").map(str::to_owned).collect());
        self.render(&values, &Problems::none())
    }

    fn render(&self, values: &FormValues, problems: &Problems) -> Response {
        self.respond(self.form_request.page(values, problems), problems)
    }

    fn respond(&self, mut page: FormPage, problems: &Problems) -> Response {
        if self.kind == Kind::Silence {
            // Only configuration files can name a silence.
            page.fields.remove("name");
            page.fields.remove("announce");
        }
        if self.form_request.edited_id().is_some() {
            page.fields.remove("name");
        } else if problems.is_empty() {
            // In a rejected form, an empty time zone was submitted and means UTC.
            page.fields.default_to_local_zone("tz");
            page.fields.focus_first();
        }
        page.respond(&self.form_request.render_mode)
    }

    async fn save(self, mut values: FormValues) -> PageResult {
        let mut problems = Problems::none();
        if values.take("do").as_deref() == Some(FILL) {
            return Ok(self.render(&values, &problems));
        }
        let request = self.request(&values, &mut problems);
        let ctx = self.form_request.ctx;
        let saved = submit(ctx, problems, request, validate_create, create).await;
        self.saved_response(&values, saved)
    }

    async fn update(self, silence: &Silence, mut values: FormValues) -> PageResult {
        let (ctx, mut problems) = (self.form_request.ctx, Problems::none());
        let current = stored(ctx, silence);
        values.set("name", current.name.clone());
        let entered = self.request(&values, &mut problems);
        if problems.is_empty() && self.form_request.is_stale(&values) {
            return Ok(self.conflict_response(&current, values));
        }
        let exact = silence.schedule_draft().at;
        let mut paths: Vec<String> = EDITED_FIELDS.map(str::to_owned).into();
        // A recurrence is stored as a cron expression. A new start time or Repeat modifies it.
        let has_start = !entered.at.is_empty() || !entered.every.is_empty();
        if has_start && !entered.cron.is_empty() && entered.cron == current.message.cron {
            paths.retain(|path| match path.as_str() {
                "at" => !entered.at.is_empty(),
                "every" => !entered.every.is_empty(),
                path => path != "cron",
            });
        }
        // Only a new date replaces the expression of a weekly schedule that has no start date.
        if let Some(shown) = weekly_start(silence)
            && entered.every == "weekly"
            && entered.cron.is_empty()
        {
            if entered.at == shown {
                paths.retain(|path| !matches!(path.as_str(), "at" | "every" | "cron"));
            } else if matches!(
                TimeInput::parse(entered.at.trim()),
                Ok(TimeInput::TimeOfDay(_))
            ) {
                paths.retain(|path| !matches!(path.as_str(), "every" | "cron"));
            }
        }
        let request = request!(UpdateSilenceRequest {
            r#ref: current.id,
            reason: entered.reason,
            r#match: entered.r#match,
            at: match entered.at == without_seconds(&exact) {
                true => exact,
                false => entered.at,
            },
            every: entered.every,
            cron: entered.cron,
            duration: entered.duration,
            until: entered.until,
            time_zone: entered.time_zone,
            announce: entered.announce,
            update_mask: Some(prost_types::FieldMask { paths })
        });
        let saved = submit(ctx, problems, request, validate_update, update).await;
        self.saved_response(&values, saved)
    }

    /// The form with the changes that saving it again would make to the `current` version.
    fn conflict_response(
        &self,
        current: &Stored<v1::SilenceDefinition>,
        mut values: FormValues,
    ) -> Response {
        let (request, mut problems) = (&self.form_request, Problems::none());
        let submitted = self.definition(values.clone(), &mut problems);
        let overwritten = request.form.changes(
            ("", &current.message),
            ("", &submitted),
            &FormOptions::default(),
        );
        if overwritten.is_empty() {
            return see_other(&current.page);
        }
        values.set("version", current.version.to_string());
        let mut page = request.page(&values, &problems);
        page.overwritten = overwritten;
        self.respond(page, &problems)
    }

    fn saved_response(&self, values: &FormValues, saved: api::Result<v1::Silence>) -> PageResult {
        match saved {
            Ok(silence) => {
                let (request, path) = (&self.form_request, format!("{LIST}#s-{}", silence.id));
                let frame = Frame::new(request.pages, request.ctx, "alerts", TITLE);
                let (mode, warnings) = (&request.render_mode, silence.warnings);
                Ok(saved::respond(frame, mode, "Saved", &path, warnings))
            }
            Err(error) => {
                Ok(self.render(values, &in_form_wording(values, &field_problems(error)?)))
            }
        }
    }

    fn definition(&self, mut values: FormValues, problems: &mut Problems) -> v1::SilenceDefinition {
        if values.one("scope") == "all" {
            values.set_lines("monitor", Vec::new());
            values.set_lines("labels", Vec::new());
        }
        self.form_request.read(&values, problems)
    }

    fn request(&self, values: &FormValues, problems: &mut Problems) -> v1::CreateSilenceRequest {
        let applies_to_all = values.one("scope") == "all";
        let silence = self.definition(values.clone(), problems);
        let names = silence.monitors.iter().flat_map(|line| line.split(','));
        let names = names.map(str::trim).filter(|name| !name.is_empty());
        let matchers = v1::SilenceMatch {
            monitors: names.map(str::to_owned).collect(),
            labels: silence.labels,
            severities: silence.severities,
            channels: silence.channels,
        };
        // An empty form must not silence everything by accident.
        if !applies_to_all
            && matchers == v1::SilenceMatch::default()
            && values.lines("labels").is_empty()
        {
            let remedy =
                "enter a name or a label, or select “Everything, including incoming alerts”";
            problems.add("monitor", "nothing is selected", remedy);
        }
        let name = (self.kind == Kind::Maintenance).then(|| values.one("name").trim().to_owned());
        if name.as_deref() == Some("") {
            problems.add("name", "must not be empty", "enter a name");
        }
        request!(CreateSilenceRequest {
            maintenance: name,
            reason: silence.reason,
            announce: silence.announce.unwrap_or_default(),
            r#match: Some(matchers),
            at: silence.at,
            every: silence.every,
            cron: silence.cron,
            duration: silence.duration,
            until: silence.until,
            time_zone: silence.time_zone
        })
    }
}

/// The field and the error for a silence that would never be active. The API reports every cause at
/// the duration or the end time.
fn never_active(values: &FormValues, problem: &Problem) -> (&'static str, &'static str) {
    let is_zero = duration::parse(values.one("for").trim()).is_ok_and(|length| length.is_zero());
    if is_zero {
        ("for", "the duration must be greater than zero")
    } else if !values.one("cron").trim().is_empty() {
        ("cron", "this expression matches no future time")
    } else if problem.field == "until" {
        (
            "until",
            "the end time must be in the future and after the start time",
        )
    } else {
        ("at", "with this start time, the silence ends in the past")
    }
}

fn in_form_wording(values: &FormValues, problems: &Problems) -> Problems {
    let reword = |text: &str| {
        let phrases = FORM_WORDING.iter();
        phrases.fold(text.to_owned(), |text, (cli, form)| text.replace(cli, form))
    };
    let mut reworded = Problems::none();
    for problem in problems.as_slice() {
        if problem.message.ends_with(ENDS_BEFORE_START) {
            let (field, message) = never_active(values, problem);
            reworded.add(field, message, "");
            continue;
        }
        reworded.add(
            &problem.field,
            reword(&problem.message),
            reword(&problem.remedy),
        );
    }
    reworded
}
