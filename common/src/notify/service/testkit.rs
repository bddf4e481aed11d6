//! Inputs and shortcuts for the tests of services.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{Body, DeliveryOutcome, Message, Outgoing, Reply, Request, Service, Settings};
use crate::incident::{Scope, TransitionKind};
use crate::notify::delivery::Failure;
use crate::notify::testkit::{incident, step};

pub(super) fn settings(values: &[(&str, &str)]) -> Settings {
    let mut settings = Settings::default();
    for (name, value) in values {
        settings.set(name, value);
    }
    settings
}

pub(super) fn outgoing(body: Body) -> Outgoing {
    Outgoing {
        message: Message::render(&body, &BTreeMap::new(), None),
        body: Some(body),
        key: "msg_1".to_owned(),
    }
}

/// The notifications of one incident that goes through these transitions.
pub(super) fn transitions(scope: Scope, kinds: &[TransitionKind]) -> Vec<Outgoing> {
    let mut incident = incident(scope);
    let notification = |kind: &TransitionKind| {
        step(&mut incident, *kind);
        outgoing(Body::of_transition(&incident, "https://example.org").unwrap())
    };
    kinds.iter().map(notification).collect()
}

pub(super) fn reply(status: u16, body: &str) -> Reply {
    Reply {
        status,
        retry_after: None,
        body: body.into(),
    }
}

#[track_caller]
pub(super) fn failure(service: &Service, settings: &Settings, status: u16, body: &str) -> Failure {
    let DeliveryOutcome::Failed(failure) =
        (service.classify_response)(settings, &reply(status, body))
    else {
        panic!("{service:?} treats {status} as a success");
    };
    failure
}

pub(super) fn json(request: &Request) -> Value {
    serde_json::from_str(&request.body).unwrap()
}

/// The validation errors, each as `field: message; remedy`.
pub(super) fn problems(service: &Service, values: &[(&str, &str)]) -> Vec<String> {
    let Err(problems) = service.checked(settings(values)) else {
        return Vec::new();
    };
    let problems = problems.as_slice().iter();
    problems
        .map(|it| format!("{}: {}; {}", it.field, it.message, it.remedy))
        .collect()
}
