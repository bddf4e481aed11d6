//! HTTP requests and responses, for the check types that use them.

pub(crate) mod body;
pub(crate) mod cookies;
pub(crate) mod exchange;
pub(crate) mod exchange_error;
pub(crate) mod http1;
pub(crate) mod intermediary;
pub(crate) mod oauth;
pub(crate) mod page_text;
pub(crate) mod redirect;
pub(crate) mod request;
pub(crate) mod request_ids;
pub(crate) mod status_hint;
pub(crate) mod text;
