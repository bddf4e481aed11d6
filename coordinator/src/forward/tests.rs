//! Health checks and errors of a coordinator in each role.

use axum::body::{Body, to_bytes};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use vigilmon_store::secret::SecretKey;

use super::*;

const NOW: Time = Time::from_secs(0);

fn without_leader() -> Dispatcher {
    let hosts = Hosts::new(&"http://localhost".parse().unwrap());
    Dispatcher::new(Arc::new(hosts), BasePath::default(), Arc::default(), NOW)
}

fn leader() -> Role {
    Role::Leader(Arc::new(Services {
        forwarded: Default::default(),
        http: Routes {
            pages: Router::new(),
            pings: None,
            status_pages: None,
            base: BasePath::default(),
        },
        grpc: Router::new(),
        metrics: Router::new(),
    }))
}

#[tokio::test(start_paused = true)]
async fn grpc_health_follows_the_role_without_waiting_for_a_leader() {
    let dispatcher = without_leader();
    let proof = Proof::of(&SecretKey::from_bytes(&[1; 32]));
    let mut client = HealthClient::new(tower::service_fn(
        |request: http::Request<tonic::body::Body>| {
            let response = dispatcher
                .clone()
                .grpc(request.map(Body::new), proof.clone());
            Box::pin(async move { Ok::<_, !>(response.await) })
        },
    ));
    let request = HealthCheckRequest::default;
    let mut changes = client.watch(request()).await.unwrap().into_inner();
    let waiting = |reason: &str| Role::Waiting {
        reason: reason.to_owned(),
        since: NOW,
    };
    for (role, expected) in [
        (waiting("starting"), ServingStatus::NotServing),
        (leader(), ServingStatus::Serving),
        (waiting("no database"), ServingStatus::NotServing),
    ] {
        dispatcher.set_role(role);
        let checked = client.check(request()).await.unwrap().into_inner();
        assert_eq!(checked.status(), expected);
        assert_eq!(changes.message().await.unwrap(), Some(checked));
    }

    dispatcher.set_role(waiting("another reason"));
    let repeated = tokio::time::timeout(WAIT_MAX, changes.message()).await;
    assert!(repeated.is_err(), "an unchanged status is not sent again");

    let service = "other".to_owned();
    let unknown = client.check(HealthCheckRequest { service }).await;
    assert_eq!(unknown.unwrap_err().code(), tonic::Code::NotFound);
    assert_eq!(dispatcher.0.counters.without_leader.get(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_rest_request_without_a_leader_fails_with_a_json_error() {
    let request = Request::get("/api/v1/monitors").body(Body::empty());
    let client = Client::at([127, 0, 0, 1].into());
    let response = without_leader().respond(request.unwrap(), client).await;
    assert_eq!(response.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(response.headers()[RETRY_AFTER], "2");
    let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
    assert_eq!(
        serde_json::from_slice::<serde_json::Value>(&body).unwrap(),
        serde_json::json!({ "message": NO_LEADER, "errors": {} })
    );
}

#[tokio::test]
async fn readiness_reports_a_database_error_instead_of_its_symptom() {
    let dispatcher = without_leader();
    let readiness = async || {
        let body = dispatcher.health("/health/ready").unwrap().into_body();
        String::from_utf8(to_bytes(body, usize::MAX).await.unwrap().into()).unwrap()
    };
    dispatcher.set_database_error(Some("the database is down".to_owned()));
    dispatcher.set_waiting("the leader is unavailable", NOW);
    assert!(readiness().await.contains("the database is down"));

    dispatcher.set_database_error(None);
    assert!(readiness().await.contains("the leader is unavailable"));
}
