//! Authentication and authorization.

use std::assert_matches;
use std::collections::BTreeMap;

use prost::Message;
use prost_types::FileDescriptorSet;
use tonic::Code;
use vigilmon_engine::engine::{Actor, CommandError, NewApiToken};
use vigilmon_proto::v1;
use vigilmon_proto::v1::agent_service_client::AgentServiceClient;
use vigilmon_proto::v1::monitor_service_client::MonitorServiceClient;
use vigilmon_store::Role;

use super::fixture::Fixture;
use vigilmon_proto::codec::BytesCodec;

#[tokio::test]
async fn a_token_cannot_have_the_name_of_a_built_in_actor() {
    let fixture = Fixture::start().await;
    for name in ["coordinator", "slug ping"] {
        let actor = Actor {
            name: "tester".to_owned(),
        };
        let created = fixture
            .engine
            .create_api_token(actor, NewApiToken::admin(name));
        let rejected = created.await.unwrap_err();
        assert_matches!(rejected, CommandError::Exists { .. }, "{rejected}");
    }
    fixture.stop().await;
}

#[tokio::test]
async fn every_call_except_health_requires_a_valid_token() {
    let fixture = Fixture::start().await;
    let mut anonymous = MonitorServiceClient::new(fixture.channel.clone());
    let list = v1::ListMonitorsRequest::default();
    let rejected = anonymous.list_monitors(list.clone()).await.unwrap_err();
    assert_eq!(rejected.code(), Code::Unauthenticated);
    let mut invalid = MonitorServiceClient::new(fixture.with_token("vtk_wrong"));
    assert_eq!(
        invalid
            .list_monitors(list.clone())
            .await
            .unwrap_err()
            .code(),
        Code::Unauthenticated
    );

    let mut health = tonic_health::pb::health_client::HealthClient::new(fixture.channel.clone());
    let check = tonic_health::pb::HealthCheckRequest {
        service: String::new(),
    };
    assert_eq!(health.check(check).await.unwrap().into_inner().status, 1);

    let mut agents = AgentServiceClient::new(fixture.channel.clone());
    let response = agents.session(tokio_stream::empty()).await.unwrap_err();
    assert_eq!(
        response.message(),
        "reached",
        "agent requests bypass API token authentication"
    );

    let mut authorized = MonitorServiceClient::new(fixture.authorized());
    assert!(
        authorized
            .list_monitors(list.clone())
            .await
            .unwrap()
            .into_inner()
            .monitors
            .is_empty()
    );
    let other_project = v1::ListMonitorsRequest {
        project: "other".to_owned(),
        ..list
    };
    assert_eq!(
        authorized
            .list_monitors(other_project)
            .await
            .unwrap_err()
            .code(),
        Code::PermissionDenied
    );
    fixture.stop().await;
}

#[tokio::test]
async fn reflection_is_served_to_authenticated_callers() {
    use tonic_reflection::pb::v1::ServerReflectionRequest;
    use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
    use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
    use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;

    let fixture = Fixture::start().await;
    let reflection_request = || {
        tokio_stream::once(ServerReflectionRequest {
            host: String::new(),
            message_request: Some(MessageRequest::ListServices(String::new())),
        })
    };
    let mut anonymous = ServerReflectionClient::new(fixture.channel.clone());
    let rejected = anonymous
        .server_reflection_info(reflection_request())
        .await
        .unwrap_err();
    assert_eq!(rejected.code(), Code::Unauthenticated);
    let mut authorized = ServerReflectionClient::new(fixture.authorized());
    let mut responses = authorized
        .server_reflection_info(reflection_request())
        .await
        .unwrap()
        .into_inner();
    let response = responses.message().await.unwrap().unwrap();
    let Some(MessageResponse::ListServicesResponse(list)) = response.message_response else {
        panic!("not a list: {response:?}");
    };
    let names: Vec<&str> = list
        .service
        .iter()
        .map(|service| service.name.as_str())
        .collect();
    assert!(names.contains(&"vigilmon.v1.MonitorService"), "{names:?}");
    fixture.stop().await;
}

// The least privileged role for every RPC. It is written out here so that a
// change to the method table cannot pass unnoticed.
const EDITOR_RPCS: &str = "
    ChannelService/CreateChannel ChannelService/UpdateChannel ChannelService/DeleteChannel
    ChannelService/Test ChannelService/ResendDelivery ChannelService/CreateOverride ChannelService/DeleteOverride
    ConfigService/Plan ConfigService/Apply ConfigService/ReassignRegion ConfigService/ListChanges ConfigService/Undo
    DemoService/Break DemoService/Mend
    HeartbeatService/CreateHeartbeat HeartbeatService/UpdateHeartbeat HeartbeatService/DeleteHeartbeat
    HeartbeatService/Pause HeartbeatService/Resume HeartbeatService/RotateToken
    HeartbeatService/GetPingUrl HeartbeatService/GetPingKey HeartbeatService/RotatePingKey
    IncidentService/Acknowledge IncidentService/Resolve IncidentService/Comment IncidentService/Exclude
    IncidentService/GetIncomingUrl IncidentService/RotateIncomingUrl
    MonitorService/CreateMonitor MonitorService/UpdateMonitor MonitorService/DeleteMonitor
    MonitorService/Pause MonitorService/Resume MonitorService/Check
    ObjectiveService/CreateObjective ObjectiveService/UpdateObjective ObjectiveService/DeleteObjective
    RouteService/CreateRoute RouteService/UpdateRoute RouteService/DeleteRoute
    SilenceService/CreateSilence SilenceService/UpdateSilence SilenceService/DeleteSilence
    StatusPageService/CreateStatusPage StatusPageService/UpdateStatusPage StatusPageService/DeleteStatusPage
    StatusPageService/CreatePost StatusPageService/UpdatePost StatusPageService/DeletePost
    StatusPageService/ListSubscribers StatusPageService/AddSubscribers StatusPageService/DeleteSubscriber";
const ADMIN_RPCS: &str = "
    AdminService/Backup AdminService/Diagnose AuditService/ListAuditEntries
    FleetService/CreateRegion FleetService/UpdateRegion FleetService/DeleteRegion FleetService/RevokeAgent
    FleetService/CreateAgentToken FleetService/ListAgentTokens FleetService/RevokeAgentToken
    ProjectService/CreateProject ProjectService/UpdateProject ProjectService/DeleteProject
    SettingsService/GetSettings SettingsService/UpdateSettings SettingsService/SendTestEmail
    SignInService/CreateSignInLink
    TokenService/CreateToken TokenService/ListTokens TokenService/RevokeToken
    MemberService/CreateInvitation MemberService/ListMembers MemberService/UpdateMember MemberService/DeleteMember
    UserService/ListUsers UserService/ResetUser UserService/DeleteUser";
const VIEWER_RPCS: &str = "
    ChannelService/ListChannels ChannelService/GetChannel ChannelService/ListDeliveries
    ChannelService/ListShifts ChannelService/ListOverrides
    ConfigService/Export ConfigService/PreviewRemoval EventService/Watch
    FleetService/ListAgents FleetService/GetAgent FleetService/ListRegions FleetService/ListCoordinators
    HeartbeatService/ListHeartbeats HeartbeatService/GetHeartbeat
    HeartbeatService/ListPings HeartbeatService/GetPingBody
    IncidentService/ListIncidents IncidentService/GetIncident IncidentService/Explain
    MonitorService/ListMonitors MonitorService/GetMonitor MonitorService/GetState
    ObjectiveService/ListObjectives ObjectiveService/GetObjective
    ProjectService/ListProjects ProjectService/GetProject
    ResultService/ListResults ResultService/GetUptime ResultService/GetResponseTimes
    ResultService/SimulatePolicy
    RouteService/ListRoutes RouteService/GetRoute RouteService/Explain SilenceService/ListSilences
    StatusPageService/ListStatusPages StatusPageService/GetStatusPage";

/// Every RPC of the public API, with the number of its request's `project` field.
fn public_rpcs() -> BTreeMap<String, Option<u32>> {
    let set = FileDescriptorSet::decode(vigilmon_proto::FILE_DESCRIPTOR_SET).unwrap();
    let project_field = |input: &str| {
        let mut messages = set.file.iter().flat_map(|file| &file.message_type);
        let message = messages.find(|one| input.rsplit('.').next() == Some(one.name()));
        let field = message
            .unwrap()
            .field
            .iter()
            .find(|one| one.name() == "project");
        field.map(|field| field.number().unsigned_abs())
    };
    let mut rpcs = BTreeMap::new();
    for service in set.file.iter().flat_map(|file| &file.service) {
        for rpc in service
            .method
            .iter()
            .filter(|_| service.name() != "AgentService")
        {
            let name = format!("{}/{}", service.name(), rpc.name());
            rpcs.insert(name, project_field(rpc.input_type()));
        }
    }
    rpcs
}

async fn call(fixture: &Fixture, token: &str, rpc: &str, request: Vec<u8>) -> Code {
    let mut client = tonic::client::Grpc::new(fixture.with_token(token));
    client.ready().await.unwrap();
    let path = format!("/vigilmon.v1.{rpc}").parse().unwrap();
    let request = tonic::Request::new(request.into());
    let response = client.server_streaming(request, path, BytesCodec).await;
    response.map_or_else(|status| status.code(), |_| Code::Ok)
}

#[tokio::test]
async fn every_rpc_accepts_exactly_its_roles_and_only_the_callers_project() {
    let fixture = Fixture::start().await;
    let levels = [
        (Role::Viewer, VIEWER_RPCS),
        (Role::Editor, EDITOR_RPCS),
        (Role::Admin, ADMIN_RPCS),
    ];
    let rpcs = public_rpcs();
    let mut listed: Vec<&str> = levels
        .iter()
        .flat_map(|(_, rpcs)| rpcs.split_whitespace())
        .collect();
    listed.sort_unstable();
    assert_eq!(rpcs.keys().collect::<Vec<_>>(), listed);

    let mut allowed = Vec::new();
    for (role, own) in levels {
        allowed.extend(own.split_whitespace());
        let token = NewApiToken {
            role,
            ..NewApiToken::admin(role.as_str())
        };
        let created = fixture.engine.create_api_token(Actor::coordinator(), token);
        let (_, token) = created.await.unwrap();
        for (rpc, project_field) in &rpcs {
            let code = call(&fixture, &token, rpc, Vec::new()).await;
            let expected: &[Code] = match allowed.contains(&rpc.as_str()) {
                false => &[Code::PermissionDenied],
                // Only a complete coordinator has these.
                true if rpc.starts_with("DemoService/") || rpc.starts_with("SettingsService/") => {
                    &[Code::Unimplemented]
                }
                true => &[Code::Ok, Code::InvalidArgument, Code::NotFound],
            };
            assert!(expected.contains(&code), "{role:?} {rpc}: {code:?}");

            if let Some(number) = project_field {
                let mut request = Vec::new();
                prost::encoding::string::encode(*number, &"other".to_owned(), &mut request);
                let code = call(&fixture, &token, rpc, request).await;
                assert_eq!(code, Code::PermissionDenied, "{role:?} {rpc}");
            }
        }
    }
    for rpc in rpcs.keys() {
        let code = call(&fixture, "vtk_unknown", rpc, Vec::new()).await;
        assert_eq!(code, Code::Unauthenticated, "{rpc}");
    }
    let unknown = call(
        &fixture,
        &fixture.token,
        "MonitorService/Unknown",
        Vec::new(),
    )
    .await;
    assert_eq!(unknown, Code::Unimplemented);
    fixture.stop().await;
}
