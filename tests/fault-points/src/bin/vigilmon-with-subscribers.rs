//! Adds confirmed subscribers to every status page of a stopped coordinator, for the benchmarks:
//! `vigilmon-with-subscribers DATA COUNT`. The public form accepts only 100 addresses per hour.

use std::path::Path;
use std::sync::Arc;

use vigilmon_common::id::Epoch;
use vigilmon_common::status_page::subscriber::{Subscriber, SubscriberChange, SubscriberState};
use vigilmon_runtime::random;
use vigilmon_store::secret::SecretKey;
use vigilmon_store::{Change, DataDir};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [data, count] = &arguments[..] else {
        anyhow::bail!("specify the data directory and the number of subscribers");
    };
    let data = DataDir::open(Path::new(data))?;
    let key = SecretKey::open(data.path())?;
    let opened = vigilmon_store::open(&data, Epoch::from_bytes([0; 16]), Arc::new(key)).await?;
    let mut changes = Vec::new();
    for page in opened.state.status_pages.values() {
        for number in 1..=count.parse::<u64>()? {
            let subscriber = SubscriberChange::Put(Subscriber {
                number,
                email: format!("subscriber{number}@example.com").parse()?,
                state: SubscriberState::Confirmed,
                since: page.created_at,
                confirmation_due: false,
                secret: random::bytes(),
            });
            changes.push(Change::Subscriber(page.id, subscriber));
        }
    }
    opened.stores.state.commit(changes).await?;
    opened.stores.close().await?;
    Ok(())
}
