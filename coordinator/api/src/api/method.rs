//! A public RPC with its message types erased, so that one piece of code per server can serve them all.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt, TryStreamExt};
use prost::Message;
use vigilmon_common::problem::Problems;
use vigilmon_proto::Request;
use vigilmon_proto::convert::lists::check_lengths;
use vigilmon_proto::limits::REQUEST_MAX;

use super::methods::METHODS;
use super::{ApiError, RequiredRole, Result, Viewer};

/// Decodes a request, calls a function of a resource module and encodes its response.
pub(super) type Handler = fn(Viewer, Bytes) -> BoxFuture<'static, Result<Reply>>;

/// Creates the [`Handler`] for a function. This does not compile if the function requires a higher role.
macro_rules! handler {
    ($role:ident, $function:path) => {
        |viewer, request| {
            Box::pin(async move {
                let (ctx, request) = super::method::decode::<super::$role, _>(viewer, request)?;
                let reply = $function(&ctx, request).await.map(super::Reply::from);
                super::names::with_suggestion(&ctx, reply)
            })
        }
    };
}
pub(super) use handler;

/// A row of the method table.
pub struct Method {
    /// The service and the RPC, such as `MonitorService/ListMonitors`.
    pub(crate) name: &'static str,
    pub(crate) role: RequiredRole,
    /// The size limit of the encoded request, in bytes.
    pub(super) request_max: usize,
    /// What a permission error calls the operation, if the role's default text is misleading.
    pub(super) action: Option<&'static str>,
    /// Validates a request without changing anything.
    pub(super) validator: Option<Handler>,
    pub(super) handler: Handler,
}

impl Method {
    pub(super) const fn new(name: &'static str, role: RequiredRole, handler: Handler) -> Self {
        Self {
            name,
            role,
            request_max: REQUEST_MAX,
            action: None,
            validator: None,
            handler,
        }
    }

    pub fn find(name: &str) -> Option<&'static Self> {
        METHODS.iter().find(|method| method.name == name)
    }

    pub const fn request_max(&self) -> usize {
        self.request_max
    }

    /// Checks the role. Servers call this before they read the request body.
    pub fn authorize(&self, viewer: &Viewer) -> Result<()> {
        viewer.require(self.role, self.action)
    }

    /// Calls the method with an encoded request.
    pub async fn call(&self, viewer: Viewer, request: Bytes) -> Result<Reply> {
        check_lengths(self.name, &request)?;
        (self.handler)(viewer, request).await
    }

    /// The field errors that a call would return. Empty if the method has no validator.
    pub async fn validate(&self, viewer: Viewer, request: Bytes) -> Problems {
        if let Err(problems) = check_lengths(self.name, &request) {
            return problems;
        }
        if let Some(validator) = self.validator
            && let Err(ApiError::Invalid(problems)) = validator(viewer, request).await
        {
            return problems;
        }
        Problems::none()
    }
}

/// Decodes a request, and creates the context for the project that it selects.
pub(super) fn decode<C, R>(viewer: Viewer, request: Bytes) -> Result<(C, R)>
where
    C: for<'a> TryFrom<&'a Viewer, Error = ApiError>,
    R: Request,
{
    // gRPC specifies INTERNAL for a message that cannot be parsed.
    let request = R::decode(request).map_err(|error| ApiError::Internal(error.to_string()))?;
    let ctx = C::try_from(&viewer.in_project(request.project())?)?;
    Ok((ctx, request))
}

/// An encoded response.
pub enum Reply {
    Message(Bytes),
    Stream(Streaming<Bytes>),
}

/// The response of a streaming RPC.
pub struct Streaming<T> {
    pub messages: BoxStream<'static, Result<T>>,
    /// The cursor at which a resumable stream starts.
    pub cursor: Option<String>,
}

impl<T: 'static> Streaming<T> {
    pub(super) fn new(messages: impl Stream<Item = T> + Send + 'static) -> Self {
        Self {
            messages: messages.map(Ok).boxed(),
            cursor: None,
        }
    }
}

impl<M: Message> From<M> for Reply {
    fn from(message: M) -> Self {
        Self::Message(message.encode_to_vec().into())
    }
}

impl<M: Message + 'static> From<Streaming<M>> for Reply {
    fn from(Streaming { messages, cursor }: Streaming<M>) -> Self {
        let messages = messages.map_ok(|message| message.encode_to_vec().into());
        Self::Stream(Streaming {
            messages: messages.boxed(),
            cursor,
        })
    }
}
