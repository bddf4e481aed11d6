//! Storage encoding of status page subscribers.

use vigilmon_common::id::StatusPageId;
use vigilmon_common::status_page::subscriber::{Confirmation, Ledger, Subscriber, SubscriberState};

use super::pb::subscriber_ledger;
use super::{Invalid, Stored, id, parse_field, pb, raw, time};

impl Stored for (StatusPageId, Subscriber) {
    type Message = pb::Subscriber;
    const NAME: &'static str = "subscriber";

    fn to_message(&self) -> pb::Subscriber {
        let (page, subscriber) = self;
        pb::Subscriber {
            page: raw(page.as_bytes()),
            number: subscriber.number,
            email: subscriber.email.to_string(),
            confirmed: subscriber.state == SubscriberState::Confirmed,
            since_ms: subscriber.since.as_millis(),
            confirmation_due: subscriber.confirmation_due,
            secret: raw(&subscriber.secret),
        }
    }

    fn from_message(m: pb::Subscriber) -> Result<Self, Invalid> {
        let subscriber = Subscriber {
            number: m.number,
            email: parse_field(&m.email)?,
            state: match m.confirmed {
                true => SubscriberState::Confirmed,
                false => SubscriberState::Pending,
            },
            since: time(m.since_ms),
            confirmation_due: m.confirmation_due,
            secret: id(&m.secret, std::convert::identity)?,
        };
        Ok((id(&m.page, StatusPageId::from_bytes)?, subscriber))
    }
}

impl Stored for (StatusPageId, Ledger) {
    type Message = pb::SubscriberLedger;
    const NAME: &'static str = "subscriber ledger";

    fn to_message(&self) -> pb::SubscriberLedger {
        let (page, ledger) = self;
        let confirmation = |it: &Confirmation| subscriber_ledger::Confirmation {
            address_hash: it.address_hash,
            at_ms: it.at.as_millis(),
        };
        pb::SubscriberLedger {
            page: raw(page.as_bytes()),
            last_number: ledger.last_number,
            confirmations: ledger.confirmations.iter().map(confirmation).collect(),
        }
    }

    fn from_message(m: pb::SubscriberLedger) -> Result<Self, Invalid> {
        let confirmation = |it: &subscriber_ledger::Confirmation| Confirmation {
            address_hash: it.address_hash,
            at: time(it.at_ms),
        };
        let ledger = Ledger {
            last_number: m.last_number,
            confirmations: m.confirmations.iter().map(confirmation).collect(),
        };
        Ok((id(&m.page, StatusPageId::from_bytes)?, ledger))
    }
}
