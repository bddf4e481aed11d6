//! Adapters between the engine and the notifier. The engine wakes the notifier, which looks up
//! channels and reports back failures and due escalation steps.

use async_trait::async_trait;
use vigilmon_common::id::{ChannelId, IncidentId};
use vigilmon_common::incident::{Incident, IncidentStatus, Scope, Subject};
use vigilmon_common::notify::channel::{Channel, ChannelKind};
use vigilmon_common::notify::delivery::{Failure, FailureKind, Retries};
use vigilmon_common::notify::outbox::{OutboxEntry, OutboxEntrySubject};
use vigilmon_common::notify::{silenced, steps, warnings};
use vigilmon_common::time::Time;

use super::command::{CommandError, IncidentMessage};
use super::context::Notifier;
use super::directory::Key;
use super::fleet::{self, Repair};
use super::handle::Handle;
use super::owner::ShardMessage;
use crate::notify::{Channels, PendingNotification, Sender, Untrusted};

#[async_trait]
impl Notifier for Sender {
    fn added(&self, entries: Vec<OutboxEntry>) {
        Sender::added(self, entries);
    }

    async fn probe(&self) {
        self.list_pending(ChannelId::from_bytes([0; 16])).await;
    }

    fn channel_changed(&self, channel: &Channel) {
        self.channel_saved(channel.id);
    }

    fn silence_ended(&self) {
        Sender::silence_ended(self);
    }

    fn holds_changed(&self, incidents: Vec<IncidentId>) {
        Sender::holds_changed(self, incidents);
    }

    async fn waiting(&self, channel: ChannelId) -> Option<Vec<PendingNotification>> {
        Sender::waiting(self, channel).await
    }

    async fn waiting_steps(&self, incident: IncidentId) -> Option<Vec<OutboxEntry>> {
        self.list_steps(incident).await
    }

    async fn retries(&self) -> Option<Retries> {
        self.count_retries().await
    }
}

#[async_trait]
impl Channels for Handle {
    fn channel(&self, id: ChannelId) -> Option<Channel> {
        let project = self.context.projects.owner(&Key::Channel(id));
        project.directory.read().channels().get(&id).cloned()
    }

    fn down_now(&self, channel: &Channel) -> Option<usize> {
        let open = self.in_project_of(channel.project).incidents(true);
        Some(
            open.iter()
                .filter(|one| one.scope == Scope::Global && !one.is_incoming())
                .count(),
        )
    }

    fn untrusted(&self, channel: &Channel) -> Option<Untrusted> {
        if self
            .context
            .projects
            .get(channel.project)
            .settings()
            .trusted
        {
            return None;
        }
        let project = self.in_project_of(channel.project);
        let mut members = match &channel.kind {
            ChannelKind::Email { to } => to.clone(),
            ChannelKind::Webhook { .. }
            | ChannelKind::Post { .. }
            | ChannelKind::Inbox
            | ChannelKind::Rotation(_) => Vec::new(),
        };
        members.retain(|address| project.is_member(address));
        Some(Untrusted { members })
    }

    fn is_suspended(&self, channel: &Channel) -> bool {
        let project = self.context.projects.get(channel.project);
        project.settings().suspension.is_some()
    }

    fn email_limit(&self, channel: &Channel) -> Option<u32> {
        let project = self.context.projects.get(channel.project);
        project.settings().limits().mails
    }

    async fn reserve_emails(&self, channel: &Channel, emails: u32) -> Result<Time, Failure> {
        let project = self.in_project_of(channel.project);
        let reserved = Handle::reserve_emails(&project, emails).await;
        reserved.map_err(|error| match error {
            // Not retried, so that the fallback channel is notified immediately.
            CommandError::Rejected { message, hint } => {
                Failure::new(FailureKind::Permanent, format!("{message}; {hint}"))
            }
            error => Failure::transient(error.to_string()),
        })
    }

    async fn reserve_report_emails(&self, channel: &Channel, emails: u32) -> Result<Time, Failure> {
        let project = self.in_project_of(channel.project);
        // Retried, because the limit resets before the entry expires.
        let reserved = project.reserve_bulk_emails(emails).await;
        reserved.map_err(|error| Failure::transient(error.to_string()))
    }

    fn is_report_only(&self, channel: &Channel) -> bool {
        let project = self.context.projects.get(channel.project);
        project.routing().report_only.contains(&channel.id)
    }

    async fn refund_emails(&self, channel: &Channel, emails: u32, reserved_at: Time) {
        let project = self.in_project_of(channel.project);
        Handle::refund_emails(&project, emails, reserved_at).await;
    }

    fn next_outbox_id(&self) -> u64 {
        self.context.outbox_ids.next()
    }

    async fn disable(&self, id: ChannelId, reason: String) {
        // Do not wait for the result, so that the fleet owner cannot delay deliveries. Sending
        // fails only while the engine is stopping, and the next attempt then disables the channel.
        let project = self.context.projects.owner(&Key::Channel(id));
        let (command, _) = fleet::command(&project, move |fleet| {
            Box::pin(async move { fleet.disable_channel(id, reason).await })
        });
        let _ = self.fleet.send(command).await;
    }

    async fn failing(&self, id: ChannelId, error: Option<String>) {
        // As in `disable`. The worker reports the failure again after the next start.
        let project = self.context.projects.owner(&Key::Channel(id));
        let (command, _) = fleet::command(&project, move |fleet| {
            Box::pin(async move { fleet.channel_failing(id, error).await })
        });
        let _ = self.fleet.send(command).await;
    }

    async fn smtp_result(&self, channel: &Channel, result: Result<(), String>) {
        self.record_smtp_result(channel.project, result).await;
    }

    async fn reconfigured(&self, id: ChannelId) {
        // As in `disable`. The next start has the same effect.
        let project = self.context.projects.owner(&Key::Channel(id));
        let (command, _) = fleet::command(&project, move |fleet| {
            Box::pin(fleet.resend_openings(id, Repair::Reconfigured))
        });
        let _ = self.fleet.send(command).await;
    }

    async fn undelivered(&self, entry: &OutboxEntry) {
        self.send_receipt(entry).await;
    }

    async fn copy_attempted(&self, entry: &OutboxEntry) {
        self.send_receipt(entry).await;
    }

    async fn step_due(&self, entry: OutboxEntry) {
        if matches!(entry.subject, OutboxEntrySubject::Warning(_))
            && let Some(monitor) = warnings::monitor_of(&entry)
        {
            let message =
                ShardMessage::Incident(IncidentMessage::StepDue(monitor, Box::new(entry)));
            let _ = self.owner(monitor).send(message).await;
            return;
        }
        let project = self.context.projects.owner(&Key::Channel(entry.channel));
        let incident = match &entry.subject {
            OutboxEntrySubject::Incident(id) => project.incidents.get(*id),
            OutboxEntrySubject::Warning(_)
            | OutboxEntrySubject::Test(_)
            | OutboxEntrySubject::Report(_)
            | OutboxEntrySubject::Shift(_) => None,
        };
        let entry = Box::new(entry);
        // Sending fails only while the engine is stopping. The step is due again after a restart.
        match incident.as_ref().map(|i| &i.subject) {
            Some(Subject::Monitor(details)) => {
                let message = IncidentMessage::StepDue(details.id, entry);
                let _ = self.send_to_owner(details, message).await;
            }
            Some(Subject::System(_)) => {
                let (command, _) = fleet::command(&project, move |fleet| {
                    Box::pin(async move { fleet.step_due(*entry).await })
                });
                let _ = self.fleet.send(command).await;
            }
            // The janitor has archived the incident, so no owner can evaluate the step.
            None => self
                .context
                .notifier
                .added(vec![silenced::cancel_obsolete(*entry)]),
        }
    }
}

impl Handle {
    /// The time and channels of an incident's next escalation step, if they are known.
    pub async fn next_escalation(&self, incident: &Incident) -> Option<(Time, Vec<ChannelId>)> {
        if incident.status != IncidentStatus::Open {
            return None;
        }
        let waiting = self.context.notifier.waiting_steps(incident.id).await?;
        steps::next(
            &waiting,
            incident,
            &self.routing(),
            self.context.clock.now(),
        )
    }

    /// Passes an outbox entry to the owner of its incident, if that is open.
    async fn send_receipt(&self, entry: &OutboxEntry) {
        let OutboxEntrySubject::Incident(id) = entry.subject else {
            return;
        };
        let project = self.context.projects.owner(&Key::Channel(entry.channel));
        let incident = project.incidents.get(id).filter(|it| it.is_open());
        let Some(incident) = incident else {
            return;
        };
        let entry = Box::new(entry.clone());
        // Sending fails only while the engine stops.
        let Subject::Monitor(details) = &incident.subject else {
            let (command, _) = fleet::command(&project, move |fleet| {
                Box::pin(async move { fleet.system_receipt(&entry).await })
            });
            let _ = self.fleet.send(command).await;
            return;
        };
        let message = IncidentMessage::Receipt(details.id, entry);
        let _ = self.send_to_owner(details, message).await;
    }
}
