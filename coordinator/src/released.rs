//! The released paths of the items that are defined in the internal crates. Do not add to them.

pub mod account_mail {
    pub use vigilmon_api::account_mail::AccountMailer;
}

pub mod channels {
    pub use vigilmon_engine::channels::Checker;
}

pub mod demo {
    pub use vigilmon_engine::demo::{Broken, DemoSite, UNAFFECTED_MONITORS};
    pub mod inbox {
        pub use vigilmon_engine::demo::inbox::{Inbox, InboxMessage};
    }

    pub mod job {
        pub use vigilmon_engine::demo::job::DemoJob;
    }
}

pub mod engine {
    pub use vigilmon_engine::engine::{
        Actor, AgentState, AgentView, Arrival, CREATED_BY, CREATED_BY_SLUG_MAX, CheckRow,
        CheckTarget, CommandError, Configuration, DesiredConfiguration, Directory, Handle,
        HeartbeatStatuses, InFlightPing, IncidentPlace, IntakeStatus, LimitReached,
        MonitorStatuses, NewApiToken, NewInvitation, Notifier, OVERLAP_DEFAULT, OVERLAP_MAX,
        Object, Options, PageEntryStatus, PingRefusal, PingRequest, PingTarget, Plan, PublicPage,
        SESSION_QUEUE, Save, SharedDirectory, SharedIncidents, SlugRefusal, StatusCache, ToAgent,
        UptimeLately, Waiting, WantedChannel, WantedRegion, WatchError, Watched, Watcher, start,
        start_with,
    };
}

pub mod metrics {
    pub use vigilmon_engine::metrics::{
        AgentLabels, ChannelLabel, Heartbeats, HttpMetrics, IncidentLabels, Metrics,
        NotificationLabels, PingCounters, PingLabel, ResultLabels, StatusLabel,
    };
}

pub mod notify {
    pub use vigilmon_engine::notify::{
        Channels, Mailbox, Options, Sender, Senders, Untrusted, Waiting, Worker, channel,
    };
}

pub mod oidc {
    pub use vigilmon_api::oidc::Oidc;
}

pub mod secret {
    pub use vigilmon_store::secret::{FILE, KeyError, OpenError, SecretKey};
}

pub mod smtp {
    pub use vigilmon_engine::smtp::{Authorities, Encryption, Hello, Smtp, URL_FIELD};
}

pub mod store {
    pub use vigilmon_store::{
        AgentRecord, AgentTokenRecord, ApiTokenRecord, AssignmentSpan, AuditEntry, Change, Chunk,
        CommitNo, DataDir, DataDirError, DeliveryPlace, DeliveryRecord, DeliveryResult,
        DiskHistory, DiskState, Entry, EventRecord, FORMAT, Health, HistoryNo, HistoryRecord,
        HistoryStore, KeptMessage, OpenError, Opened, PendingId, PendingRecord, PingKeyRecord,
        Plain, RefusalRecord, RegionRecord, RegionResult, ResultQuery, Role, RowId, SEAL_AGE,
        SUMMARY_AGE, Seal, SealError, State, StateStore, StoreError, StoredPing, Stores, open,
        open_allowing_missing_history,
    };
    pub mod backup {
        pub use vigilmon_store::backup::{Backup, RestoreError, of, of_running, read, write};
    }

    pub mod copy {
        pub use vigilmon_store::copy::{Contents, CopyError, into_database, into_folder};
    }

    pub mod memory {
        pub use vigilmon_store::memory::{MemoryHistory, MemoryState, stores};
    }

    pub mod postgres {
        pub use vigilmon_store::postgres::{
            Cluster, DatabaseError, DatabaseUrl, Lease, Membership, Session, Status, open,
        };
    }
}

pub mod tls {
    pub use vigilmon_store::tls::{
        Authority, CA_FILE, Certificate, CertificateError, ServerTls, TlsError, own_names,
        server_names,
    };

    pub use crate::listener::tls::{Secure, accept};
}

pub mod token {
    pub use vigilmon_store::token::{
        AGENT_PREFIX, API_PREFIX, PING_KEY_PREFIX, digest, for_pings, project_key,
    };
}

pub mod web_sessions {
    pub use vigilmon_api::web_sessions::{Permissions, SignedIn, WebSessions, link_url};
}
