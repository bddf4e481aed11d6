//! The route table. A row maps an HTTP method and a path to an RPC.
//!
//! Everything else about a route is derived from the RPC's descriptor in [`super::operation`].

/// The path that all routes are below.
pub(super) const PREFIX: &str = "/api/v1";

vigilmon_common::keyword_enum! {
    #[derive(Clone, Copy, Debug, Eq, PartialEq)]
    pub(super) enum Verb {
        Get = "GET";
        Post = "POST";
        Patch = "PATCH";
        Delete = "DELETE";
    }
}

/// How the RPC's response is written.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Output {
    /// `data` is the response message.
    Message,
    /// `data` is the first repeated field of the response, and `meta` holds the other fields.
    List,
    /// `data` is an array of the stream's messages.
    Collected,
    /// `data` is the stream's messages, merged into one.
    Merged,
    /// The `data` fields of the stream's messages, as a download.
    File,
    /// Server-sent events.
    Events,
    /// Prometheus metrics of the monitors and heartbeats that match the request.
    Metrics,
}

#[derive(Debug)]
pub(super) struct Route {
    pub(super) verb: Verb,
    /// Relative to [`PREFIX`]. A `{parameter}` sets the request field of the same name.
    pub(super) path: &'static str,
    /// `Service/Method`.
    pub(super) rpc: &'static str,
    /// The unique `operationId` in the OpenAPI document.
    pub(super) operation_id: &'static str,
    /// The request field that `{ref}` sets.
    pub(super) ref_field: &'static str,
    /// The request fields that this route does not accept.
    pub(super) omitted: &'static [&'static str],
    /// `None` means [`Output::List`] for a `List…` RPC, and [`Output::Message`] otherwise.
    pub(super) output: Option<Output>,
}

impl Route {
    const fn ref_field(mut self, field: &'static str) -> Self {
        self.ref_field = field;
        self
    }

    const fn without(mut self, fields: &'static [&'static str]) -> Self {
        self.omitted = fields;
        self
    }

    const fn output(mut self, output: Output) -> Self {
        self.output = Some(output);
        self
    }
}

const fn route(
    verb: Verb,
    path: &'static str,
    rpc: &'static str,
    operation_id: &'static str,
) -> Route {
    Route {
        verb,
        path,
        rpc,
        operation_id,
        ref_field: "ref",
        omitted: &[],
        output: None,
    }
}

#[rustfmt::skip]
pub(super) static ROUTES: &[Route] = {
    use Output::{Collected, Events, File, List, Merged, Metrics};
    use Verb::{Delete, Get, Patch, Post};
    &[
    route(Get,    "/monitors", "MonitorService/ListMonitors", "listMonitors").without(&["skip"]),
    route(Post,   "/monitors", "MonitorService/CreateMonitor", "createMonitor").without(&["paused"]),
    route(Get,    "/monitors/{ref}", "MonitorService/GetMonitor", "getMonitor"),
    route(Patch,  "/monitors/{ref}", "MonitorService/UpdateMonitor", "updateMonitor").without(&["paused"]),
    route(Delete, "/monitors/{ref}", "MonitorService/DeleteMonitor", "deleteMonitor"),
    route(Post,   "/monitors/{ref}/pause", "MonitorService/Pause", "pauseMonitor"),
    route(Post,   "/monitors/{ref}/resume", "MonitorService/Resume", "resumeMonitor"),
    route(Post,   "/monitors/{ref}/check", "MonitorService/Check", "checkMonitor").without(&["spec"]).output(Collected),
    route(Get,    "/monitors/{ref}/state", "MonitorService/GetState", "getMonitorState"),
    route(Get,    "/monitors/{ref}/results", "ResultService/ListResults", "listResults").ref_field("monitor"),
    route(Get,    "/monitors/{ref}/response-times", "ResultService/GetResponseTimes", "getResponseTimes").ref_field("monitor"),
    route(Get,    "/monitors/{ref}/policy-simulation", "ResultService/SimulatePolicy", "simulatePolicy").ref_field("monitor"),
    route(Get,    "/monitors/{ref}/incidents", "IncidentService/ListIncidents", "listMonitorIncidents").ref_field("monitor").without(&["skip"]),
    route(Get,    "/monitors/{ref}/routing", "RouteService/Explain", "explainMonitorRouting").ref_field("monitor").without(&["labels"]),
    route(Post,   "/checks", "MonitorService/Check", "runCheck").without(&["ref"]).output(Collected),
    route(Get,    "/uptime", "ResultService/GetUptime", "getUptime").output(List),

    route(Get,    "/heartbeats", "HeartbeatService/ListHeartbeats", "listHeartbeats"),
    route(Post,   "/heartbeats", "HeartbeatService/CreateHeartbeat", "createHeartbeat"),
    route(Get,    "/heartbeats/{ref}", "HeartbeatService/GetHeartbeat", "getHeartbeat"),
    route(Patch,  "/heartbeats/{ref}", "HeartbeatService/UpdateHeartbeat", "updateHeartbeat"),
    route(Delete, "/heartbeats/{ref}", "HeartbeatService/DeleteHeartbeat", "deleteHeartbeat"),
    route(Post,   "/heartbeats/{ref}/pause", "HeartbeatService/Pause", "pauseHeartbeat"),
    route(Post,   "/heartbeats/{ref}/resume", "HeartbeatService/Resume", "resumeHeartbeat"),
    route(Post,   "/heartbeats/{ref}/rotate", "HeartbeatService/RotateToken", "rotatePingUrl"),
    route(Get,    "/heartbeats/{ref}/incidents", "IncidentService/ListIncidents", "listHeartbeatIncidents").ref_field("monitor").without(&["skip"]),
    route(Get,    "/heartbeats/{ref}/routing", "RouteService/Explain", "explainHeartbeatRouting").ref_field("monitor").without(&["labels"]),
    route(Get,    "/heartbeats/{ref}/ping-url", "HeartbeatService/GetPingUrl", "getPingUrl"),
    route(Get,    "/heartbeats/{ref}/pings", "HeartbeatService/ListPings", "listPings"),
    route(Get,    "/heartbeats/{ref}/pings/{number}/body", "HeartbeatService/GetPingBody", "getPingBody"),
    route(Get,    "/ping-key", "HeartbeatService/GetPingKey", "getPingKey"),
    route(Post,   "/ping-key/rotate", "HeartbeatService/RotatePingKey", "rotatePingKey"),

    route(Get,    "/incidents", "IncidentService/ListIncidents", "listIncidents").without(&["skip"]),
    route(Get,    "/incidents/{ref}", "IncidentService/GetIncident", "getIncident"),
    route(Post,   "/incidents/{ref}/acknowledge", "IncidentService/Acknowledge", "acknowledgeIncident"),
    route(Post,   "/incidents/{ref}/resolve", "IncidentService/Resolve", "resolveIncident"),
    route(Post,   "/incidents/{ref}/comment", "IncidentService/Comment", "commentOnIncident"),
    route(Post,   "/incidents/{ref}/exclude", "IncidentService/Exclude", "excludeIncident"),
    route(Get,    "/incidents/{ref}/why", "IncidentService/Explain", "explainIncident"),
    route(Get,    "/incoming-url", "IncidentService/GetIncomingUrl", "getIncomingUrl"),
    route(Post,   "/incoming-url/rotate", "IncidentService/RotateIncomingUrl", "rotateIncomingUrl"),

    route(Get,    "/channels", "ChannelService/ListChannels", "listChannels"),
    route(Post,   "/channels", "ChannelService/CreateChannel", "createChannel"),
    route(Get,    "/channels/{ref}", "ChannelService/GetChannel", "getChannel"),
    route(Patch,  "/channels/{ref}", "ChannelService/UpdateChannel", "updateChannel"),
    route(Delete, "/channels/{ref}", "ChannelService/DeleteChannel", "deleteChannel"),
    route(Post,   "/channels/{ref}/test", "ChannelService/Test", "testChannel"),
    route(Get,    "/channels/{ref}/deliveries", "ChannelService/ListDeliveries", "listDeliveries"),
    route(Post,   "/channels/{ref}/deliveries/{delivery}/resend", "ChannelService/ResendDelivery", "resendDelivery"),
    route(Get,    "/channels/{ref}/shifts", "ChannelService/ListShifts", "listShifts"),
    route(Get,    "/channels/{ref}/overrides", "ChannelService/ListOverrides", "listOverrides"),
    route(Post,   "/channels/{ref}/overrides", "ChannelService/CreateOverride", "createOverride"),
    route(Delete, "/channels/{ref}/overrides/{id}", "ChannelService/DeleteOverride", "deleteOverride"),

    route(Get,    "/routes", "RouteService/ListRoutes", "listRoutes"),
    route(Post,   "/routes", "RouteService/CreateRoute", "createRoute"),
    route(Get,    "/routes/{ref}", "RouteService/GetRoute", "getRoute"),
    route(Patch,  "/routes/{ref}", "RouteService/UpdateRoute", "updateRoute"),
    route(Delete, "/routes/{ref}", "RouteService/DeleteRoute", "deleteRoute"),
    route(Get,    "/routing", "RouteService/Explain", "explainAlertRouting").without(&["monitor"]),

    route(Get,    "/objectives", "ObjectiveService/ListObjectives", "listObjectives"),
    route(Post,   "/objectives", "ObjectiveService/CreateObjective", "createObjective"),
    route(Get,    "/objectives/{ref}", "ObjectiveService/GetObjective", "getObjective"),
    route(Patch,  "/objectives/{ref}", "ObjectiveService/UpdateObjective", "updateObjective"),
    route(Delete, "/objectives/{ref}", "ObjectiveService/DeleteObjective", "deleteObjective"),

    route(Get,    "/silences", "SilenceService/ListSilences", "listSilences"),
    route(Post,   "/silences", "SilenceService/CreateSilence", "createSilence"),
    route(Patch,  "/silences/{ref}", "SilenceService/UpdateSilence", "updateSilence"),
    route(Delete, "/silences/{ref}", "SilenceService/DeleteSilence", "deleteSilence"),

    route(Get,    "/status-pages", "StatusPageService/ListStatusPages", "listStatusPages"),
    route(Post,   "/status-pages", "StatusPageService/CreateStatusPage", "createStatusPage"),
    route(Get,    "/status-pages/{ref}", "StatusPageService/GetStatusPage", "getStatusPage"),
    route(Patch,  "/status-pages/{ref}", "StatusPageService/UpdateStatusPage", "updateStatusPage"),
    route(Delete, "/status-pages/{ref}", "StatusPageService/DeleteStatusPage", "deleteStatusPage"),
    route(Post,   "/status-pages/{ref}/posts", "StatusPageService/CreatePost", "createPost"),
    route(Patch,  "/status-pages/{ref}/posts/{number}", "StatusPageService/UpdatePost", "updatePost"),
    route(Delete, "/status-pages/{ref}/posts/{number}", "StatusPageService/DeletePost", "deletePost"),
    route(Get,    "/status-pages/{ref}/subscribers", "StatusPageService/ListSubscribers", "listSubscribers"),
    route(Post,   "/status-pages/{ref}/subscribers", "StatusPageService/AddSubscribers", "addSubscribers"),
    route(Delete, "/status-pages/{ref}/subscribers/{email}", "StatusPageService/DeleteSubscriber", "deleteSubscriber"),

    route(Get,    "/projects", "ProjectService/ListProjects", "listProjects"),
    route(Post,   "/projects", "ProjectService/CreateProject", "createProject"),
    route(Get,    "/projects/{ref}", "ProjectService/GetProject", "getProject"),
    route(Patch,  "/projects/{ref}", "ProjectService/UpdateProject", "updateProject").ref_field("name"),
    route(Delete, "/projects/{ref}", "ProjectService/DeleteProject", "deleteProject"),

    route(Get,    "/regions", "FleetService/ListRegions", "listRegions"),
    route(Post,   "/regions", "FleetService/CreateRegion", "createRegion"),
    route(Patch,  "/regions/{ref}", "FleetService/UpdateRegion", "updateRegion").ref_field("id"),
    route(Delete, "/regions/{ref}", "FleetService/DeleteRegion", "deleteRegion").ref_field("id"),

    route(Get,    "/agents", "FleetService/ListAgents", "listAgents"),
    route(Get,    "/agents/{ref}", "FleetService/GetAgent", "getAgent"),
    route(Delete, "/agents/{ref}", "FleetService/RevokeAgent", "revokeAgent"),
    route(Get,    "/agent-tokens", "FleetService/ListAgentTokens", "listAgentTokens"),
    route(Post,   "/agent-tokens", "FleetService/CreateAgentToken", "createAgentToken"),
    route(Delete, "/agent-tokens/{ref}", "FleetService/RevokeAgentToken", "revokeAgentToken"),
    route(Get,    "/coordinators", "FleetService/ListCoordinators", "listCoordinators"),

    route(Get,    "/tokens", "TokenService/ListTokens", "listTokens"),
    route(Post,   "/tokens", "TokenService/CreateToken", "createToken"),
    route(Delete, "/tokens/{ref}", "TokenService/RevokeToken", "revokeToken"),
    route(Post,   "/sign-in-links", "SignInService/CreateSignInLink", "createSignInLink"),

    route(Get,    "/members", "MemberService/ListMembers", "listMembers"),
    route(Post,   "/members", "MemberService/CreateInvitation", "inviteMember"),
    route(Patch,  "/members/{ref}", "MemberService/UpdateMember", "updateMember").ref_field("email"),
    route(Delete, "/members/{ref}", "MemberService/DeleteMember", "deleteMember").ref_field("email"),
    route(Get,    "/users", "UserService/ListUsers", "listUsers"),
    route(Post,   "/users/{ref}/reset", "UserService/ResetUser", "resetUser").ref_field("email"),
    route(Delete, "/users/{ref}", "UserService/DeleteUser", "deleteUser").ref_field("email"),

    route(Get,    "/settings", "SettingsService/GetSettings", "getSettings"),
    route(Patch,  "/settings", "SettingsService/UpdateSettings", "updateSettings"),
    route(Post,   "/settings/test-email", "SettingsService/SendTestEmail", "sendTestEmail"),

    route(Get,    "/config", "ConfigService/Export", "exportConfig").output(Merged),
    route(Post,   "/config/plan", "ConfigService/Plan", "planConfig"),
    route(Post,   "/config/apply", "ConfigService/Apply", "applyConfig"),
    route(Post,   "/config/reassign-region", "ConfigService/ReassignRegion", "reassignRegion"),
    route(Get,    "/config/preview-removal/{id}", "ConfigService/PreviewRemoval", "previewRemoval"),
    route(Get,    "/config/changes", "ConfigService/ListChanges", "listChanges"),
    route(Post,   "/config/changes/{id}/undo", "ConfigService/Undo", "undoChange"),

    route(Get,    "/events", "EventService/Watch", "watchEvents").output(Events),
    route(Get,    "/metrics", "MonitorService/ListMonitors", "getMetrics").without(&["page_size", "page_token", "skip", "statuses", "fields"]).output(Metrics),
    route(Get,    "/audit", "AuditService/ListAuditEntries", "listAuditEntries"),
    route(Get,    "/doctor", "AdminService/Diagnose", "diagnose"),
    route(Get,    "/backup", "AdminService/Backup", "downloadBackup").output(File),
    route(Post,   "/demo/break", "DemoService/Break", "breakDemo"),
    route(Post,   "/demo/fix", "DemoService/Mend", "fixDemo"),
    ]
};
