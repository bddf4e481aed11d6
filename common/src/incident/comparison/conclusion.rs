//! The sentence that summarizes a comparison. It states what was observed, and only suggests a cause.

use vigilmon_model::outcome::ReasonCode;

use super::{Cause, Fact, Group, Phase, Row, Step};

/// `causes` has one entry for each group. A healthy group is the last.
pub(super) fn of(groups: &[Group], causes: &[Cause], rows: &[Row]) -> String {
    let row = |fact: Fact| rows.iter().find(|row| row.fact == fact);
    let Some((healthy, failing)) = groups.split_last().filter(|(last, _)| !last.is_failing) else {
        return all_failing(row(Fact::Address).is_some_and(Row::differs));
    };
    let differs = |fact: Fact| {
        row(fact).is_some_and(|row| row.cells[..failing.len()].iter().all(|it| it.differs))
    };
    let is_same_address = row(Fact::Redirects).is_none()
        && row(Fact::Address)
            .or(row(Fact::NameServer))
            .is_some_and(is_shared_with_healthy);
    let subject = match failing {
        [group] if group.regions.len() == 1 => "The failing region",
        _ => "The failing regions",
    };
    let others = match healthy.regions.len() {
        1 => "the healthy region",
        _ => "the healthy regions",
    };
    let from_same = match is_same_address {
        true => " from the same address",
        false => "",
    };
    let predicate = if differs(Fact::Address) {
        let and = match differs(Fact::Certificate) {
            true => " and received a different certificate",
            false => "",
        };
        format!(
            "resolved a different address than {others}{and}, which suggests a problem with DNS \
             or with the server at that address"
        )
    } else if differs(Fact::NameServer) {
        format!("queried a different name server than {others}, so the records may differ")
    } else if differs(Fact::Certificate) {
        format!(
            "received a different certificate{from_same}, which suggests a proxy on the path or \
             a server with another certificate"
        )
    } else if failing.len() > 1 {
        format!("failed in different ways, while the check passed in {others}")
    } else if let Cause::Failed {
        code: ReasonCode::Latency,
        ..
    } = causes[0]
    {
        format!(
            "exceeded the latency limit, but {others} did not, which can be caused by the network \
             path or by the server"
        )
    } else {
        match causes[0].step() {
            Some(Step::During(Phase::Dns)) => format!(
                "could not resolve a hostname that resolves in {others}, which suggests a DNS \
                 problem"
            ),
            Some(Step::During(Phase::Connect)) if is_same_address => format!(
                "could not connect to the same address that works from {others}, which suggests \
                 a problem with the network path or a firewall"
            ),
            Some(Step::During(Phase::Connect)) => format!("could not connect, but {others} could"),
            Some(Step::During(Phase::Tls)) => {
                format!("connected, but failed the TLS handshake, which succeeded in {others}")
            }
            Some(Step::During(Phase::FirstByte | Phase::Transfer)) => format!(
                "did not receive a complete response{from_same}, but {others} did, which can be \
                 caused by the network path or by the server"
            ),
            Some(Step::Assertions) => {
                let what = match differs(Fact::Status) {
                    true => "status",
                    false => "response",
                };
                format!(
                    "received a different {what}{from_same}, which suggests a problem with the \
                     server or a proxy rather than with connectivity"
                )
            }
            None => format!("failed a check that passed in {others}"),
        }
    };
    format!("{subject} {predicate}.")
}

fn all_failing(has_different_addresses: bool) -> String {
    let and = match has_different_addresses {
        true => " and at different addresses",
        false => "",
    };
    format!("All compared regions failed, but in different ways{and}.")
}

/// Whether a healthy region observed every value of the failing regions.
fn is_shared_with_healthy(row: &Row) -> bool {
    row.cells.split_last().is_some_and(|(healthy, failing)| {
        let mut values = failing.iter().flat_map(|cell| &cell.values);
        values.all(|value| healthy.observed().any(|other| other.text == value.text))
    })
}
