//! Gives all page handlers one type, so that the router's generic code is compiled once instead of once
//! for each handler.

use std::sync::Arc;

use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use futures_util::future::BoxFuture;

/// The future type of every `async fn` handler.
type ResponseFuture = BoxFuture<'static, Response>;

#[derive(Clone)]
pub(crate) struct Erased<S>(Arc<dyn Fn(Request, S) -> ResponseFuture + Send + Sync>);

pub(crate) fn erase<T, S>(handler: impl Handler<T, S, Future = ResponseFuture>) -> Erased<S> {
    Erased(Arc::new(move |request, state| {
        handler.clone().call(request, state)
    }))
}

impl<S: Clone + 'static> Handler<(), S> for Erased<S> {
    type Future = ResponseFuture;

    fn call(self, request: Request, state: S) -> ResponseFuture {
        (self.0)(request, state)
    }
}
