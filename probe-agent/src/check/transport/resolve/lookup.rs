//! Decides how long one lookup waits for each name server.
//!
//! Name servers are queried in order and may know different names, as with a private server before
//! a public one. A later server can therefore supply an address at any time, but its negative answer
//! waits for the earlier servers, which may be slow or restarting.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hickory_proto::rr::{Name, RecordType};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until, timeout_at};
use vigilmon_runtime::clock;

use super::name_server::{Found, Query, QueryError};
use super::system::DnsConfig;
use super::{REFUSED, is_no_response};
use crate::check::protocols::dns::TcpRetry;

/// The queries of one lookup. They stay open until it ends, so repeating one sends nothing.
pub(super) struct Lookup<'a> {
    pub(super) config: &'a DnsConfig,
    pub(super) started: Instant,
    pub(super) time_limit: Duration,
    sent: Mutex<Sent>,
}

/// Each query and when this lookup first needed it, by server index, record type and name.
type Sent = BTreeMap<(usize, RecordType, Name), (Instant, Arc<Query>)>;

impl<'a> Lookup<'a> {
    pub(super) fn new(config: &'a DnsConfig, time_limit: Duration) -> Self {
        Self {
            config,
            started: clock::tokio_now(),
            time_limit,
            sent: Mutex::default(),
        }
    }

    /// Queries the name servers in order, starting the next when one fails, is slow or has a closed
    /// port. The first addresses received win. Each server has `timeout` to respond.
    pub(super) async fn query(&self, name: &Name, record: RecordType, timeout: Duration) -> Found {
        let (servers, end) = (self.config.servers.len(), self.started + self.time_limit);
        let (mut answers, mut running) = (Vec::new(), FuturesUnordered::new());
        let (mut next_server, mut negative_due) = (None, None);
        loop {
            let server = answers.len();
            if server < servers {
                let (at, query) = self.send(server, name, record);
                let found = timeout_at(at + timeout, query.found.clone());
                answers.push(None);
                running.push(async move { (server, found.await) });
                // Leave time for the other servers and search domains, even in a short check.
                let delay = self.config.source.next_server.min((end - at) / 4);
                next_server = Some((at + delay, query));
            }
            let due = async {
                match (&next_server, negative_due) {
                    (Some((at, query)), _) if answers.len() < servers => {
                        drop(timeout_at(*at, query.port_closed.wait()).await)
                    }
                    (_, Some(at)) => sleep_until(at).await,
                    _ => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                Some((server, found)) = running.next() => match found {
                    Ok(Ok(found)) if !found.is_empty() => return Ok(found),
                    _ => answers[server] = Some(found.unwrap_or(Err(QueryError::NoResponse))),
                },
                () = due => {}
            }
            let is_negative =
                |it: &Option<Found>| matches!(it, Some(Ok(_) | Err(QueryError::NxDomain(_))));
            if let Some(first) = answers.iter().position(is_negative) {
                let pending = (0..first).filter(|&it| answers[it].is_none());
                negative_due = pending.map(|it| self.awaited_until(it, record)).max();
                if let Some(answer) =
                    answers[first].take_if(|_| negative_due <= Some(clock::tokio_now()))
                {
                    return answer;
                }
            } else if running.is_empty() && answers.len() == servers {
                // Report a server failure, else REFUSED, else no response.
                let errors = answers.into_iter().flatten().filter_map(Result::err);
                let error = errors.min_by_key(|it| (is_no_response(it), *it == REFUSED));
                return Err(error.unwrap_or(QueryError::NoResponse));
            }
        }
    }

    /// Until when a server delays the negative answers of later ones. A silent server does so once
    /// per lookup, and one that has responded does so for each search domain.
    fn awaited_until(&self, server: usize, record: RecordType) -> Instant {
        let sent = self.sent.lock();
        let mut answered = sent.iter().filter(|(_, (_, it))| it.found.peek().is_some());
        let limit = self.time_limit * 3 / 4;
        match answered.any(|(key, _)| (key.0, key.1) == (server, record)) {
            true => self.started + limit,
            false => self.started + limit.min(self.config.source.query_timeout),
        }
    }

    pub(super) fn has_queried(&self, name: &Name) -> bool {
        self.sent
            .lock()
            .keys()
            .any(|(_, _, queried)| queried == name)
    }

    /// The failed retry over TCP of an address query, or else one that has not failed.
    pub(super) fn tcp_retry(&self) -> TcpRetry {
        let sent = self.sent.lock();
        let queries = sent.iter().filter(|((_, _, name), _)| !name.is_root());
        let mut retries = queries.map(|(_, (_, it))| &it.tcp_retry);
        retries
            .find(|it| it.has_failed())
            .cloned()
            .unwrap_or_default()
    }

    /// The start and the result of each completed address query.
    pub(super) fn results(&self) -> (Vec<Instant>, Vec<Found>) {
        let sent = self.sent.lock();
        let queries = sent.iter().filter(|((_, _, name), _)| !name.is_root());
        let results = queries.filter_map(|(_, (at, it))| Some((*at, it.found.peek()?.clone())));
        results.unzip()
    }

    fn send(&self, index: usize, name: &Name, record: RecordType) -> (Instant, Arc<Query>) {
        let (key, server) = ((index, record, name.clone()), &self.config.servers[index]);
        let start = || (clock::tokio_now(), server.query(name, record));
        self.sent.lock().entry(key).or_insert_with(start).clone()
    }
}
