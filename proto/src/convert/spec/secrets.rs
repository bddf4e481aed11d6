//! Masks the secrets that a check type's key table declares, and restores them when a request sends
//! the placeholder back. A client can therefore edit a monitor without knowing its secrets.

use vigilmon_common::monitor::{Kind, ServerUrl};
use vigilmon_common::phrase::NO_STORED_VALUE;
use vigilmon_common::problem::Problems;
use vigilmon_common::redact;

use super::{MASK, is_request_placeholder, kind_to_wire, newer};
use crate::convert::mask::merge;
use crate::keys::check::{CheckType, SpecKey};
use crate::keys::{Syntax, ValueType};
use crate::v1;

/// A monitor that has only a check, with its secrets.
pub(in crate::convert) fn unmasked(kind: &Kind) -> v1::MonitorSpec {
    v1::MonitorSpec {
        kind: Some(kind_to_wire(kind)),
        ..v1::MonitorSpec::default()
    }
}

/// Like [`unmasked`], with `…` for each secret.
pub(in crate::convert) fn masked(kind: &Kind) -> v1::MonitorSpec {
    let mut spec = unmasked(kind);
    for key in keys(&spec) {
        mask(key, &mut spec);
    }
    spec
}

/// Also masks everything else in which a check can send a credential, whatever its name or length, and
/// removes the steps. `spec` must already have its secrets masked.
pub fn mask_for_viewer(spec: &mut v1::MonitorSpec) {
    for key in keys(spec) {
        match &key.value {
            ValueType::Text(field) | ValueType::Body(field)
                if matches!(key.syntax, Syntax::RequestBody | Syntax::Payload)
                    && (field.get)(spec).is_some_and(|text| !text.is_empty()) =>
            {
                (field.set)(spec, MASK.to_owned());
            }
            ValueType::Basic(field) if (field.get)(spec).is_some() => {
                (field.set)(spec, masked_login(MASK));
            }
            ValueType::RequestHeaders(field) => {
                if let Some(mut headers) = (field.get)(spec).cloned() {
                    mask_custom_headers(&mut headers);
                    (field.set)(spec, headers);
                }
            }
            ValueType::HttpSteps(field) => (field.set)(spec, Vec::new()),
            _ => {}
        }
    }
}

/// Masks the headers that a viewer cannot read.
pub(in crate::convert) fn mask_custom_headers(headers: &mut [v1::Header]) {
    for header in headers {
        if !redact::is_visible_header(&header.name) {
            MASK.clone_into(&mut header.value);
        }
    }
}

/// Replaces each `…` with the stored secret of the same name, and returns the names of those keys.
/// A placeholder without a stored secret is added to `problems`. Unset [`newer`] options are restored
/// too.
pub(in crate::convert) fn restore(
    spec: &mut v1::MonitorSpec,
    stored: Option<&Kind>,
    problems: &mut Problems,
) -> Vec<&'static str> {
    if let Some(stored) = stored {
        newer::keep_unset(spec, stored);
    }
    prefer_url_password(spec);
    let stored = stored.map(unmasked).unwrap_or_default();
    let stored_keys = keys(&stored);
    let mut reused = Vec::new();
    for key in keys(spec) {
        let stored_key = stored_keys.iter().find(|other| other.name == key.name);
        match restore_key(key, spec, stored_key.map(|key| &key.value), &stored) {
            Restored::Nothing => {}
            Restored::Secret => reused.push(key.name),
            Restored::Missing(_) if key.syntax == Syntax::WebUrl => {
                let message = format!("`…` is a placeholder, but {NO_STORED_VALUE} for this URL");
                let remedy = "stored query values are kept only while the whole URL is unchanged; enter all of them";
                problems.add(key.name, message, remedy);
            }
            Restored::OtherUser => {
                let message = "the stored password cannot be reused when the username changes";
                problems.add(key.name, message, "enter the password too");
            }
            Restored::OtherPassword => {
                let message = "the masked username cannot be reused when the password changes";
                problems.add(key.name, message, "enter the username too");
            }
            Restored::Missing(placeholder) => {
                let message = format!("`{placeholder}` is a placeholder, but {NO_STORED_VALUE}");
                problems.add(key.name, message, "enter the actual value");
            }
        }
    }
    reused
}

/// The names of the secret variables whose value is `…`.
pub(super) fn masked_variables(spec: &v1::MonitorSpec) -> Vec<String> {
    let lists = keys(spec).iter().filter_map(|key| match &key.value {
        ValueType::Secrets(field) => (field.get)(spec),
        _ => None,
    });
    let masked = lists.flatten().filter(|secret| secret.value == MASK);
    masked.map(|secret| secret.name.clone()).collect()
}

enum Restored {
    /// The value has no placeholder, or refers only to stored values that are not secret.
    Nothing,
    Secret,
    /// No stored secret matches this placeholder.
    Missing(String),
    /// The stored password belongs to a different username.
    OtherUser,
    /// The username is a placeholder, but the password is new. With a password, the username would be shown.
    OtherPassword,
}

impl Restored {
    const fn secret_if(is_secret: bool) -> Self {
        if is_secret {
            Self::Secret
        } else {
            Self::Nothing
        }
    }
}

fn keys(spec: &v1::MonitorSpec) -> &'static [SpecKey] {
    CheckType::of(spec).map_or(&[], |one| one.table.keys)
}

fn mask(key: &SpecKey, spec: &mut v1::MonitorSpec) {
    match &key.value {
        ValueType::Text(field) if key.syntax == Syntax::WebUrl => {
            if let Some(url) = (field.get)(spec).map(|url| redact::url_query(url)) {
                (field.set)(spec, url);
            }
        }
        ValueType::Body(field)
            if key.syntax == Syntax::RequestBody
                && (field.get)(spec).is_some_and(|body| redact::is_masked_body(body)) =>
        {
            (field.set)(spec, MASK.to_owned());
        }
        ValueType::Basic(field) => {
            // Without a password, the username is the credential, such as an API key.
            let masked = |it: &v1::BasicAuth| match it.password.is_empty() {
                true => masked_login(MASK),
                false => masked_login(&it.user),
            };
            if let Some(login) = (field.get)(spec).map(masked) {
                (field.set)(spec, login);
            }
        }
        ValueType::Secrets(field) => {
            if let Some(mut secrets) = (field.get)(spec).cloned() {
                for secret in &mut secrets {
                    MASK.clone_into(&mut secret.value);
                }
                (field.set)(spec, secrets);
            }
        }
        ValueType::RequestHeaders(field) => {
            if let Some(mut headers) = (field.get)(spec).cloned() {
                let masked = masked_names(&headers);
                for header in &mut headers {
                    if masked.contains(&header.name) {
                        MASK.clone_into(&mut header.value);
                    }
                }
                (field.set)(spec, headers);
            }
        }
        ValueType::Secret(field) | ValueType::SecretBody(field) | ValueType::PrivateKey(field)
            if (field.get)(spec).is_some_and(|secret| !secret.is_empty()) =>
        {
            (field.set)(spec, MASK.to_owned());
        }
        _ => {}
    }
}

fn masked_login(user: &str) -> v1::BasicAuth {
    v1::BasicAuth {
        user: user.to_owned(),
        password: MASK.to_owned(),
    }
}

fn restore_key(
    key: &SpecKey,
    spec: &mut v1::MonitorSpec,
    stored_type: Option<&ValueType<v1::MonitorSpec>>,
    stored: &v1::MonitorSpec,
) -> Restored {
    let stored_text = match stored_type {
        Some(
            ValueType::Text(field)
            | ValueType::Body(field)
            | ValueType::Secret(field)
            | ValueType::SecretBody(field)
            | ValueType::PrivateKey(field),
        ) => (field.get)(stored).filter(|text| !text.is_empty()),
        _ => None,
    };
    let restored = match &key.value {
        ValueType::Text(field) if key.syntax == Syntax::WebUrl => {
            let Some(url) = (field.get)(spec).filter(|url| url.contains(MASK)) else {
                return Restored::Nothing;
            };
            // If any other part of the URL changed, the stored values may not belong to it.
            // Versions up to 0.7.0 exported `^` in a path, which is now stored as `%5E`.
            let encoded = |url: &str| url.replace('^', "%5E");
            let kept = stored_text.filter(|kept| encoded(&redact::url_query(kept)) == encoded(url));
            kept.map(|kept| (field.set)(spec, kept.clone()))
        }
        ValueType::Secret(field) | ValueType::SecretBody(field) | ValueType::PrivateKey(field)
            if (field.get)(spec).is_some_and(|secret| secret == MASK) =>
        {
            stored_text.map(|kept| (field.set)(spec, kept.clone()))
        }
        ValueType::Body(field)
            if key.syntax == Syntax::RequestBody
                && (field.get)(spec).is_some_and(|body| is_request_placeholder(body)) =>
        {
            let Some(kept) = stored_text else {
                return Restored::Missing((field.get)(spec).map_or(MASK, |it| it.trim()).into());
            };
            (field.set)(spec, kept.clone());
            return Restored::secret_if(redact::is_masked_body(kept));
        }
        ValueType::Basic(field) => {
            let Some(basic) = (field.get)(spec) else {
                return Restored::Nothing;
            };
            let kept = match stored_type {
                Some(ValueType::Basic(field)) => (field.get)(stored),
                _ => None,
            };
            let is_stored_user = kept.is_some_and(|kept| kept.user == basic.user);
            match (basic.user == MASK, basic.password == MASK) {
                (true, false) if !is_stored_user => return Restored::OtherPassword,
                (_, false) => return Restored::Nothing,
                (false, true) if kept.is_some() && !is_stored_user => return Restored::OtherUser,
                (_, true) => kept.map(|kept| (field.set)(spec, kept.clone())),
            }
        }
        ValueType::Text(field)
            if key.syntax == Syntax::Payload
                && (field.get)(spec).is_some_and(|text| text.trim() == MASK) =>
        {
            let Some(kept) = stored_text else {
                return Restored::Missing(MASK.into());
            };
            (field.set)(spec, kept.clone());
            return Restored::Nothing;
        }
        ValueType::RequestHeaders(field) => {
            let has_placeholder = |all: &&Vec<v1::Header>| all.iter().any(is_placeholder);
            let Some(headers) = (field.get)(spec).filter(has_placeholder) else {
                return Restored::Nothing;
            };
            let kept = match stored_type {
                Some(ValueType::RequestHeaders(field)) => (field.get)(stored),
                _ => None,
            };
            let kept = kept.map_or(&[][..], Vec::as_slice);
            let masked = masked_names(kept);
            let mut placeholders = headers.iter().filter(|it| is_placeholder(it));
            let is_secret = placeholders.any(|it| masked.contains(&it.name.to_ascii_lowercase()));
            let Some(headers) = restore_headers(headers, kept) else {
                let first = headers.iter().find(|it| is_placeholder(it));
                return Restored::Missing(first.map_or(MASK, |it| it.value.trim()).into());
            };
            (field.set)(spec, headers);
            return Restored::secret_if(is_secret);
        }
        ValueType::Secrets(field) => {
            let is_masked = |one: &v1::NamedValue| one.value == MASK;
            let Some(secrets) = (field.get)(spec).filter(|all| all.iter().any(is_masked)) else {
                return Restored::Nothing;
            };
            let kept = (field.get)(stored).map_or(&[][..], Vec::as_slice);
            let restore = |one: &v1::NamedValue| match is_masked(one) {
                true => kept.iter().find(|kept| kept.name == one.name).cloned(),
                false => Some(one.clone()),
            };
            let secrets: Option<Vec<_>> = secrets.iter().map(restore).collect();
            secrets.map(|secrets| (field.set)(spec, secrets))
        }
        _ => return Restored::Nothing,
    };
    restored.map_or_else(|| Restored::Missing(MASK.into()), |()| Restored::Secret)
}

/// Stored headers with the same name are masked together. Otherwise, removing a visible one would change
/// which value the next placeholder stands for.
fn masked_names(stored: &[v1::Header]) -> Vec<String> {
    let is_masked = |it: &&v1::Header| redact::is_masked_header(&it.name, &it.value);
    let masked = stored.iter().filter(is_masked);
    masked.map(|it| it.name.clone()).collect()
}

fn is_placeholder(header: &v1::Header) -> bool {
    is_request_placeholder(&header.value)
}

/// Among headers with the same name, the n-th placeholder stands for the n-th stored header.
fn restore_headers(headers: &[v1::Header], stored: &[v1::Header]) -> Option<Vec<v1::Header>> {
    let mut unused: Vec<&v1::Header> = stored.iter().collect();
    let restore = |header: &v1::Header| {
        let has_name = |kept: &&v1::Header| kept.name.eq_ignore_ascii_case(&header.name);
        let position = unused.iter().position(has_name);
        let kept = position.map(|position| unused.remove(position));
        match is_placeholder(header) {
            true => kept.cloned(),
            false => Some(header.clone()),
        }
    };
    headers.iter().map(restore).collect()
}

/// `password` overrides the password in a URL, but a stored password must not override a new one.
fn prefer_url_password(spec: &mut v1::MonitorSpec) {
    let value = |syntax| {
        let key = keys(spec).iter().find(|key| key.syntax == syntax)?;
        Some((key, key.texts(spec).pop()?))
    };
    if let (Some((_, url)), Some((key, password))) =
        (value(Syntax::ServerUrl), value(Syntax::Password))
        && password == MASK
        && ServerUrl::contains_password(&url)
        && let ValueType::Secret(field) = &key.value
    {
        // The field must be absent, because an empty password would also override the URL's.
        let writable = ("vigilmon.v1.MonitorSpec", &["check"][..]);
        let absent = v1::MonitorSpec::default();
        *spec = merge(
            writable,
            spec,
            &absent,
            &[field.path],
            &mut Problems::none(),
        );
    }
}
