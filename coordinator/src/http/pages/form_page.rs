//! The page around the fields of a form, for monitors, channels, routes and status pages alike: where one is,
//! what is wrong, and what saving would change where somebody else was faster.
//!
//! [`Asking`] is all that these forms have in common. What is drafted, and how it is saved, is theirs.

use askama::Template;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use vigilmon_common::problem::Problems;

use super::fields::{Fields, Form, Given, Lists, Over};
use super::{Frame, Pages, Wanted, no, refused, see_other};
use crate::engine::{Actor, CommandError};
use crate::web_sessions::SignedIn;

/// Longest form that is read. That of a status page is the longest: its logo has up to 134 kB in base64, its 200
/// entries up to 240 kB, and browsers write three bytes for each that is no letter or digit of ASCII.
pub(super) const FORM_MAX: usize = 1280 * 1024;

/// What a form says in place of a button that only brings along what was typed into that of another kind.
pub(super) const FILL: &str = "fill";

/// A page of ours, by what links call it.
#[derive(Clone)]
pub(super) struct Link {
    pub(super) path: String,
    pub(super) name: String,
    /// Whether it is this one.
    pub(super) here: bool,
}

impl Link {
    pub(super) fn to(path: impl Into<String>, name: impl Into<String>) -> Self {
        Self {
            path: path.into(),
            name: name.into(),
            here: false,
        }
    }
}

/// A form, and what is around it.
#[derive(Template)]
#[template(path = "pages/form.html", blocks = ["main"])]
pub(super) struct FormPage {
    pub(super) frame: Frame,
    /// The pages above it.
    pub(super) above: Vec<Link>,
    /// The forms of other kinds.
    pub(super) kinds: Vec<Link>,
    /// Where it is sent.
    pub(super) action: String,
    /// What is sent with it.
    pub(super) hidden: Vec<(&'static str, String)>,
    pub(super) fields: Fields,
    /// Whether it comes back since something is wrong.
    pub(super) refused: bool,
    /// Where somebody was faster.
    pub(super) over: Vec<Over>,
    /// Whether it can be tried before it is saved.
    pub(super) can_try: bool,
    /// Where the answers of the regions come, of one that is tried.
    pub(super) rows: Option<&'static str>,
}

impl FormPage {
    pub(super) fn answer(&self, wanted: &Wanted) -> Response {
        let answer = wanted.answer(&self.frame, self, &self.as_main());
        let status = match (self.refused, self.over.is_empty()) {
            (true, _) => StatusCode::UNPROCESSABLE_ENTITY,
            (false, false) => StatusCode::CONFLICT,
            // Or that nothing differs from what is shown.
            (false, true) => return answer,
        };
        (status, answer).into_response()
    }

    /// The page above, to which one goes back.
    fn back(&self) -> &str {
        self.above.last().map_or("/", |link| &link.path)
    }
}

/// A stored object, as its form is filled with it.
pub(super) struct Stored<M> {
    pub(super) name: String,
    pub(super) message: M,
    pub(super) version: u64,
    /// Where it is shown.
    pub(super) page: String,
    /// Where its form is.
    pub(super) form: String,
}

/// What a form is about.
pub(super) enum About<M> {
    New {
        heading: &'static str,
        /// Where the form is.
        form: String,
        /// The forms of other kinds.
        kinds: Vec<Link>,
        /// What it is made like, with its id.
        like: Option<(String, M)>,
    },
    Edited(Stored<M>),
}

/// A form, and who asks for it.
pub(super) struct Asking<'a, M: 'static> {
    pub(super) pages: &'a Pages,
    pub(super) user: &'a SignedIn,
    pub(super) wanted: Wanted,
    /// The place in the navigation.
    pub(super) here: &'static str,
    /// Where all such objects are listed.
    pub(super) list: Link,
    pub(super) can_try: bool,
    pub(super) form: Form<M>,
    pub(super) about: About<M>,
}

impl<M: Default + 'static> Asking<'_, M> {
    fn lists(&self) -> Lists {
        let directory = self.pages.site.engine.directory().read();
        Lists::of(&directory, self.form.layout)
    }

    pub(super) fn filled(&self, stored: &Stored<M>) -> Given {
        let lists = self.lists();
        let mut given = self.form.filled(&stored.name, &stored.message, &lists);
        given.set("version", stored.version.to_string());
        given
    }

    /// The form before anything is typed.
    pub(super) fn begin(&self) -> Response {
        match &self.about {
            About::New { .. } => self.begin_with(&Given::default()),
            About::Edited(stored) => self.answer(&self.filled(stored), &Problems::none()),
        }
    }

    /// The form of a new object, filled with a proposal.
    pub(super) fn begin_with(&self, proposal: &Given) -> Response {
        let mut page = self.page(proposal, &Problems::none());
        page.fields.begin();
        page.answer(&self.wanted)
    }

    pub(super) fn answer(&self, given: &Given, problems: &Problems) -> Response {
        self.page(given, problems).answer(&self.wanted)
    }

    pub(super) fn page(&self, given: &Given, problems: &Problems) -> FormPage {
        let mut above = vec![self.list.clone()];
        let mut hidden = Vec::new();
        let (heading, action, kinds) = match &self.about {
            About::New {
                heading,
                form,
                kinds,
                like,
            } => {
                hidden.extend(like.iter().map(|(id, _)| ("like", id.clone())));
                ((*heading).to_owned(), form, kinds.clone())
            }
            About::Edited(stored) => {
                hidden.push(("version", given.one("version").to_owned()));
                above.push(Link::to(&stored.page, &stored.name));
                (format!("Edit {}", stored.name), &stored.form, Vec::new())
            }
        };
        FormPage {
            frame: Frame::new(self.pages, self.user, self.here, &heading),
            above,
            kinds,
            action: action.clone(),
            hidden,
            fields: self.form.fields(given, &self.lists(), problems),
            refused: !problems.is_empty(),
            over: Vec::new(),
            can_try: self.can_try,
            rows: None,
        }
    }

    /// The message that was typed. What cannot be read is noted at its field.
    pub(super) fn read(&self, given: &Given, problems: &mut Problems) -> M {
        let stored = match &self.about {
            About::New { like, .. } => like.as_ref().map(|(_, message)| message),
            About::Edited(stored) => Some(&stored.message),
        };
        self.form.read(given, stored, problems)
    }

    /// Redirects to the object without saving it, if the form was submitted unchanged.
    pub(super) fn skip_untouched(&self, given: &Given) -> Option<Response> {
        let About::Edited(stored) = &self.about else {
            return None;
        };
        let is_untouched = self.form.is_untouched(given, &self.filled(stored));
        (is_untouched && given.one("name") == stored.name).then(|| see_other(&stored.page))
    }

    /// Whether somebody else saved it after the form was filled.
    pub(super) fn is_late(&self, given: &Given) -> bool {
        matches!(&self.about, About::Edited(stored) if stored.version != version(given))
    }

    /// The form with what is wrong, where that is about what was typed.
    pub(super) fn refused(&self, given: &Given, error: CommandError) -> Response {
        match of_fields(error) {
            Ok(problems) => self.answer(given, &problems),
            Err(error) => no(&error),
        }
    }

    /// The form with what saving it all the same would change of what is stored now.
    pub(super) fn too_late(
        self,
        mut given: Given,
        wanted: &M,
        now: Result<Stored<M>, CommandError>,
    ) -> Response {
        let now = match now {
            Ok(now) => now,
            Err(error) => return no(&error),
        };
        let (from, to) = (now.name.as_str(), given.one("name").trim());
        let over = self
            .form
            .changes((from, &now.message), (to, wanted), &self.lists());
        if over.is_empty() {
            // Whoever was faster saved the same.
            return see_other(&now.page);
        }
        given.set("version", now.version.to_string());
        let about = About::Edited(now);
        let asking = Self { about, ..self };
        let page = asking.page(&given, &Problems::none());
        FormPage { over, ..page }.answer(&asking.wanted)
    }
}

/// The version of the object that the form was filled with.
pub(super) fn version(given: &Given) -> u64 {
    given.one("version").parse().unwrap_or_default()
}

/// There is no form for what the path names.
pub(super) fn unknown_kind(of: &str) -> Response {
    let text = format!("Unknown {of} type.");
    refused(StatusCode::NOT_FOUND, "Not found", &text, "")
}

/// What a refusal says about a form, so that it comes back with all that was typed; unless it is about something
/// else, such as an object that is gone.
pub(super) fn of_fields(error: CommandError) -> Result<Problems, CommandError> {
    match error {
        CommandError::Invalid(problems) => Ok(problems),
        CommandError::Exists { object, name } => {
            let mut problems = Problems::none();
            let message = format!("{} `{name}` already exists", object.as_str());
            problems.add("name", message, "choose another name");
            Ok(problems)
        }
        CommandError::Refused { message, hint } => {
            let mut problems = Problems::none();
            problems.add("", message, hint);
            Ok(problems)
        }
        CommandError::Unavailable(_) => {
            let mut problems = Problems::none();
            problems.add("", error.to_string(), "try again in a moment");
            Ok(problems)
        }
        CommandError::NotFound { .. } | CommandError::Conflict { .. } => Err(error),
    }
}

/// Adds what is wrong with fields of which nothing was said yet: what could not be read was left out, and that may
/// be wrong for another reason.
pub(super) fn add_new(problems: &mut Problems, found: Problems) {
    let known: Vec<String> = problems
        .as_slice()
        .iter()
        .map(|one| one.field.clone())
        .collect();
    for one in found.as_slice() {
        if !known.contains(&one.field) {
            problems.extend(one.clone().into());
        }
    }
}

pub(super) fn by(user: &SignedIn) -> Actor {
    Actor { name: user.name() }
}
