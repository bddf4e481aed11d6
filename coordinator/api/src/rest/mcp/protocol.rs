//! Validates a JSON-RPC message and its protocol revision.

use axum::Json;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderMap, StatusCode};
use serde_json::{Value, json};

use super::quoted;

/// The revision without a handshake, in which each request describes its client.
const STATELESS_REVISION: &str = "2026-07-28";
/// Newest first.
pub(super) const HANDSHAKE_REVISIONS: [&str; 2] = ["2025-11-25", "2025-06-18"];
pub(super) const REVISIONS: [&str; 3] = [
    STATELESS_REVISION,
    HANDSHAKE_REVISIONS[0],
    HANDSHAKE_REVISIONS[1],
];
const REVISION_KEY: &str = "io.modelcontextprotocol/protocolVersion";
const CAPABILITIES_KEY: &str = "io.modelcontextprotocol/clientCapabilities";

#[derive(Clone, Copy)]
pub(super) enum Code {
    Parse = -32700,
    InvalidRequest = -32600,
    MethodNotFound = -32601,
    InvalidParams = -32602,
    HeaderMismatch = -32020,
    UnsupportedRevision = -32022,
}

pub(super) struct RpcError {
    status: StatusCode,
    error: Value,
}

impl RpcError {
    /// An error with status 400.
    pub(super) fn new(code: Code, message: &str) -> Self {
        Self {
            status: StatusCode::BAD_REQUEST,
            error: json!({"code": code as i32, "message": message}),
        }
    }

    pub(super) fn with_status(self, status: StatusCode) -> Self {
        Self { status, ..self }
    }

    pub(super) fn respond(self, id: &Value) -> Response {
        let body = json!({"jsonrpc": "2.0", "id": id, "error": self.error});
        (self.status, Json(body)).into_response()
    }
}

pub(super) struct Request<'a> {
    /// `None` for a notification.
    pub(super) id: Option<&'a Value>,
    pub(super) method: &'a str,
    /// An object, or null.
    pub(super) params: &'a Value,
}

impl<'a> Request<'a> {
    pub(super) fn parse(message: &'a Value) -> Result<Self, RpcError> {
        let (id, params) = (message.get("id"), &message["params"]);
        let is_valid = message["jsonrpc"] == "2.0"
            && id.is_none_or(|it| it.is_string() || it.is_i64() || it.is_u64())
            && (params.is_object() || params.is_null());
        match message["method"].as_str() {
            Some(method) if is_valid => Ok(Self { id, method, params }),
            _ => Err(RpcError::new(
                Code::InvalidRequest,
                "the body must be one JSON-RPC 2.0 request or notification",
            )),
        }
    }

    /// Checks the revision, and what it requires of a request. Returns whether it is the stateless one.
    pub(super) fn check_revision(&self, headers: &HeaderMap) -> Result<bool, RpcError> {
        let meta = &self.params["_meta"];
        let revision = header(headers, "mcp-protocol-version");
        let revision =
            revision.filter(|it| meta.get(REVISION_KEY).is_none_or(|in_body| in_body == it));
        let revision = revision.ok_or_else(|| mismatch("MCP-Protocol-Version"))?;
        if !REVISIONS.contains(&revision) {
            let message = format!(
                "unsupported protocol version; use one of {}",
                REVISIONS.join(", ")
            );
            let mut error = RpcError::new(Code::UnsupportedRevision, &message);
            error.error["data"] = json!({"supported": REVISIONS, "requested": quoted(revision)});
            return Err(error);
        }
        if revision != STATELESS_REVISION {
            return Ok(false);
        }
        if meta[REVISION_KEY].is_null() || !meta[CAPABILITIES_KEY].is_object() {
            let message = format!("params._meta must have {REVISION_KEY} and {CAPABILITIES_KEY}");
            return Err(RpcError::new(Code::InvalidParams, &message));
        }
        if header(headers, "mcp-method") != Some(self.method) {
            return Err(mismatch("Mcp-Method"));
        }
        let name = header(headers, "mcp-name").and_then(decoded);
        if self.method == "tools/call" && name.is_none_or(|it| self.params["name"] != it) {
            return Err(mismatch("Mcp-Name"));
        }
        Ok(true)
    }
}

fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

fn mismatch(header: &str) -> RpcError {
    let message = format!("the {header} header is missing, or differs from the body");
    RpcError::new(Code::HeaderMismatch, &message)
}

/// A client may send any name as `=?base64?…?=`.
fn decoded(name: &str) -> Option<String> {
    match name.strip_circumfix("=?base64?", "?=") {
        Some(encoded) => String::from_utf8(STANDARD.decode(encoded).ok()?).ok(),
        None => Some(name.to_owned()),
    }
}
