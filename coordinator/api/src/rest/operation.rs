//! What the descriptors imply for each route: where the request fields come from, and the status
//! and shape of the response. The request handler and the OpenAPI document both read this.

use std::sync::LazyLock;

use http::StatusCode;
use vigilmon_proto::json::{Field, Message, Rpc};

use super::routes::{Output, ROUTES, Route, Verb};
use crate::api::Method;

/// The request field that PATCH derives from the keys of the body.
pub(super) const UPDATE_MASK: &str = "update_mask";

/// A route, resolved against the descriptors.
pub(super) struct Operation {
    pub(super) route: &'static Route,
    pub(super) method: &'static Method,
    pub(super) rpc: &'static Rpc,
    /// The path parameters in order, with the request fields that they set.
    pub(super) path: Vec<(&'static str, &'static Field)>,
    /// The request fields that query parameters set.
    pub(super) query: Vec<&'static Field>,
    pub(super) body: Body,
    pub(super) output: Output,
    pub(super) status: StatusCode,
}

pub(super) enum Body {
    /// GET and DELETE requests have no body.
    None,
    /// The resource in this field of the request.
    Resource(&'static Field, Message),
    /// These fields of the request. The list is empty for an action without arguments.
    Fields(Vec<&'static Field>),
}

impl Operation {
    /// One operation for each row of the route table. A unit test checks that no row is left out.
    pub(super) fn all() -> &'static [Self] {
        static ALL: LazyLock<Vec<Operation>> =
            LazyLock::new(|| ROUTES.iter().filter_map(Operation::resolve).collect());
        &ALL
    }

    /// The field of the response that becomes `data`, if the output is [`Output::List`].
    pub(super) fn list_field(&self) -> Option<&'static Field> {
        let field = self.rpc.output.fields().iter().find(|field| field.repeated);
        field.filter(|_| self.output == Output::List)
    }

    /// The message whose keys the body has.
    pub(super) fn body_message(&self) -> Message {
        match self.body {
            Body::Resource(_, message) => message,
            Body::None | Body::Fields(_) => self.rpc.input,
        }
    }

    fn resolve(route: &'static Route) -> Option<Self> {
        let rpc = Rpc::find(route.rpc)?;
        let (_, name) = route.rpc.split_once('/')?;

        let parameters = route.path.split('/').filter_map(parameter_name);
        let path: Vec<_> = parameters
            .map(|name| {
                let field = if name == "ref" { route.ref_field } else { name };
                Some((name, rpc.input.field(field)?))
            })
            .collect::<Option<_>>()?;
        let is_free = |field: &&Field| {
            field.name != UPDATE_MASK
                && !route.omitted.contains(&field.name)
                && path.iter().all(|(_, bound)| bound.number != field.number)
        };
        let mut query: Vec<_> = rpc.input.fields().iter().filter(is_free).collect();

        // `CreateStatusPage` and `UpdateStatusPage` have the resource `status_page`.
        let noun = name.strip_prefix("Create").or(name.strip_prefix("Update"));
        let is_resource = |field: &&Field| {
            noun.is_some_and(|noun| field.name.replace('_', "").eq_ignore_ascii_case(noun))
        };
        let body = if matches!(route.verb, Verb::Get | Verb::Delete) {
            Body::None
        } else if let Some(index) = query.iter().position(is_resource) {
            let field = query.remove(index);
            Body::Resource(field, field.message()?)
        } else {
            let fields = query.extract_if(.., |field| field.name != "project");
            Body::Fields(fields.collect())
        };

        Some(Self {
            route,
            method: Method::find(route.rpc)?,
            rpc,
            path,
            query,
            body,
            output: route.output.unwrap_or(match name.starts_with("List") {
                true => Output::List,
                false => Output::Message,
            }),
            status: match name.starts_with("Create") {
                true => StatusCode::CREATED,
                false => StatusCode::OK,
            },
        })
    }
}

/// `ref` for the path segment `{ref}`.
pub(super) fn parameter_name(segment: &str) -> Option<&str> {
    segment.strip_circumfix('{', '}')
}
