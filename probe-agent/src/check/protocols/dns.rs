//! DNS checks: queries one name server and evaluates its response.
//!
//! The query uses one absolute name, one server and no cache. Over UDP it is resent every
//! [`RESEND_AFTER`], and a truncated response is fetched again over TCP. Name resolution uses the same
//! client, with its own [`Resend`] schedule.
//!
//! A server that the monitor specifies is the target: the address policy applies, and no response
//! means down. The agent's system resolver usually has a private address and is exempt from the
//! policy. Its timeout or SERVFAIL counts only if it resolves the root zone, and its refusal never.
//!
//! A server's hostname is resolved like that of any other target, and its addresses are raced.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hickory_proto::op::{Edns, Header, Message, MessageType, Query, ResponseCode};
use hickory_proto::rr::{Name, RData, RecordType};
use hickory_proto::serialize::binary::{BinDecodable, BinDecoder};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::SetOnce;
use tokio::time::Instant;
use vigilmon_model::monitor::dns::{
    Data, DnsResponse, Rcode, SERVER_REQUIRED, SERVER_REQUIRED_REMEDY, Transport,
};
use vigilmon_model::monitor::{DnsSpec, HostPort};
use vigilmon_model::outcome::{Outcome, Reason, ReasonCode};
use vigilmon_runtime::clock::{self, Stopwatch};
use vigilmon_runtime::random;

use super::udp;
use crate::check::failure::{Failure, SystemRoutes};
use crate::check::trace::{Phase, Trace};
use crate::check::transport::connect;
use crate::check::transport::resolve::liveness::Liveness;
use crate::check::transport::resolve::root::ResolverId;
use crate::check::transport::resolve::{self, RESOLVER_HINT, shown};
use crate::check::{Checker, failure, pause};
use crate::probe::CheckOutput;

/// The retransmission interval: the minimum that RFC 1035 recommends (section 4.2.1).
const RESEND_AFTER: Duration = Duration::from_secs(2);
/// The pauses after the three packets of a burst, in milliseconds.
const BURST_PAUSES: [u64; 3] = [333, 333, 1334];
/// The advertised EDNS payload size, which avoids fragmentation on any network.
const EDNS_PAYLOAD_SIZE: u16 = 1232;
/// The receive buffer size. Some servers exceed the advertised size.
const DATAGRAM_MAX: usize = 4096;
/// Maximum length of a CNAME chain that is reported. Resolvers give up earlier.
const ALIASES_MAX: usize = 20;

pub(in crate::check) const RETRY_FAILED: &str =
    "the UDP response was truncated, and the retry over TCP failed";

/// Whether a retry over TCP has begun and not succeeded. Clones share that, so it outlives a query that times out.
#[derive(Clone, Debug, Default)]
pub(crate) struct TcpRetry(Arc<AtomicBool>);

impl TcpRetry {
    /// A trace whose queries record their retries here.
    pub(in crate::check) fn trace(&self) -> Trace {
        let mut trace = Trace::begin();
        trace.tcp_retry = Some(self.clone());
        trace
    }

    pub(in crate::check) fn has_failed(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Replaces the text of a lookup that got no response, if the retry is the cause.
    pub(in crate::check) fn explain(&self, host: &str, mut failure: Failure) -> Failure {
        if self.has_failed()
            && !failure.is_exhaustion()
            && let Outcome::Down(reason) | Outcome::Inconclusive(reason) = &mut failure.outcome
        {
            *reason = Reason::new(
                reason.code,
                format!("{host} cannot be resolved: {RETRY_FAILED}"),
            );
        }
        failure
    }
}

pub(crate) async fn check(checker: &Checker, spec: &DnsSpec, timeout: Duration) -> CheckOutput {
    let watch = Stopwatch::start();
    let deadline = clock::tokio_now() + timeout;
    let retry = TcpRetry::default();
    let mut trace = retry.trace();
    let mut liveness = checker.resolver.liveness(ResolverId::System, deadline);
    let querying = Box::pin(look_up(checker, spec, deadline, &mut liveness, &mut trace));
    let mut ran = pause::until(deadline, checker.limits.stall_threshold, querying).await;
    let duration = watch.elapsed();
    let is_domain_silent = ran.done.is_none() && liveness.blames_domain(&trace);
    if is_domain_silent {
        ran.done = Some(Err(resolve::unresponsive_name_servers(&spec.name)));
        // As for any failed lookup: the resolver is not the target, and the references are tested.
        trace.address = None;
    }
    let stall = ran.take_stall_of_response();
    match trace.conclude(ran, timeout) {
        Ok(answered) => {
            trace.unless_stalled(trace.to_checked(spec.evaluate(&answered, duration)), stall)
        }
        Err(mut checked) => {
            let mut problem = "did not respond";
            if let (true, Outcome::Down(reason)) = (retry.has_failed(), &mut checked.outcome) {
                *reason = Reason::new(reason.code, format!("{RETRY_FAILED}: {}", reason.text));
                problem = "failed";
            }
            match spec.uses_system_resolver() && !is_domain_silent {
                true => blame_system_resolver(*checked, problem),
                false => *checked,
            }
        }
    }
}

/// Makes a failure to get a response from the system resolver inconclusive.
fn blame_system_resolver(checked: CheckOutput, problem: &str) -> CheckOutput {
    let Outcome::Down(reason) = checked.outcome else {
        return checked;
    };
    let text = format!("the agent's DNS resolver {problem}: {reason}");
    let mut observation = checked.observation.unwrap_or_default();
    RESOLVER_HINT.clone_into(&mut observation.hint);
    CheckOutput {
        outcome: Outcome::Inconclusive(Reason::new(ReasonCode::AgentResolver, text)),
        observation: Some(observation),
        ..checked
    }
}

async fn look_up(
    checker: &Checker,
    spec: &DnsSpec,
    deadline: Instant,
    liveness: &mut Liveness<'_>,
    trace: &mut Trace,
) -> Result<DnsResponse, Failure> {
    let question = question_of(spec)?;
    let response = match &spec.named_server {
        Some(server) => query_by_name(checker, spec, server, &question, deadline, trace).await?,
        None => query_by_address(checker, spec, &question, liveness, trace).await?,
    };
    let (name, query_type) = (question.queries[0].name(), question.queries[0].query_type());
    let records = records(&response, name, query_type);
    let records = records.filter_map(|data| Some(Data::answered(spec.record, fields(data)?)));
    Ok(DnsResponse {
        rcode: Rcode(response.response_code.into()),
        records: records.collect(),
        aliases: aliases(&response, name),
        referral: referral(&response),
    })
}

/// Queries the monitor's IP address, or else the system resolver.
async fn query_by_address(
    checker: &Checker,
    spec: &DnsSpec,
    question: &Message,
    liveness: &mut Liveness<'_>,
    trace: &mut Trace,
) -> Result<Message, Failure> {
    let server = match spec.server_address() {
        Some(server) => {
            connect::permitted(vec![server.ip()], &checker.addresses)?;
            server
        }
        None if checker.addresses.is_public_only() => {
            let failure = Failure::inconclusive(ReasonCode::AddressDenied, SERVER_REQUIRED);
            return Err(failure.with_hint(SERVER_REQUIRED_REMEDY));
        }
        None => checker.resolver.server(spec.options.ip).await?,
    };
    trace.address = Some(server);
    let may_fall_back = spec.rcode != Rcode::FORMERR;
    let querying = query(
        server,
        spec.transport,
        question.clone(),
        may_fall_back,
        trace,
    );
    if !spec.uses_system_resolver() {
        return querying.await;
    }
    let response = liveness.watch(server, spec.transport, querying).await?;
    let code = response.response_code;
    if code == ResponseCode::Refused && spec.rcode != Rcode(code.into()) {
        liveness.record_refusal();
        return Err(resolve::refused_by_system_resolver());
    }
    if code == ResponseCode::ServFail
        && resolve::is_forwarded(&spec.name)
        && !liveness.test(server, spec.transport).await
    {
        return Err(resolve::broken_system_resolver());
    }
    Ok(response)
}

/// Resolves the server's hostname, and returns the first response from any of its addresses.
async fn query_by_name(
    checker: &Checker,
    spec: &DnsSpec,
    server: &HostPort,
    question: &Message,
    deadline: Instant,
    trace: &mut Trace,
) -> Result<Message, Failure> {
    let ips = connect::addresses(server.host(), &spec.options, checker, deadline, trace).await;
    let ips = ips.map_err(|failure| match &failure.outcome {
        // Not `dns_nxdomain`, which would refer to the queried name.
        Outcome::Down(reason) => {
            let text = format!("cannot find the DNS server: {}", reason.text);
            Failure::down(ReasonCode::DnsFailure, text).with_hint("check the hostname in --server")
        }
        Outcome::Up | Outcome::Degraded(_) | Outcome::Inconclusive(_) => failure,
    })?;
    let (transport, may_fall_back) = (spec.transport, spec.rcode != Rcode::FORMERR);
    let retry = &trace.tcp_retry.clone().unwrap_or_default();
    let attempt = |address| async move {
        let mut own = retry.trace();
        let response = query(
            address,
            transport,
            question.clone(),
            may_fall_back,
            &mut own,
        )
        .await?;
        Ok((response, own.phases))
    };
    trace.enter(Phase::FirstByte);
    let first = connect::first(ips, server.port(), &checker.addresses, attempt, trace);
    let (response, phases) = Box::pin(first).await?;
    trace.phases.connect = phases.connect;
    trace.phases.first_byte = phases.first_byte;
    Ok(response)
}

/// The records of one type that belong to `name` or to its CNAME chain. Clients ignore all others.
pub(crate) fn records<'a>(
    response: &'a Message,
    name: &Name,
    query_type: RecordType,
) -> impl Iterator<Item = &'a RData> + use<'a> {
    let mut owners = aliases(response, name);
    owners.push(shown(name));
    let records = response.answers.iter();
    records
        .filter(move |it| it.record_type() == query_type && owners.contains(&shown(&it.name)))
        .map(|record| &record.data)
}

/// Follows the CNAME records of a response from `name`, in whatever order they were sent.
pub(crate) fn aliases<'a>(response: &'a Message, name: &'a Name) -> Vec<String> {
    let target_of = |owner: &Name| {
        response
            .answers
            .iter()
            .find_map(|record| match &record.data {
                RData::CNAME(target) if record.name.eq_ignore_root(owner) => Some(&target.0),
                _ => None,
            })
    };
    let mut chain = vec![name];
    let mut last = name;
    while chain.len() <= ALIASES_MAX
        && let Some(target) = target_of(last)
    {
        let is_loop = chain.contains(&target);
        chain.push(target);
        last = target;
        if is_loop {
            break;
        }
    }
    chain.into_iter().skip(1).map(shown).collect()
}

/// The name servers of a referral. An SOA record or the AA flag marks a negative answer instead
/// (RFC 2308, section 2.2).
pub(crate) fn referral(response: &Message) -> Vec<String> {
    let authorities = response.authorities.iter();
    let has_soa = authorities
        .clone()
        .any(|record| record.record_type() == RecordType::SOA);
    if has_soa || response.metadata.authoritative || !response.answers.is_empty() {
        return Vec::new();
    }
    let servers = authorities.filter_map(|record| match &record.data {
        RData::NS(server) => Some(shown(&server.0)),
        _ => None,
    });
    servers.collect()
}

fn question_of(spec: &DnsSpec) -> Result<Message, Failure> {
    let no_question = || {
        let text = format!(
            "the agent cannot query {} records of {}",
            spec.record, spec.name
        );
        Failure::inconclusive(ReasonCode::AgentCapability, text)
    };
    let name = Name::from_ascii(&spec.name).map_err(|_| no_question())?;
    let record: RecordType = spec.record.as_str().parse().map_err(|_| no_question())?;
    Ok(question(name, record))
}

/// A recursive query for an absolute name.
pub(crate) fn question(mut name: Name, record: RecordType) -> Message {
    name.set_fqdn(true);
    let mut question = Message::query();
    question.metadata.id = u16::from_be_bytes(random::bytes());
    question.metadata.recursion_desired = true;
    question.add_query(Query::query(name, record));
    let mut edns = Edns::new();
    edns.set_max_payload(EDNS_PAYLOAD_SIZE);
    question.set_edns(edns);
    question
}

/// How an unanswered UDP query is retransmitted.
#[derive(Clone, Copy)]
pub(crate) enum Resend<'a> {
    /// Every [`RESEND_AFTER`]. A closed port is a failure.
    Periodically,
    /// After each of [`BURST_PAUSES`]. A closed port only sets the cell, because the server may be restarting.
    InBursts(&'a SetOnce<()>),
}

/// Calls [`query_with`] for [`Resend::Periodically`].
pub(crate) async fn query(
    server: SocketAddr,
    transport: Transport,
    question: Message,
    may_fall_back: bool,
    trace: &mut Trace,
) -> Result<Message, Failure> {
    let resend = Resend::Periodically;
    query_with(resend, server, transport, question, may_fall_back, trace).await
}

/// Sends a query and waits for its response, without a timeout. With `may_fall_back`, a server that
/// predates EDNS is queried again without it (RFC 6891, section 7).
pub(crate) async fn query_with(
    resend: Resend<'_>,
    server: SocketAddr,
    transport: Transport,
    mut question: Message,
    may_fall_back: bool,
    trace: &mut Trace,
) -> Result<Message, Failure> {
    let response = exchange(resend, server, transport, &question, trace).await?;
    let rejects_edns = response.response_code == ResponseCode::FormErr && response.edns.is_none();
    if !(rejects_edns && may_fall_back) {
        return Ok(response);
    }
    question.edns = None;
    exchange(resend, server, transport, &question, trace).await
}

/// Sends a query and waits for its response, without a timeout.
async fn exchange(
    resend: Resend<'_>,
    server: SocketAddr,
    transport: Transport,
    question: &Message,
    trace: &mut Trace,
) -> Result<Message, Failure> {
    if transport != Transport::Udp {
        return over_tcp(server, question, trace).await;
    }
    if let Some(response) = over_udp(resend, server, question, trace).await? {
        return Ok(response);
    }
    let TcpRetry(is_pending) = trace.tcp_retry.clone().unwrap_or_default();
    is_pending.store(true, Ordering::Relaxed);
    let response = over_tcp(server, question, trace).await?;
    is_pending.store(false, Ordering::Relaxed);
    Ok(response)
}

/// Returns `None` if the response is truncated.
async fn over_udp(
    resend: Resend<'_>,
    server: SocketAddr,
    question: &Message,
    trace: &mut Trace,
) -> Result<Option<Message>, Failure> {
    let failed = |error: io::Error| failure::connect(&error, server, &SystemRoutes);
    let socket = udp::connected_socket(server).await.map_err(failed)?;
    let bytes = encode_query(question)?;
    let mut buffer = vec![0; DATAGRAM_MAX];
    trace.enter(Phase::FirstByte);
    // Either system call can return the ICMP error of an earlier packet.
    let tolerate = |error: io::Error| match resend {
        Resend::InBursts(port_closed) if error.kind() == io::ErrorKind::ConnectionRefused => {
            let _ = port_closed.set(());
            Ok(0)
        }
        _ => Err(failed(error)),
    };
    let mut pauses = BURST_PAUSES.map(Duration::from_millis);
    if matches!(resend, Resend::Periodically) {
        pauses.fill(RESEND_AFTER);
    }
    loop {
        socket.send(&bytes).await.or_else(tolerate)?;
        let response = async {
            loop {
                let length = socket.recv(&mut buffer).await.or_else(tolerate)?;
                if let Some(response) = read(&buffer[..length], question, server)? {
                    return Ok(response);
                }
            }
        };
        if let Ok(response) = tokio::time::timeout(pauses[0], response).await {
            trace.leave();
            return response.map(QueryResponse::whole);
        }
        pauses.rotate_left(1);
    }
}

/// Over TCP, each message is prefixed with its length.
async fn over_tcp(
    server: SocketAddr,
    question: &Message,
    trace: &mut Trace,
) -> Result<Message, Failure> {
    trace.enter(Phase::Connect);
    let mut stream = connect::open(server).await?;
    trace.leave();
    trace.enter(Phase::FirstByte);
    let question_bytes = encode_query(question)?;
    let length =
        u16::try_from(question_bytes.len()).expect("a query for one name is shorter than 64 KiB");
    let exchanged = async {
        stream
            .write_all(&[&length.to_be_bytes(), &question_bytes[..]].concat())
            .await?;
        let length = stream.read_u16().await?;
        let mut bytes = vec![0; length.into()];
        stream.read_exact(&mut bytes).await?;
        io::Result::Ok(bytes)
    };
    let bytes = exchanged.await.map_err(|error| match error.kind() {
        io::ErrorKind::UnexpectedEof => {
            let text = format!("{server} closed the connection before the response was complete");
            Failure::down(ReasonCode::DnsFailure, text)
        }
        _ => failure::broken(&error, "during the DNS query"),
    })?;
    trace.leave();
    match read(&bytes, question, server)? {
        Some(QueryResponse::Whole(response)) => Ok(response),
        Some(QueryResponse::Truncated) | None => Err(malformed_response(server)),
    }
}

fn encode_query(question: &Message) -> Result<Vec<u8>, Failure> {
    question.to_vec().map_err(|_| {
        let text = "the agent cannot encode the DNS query";
        Failure::inconclusive(ReasonCode::AgentCapability, text)
    })
}

/// A response that matches the query.
enum QueryResponse {
    Whole(Message),
    /// The response did not fit in a datagram.
    Truncated,
}

impl QueryResponse {
    fn whole(self) -> Option<Message> {
        match self {
            Self::Whole(message) => Some(message),
            Self::Truncated => None,
        }
    }
}

/// Parses a response. Returns `None` if it does not match the query, as with a spoofed one.
fn read(
    bytes: &[u8],
    question: &Message,
    server: SocketAddr,
) -> Result<Option<QueryResponse>, Failure> {
    let Ok(header) = Header::read(&mut BinDecoder::new(bytes)) else {
        return Ok(None);
    };
    if header.id != question.id || header.message_type != MessageType::Response {
        return Ok(None);
    }
    if header.truncation {
        // The data may end in the middle of a record.
        return Ok(Some(QueryResponse::Truncated));
    }
    let response = Message::from_vec(bytes).map_err(|_| malformed_response(server))?;
    let same = |(ours, theirs): (&Query, &Query)| {
        ours.query_type() == theirs.query_type() && ours.name().eq_ignore_root(theirs.name())
    };
    // A server that could not parse the query does not echo it.
    let matches_query = match &response.queries[..] {
        [] => response.response_code != ResponseCode::NoError,
        queries => question.queries.iter().zip(queries).all(same),
    };
    Ok(matches_query.then_some(QueryResponse::Whole(response)))
}

fn malformed_response(server: SocketAddr) -> Failure {
    let text = format!("{server} sent a malformed DNS response");
    Failure::down(ReasonCode::DnsFailure, text)
}

/// The fields of a record's data, as [`Data::answered`] takes them.
fn fields(data: &RData) -> Option<Vec<String>> {
    let lossy = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Some(match data {
        RData::A(ip) => vec![ip.to_string()],
        RData::AAAA(ip) => vec![ip.to_string()],
        RData::CAA(caa) => vec![caa.flags().to_string(), caa.tag.clone(), lossy(&caa.value)],
        RData::CNAME(name) => vec![name.to_ascii()],
        RData::MX(mx) => vec![mx.preference.to_string(), mx.exchange.to_ascii()],
        RData::NS(name) => vec![name.to_ascii()],
        RData::PTR(name) => vec![name.to_ascii()],
        RData::SOA(soa) => {
            let names = [soa.mname.to_ascii(), soa.rname.to_ascii()];
            let times = [soa.refresh, soa.retry, soa.expire].map(|time| time.to_string());
            let serial = soa.serial.to_string();
            let minimum = soa.minimum.to_string();
            names
                .into_iter()
                .chain([serial])
                .chain(times)
                .chain([minimum])
                .collect()
        }
        RData::SRV(srv) => {
            let numbers = [srv.priority, srv.weight, srv.port].map(|number| number.to_string());
            numbers.into_iter().chain([srv.target.to_ascii()]).collect()
        }
        RData::TXT(txt) => vec![lossy(&txt.txt_data.concat())],
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use hickory_proto::rr::Record;
    use hickory_proto::rr::rdata::CNAME;

    use super::*;

    const ID: [u8; 2] = *b"id";

    fn fixed_question() -> Message {
        let mut question = question(Name::from_ascii("a.test").unwrap(), RecordType::A);
        question.metadata.id = u16::from_be_bytes(ID);
        question
    }

    fn assert_matched_and_limited(bytes: &[u8]) {
        let question = fixed_question();
        let Ok(Some(response)) = read(bytes, &question, ([192, 0, 2, 1], 53).into()) else {
            return;
        };
        assert!(bytes.starts_with(&ID));
        let Some(response) = response.whole() else {
            return;
        };
        let name = question.queries[0].name();
        assert!(aliases(&response, name).len() <= ALIASES_MAX);
        for answer in &response.answers {
            let records = records(&response, name, answer.record_type());
            assert!(records.filter_map(fields).all(|it| !it.is_empty()));
        }
    }

    #[cfg(fuzz_target = "dns")]
    libfuzzer_sys::fuzz_target!(|input: &[u8]| assert_matched_and_limited(input));

    #[test]
    fn an_alias_loop_with_any_flipped_bit_is_read_or_rejected() {
        let mut response = fixed_question();
        response.metadata.message_type = MessageType::Response;
        let name = response.queries[0].name().clone();
        response.add_answer(Record::from_rdata(
            name.clone(),
            60,
            RData::CNAME(CNAME(name)),
        ));
        let bytes = response.to_vec().unwrap();
        for bit in 0..bytes.len() * 8 {
            let mut bytes = bytes.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert_matched_and_limited(&bytes);
        }
    }
}
