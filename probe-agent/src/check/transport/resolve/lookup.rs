//! Decides how long one lookup waits for each name server.
//!
//! Name servers are queried in order and may know different names, as with a private server before
//! a public one. A later server can therefore supply an address at any time, but its negative answer
//! waits for the earlier servers, which may be slow or restarting.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hickory_proto::rr::{Name, RecordType};
use tokio::time::{Instant, sleep_until, timeout_at};
use vigilmon_runtime::clock;

use super::name_server::{Found, Query, QueryError};
use super::system::DnsConfig;
use super::{REFUSED, is_no_response};

/// The queries of one lookup. They stay open until it ends, so repeating one sends nothing.
pub(super) struct Lookup<'a> {
    pub(super) config: &'a DnsConfig,
    pub(super) started: Instant,
    pub(super) time_limit: Duration,
    sent: Mutex<Vec<Sent>>,
}

struct Sent {
    server: usize,
    name: Name,
    record: RecordType,
    at: Instant,
    query: Query,
}

impl<'a> Lookup<'a> {
    pub(super) fn new(config: &'a DnsConfig, time_limit: Duration) -> Self {
        Self {
            config,
            started: clock::by_timers(),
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
            if let server = answers.len()
                && server < servers
            {
                let (at, Query { found, port_closed }) = self.send(server, name, record);
                answers.push(None);
                running.push(async move { (server, timeout_at(at + timeout, found).await) });
                // Leave time for the other servers and search domains, even in a short check.
                next_server = Some((
                    at + self.config.next_server.min((end - at) / 4),
                    port_closed,
                ));
            }
            let due = async {
                match (&next_server, negative_due) {
                    (Some((at, closed)), _) if answers.len() < servers => {
                        drop(timeout_at(*at, closed.wait()).await)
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
                    answers[first].take_if(|_| negative_due <= Some(clock::by_timers()))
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
        let has_responded = |it: &Sent| {
            (it.server, it.record) == (server, record) && it.query.found.peek().is_some()
        };
        let limit = self.time_limit * 3 / 4;
        match self.sent().iter().any(has_responded) {
            true => self.started + limit,
            false => self.started + limit.min(self.config.query_timeout),
        }
    }

    pub(super) fn has_queried(&self, name: &Name) -> bool {
        self.sent().iter().any(|it| it.name == *name)
    }

    /// The error of an address query that the agent could not send. It might have found an address.
    pub(super) fn exhaustion(&self) -> Option<QueryError> {
        self.sent()
            .iter()
            .find_map(|it| match it.query.found.peek()? {
                Err(error @ QueryError::Exhausted(_)) if !it.name.is_root() => Some(error.clone()),
                _ => None,
            })
    }

    /// A query, and the time at which this lookup first needed it.
    fn send(&self, server: usize, name: &Name, record: RecordType) -> (Instant, Query) {
        let mut sent = self.sent();
        let is_same = |it: &&Sent| (it.server, it.record, &it.name) == (server, record, name);
        if let Some(known) = sent.iter().find(is_same) {
            return (known.at, known.query.clone());
        }
        let (at, query) = (
            clock::by_timers(),
            self.config.servers[server].query(name, record),
        );
        sent.push(Sent {
            server,
            name: name.clone(),
            record,
            at,
            query: query.clone(),
        });
        (at, query)
    }

    fn sent(&self) -> MutexGuard<'_, Vec<Sent>> {
        self.sent.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
