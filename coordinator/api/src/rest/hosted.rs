//! Compatibility with the hosted Vigilmon API: its monitor and incident fields, and `?page=N`.
//!
//! This is the only part of the REST API that is not derived from the descriptors. It translates
//! keys and leaves the validation of monitors to the API layer.

use serde_json::Value;
use vigilmon_common::problem::Problems;
use vigilmon_proto::json::{Message, WireView};

use super::intent;
use super::operation::Operation;
use super::request::{EncodedRequest, Input};
use crate::api::Viewer;

mod input;
mod output;
mod paging;

use input::MonitorKeys;
pub(super) use input::{IS_ACTIVE, OUTPUT_ONLY};
pub(super) use output::hooks;
pub(super) use paging::Paging;

/// The compatibility keys and parameters of one request.
pub(super) struct Hosted {
    pub(super) paging: Option<Paging>,
    keys: MonitorKeys,
    problems: Problems,
}

impl Hosted {
    /// Rewrites `input` so that it has only the keys and parameters that the descriptors define.
    pub(super) fn rewrite(operation: &Operation, viewer: &Viewer, input: &mut Input) -> Self {
        let (id, mut problems) = (operation.route.operation_id, Problems::none());
        let paging = Paging::rewrite(id, &mut input.query, &mut problems);
        intent::rewrite(operation, &mut input.body, &mut problems);
        let keys = match (id, input.body.as_object_mut(), &input.path[..]) {
            ("createMonitor", Some(body), _) => MonitorKeys::for_create(body, &mut problems),
            ("updateMonitor", Some(body), [reference]) => {
                let resources = viewer.resources();
                let kind = resources.monitor(reference).map(|it| it.spec.kind.as_str());
                MonitorKeys::rewrite(body, kind, &mut problems)
            }
            _ => MonitorKeys::default(),
        };
        // After the compatibility keys, which can fill `spec.http`.
        intent::reject_empty_type(operation, viewer, input, &mut problems);
        Self {
            paging,
            keys,
            problems,
        }
    }

    /// Adds the request fields that only compatibility keys can set, and the problems with those keys.
    pub(super) fn complete(
        &self,
        operation: &Operation,
        mut encoded: EncodedRequest,
    ) -> EncodedRequest {
        let message = operation.rpc.input;
        let paging = self.paging.iter();
        let paging =
            paging.flat_map(|paging| paging.fields(message, WireView::new(&encoded.request)));
        let mut added = Vec::new();
        for (name, value) in paging.chain([("paused", Value::from(self.keys.paused))]) {
            if let Some(field) = message.field(name).filter(|_| !value.is_null()) {
                field.read(&value, name, &mut added, &mut encoded.problems);
            }
        }
        if !added.is_empty() {
            encoded.request = [&encoded.request[..], &added].concat().into();
        }
        encoded.is_empty_patch &= self.keys.paused.is_none();
        encoded.problems.extend(self.problems.clone());
        encoded
    }

    /// The same problems, under the keys that the caller wrote.
    pub(super) fn rename(&self, problems: &Problems) -> Problems {
        self.keys.rename(problems)
    }
}

pub(super) fn message(name: &str) -> Message {
    Message::find(name).expect("the API defines this message")
}
