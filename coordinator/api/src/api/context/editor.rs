//! The operations of the editor context: changing resources and using secrets.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedMutexGuard, mpsc};
use vigilmon_common::account::Email;
use vigilmon_common::address::AddressPolicy;
use vigilmon_common::heartbeat::{Heartbeat, HeartbeatDraft, HeartbeatSpec, PingToken};
use vigilmon_common::id::{ChannelId, IncidentId, MonitorId, ObjectiveId, RouteId, StatusPageId};
use vigilmon_common::incident::Incident;
use vigilmon_common::monitor::draft::MonitorDraft;
use vigilmon_common::monitor::{Monitor, MonitorSpec};
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::{Channel, ChannelKind, ChannelOptions, Route};
use vigilmon_common::notify::route::RouteDraft;
use vigilmon_common::objective::{Objective, ObjectiveDraft};
use vigilmon_common::problem::{Problem, Problems};
use vigilmon_common::rotation::Override;
use vigilmon_common::silence::{Silence, SilenceDraft, SilenceEdit};
use vigilmon_common::status_page::notice::PostDraft;
use vigilmon_common::status_page::subscriber::Added;
use vigilmon_common::status_page::{Post, PostStatus, StatusPage, StatusPageDraft};
use vigilmon_common::time::Time;
use vigilmon_engine::channels::Checker;
use vigilmon_engine::demo::DemoSite;
use vigilmon_engine::engine::{
    CheckRow, CheckTarget, CommandError, Configuration, DesiredConfiguration, DesiredMonitors,
    Plan, PlanExtras, Throttled,
};
use vigilmon_store::secret::SecretKey;
use vigilmon_store::undo::{ChangeId, ChangeRecord, ObjectId, Removal};
use vigilmon_store::{DeliveryRecord, IncomingKey, PingKeyRecord, Seal, StoreError};

use super::Editor;
use crate::api::Result;

impl Editor {
    pub(in crate::api) fn secret_key(&self) -> &SecretKey {
        &self.api().key
    }

    pub(in crate::api) fn channel_checker(&self) -> Arc<Checker> {
        let mut checker = Arc::clone(&self.api().channels);
        if !self.is_trusted() {
            Arc::make_mut(&mut checker).addresses = AddressPolicy::public_only();
        }
        checker
    }

    /// The unexpired record of a removed object.
    pub(in crate::api) fn removal(&self, id: &ObjectId) -> Option<Arc<Removal>> {
        self.directory().removals().get(id, self.now()).cloned()
    }

    pub(in crate::api) fn demo_site(&self) -> Option<&DemoSite> {
        self.api().demo.as_ref()
    }

    delegate! {
        pub(in crate::api) fn check(target: CheckTarget) -> Result<(usize, mpsc::Receiver<CheckRow>), CommandError>;
        pub(in crate::api) fn admit_on_demand() -> Result<(), Throttled>;
        pub(in crate::api) fn is_member(address: &str) -> bool;
        pub(in crate::api) fn check_replacement(draft: &MonitorDraft, replaces: Option<&Name>) -> Result<MonitorSpec, Problems>;
        pub(in crate::api) fn encryption() -> Arc<dyn Seal>;
        pub(in crate::api) fn ping_key() -> Option<PingKeyRecord>;
        pub(in crate::api) fn incoming_key() -> Option<IncomingKey>;
        pub(in crate::api) fn ping_token_holder(digest: &[u8; 32]) -> Result<Option<MonitorId>, Problem>;
        pub(in crate::api) fn monitor_quota_problems(count: usize) -> Problems;
        pub(in crate::api) fn plan(
            on: &Configuration, desired: &DesiredConfiguration, monitors: &DesiredMonitors<'_>,
            extras: &PlanExtras, problems: Problems, new_token: &dyn Fn() -> PingToken
        ) -> Result<Plan, Problems>;
    }

    delegate! {
        pub(in crate::api) async fn find_changes(
            ids: std::ops::Range<ChangeId>, limit: usize, matches: Box<dyn Fn(&ChangeRecord) -> bool + Send + Sync>
        ) -> Result<Vec<ChangeRecord>, StoreError>;
    }

    pub(in crate::api) async fn lock_applies(&self) -> OwnedMutexGuard<()> {
        self.engine().lock_applies().await
    }

    commands! {
        add_monitor(draft: MonitorDraft, paused: bool) -> Arc<Monitor>;
        change_monitor(
            reference: &str,
            etag: Option<u64>,
            edit: Option<impl FnOnce(&MonitorSpec) -> Result<MonitorDraft, Problems> + Send + 'static>,
            paused: Option<bool>
        ) -> Arc<Monitor>;
        pause_monitor(reference: &str, paused: bool) -> Arc<Monitor>;
        remove_monitor(reference: &str, etag: Option<u64>, keys: Vec<String>) -> ();

        add_heartbeat(draft: HeartbeatDraft, token: PingToken, paused: bool) -> Arc<Heartbeat>;
        update_heartbeat(
            reference: &str,
            etag: Option<u64>,
            edit: impl FnOnce(&HeartbeatSpec) -> Result<HeartbeatDraft, Problems> + Send + 'static,
            paused: Option<bool>,
            token: Option<PingToken>
        ) -> Arc<Heartbeat>;
        pause_heartbeat(reference: &str, paused: bool) -> Arc<Heartbeat>;
        remove_heartbeat(reference: &str, etag: Option<u64>, keys: Vec<String>) -> ();
        rotate_ping_token(reference: &str, token: PingToken, overlap: Option<Duration>) -> Arc<Heartbeat>;
        first_ping_key(key: PingKeyRecord) -> PingKeyRecord;
        set_ping_key(key: PingKeyRecord) -> ();
        set_incoming_key(key: IncomingKey, rotates: bool) -> IncomingKey;

        acknowledge(id: IncidentId, note: String) -> Incident;
        resolve(id: IncidentId, force: bool) -> Incident;
        comment(id: IncidentId, text: String) -> Incident;
        set_excluded(incident: Arc<Incident>, excluded: bool) -> ();

        create_channel(name: Name, kind: ChannelKind, options: ChannelOptions) -> Channel;
        update_channel(
            reference: &str, name: Option<Name>, kind: Option<ChannelKind>, options: ChannelOptions, etag: Option<u64>
        ) -> Channel;
        remove_channel(reference: &str) -> ();
        test_channel(reference: &str) -> String;
        test_channel_as_critical(reference: &str) -> String;
        test_report(reference: &str) -> String;
        create_override(rotation: ChannelId, to: Vec<ChannelId>, from: Time, until: Time) -> Override;
        delete_override(rotation: ChannelId, id: u64) -> ();
        resend_delivery(reference: &str, record: DeliveryRecord) -> u64;

        save_route(draft: RouteDraft, replaces: Option<(RouteId, Option<u64>)>) -> Route;
        remove_route(reference: &str) -> ();
        save_objective(draft: ObjectiveDraft, replaces: Option<(ObjectiveId, Option<u64>)>) -> Objective;
        remove_objective(reference: &str, etag: Option<u64>) -> ();
        create_silence(draft: SilenceDraft) -> Silence;
        update_silence(reference: String, edit: SilenceEdit) -> Silence;
        remove_silence(reference: String) -> Silence;

        save_status_page(draft: StatusPageDraft, replaces: Option<(StatusPageId, Option<u64>)>) -> StatusPage;
        remove_status_page(reference: &str, etag: Option<u64>) -> ();
        publish_post(reference: &str, status: PostStatus, draft: PostDraft) -> Post;
        update_post(reference: &str, number: u64, title: Option<String>, text: Option<String>) -> Post;
        remove_post(reference: &str, number: u64) -> ();
        add_subscribers(reference: &str, emails: BTreeSet<Email>) -> Added;
        remove_subscriber(reference: &str, email: Email) -> ();

        apply(plan: Plan, extras: PlanExtras) -> ();
    }
}
