//! Applies changes of the stored server settings to a running term.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use vigilmon_engine::demo::inbox::Inbox;
use vigilmon_engine::engine::Handle;
use vigilmon_engine::mailing::MailingSender;
use vigilmon_engine::notify::SendersSlot;
use vigilmon_store::postgres::Lease;

use super::process::Process;
use super::services::ServiceBuilder;

/// Replaces everything that depends on the settings after each change, and then publishes them.
pub(super) async fn follow(
    builder: ServiceBuilder,
    senders: SendersSlot,
    inbox: Inbox,
) -> anyhow::Result<()> {
    let (process, engine, key) = (&builder.process, &builder.engine, &builder.key);
    let mut stored = engine.stored_settings();
    loop {
        let version = process.settings.borrow().version;
        let changed = Arc::clone(&*stored.wait_for(|it| it.version != version).await?);
        let settings = process.configured.resolve(&changed, key);
        let services = builder.build(&settings).await?;
        senders.replace(process.senders(&settings, key, inbox.clone())?);
        let public_url = settings.link_base().to_owned();
        let addresses = process.probe_addresses(&settings);
        engine.use_settings(public_url, addresses).await?;
        process.dispatcher.replace_services(services);
        process.settings.send_replace(Arc::new(settings));
        tracing::info!("server settings applied");
    }
}

/// Sends subscriber emails whenever an SMTP server is configured, until `stop`.
pub(super) async fn send_mailings(
    process: Arc<Process>,
    engine: Handle,
    lease: Option<Arc<Lease>>,
    stop: CancellationToken,
) -> anyhow::Result<()> {
    let mut changes = process.settings.subscribe();
    while !stop.is_cancelled() {
        let settings = Arc::clone(&changes.borrow_and_update());
        let outdated = stop.child_token();
        let watch = async {
            stop.run_until_cancelled(changes.changed()).await;
            outdated.cancel();
        };
        match settings.smtp.clone() {
            Some(smtp) => {
                let public_url = settings.link_base().to_owned();
                let sender = MailingSender::new(engine.clone(), smtp, public_url)?;
                tokio::join!(sender.run(lease.clone(), outdated.clone()), watch).0?;
            }
            None => watch.await,
        }
    }
    Ok(())
}
