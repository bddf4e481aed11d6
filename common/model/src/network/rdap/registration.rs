//! The parts of a domain object (RFC 9083, section 5.3) that a check evaluates.

use std::time::Duration;

use serde_json::Value;

use super::{LookupError, Resource, Response, elements, error_message, quote, strings};
use crate::assertion::Verdict;
use crate::outcome::{Outcome, Reason, ReasonCode};
use crate::time::Time;

/// How long an agent caches the registration of a domain that is not down.
pub const FRESH_FOR: Duration = Duration::from_hours(12);
/// Shorter, so that a renewal resolves the incident soon.
const FRESH_FOR_WHILE_DOWN: Duration = Duration::from_hours(1);

/// The statuses (RFC 8056) of a domain that is suspended or about to be deleted.
const DOWN_STATUSES: [&str; 6] = [
    "client hold",
    "server hold",
    "redemption period",
    "pending delete",
    "pending restore",
    "expired",
];
/// The status of a domain that the registry extended when it expired, whether or not it was paid for.
pub const AUTO_RENEWED: &str = "auto renew period";

/// What a registry returned for a domain.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Registration(State);

#[derive(Clone, Debug, Eq, PartialEq)]
enum State {
    /// With the server's quoted error message.
    NotFound(Option<String>),
    Registered {
        expiration: Expiration,
        down_status: Option<&'static str>,
        /// Whether the registry extended it, and no registrar date shows whether it was paid for.
        may_be_unpaid: bool,
    },
}

#[derive(Clone, Debug, Eq, PartialEq)]
enum Expiration {
    At(Time),
    /// The registrar's date, which applies if it precedes the registry's.
    AtRegistrar(Time),
    Missing,
    /// With the quoted value.
    Invalid(String),
}

impl Registration {
    /// The expiration date, if the registry published one.
    #[must_use]
    pub const fn expires_at(&self) -> Option<Time> {
        match self.0 {
            State::Registered {
                expiration: Expiration::At(at) | Expiration::AtRegistrar(at),
                ..
            } => Some(at),
            State::Registered { .. } | State::NotFound(_) => None,
        }
    }

    /// Evaluates the registration of `name` at `now`, which may be long after the response.
    #[must_use]
    pub fn evaluate(&self, name: &str, now: Time) -> Verdict {
        let (outcome, hint) = match &self.0 {
            State::NotFound(message) => not_found(name, message.as_deref()),
            State::Registered {
                expiration,
                down_status,
                may_be_unpaid,
            } => match registered(name, expiration, *down_status, now) {
                (Outcome::Up, _) if *may_be_unpaid => auto_renewed(name),
                verdict => verdict,
            },
        };
        Verdict {
            outcome,
            assertions: Vec::new(),
            hint: hint.to_owned(),
        }
    }
}

impl Resource for Registration {
    const SERVER: &'static str = "the RDAP server";
    const USABLE_FOR: Duration = Duration::from_hours(7 * 24);

    fn parse(response: &Response<'_>, now: Time) -> Result<Self, LookupError> {
        const WRONG_URL: &str = "if you set --rdap-url, check that it is an RDAP base URL";
        if response.status == 404 {
            let body = serde_json::from_slice::<Value>(response.body).ok();
            return Ok(Self(State::NotFound(body.as_ref().and_then(error_message))));
        }
        let json =
            response
                .json(Self::SERVER, now)
                .map_err(|error| match error.reason.status_code {
                    None => error.with_hint(WRONG_URL),
                    Some(_) => error,
                })?;
        // Some servers send their error bodies with status 200.
        match json["errorCode"].as_u64().map(u16::try_from) {
            Some(Ok(404)) => return Ok(Self(State::NotFound(error_message(&json)))),
            Some(Ok(status @ 400..)) => {
                return Err(response.error(Self::SERVER, status, Some(&json), now));
            }
            _ => {}
        }
        let members = ["objectClassName", "ldhName", "events"];
        let has_status = json["status"].is_array();
        if !has_status && members.iter().all(|member| json[member].is_null()) {
            let text = format!("the response of {} is not a domain object", Self::SERVER);
            return Err(LookupError::new(text).with_hint(WRONG_URL));
        }
        let has = |known: &&str| strings(&json["status"]).any(|status| is_term(status, known));
        let registrar = match event_date(&json["events"], "registrar expiration") {
            Expiration::At(at) => Some(at),
            Expiration::AtRegistrar(_) | Expiration::Missing | Expiration::Invalid(_) => None,
        };
        let expiration = match (event_date(&json["events"], "expiration"), registrar) {
            (Expiration::At(registry), Some(at)) if at < registry => Expiration::AtRegistrar(at),
            (Expiration::Missing, Some(at)) => Expiration::AtRegistrar(at),
            (Expiration::Invalid(_), Some(at)) if at <= now => Expiration::AtRegistrar(at),
            (registry, _) => registry,
        };
        Ok(Self(State::Registered {
            expiration,
            may_be_unpaid: registrar.is_none() && has(&AUTO_RENEWED),
            down_status: DOWN_STATUSES.into_iter().find(has),
        }))
    }

    fn fresh_for(&self, now: Time) -> Duration {
        let is_down = match self.0 {
            State::NotFound(_) => true,
            State::Registered { down_status, .. } => {
                down_status.is_some() || self.expires_at().is_some_and(|at| at <= now)
            }
        };
        match is_down {
            true => FRESH_FOR_WHILE_DOWN,
            false => FRESH_FOR,
        }
    }
}

fn not_found(name: &str, message: Option<&str>) -> (Outcome, &'static str) {
    let mut text = format!("{name} is not registered: the RDAP server returned HTTP 404");
    if let Some(message) = message {
        text = format!("{text}: {message}");
    }
    let hint = match name.split('.').count() {
        ..=2 => "check the spelling of the name, and --rdap-url if you set it",
        _ => "if this is a subdomain, monitor the registered domain, such as example.com",
    };
    let reason = Reason::new(ReasonCode::DomainNotFound, text).with_status(404);
    (Outcome::Down(reason), hint)
}

fn auto_renewed(name: &str) -> (Outcome, &'static str) {
    let text = format!(
        "{name} has the status `{AUTO_RENEWED}`: the registry extended it, but it may be unpaid"
    );
    let reason = Reason::new(ReasonCode::DomainExpiring, text);
    let hint = "check at the registrar that the renewal was paid for";
    (Outcome::Degraded(reason), hint)
}

fn registered(
    name: &str,
    expiration: &Expiration,
    down_status: Option<&str>,
    now: Time,
) -> (Outcome, &'static str) {
    const RENEW: &str = "renew the domain at its registrar";
    let down = |text: String| Outcome::Down(Reason::new(ReasonCode::DomainExpired, text));
    let unknown =
        |text: String| Outcome::Inconclusive(Reason::new(ReasonCode::DomainUnknown, text));
    match (expiration, down_status) {
        (Expiration::At(at) | Expiration::AtRegistrar(at), _) if *at <= now => {
            let source = match matches!(expiration, Expiration::AtRegistrar(_)) {
                true => " according to its registrar",
                false => "",
            };
            let status = down_status.map(|status| format!(" and has the status `{status}`"));
            let (date, status) = (at.to_date(), status.unwrap_or_default());
            (
                down(format!("{name} expired on {date}{source}{status}")),
                RENEW,
            )
        }
        (_, Some(status)) => (
            down(format!("{name} has the status `{status}`")),
            "the domain is suspended or about to be deleted; contact its registrar",
        ),
        (Expiration::At(_) | Expiration::AtRegistrar(_), None) => (Outcome::Up, ""),
        (Expiration::Missing, None) => (
            unknown(format!(
                "the RDAP server returned no expiration date for {name}"
            )),
            "some registries do not publish it; set --rdap-url if the registrar's server does",
        ),
        (Expiration::Invalid(value), None) => (
            unknown(format!(
                "the RDAP server returned an invalid expiration date: {value}"
            )),
            "",
        ),
    }
}

/// The date of the latest event with this action.
fn event_date(events: &Value, event_action: &str) -> Expiration {
    let has_action = |event: &&Value| {
        let action = event["eventAction"].as_str();
        action.is_some_and(|action| is_term(action, event_action))
    };
    let events = elements(events).filter(has_action);
    let dates: Vec<&str> = events.filter_map(|it| it["eventDate"].as_str()).collect();
    match (dates.iter().copied().filter_map(date).max(), dates.first()) {
        (Some(at), _) => Expiration::At(at),
        (None, Some(value)) => Expiration::Invalid(quote(value)),
        (None, None) => Expiration::Missing,
    }
}

/// Parses RFC 3339 to whole seconds. Registries also omit the offset, which is then UTC, or the
/// time, in which case the domain is valid for the whole day.
fn date(text: &str) -> Option<Time> {
    let text = text.trim();
    let mut completed = ["", "Z", "T23:59:59Z"].into_iter();
    let at = completed.find_map(|rest| Time::parse_rfc3339(&format!("{text}{rest}")).ok())?;
    // Zero values, such as 0001-01-01, stand for a missing date.
    (at > Time::EPOCH + Duration::from_hours(24)).then(|| at.floor(Duration::from_secs(1)))
}

/// Compares only the letters, so that `clientHold` and `CLIENT_HOLD` match `client hold`.
fn is_term(text: &str, term: &str) -> bool {
    fn letters(text: &str) -> impl Iterator<Item = u8> {
        let letters = text.bytes().filter(u8::is_ascii_alphabetic);
        letters.map(|letter| letter.to_ascii_lowercase())
    }
    letters(text).eq(letters(term))
}
