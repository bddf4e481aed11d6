//! Imports the public paths of the released versions, so that removing one fails the build. Items
//! that macros generate are not listed.
#![allow(unused_imports, reason = "the imports are the test")]

#[rustfmt::skip]
const _: () = {
    { use vigilmon_common::account::{ACCOUNTS_MAX, Account, AccountChange, AccountError, Accounts,
        AuditEvent, Credentials, Email, INVITATION_LIFETIME, Identity, InvalidEmail, InvalidRole,
        Invitation, Joiner, LINKS_MAX, LINK_LIFETIME, Link, LinkPurpose, LinkTarget, MEMBERS_MAX,
        Member, MemberRole, SESSIONS_MAX, Session, Totp, Update, link_url}; }
    { use vigilmon_common::address::{AddressClass, AddressPolicy, Denied, PUBLIC_ONLY_REMEDY,
        is_local_name, parse_networks}; }
    { use vigilmon_common::annotations::{Annotations, AnnotationsDraft, DESCRIPTION_MAX,
        RUNBOOK_URL_MAX}; }
    { use vigilmon_common::assertion::{Answer, CheckedResponse, Held, InvalidJsonAssertion,
        InvalidPattern, JSON_ASSERTION_MAX, JsonAssertion, JsonOp, Needed, PATH_MAX, PATTERN_MAX,
        Pattern, Refused, Verdict, judge, judge_latency, judge_masked, needed}; }
    { use vigilmon_common::assertion::white_space::{stands_for, suggested}; }
    { use vigilmon_common::certificate::{Expiry, ExpiryWarnings, Validity, days_left, describe,
        expires_in, time_left, valid_until}; }
    { use vigilmon_common::cluster::{CLOCK_TOLERATED, Concern, GONE_AFTER, HOLD, Hold, Identity,
        LEASE, Listed, Member, Moment, RENEW_EVERY, Step, StoredLease}; }
    { use vigilmon_common::csv::{write}; }
    { use vigilmon_common::decide::{AgentStatus, CheckNow, Constants, Durable, DurableOf, Effect,
        Flapping, Input, LastStatus, MonitorState, Outvoted, Readings, RegionView, Said, Status,
        StatusSummary, View, advice, all_advice, detection_bound, detection_time}; }
    { use vigilmon_common::dependency::{Candidates, FIELD, Graph, LEVELS_MAX, PARENTS_MAX, Scope,
        Violation, check_parents}; }
    { use vigilmon_common::difference::{Change, Field, difference}; }
    { use vigilmon_common::duration::{DURATION_MAX, InvalidDuration, format, parse, rounded}; }
    { use vigilmon_common::exposition::{Format}; }
    { use vigilmon_common::fleet::assignment::{Candidate, KEEPS_SHARE, REPLICAS, choose, eligible};
        }
    { use vigilmon_common::fleet::budget::{Budgets, HOSTS_MAX, PER_AGENT, PER_HOST, Rate}; }
    { use vigilmon_common::fleet::capacity::{Level, Load, LogLimiter}; }
    { use vigilmon_common::fleet::coverage::{RegionChange, abbreviated, quorum_warning,
        vacancy_warning}; }
    { use vigilmon_common::fleet::outdated::{cause}; }
    { use vigilmon_common::fleet::pool::{Member, Pool, RECONNECT_GRACE, REMOVE_AFTER,
        last_to_leave}; }
    { use vigilmon_common::fleet::presence::{Effect, Input, LOST_AFTER, Presence, WARM_UP}; }
    { use vigilmon_common::fleet::quarantine::{Effect, Failing, Quarantine, Seen, Sight, Thresholds,
        quarantined_region}; }
    { use vigilmon_common::fleet::skew::{ABOUT, Reading, Skew, SkewTracker, cause}; }
    { use vigilmon_common::fleet::system::{Cause, cause_key, key_of, last_recovery, open,
        project_key, revise}; }
    { use vigilmon_common::fleet::unjudged::{ABOUT, Report, TOLD_AFTER, Unjudged, Watch,
        is_blind_in, lacks_agents, note_reject, refusal}; }
    { use vigilmon_common::fleet::unjudged::outages::{Condition, Outages, about, cause, is_active,
        monitors_of, resolution}; }
    { use vigilmon_common::form_data::{value}; }
    { use vigilmon_common::heartbeat::{AGENT_MAX, Availability, BODIES_KEPT, BODIES_TOTAL_MAX,
        BODY_KEPT_MAX, Bodies, CRON_GRACE_DEFAULT, Cron, DOWNTIME_SHORT_MAX, Deadlines, Downtime,
        Due, Durable, EARLY_MAX, EVERY_MIN, EarlyEnd, EarlyEnds, Effect, Expected, FIRES_AFTER,
        GAP_MAX, GENERATED_TOKEN_LEN, Gap, Heartbeat, HeartbeatDraft, HeartbeatFacts, HeartbeatSpec,
        HeartbeatState, HeartbeatStatus, Input, Intake, InvalidSchedule, KeptBody, LastPing,
        MARK_EVERY, MESSAGE_MAX, MOVED_MAX, Mark, Method, OpenRun, PINGS_KEPT, Ping, PingGroup,
        PingToken, RID_MAX, RUNS_MAX, Report, SET_BACK_MIN, SPAN_MAX, STORED_A_SECOND, Schedule,
        Signal, Spelling, StatusSummary, TIMED_RUNS_MAX, TIME_ZONE_DEFAULT, Unclear, Unobserved,
        View, check_ping_token, failure_message, fields, is_pasted, is_ping_token, is_rid, is_slug,
        marks, output_excerpt, ping_token_problem, ping_token_taken, slug, slug_in_url, slug_taken,
        stored_output}; }
    { use vigilmon_common::heartbeat::snippets::{Snippet, all}; }
    { use vigilmon_common::id::{InvalidId}; }
    { use vigilmon_common::identity::{AssignmentDigest, InvalidPlace, MONITOR_SHARDS, Place,
        Purpose, RowSubject, agent_id, copy_key, digest_key, h, incident_id, nonce,
        notification_key, phase, receiver_key, resent_warning_id, shard, spec_hash,
        system_incident_id, warning_id}; }
    { use vigilmon_common::incident::{AFFECTED_MAX, ActionKind, AgentEvidence, Author, Confirmation,
        Dependencies, Evidence, Hold, HoldPhase, Incident, IncidentFilter, IncidentLog,
        IncidentLogOf, IncidentStatus, Latest, MonitorFacts, NotifiedChannel, Refusal,
        RegionEvidence, Resolution, Scheduled, ScheduledKind, ScheduledRow, Scope, Snapshot,
        Standing, Subject, SystemFacts, Transition, TransitionKind, UpSpans, VoteState}; }
    { use vigilmon_common::incident::comparison::{Cell, Comparison, Fact, Group, Row, Value}; }
    { use vigilmon_common::join_token::{ADDRESSES_MAX, AGENT_PREFIX, API_PREFIX, Credential,
        InvalidAddress, InvalidContents, InvalidCredential, InvalidJoinToken, JoinToken, PREFIX,
        Reachability, SERVER_NAME, StartCommand, is_local_only, parse_address, parse_addresses}; }
    { use vigilmon_common::maintenance::{FormerIdentity, Identity, LISTED_AHEAD, LogChange,
        MaintenanceAt, MaintenanceLog, PublicWindow, RECORDS_MAX, Record, RecordKey, Revision,
        Target, WindowKey}; }
    { use vigilmon_common::monitor::{Check, CheckHash, CheckHasher, CheckProxy, ClientCertificate,
        CustomResolver, Destination, DnsDraft, DnsSpec, DomainDraft, DomainSpec, Escaped, GrpcDraft,
        GrpcSpec, HostName, HostPort, HttpDraft, HttpSpec, INVERT, InvalidStatusSet, Known,
        MailDraft, MailProtocol, MailSpec, MailTls, Meaning, MeaningBytes, MinValidity, Monitor,
        MonitorDraft, MonitorSpec, MovedSecrets, MqttDraft, MqttSpec, Names, Options, OptionsDraft,
        OwnCertificates, OwnCertificatesDraft, PUBLIC_ONLY, PingDraft, PingSpec, ProxyProtocol,
        RedisDraft, RedisSpec, Scheme, ServerCheck, ServerUrl, Severity, SqlDraft, SqlProtocol,
        SqlSpec, SshDraft, SshSpec, SslMode, StatusSet, TcpDraft, TcpSpec, TlsDraft, TlsSpec,
        UdpDraft, UdpSpec, WsDraft, WsSpec, display_target, fields, lacking}; }
    { use vigilmon_common::monitor::dns::{Answered, Data, DnsDraft, DnsSpec, ExpectedRecord, Rcode,
        Record, SERVER_REQUIRED, SERVER_REQUIRED_REMEDY, Transport}; }
    { use vigilmon_common::monitor::draft::{CheckClientCertificate, HttpDraft, INTERVAL_DEFAULT,
        INTERVAL_MAX, INTERVAL_MIN, Known, LABELS_MAX, MonitorDraft, REGIONAL_AFTER_DEFAULT,
        REGIONS_MAX, SPEC_MAX, TIMEOUT_DEFAULT, TIMEOUT_MIN, default_timeout}; }
    { use vigilmon_common::monitor::http::{Basic, ConnectTo, DegradedLatency, ExpectHeader, Header,
        HttpDraft, HttpExtras, HttpSpec, IpFamily, Method, REDIRECTS_DEFAULT, literal_address}; }
    { use vigilmon_common::monitor::mqtt::{MqttDraft, MqttSpec, Subscription}; }
    { use vigilmon_common::monitor::oauth::{AccessToken, ClientAuth, OAuth, OAuthDraft, TokenCache,
        TokenError}; }
    { use vigilmon_common::monitor::options::{ConnectTo, DegradedLatency, IpFamily, Options,
        OptionsDraft, SpeaksTls}; }
    { use vigilmon_common::monitor::ping::{CAPABILITY, Percent, PingDraft, PingSpec, mean}; }
    { use vigilmon_common::name::{InvalidName, NAME_MAX, Name, REGION_MAX, Region, composed,
        composed_values, display_name, has_labels, is_same}; }
    { use vigilmon_common::notify::{SERVICES, discord, slack}; }
    { use vigilmon_common::notify::ack::{link, link_in, verify}; }
    { use vigilmon_common::notify::body::{Body, Data, HeartbeatPart, IncidentPart, MonitorPart,
        ReasonPart, RegionsPart, Seconds, StepPart, SystemPart, TransitionPart, WarningPart}; }
    { use vigilmon_common::notify::channel::{Channel, ChannelKind, ChannelOptions, Route, Sealed,
        Step, StoredValue, check_fallback}; }
    { use vigilmon_common::notify::channel::event::{ALL, CERTIFICATE_EXPIRING, DEGRADED,
        DOMAIN_EXPIRING, OF_INCIDENTS, OPENED, RESOLVED, SYSTEM, UPDATED}; }
    { use vigilmon_common::notify::delivery::{Answer, Attempted, COPY_AFTER, COPY_AFTER_FAILURES,
        COPY_MEMORY, Change, DOUBT, Delivery, DeliveryOutcome, EXPIRY, Effects, FAILING_AFTER,
        Failure, FailureKind, Input, Limits, RETRY_MAX, RETRY_MIN, RateLimit, Refusal, Report,
        backoff, retry_after}; }
    { use vigilmon_common::notify::dependencies::{Ancestor, Holder, INTERRUPTIONS_MAX, Kind, Outage,
        Update, affects_held_rows, holder, undelivered, update}; }
    { use vigilmon_common::notify::discord::{DISCORD, payload}; }
    { use vigilmon_common::notify::email::{addresses}; }
    { use vigilmon_common::notify::explain::{Because, By, Explanation, Heard, Passed,
        SelectedChannel, explain, explain_heartbeat, explain_incident, explain_warnings}; }
    { use vigilmon_common::notify::marker::{Marker}; }
    { use vigilmon_common::notify::matching::{About, Case, Mismatch, Picker, SelectionRule,
        Silenced, StepPick, asks_for, concerns, joined, mismatches, picks, silenced, silences,
        steps}; }
    { use vigilmon_common::notify::message::{Fact, Marker, Message}; }
    { use vigilmon_common::notify::plan::{outage_recipients, plan, test_row}; }
    { use vigilmon_common::notify::reminders::{APART_MAX, EVENT}; }
    { use vigilmon_common::notify::reroute::{reroute}; }
    { use vigilmon_common::notify::route::{RouteDraft, RouteNames, StepDraft}; }
    { use vigilmon_common::notify::routing::{Routing}; }
    { use vigilmon_common::notify::row::{OutboxEntry, Purpose, Recipients, Row, RowState,
        RowSubject, message_key}; }
    { use vigilmon_common::notify::service::{ACCESS_TOKEN, Category, FORM, FROM, Header, JSON,
        Method, Misplaced, Outgoing, Place, Reply, Request, Service, Setting, Settings, Site, TO,
        URL, bearer, endpoint, misplaced, pasted_url, phone_number}; }
    { use vigilmon_common::notify::service::apprise::{APPRISE}; }
    { use vigilmon_common::notify::service::discord::{DISCORD, payload}; }
    { use vigilmon_common::notify::service::google_chat::{GOOGLE_CHAT}; }
    { use vigilmon_common::notify::service::gotify::{GOTIFY}; }
    { use vigilmon_common::notify::service::home_assistant::{HOME_ASSISTANT}; }
    { use vigilmon_common::notify::service::jira::{JIRA}; }
    { use vigilmon_common::notify::service::matrix::{MATRIX}; }
    { use vigilmon_common::notify::service::ntfy::{NTFY}; }
    { use vigilmon_common::notify::service::pagerduty::{PAGERDUTY}; }
    { use vigilmon_common::notify::service::pushover::{PUSHOVER}; }
    { use vigilmon_common::notify::service::signal::{SIGNAL}; }
    { use vigilmon_common::notify::service::slack::{SLACK, payload}; }
    { use vigilmon_common::notify::service::teams::{TEAMS}; }
    { use vigilmon_common::notify::service::telegram::{TELEGRAM}; }
    { use vigilmon_common::notify::service::twilio::{TWILIO}; }
    { use vigilmon_common::notify::silenced::{decide, over, withdraw}; }
    { use vigilmon_common::notify::slack::{SLACK, payload}; }
    { use vigilmon_common::notify::steps::{AFTER_MAX, AFTER_MIN, MergedEscalation, OVER, STEPS_MAX,
        Wanted, check, fire, wanted, withdraw}; }
    { use vigilmon_common::notify::template::{TemplateError, check, check_headers, check_stored,
        render, render_as}; }
    { use vigilmon_common::notify::unheard::{Unheard, Unrouted, Watched, silenced, unheard}; }
    { use vigilmon_common::notify::warnings::{fire, monitor_of, plan}; }
    { use vigilmon_common::notify::zone::{Zone}; }
    { use vigilmon_common::oidc::{InvalidIssuer, Issuer}; }
    { use vigilmon_common::oidc::claims::{Expected, InvalidClaims, Profile}; }
    { use vigilmon_common::oidc::decision::{Decision, Purpose, Rejection, decide}; }
    { use vigilmon_common::oidc::discovery::{ClientAuth, Discovery, InvalidDiscovery}; }
    { use vigilmon_common::oidc::join::{JoinRules}; }
    { use vigilmon_common::outcome::{Outcome, OutcomeKind, REASON_TEXT_MAX, Reason,
        UnknownReasonCode}; }
    { use vigilmon_common::plural::{counted}; }
    { use vigilmon_common::problem::{InvalidWord, Problem, Problems}; }
    { use vigilmon_common::project::{DEFAULT_PROJECT, InvalidProjectName, Limits, Overrides, Plan,
        Project, ProjectName}; }
    { use vigilmon_common::project::quota::{EmailCount, Quota, QuotaExceeded, Resource, Usage}; }
    { use vigilmon_common::proxy::{Bypass, InvalidProxy, Proxy, ProxySettings, TUNNEL_TIMEOUT,
        TunnelFault, authority, is_tunnel_open}; }
    { use vigilmon_common::public_url::{BasePath, InvalidBasePath, doubts, is_served, parse,
        without_project}; }
    { use vigilmon_common::quorum::{InvalidQuorum, Policy, Quorum}; }
    { use vigilmon_common::rate_limit::{RateExceeded, RateLimiter}; }
    { use vigilmon_common::rdap::{BOOTSTRAP_URL, Bootstrap, Cached, Current, Entries, FRESH_FOR,
        LookupError, RETRY_AFTER, Registration, Resource, Response, has_known_service}; }
    { use vigilmon_common::recent_history::{Cause, Causes, RecentHistory, SEGMENTS, Segment,
        SegmentState, truncate}; }
    { use vigilmon_common::redact::{Secret, SentSecrets, contains_token, is_secret_header,
        mask_tokens, reject_token, url, url_like, url_query}; }
    { use vigilmon_common::references::{Edit, Referrers, Updates, WithStoredNames, channel_users,
        existing}; }
    { use vigilmon_common::response_times::{HOUR, InvalidSketch, PhaseSum, Points, Sketch,
        SteppedSpan, Summary, Timing, summarise}; }
    { use vigilmon_common::result::{CheckResult, EXCERPT_MAX, Observation, Phases, Run}; }
    { use vigilmon_common::scalar::{InvalidTruth, count, truth, word}; }
    { use vigilmon_common::schedule::{ASKS_MAX, ASKS_PER_MONITOR, Ask, Assignment, CheckRequest,
        CheckSpec, DueRun, Effect, Grid, Input, Limits, Load, NO_MONITOR, Now, Placement, Refusal,
        Scheduler, Target, Ticket}; }
    { use vigilmon_common::server_names::{GIVEN_MAX, InvalidName, Known, NAMES_MAX, ServerNames,
        aliases, canonical, choose, is_host_name}; }
    { use vigilmon_common::session::{AgentMessage, CoordinatorMessage}; }
    { use vigilmon_common::session::admission::{FENCED_MAX, Fences, Refusal, Takeovers, check,
        check_name}; }
    { use vigilmon_common::session::agent::{ASSIGNMENT_TTL, AgentEnd, BATCH_MAX, BATCH_WAIT, Change,
        Checkpoint, Checkpoints, Effect, Input, KEEP_ACKED, Limits, MONITORS_MAX, PULSES_MISSED,
        RESULTS_INTERVAL, RETRY_INTERVAL, RunNow, STEADY_WAIT, SUMMARY_MAX, Saved, SavedAssignment,
        Settings, Upsert, WAITING_MAX, WAITS_FOR, WELCOME_WAIT, What}; }
    { use vigilmon_common::session::assignment::{Assigned, Delta, Position, Reject, RejectWhy,
        Snapshot, digest}; }
    { use vigilmon_common::session::clock::{Offset, TOLERATED}; }
    { use vigilmon_common::session::coordinator::{Admitted, CREDITS, Closed, CoordinatorEnd,
        DRAIN_WINDOW, Effect, Input, Judge, KEPT_FOR, PULSE, ResultValidator, SNAPSHOT_PART}; }
    { use vigilmon_common::session::messages::{Ack, AgentMessage, Batch, CheckNow, ClockReport,
        CloseReason, CoordinatorMessage, FIRST_SEQ, Gap, GapReason, Health, Hello, Keepalive, Leave,
        PROTOCOLS, Protocols, Pulse, Refused, RefusedWhy, Sync, Target, Waiting, Welcome}; }
    { use vigilmon_common::shell::{shell_word}; }
    { use vigilmon_common::sign_in::mail_limit::{MAILS_PER_HOUR, MailLimit, MailLimited}; }
    { use vigilmon_common::sign_in::password::{InvalidPassword, LENGTH_MAX, LENGTH_MIN, Password}; }
    { use vigilmon_common::sign_in::throttle::{FAILURES_MAX, FORGET_AFTER, THROTTLED_INTERVAL,
        Throttle, UNKNOWN_MAX}; }
    { use vigilmon_common::sign_in::totp::{DIGITS, Mac, STEP_SECONDS, matching_step}; }
    { use vigilmon_common::silence::{End, SILENCES_MAX, Schedule, Silence, SilenceDraft, Window,
        active, pair_with_stored}; }
    { use vigilmon_common::simulation::{Assignment, INCIDENTS_MAX, PERIOD_DEFAULT, POLICY_KEYS,
        PolicyOutcome, RecordedResult, Report, Scenario, SimulatedIncident, Simulation}; }
    { use vigilmon_common::status_page::{Accent, Digest, ENTRIES_MAX, EntryParts, InvalidSlug,
        Known, LOGO_MAX, Language, Logo, LogoKind, NOTIFY_AFTER_DEFAULT, POSTS_MAX, PageEntry,
        PageEntryStatus, PasswordHash, Post, PostStatus, PublicStatus, Slug, Standing, StatusPage,
        StatusPageDraft, TEXT_MAX, Text, VerifiedReaders, host_taken, notices, open_notice,
        parse_password, parts, text}; }
    { use vigilmon_common::status_page::mailing::{Announcement, Confirmations, DEFERRED_MAX,
        Deferred, Delivery, EntryStatus, Event, JOBS_MAX, Job, Mailings, Next, Observation, Outage,
        Outcome, Progress, Retry, TrackedOutage, Tracker, WindowChange}; }
    { use vigilmon_common::status_page::subscriber::{CONFIRMATIONS_PER_HOUR, Confirmation,
        DropReason, Ledger, LinkPurpose, LinkToken, PENDING_LIFETIME, SUBSCRIBERS_MAX, Subscriber,
        SubscriberChange, SubscriberState, Subscribers}; }
    { use vigilmon_common::storage::{Snapshot}; }
    { use vigilmon_common::storage::disk::{ABOUT, Capacity, InvalidMinFree, Level, MinFree}; }
    { use vigilmon_common::storage::lost_commits::{cause, complete_until, resolve_missing}; }
    { use vigilmon_common::storage::outage::{Outage, Report, key, resolve_unstored}; }
    { use vigilmon_common::text::{InvalidText, InvalidValue, Lookalike, decode, is_pasted, line,
        value}; }
    { use vigilmon_common::time::{InvalidTime, Time, retry_after}; }
    { use vigilmon_common::time_input::{InvalidTimeInput, TimeInput}; }
    { use vigilmon_common::trace::{CheckTrace, Phase, ServerCertificate, address_text}; }
    { use vigilmon_common::uptime::{DAY, Daily, IN_MEMORY, Judged, LATELY, MARK_EVERY, Mark, Marked,
        Observed, Outage, OutagePeriod, Percent, RUNNING_MAX, Span, Spans, Timeline, Uptime,
        UptimeAt, UptimeLog, next_mark, outages, until_next_mark}; }
    { use vigilmon_common::uptime::report::{InvalidMonth, Month, RETENTION, Totals, worst_first}; }
    { use vigilmon_common::uptime::retention::{CLOCK_JUMP, HOLD, RetentionClock}; }
    { use vigilmon_common::vote::{SummaryEntry}; }
    { use vigilmon_common::warning::{DegradedWarning, Warned, Warning, WarningAbout, is_last}; }
    { use vigilmon_common::web_session::{ATTEMPTS_MAX, ATTEMPT_EVERY, Attempts, Digest, IDLE_FOR,
        LINKS_MAX, LINK_FOR, LinkRefused, PEERS_MAX, SESSIONS_MAX, SESSION_FOR, TOKEN_SESSIONS_MAX,
        WebSessions}; }
    { use vigilmon_runtime::clock::{Clock, ClockSteps, SharedClock, Stopwatch, SystemClock,
        by_timers}; }
    { use vigilmon_runtime::descriptors::{ConnectionBudget, raise}; }
    { use vigilmon_runtime::environment::{matches, parse, var, var_os}; }
    { use vigilmon_runtime::fault::{install, point}; }
    { use vigilmon_runtime::files::{VALUE_MAX, create_new, is_temporary, remove, replace, text,
        value}; }
    { use vigilmon_runtime::networks::{parse}; }
    { use vigilmon_runtime::proxy::{TunnelError, handshake, log_settings, read, tunnel}; }
    { use vigilmon_runtime::random::{alphanumeric, bytes, for_id, fraction, number, token}; }
    { use vigilmon_runtime::service::{keep_alive, ready, reloading, stopping}; }
    { use vigilmon_runtime::settings::{Given, Settings, Sourced, all_over, complaint,
        complaint_with_outcome}; }
    { use vigilmon_runtime::signals::{Hangups, Signals}; }
    { use vigilmon_runtime::supervisor::{Policy, Supervisor}; }
    { use vigilmon_runtime::telemetry::{Format, InvalidLogging, Logs, check, init}; }
    { use vigilmon_runtime::terminal::{complain, misused, print_usage_error}; }
    { use vigilmon_runtime::tls::{InvalidPem, NAME_REMEDY, PLAIN_REMEDY, certificates,
        install_provider, is_of_unknown_authority, is_plain, private_key, read, refused_name}; }
    { use vigilmon_runtime::tls_failure::{TlsFailure, causes, is_ca_certificate}; }
    { use vigilmon_runtime::volume::{check_writable, explain_unreadable, explain_unwritable,
        explain_unwritable_tree, is_own_group}; }
    { use vigilmon_proto::{FILE_DESCRIPTOR_SET, Request, v1}; }
    { use vigilmon_proto::convert::{InvalidMessage, duration, span, time, timestamp,
        updates_spec_field}; }
    { use vigilmon_proto::convert::channel::{channel_to_wire, post_from_wire, post_to_wire,
        route_to_wire, service_from_wire}; }
    { use vigilmon_proto::convert::dependencies::{references}; }
    { use vigilmon_proto::convert::heartbeat::{draft_from_wire, draft_noting, edited, edited_noting,
        heartbeat_to_wire, ping_to_wire, state_to_wire}; }
    { use vigilmon_proto::convert::incident::{Detail, incident_to_wire}; }
    { use vigilmon_proto::convert::lists::{check_lengths}; }
    { use vigilmon_proto::convert::monitor::{draft_from_wire, draft_over, edited, edited_masked,
        edited_noting, monitor_to_wire, severity_from_wire, spec_to_edit, state_to_wire}; }
    { use vigilmon_proto::convert::outcome::{kind_from_wire, outcome_from_wire, outcome_to_wire}; }
    { use vigilmon_proto::convert::result::{result_from_wire, result_to_wire, stored_to_wire}; }
    { use vigilmon_proto::convert::route::{draft_from_wire, explanation_to_wire, unheard_to_wire,
        updated}; }
    { use vigilmon_proto::convert::session::{ack_from_wire, ack_to_wire, agent_message_from_wire,
        agent_message_to_wire, assigned_from_wire, assigned_to_wire, batch_from_wire, batch_to_wire,
        coordinator_message_from_wire, coordinator_message_to_wire}; }
    { use vigilmon_proto::convert::silence::{definition_from_wire, definition_to_wire,
        draft_from_wire, silence_to_wire}; }
    { use vigilmon_proto::convert::simulation::{report_to_wire}; }
    { use vigilmon_proto::convert::spec::{MASK, kind_draft_from_wire, kind_to_wire, moved_secrets};
        }
    { use vigilmon_proto::convert::status_page::{draft_from_wire, post_status, post_to_wire,
        status_page_to_wire, updated}; }
    { use vigilmon_proto::convert::uptime::{lately_to_wire, seconds_to_json, uptime_to_json,
        uptime_to_wire, uptimes_to_csv}; }
    { use vigilmon_proto::json::{Direction, Field, Hook, Malformed, Members, Message, Object, Rpc,
        Schemas, WireView, describe}; }
    { use vigilmon_proto::keys::{CHANNEL, Case, DISCORD, EMAIL, Field, Flag, HEARTBEAT, Key, LISTS,
        MAINTENANCE, MATCH, MONITOR, OneOf, Presentation, REGION, ROUTE, SILENCE, SLACK,
        STATUS_PAGE, STEP, Summary, Syntax, Table, ValueType, WEBHOOK, Words, flag_of,
        without_clearing_note, without_flags}; }
    { use vigilmon_proto::keys::check::{CONNECTION, CheckType, Family, SpecKey,
        kind_draft_from_wire, kind_to_wire}; }
    { use vigilmon_proto::keys::check::shared::{password, server_url}; }
    { use vigilmon_proto::keys::check::summary::{assertions, assertions_label, is_confidential,
        settings}; }
    { use vigilmon_proto::keys::text::{Unreadable, basic, header, label, step, word}; }
    { use vigilmon_proto::limits::{AGENT_MESSAGE_MAX, CONFIGURATION_MAX, PAGE_BYTES, REQUEST_MAX,
        RESPONSE_MAX}; }
    { use vigilmon_proto::proxy::{ProxyError}; }
    { use vigilmon_proto::store::{v1}; }
    { use vigilmon_coordinator::account_mail::{AccountMailer}; }
    { use vigilmon_coordinator::app::{App, Coordinator, Local}; }
    { use vigilmon_coordinator::arguments::{Arguments, Instead, version}; }
    { use vigilmon_coordinator::channels::{Checker}; }
    { use vigilmon_coordinator::context::{AGENTS_FILE, Context, FILE, keep, read, write_private}; }
    { use vigilmon_coordinator::copy::{CopyArgs}; }
    { use vigilmon_coordinator::daemon::{main}; }
    { use vigilmon_coordinator::demo::{Broken, DemoSite, UNAFFECTED_MONITORS}; }
    { use vigilmon_coordinator::demo::inbox::{Inbox, InboxMessage}; }
    { use vigilmon_coordinator::demo::job::{DemoJob}; }
    { use vigilmon_coordinator::engine::{Actor, AgentState, AgentView, Arrival, CREATED_BY,
        CREATED_BY_SLUG_MAX, CheckRow, CheckTarget, CommandError, Configuration,
        DesiredConfiguration, Directory, Handle, HeartbeatStatuses, InFlightPing, IncidentPlace,
        IntakeStatus, LimitReached, MonitorStatuses, NewApiToken, NewInvitation, Notifier,
        OVERLAP_DEFAULT, OVERLAP_MAX, Object, Options, PageEntryStatus, PingRefusal, PingRequest,
        PingTarget, Plan, PublicPage, SESSION_QUEUE, Save, SharedDirectory, SharedIncidents,
        SlugRefusal, Standing, StatusCache, ToAgent, UptimeLately, Waiting, Wanted, WantedChannel,
        WantedRegion, WatchError, Watched, Watcher, start, start_with}; }
    { use vigilmon_coordinator::engine::start::{Options, start, start_from, start_with,
        start_with_built_in}; }
    { use vigilmon_coordinator::grpc::{Api, Coordinators, Enrollment, Surroundings, serve}; }
    { use vigilmon_coordinator::grpc::agent::{AgentSessions}; }
    { use vigilmon_coordinator::health::{check}; }
    { use vigilmon_coordinator::http::{Hosts, HttpServer, Peer, Pings, PublicPages, Readiness, Site,
        metrics_router, router, serve}; }
    { use vigilmon_coordinator::http::demo::{Demo, PAGES_MAX}; }
    { use vigilmon_coordinator::http::readiness::{Readiness}; }
    { use vigilmon_coordinator::init::{InitArgs}; }
    { use vigilmon_coordinator::metrics::{AgentLabels, ChannelLabel, Heartbeats, HttpMetrics,
        IncidentLabels, Metrics, NotificationLabels, PingCounters, PingLabel, ResultLabels,
        StatusLabel}; }
    { use vigilmon_coordinator::notify::{Channels, Mailbox, Options, Sender, Senders, Untrusted,
        Waiting, Worker, channel}; }
    { use vigilmon_coordinator::oidc::{Oidc}; }
    { use vigilmon_coordinator::options::{Alive, DaemonFlags, Flags, GRPC_DEFAULT, HTTP_DEFAULT,
        Logging, OidcFlags, Options}; }
    { use vigilmon_coordinator::restore::{RestoreArgs, run}; }
    { use vigilmon_coordinator::secret::{FILE, KeyError, OpenError, SecretKey}; }
    { use vigilmon_coordinator::smtp::{Authorities, Encryption, Hello, Smtp, URL_FIELD}; }
    { use vigilmon_coordinator::store::{AgentRecord, AgentTokenRecord, ApiTokenRecord,
        AssignmentSpan, AuditEntry, Change, Chunk, CommitNo, DataDir, DataDirError, DeliveryPlace,
        DeliveryRecord, DeliveryResult, DiskHistory, DiskState, Entry, EventRecord, FORMAT, Health,
        HistoryNo, HistoryRecord, HistoryStore, KeptMessage, OpenError, Opened, PendingId,
        PendingRecord, PingKeyRecord, Plain, RefusalRecord, RegionRecord, RegionResult, ResultQuery,
        Role, RowId, SEAL_AGE, SUMMARY_AGE, Seal, SealError, SledState, State, StateStore,
        StoreError, StoredPing, Stores, open, open_allowing_missing_history}; }
    { use vigilmon_coordinator::store::backup::{Backup, RestoreError, of, of_running, read, write};
        }
    { use vigilmon_coordinator::store::copy::{Contents, CopyError, into_database, into_folder}; }
    { use vigilmon_coordinator::store::memory::{MemoryHistory, MemoryState, stores}; }
    { use vigilmon_coordinator::store::open::{OpenError, Opened, open,
        open_allowing_missing_history, open_compact, recover}; }
    { use vigilmon_coordinator::store::postgres::{Cluster, DatabaseError, DatabaseUrl, Lease,
        Membership, Session, Status, open}; }
    { use vigilmon_coordinator::tls::{Authority, CA_FILE, Certificate, CertificateError, Secure,
        ServerTls, TlsError, accept, own_names, server_names}; }
    { use vigilmon_coordinator::token::{AGENT_PREFIX, API_PREFIX, PING_KEY_PREFIX, digest,
        for_pings, project_key}; }
    { use vigilmon_coordinator::web_sessions::{Permissions, SignedIn, WebSessions, link_url}; }
    { use vigilmon_agent::{Agent, Control, Coordinators, InvalidCoordinator, InvalidLink, Metrics,
        Options, StartError, Status}; }
    { use vigilmon_agent::check::{Checker, CheckerError, Options}; }
    { use vigilmon_agent::check::references::{read}; }
    { use vigilmon_agent::flags::{Flags, Plan, Surroundings}; }
    { use vigilmon_agent::http::{ask, open}; }
    { use vigilmon_agent::probe::{Checked, Probe}; }
};
