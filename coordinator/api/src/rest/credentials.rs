//! Completes a partial `BasicAuth` in a PATCH, because an update mask can only replace it whole.

use serde_json::Value;
use vigilmon_proto::convert::spec::{MASK, kind_to_wire};
use vigilmon_proto::keys::ValueType;
use vigilmon_proto::keys::check::CheckType;
use vigilmon_proto::v1;

use super::operation::Operation;
use super::request::Input;
use crate::api::Viewer;

/// An omitted password becomes `…`, so that it stays bound to its username and destination.
pub(super) fn keep_omitted(operation: &Operation, viewer: &Viewer, input: &mut Input) {
    let ("updateMonitor", [reference]) = (operation.route.operation_id, &input.path[..]) else {
        return;
    };
    let Ok(monitor) = viewer.monitor(reference) else {
        return;
    };
    let spec = v1::MonitorSpec {
        kind: Some(kind_to_wire(&monitor.spec.kind)),
        ..v1::MonitorSpec::default()
    };
    for key in CheckType::of(&spec)
        .into_iter()
        .flat_map(|it| it.table.keys)
    {
        let ValueType::Basic(field) = &key.value else {
            continue;
        };
        let pointer = format!("/spec/{}", field.path.replace('.', "/"));
        if let Some(stored) = (field.get)(&spec)
            && let Some(Value::Object(sent)) = input.body.pointer_mut(&pointer)
        {
            // A username without a password is a secret itself.
            let has_password = !stored.password.is_empty();
            let user = if has_password { &stored.user } else { MASK };
            if sent.entry("user").or_insert_with(|| user.into()) == MASK || has_password {
                sent.entry("password").or_insert_with(|| MASK.into());
            }
        }
    }
}
