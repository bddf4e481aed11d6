//! Covers the translation of objects, and the faults that the deployment tests cannot cause in a
//! real API server.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::mpsc::{self, Receiver};
use std::{fs, thread};

use serde_json::{Value, json};

use super::*;
use crate::discover::source::{self, Object, Transient, Workload};

/// A server that sends these responses in order, and the headers of the requests that it received.
fn serve(responses: Vec<(u16, Value)>) -> (Args, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let args = Args {
        namespace: Vec::new(),
        api_url: Some(format!("http://{}", listener.local_addr().unwrap())),
        api_token_file: None,
        api_ca: None,
    };
    let (sender, requests) = mpsc::channel();
    thread::spawn(move || {
        for (status, body) in responses {
            let (mut stream, _) = listener.accept().unwrap();
            let lines = BufReader::new(&stream).lines().map(Result::unwrap);
            let request: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            // Some tests do not read the requests.
            let _ = sender.send(request.join("\n"));
            let response = format!("HTTP/1.1 {status} Status\r\nconnection: close\r\n\r\n{body}");
            stream.write_all(response.as_bytes()).unwrap();
        }
    });
    (args, requests)
}

fn page(names: &[&str], next: &str) -> (u16, Value) {
    let item = |name: &&str| json!({"metadata": {"name": name}});
    let items: Value = names.iter().map(item).collect();
    (200, json!({"metadata": {"continue": next}, "items": items}))
}

fn empty() -> (u16, Value) {
    page(&[], "")
}

fn error(status: u16) -> (u16, Value) {
    let metadata = json!({"continue": "inconsistent"});
    (status, json!({"kind": "Status", "metadata": metadata}))
}

async fn names(args: &Args) -> Result<Vec<String>, String> {
    let objects = Kubernetes::new(args).unwrap().list().await?.objects;
    Ok(objects.into_iter().map(|object| object.name).collect())
}

fn targets(requests: &Receiver<String>) -> Vec<String> {
    let target = |request: String| request.split(' ').nth(1).unwrap().to_owned();
    requests.try_iter().map(target).collect()
}

fn object<R: Resource>(item: Value) -> Object {
    let item: Item<R> = serde_json::from_value(item).unwrap();
    item.into_object()
}

fn urls<R: Resource>(spec: &Value) -> Vec<String> {
    let object = object::<R>(json!({"metadata": {"name": "shop"}, "spec": spec}));
    let urls = object.routes.into_iter().map(|route| {
        let scheme = if route.https { "https" } else { "http" };
        let path = route.path.unwrap_or_default();
        format!("{scheme}://{}{path}", route.host)
    });
    urls.collect()
}

#[tokio::test]
async fn an_expired_continue_token_restarts_only_its_own_list() {
    let (args, requests) = serve(vec![
        page(&["ingress"], ""),
        page(&["stale"], "a"),
        error(410),
        page(&["first"], "b"),
        page(&[], "c"),
        page(&["last"], ""),
        empty(),
        empty(),
    ]);
    assert_eq!(names(&args).await.unwrap(), ["ingress", "first", "last"]);
    let routes = "/apis/gateway.networking.k8s.io/v1/httproutes?limit=100";
    let expected = ["", "&continue=a", "", "&continue=b", "&continue=c"];
    let expected = expected.map(|query| format!("{routes}{query}"));
    assert_eq!(targets(&requests)[1..6], expected);
}

#[tokio::test]
async fn a_partial_listing_is_an_error() {
    let more = || page(&["shop"], "next");
    for (responses, expected) in [
        (vec![more(), error(500)], "500"),
        (vec![more(), error(410), more(), error(410)], "410"),
        (vec![error(404)], "404"),
        (vec![(200, json!({}))], "missing field `items`"),
        (vec![empty(), error(403)], "403"),
        (vec![empty(), error(404), error(503)], "503"),
        (vec![empty(), more(), error(404)], "404"),
        (vec![empty(), empty(), error(404)], "404"),
        (vec![page(&[], "next"); REQUESTS_MAX], "pages"),
        (vec![page(&vec!["a"; OBJECTS_MAX], ""), more()], "objects"),
    ] {
        let error = names(&serve(responses).0).await.unwrap_err();
        assert!(error.contains(expected), "{expected}: {error}");
    }
}

#[tokio::test]
async fn each_namespace_is_listed_once_and_the_gateway_api_is_optional() {
    let (mut args, requests) = serve(vec![
        page(&["shop"], ""),
        error(404),
        error(404),
        empty(),
        error(404),
    ]);
    args.namespace = vec!["web".to_owned(); 2];
    assert_eq!(names(&args).await.unwrap(), ["shop"]);
    assert_eq!(
        targets(&requests),
        [
            "/apis/networking.k8s.io/v1/namespaces/web/ingresses?limit=100",
            "/apis/gateway.networking.k8s.io/v1/namespaces/web/httproutes?limit=100",
            "/apis/gateway.networking.k8s.io/v1beta1/namespaces/web/httproutes?limit=100",
            "/apis/batch/v1/namespaces/web/cronjobs?limit=100",
            "/apis/traefik.io/v1alpha1/namespaces/web/ingressroutes?limit=100",
        ]
    );
    for invalid in ["", "Web", "a/b", "..", "-a", "*"] {
        assert!(namespace(invalid).is_err(), "{invalid}");
    }
}

#[tokio::test]
async fn a_gateway_api_that_disappears_is_an_error() {
    let mut responses = vec![empty(); 5];
    responses.extend([error(404), error(404)]);
    let mut source = Kubernetes::new(&serve(responses).0).unwrap();
    source.list().await.unwrap();
    let error = source.list().await.unwrap_err();
    assert!(error.contains("404 for httproutes"), "{error}");
}

#[tokio::test]
async fn each_pass_uses_the_current_token() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("token");
    let (mut args, requests) = serve(vec![empty(); 8]);
    args.api_token_file = Some(file.clone());
    let mut source = Kubernetes::new(&args).unwrap();
    assert!(source.list().await.unwrap_err().contains("cannot read"));
    for token in ["old", "new"] {
        fs::write(&file, format!("{token}\n")).unwrap();
        source.list().await.unwrap();
        let header = format!("authorization: Bearer {token}");
        let authorized = requests.try_iter().filter(|it| it.contains(&header));
        assert_eq!(authorized.count(), 4);
    }
}

#[test]
fn an_ingress_uses_https_for_the_hosts_that_its_tls_entries_cover() {
    let hosts = ["a.test", "x.b.test", "b.test", "y.x.b.test"];
    let rules = hosts.map(|host| json!({"host": host}));
    let tls = json!([{"hosts": ["a.test"]}, {"hosts": ["*.b.test"]}]);
    assert_eq!(
        urls::<Ingress>(&json!({"rules": rules, "tls": tls})),
        [
            "https://a.test",
            "https://x.b.test",
            "http://b.test",
            "http://y.x.b.test"
        ]
    );
    let default_certificate = json!({"rules": [{"host": "a.test"}], "tls": [{}]});
    assert_eq!(urls::<Ingress>(&default_certificate), ["https://a.test"]);
    assert!(urls::<Ingress>(&json!({"defaultBackend": {}})).is_empty());
}

#[test]
fn an_ingress_rule_has_its_shortest_literal_path() {
    for (paths, expected) in [
        (json!(["/web", "/*", "/api", "/v1.0/a"]), "/api"),
        (json!(["/api(/|$)(.*)", "/{id}"]), ""),
        (json!(["/api", null]), "/"),
    ] {
        let paths = paths.as_array().unwrap().iter();
        let paths: Value = paths.map(|path| json!({"path": path})).collect();
        let spec = json!({"rules": [{"host": "a.test", "http": {"paths": paths}}]});
        assert_eq!(urls::<Ingress>(&spec), [format!("http://a.test{expected}")]);
    }
}

#[test]
fn an_http_route_has_the_shortest_path_that_a_plain_get_request_matches() {
    let matches = json!([
        {"path": {"type": "RegularExpression", "value": "/a"}},
        {"path": {"value": "/b"}, "method": "POST"},
        {"path": {"value": "/c"}, "headers": [{"name": "canary", "value": "1"}]},
        {"queryParams": [{"name": "canary", "value": "1"}]},
        {"path": {"type": "PathPrefix", "value": "/static"}},
        {"path": {"type": "Exact", "value": "/api"}, "method": "GET"},
    ]);
    let spec = json!({"hostnames": ["a.test", "b.test"], "rules": [{"matches": matches}]});
    let expected = ["https://a.test/api", "https://b.test/api"];
    assert_eq!(urls::<HttpRoute>(&spec), expected);
    let spec = json!({"hostnames": ["a.test"], "rules": [{"matches": matches}, {}]});
    assert_eq!(urls::<HttpRoute>(&spec), ["https://a.test/"]);
}

#[test]
fn solvers_are_transient() {
    let solver = json!({"metadata": {
        "name": "cm-acme-http-solver-abcde",
        "labels": {"acme.cert-manager.io/http01-solver": "true"},
        "annotations": {"vigilmon.enable": "true"},
    }});
    assert_eq!(
        object::<Ingress>(solver.clone()).transient,
        Some(Transient::Solver)
    );
    assert_eq!(
        object::<HttpRoute>(solver).transient,
        Some(Transient::Solver)
    );
}

#[test]
fn a_cron_job_keeps_the_meaning_of_its_schedule() {
    for (input, schedule, zone) in [
        ("@daily", "@daily", "Etc/UTC"),
        ("@every 1h30m", "@every 1h30m", "Etc/UTC"),
        ("CRON_TZ=Asia/Tokyo  0 2 * * *", "0 2 * * *", "Asia/Tokyo"),
        ("TZ=Asia/Tokyo @daily", "@daily", "Asia/Tokyo"),
        ("?/5 2 ? * MON", "*/5 2 * * MON", "Etc/UTC"),
        ("0 2 */2 * *", "0 2 */2 * *", "Etc/UTC"),
        ("0 2 */2 * MON", "0 2 1-31/2 * MON", "Etc/UTC"),
        ("0 2 1 * */2", "0 2 1 * 0-6/2", "Etc/UTC"),
        ("0 2 1,* * MON", "0 2 * * MON", "Etc/UTC"),
    ] {
        let job = object::<CronJob>(json!({
            "metadata": {"name": "backup", "annotations": {"vigilmon.enable": "true"}},
            "spec": {"schedule": input, "timeZone": "Etc/UTC", "suspend": true},
            "status": {"lastSuccessfulTime": "2026-01-02T03:04:05Z",
                "lastScheduleTime": "2026-01-03T02:00:00Z", "active": [{"name": "backup-1"}]},
        }));
        let expected = Workload::CronJob(source::CronJob {
            schedule: schedule.to_owned(),
            time_zone: Some(zone.to_owned()),
            suspended: true,
            is_active: true,
            last_schedule: "2026-01-03T02:00:00Z".parse().ok(),
            last_success: "2026-01-02T03:04:05Z".parse().ok(),
        });
        assert_eq!(job.workload, Some(expected), "{input}");
    }
}

#[tokio::test]
async fn ingress_routes_are_optional_until_they_have_been_listed() {
    // The Gateway API is present throughout.
    let passes = [
        error(404),
        error(403),
        page(&["shop"], ""),
        error(403),
        error(404),
    ];
    let responses = passes
        .into_iter()
        .flat_map(|it| [empty(), empty(), empty(), it]);
    let mut source = Kubernetes::new(&serve(responses.collect()).0).unwrap();
    assert!(source.list().await.unwrap().notes.is_empty());
    let notes = source.list().await.unwrap().notes;
    assert!(
        notes[0].starts_with("ingressroutes are skipped"),
        "{notes:?}"
    );
    assert_eq!(source.list().await.unwrap().objects[0].kind, "ingressroute");
    for expected in ["403", "404 for ingressroutes"] {
        let error = source.list().await.unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn an_ingress_route_uses_https_with_tls_or_a_secure_entry_point() {
    let routes = json!([{"match": "Host(`a.test`) && PathPrefix(`/api`)"}]);
    for (mut spec, scheme) in [
        (json!({"entryPoints": ["web"]}), "http"),
        (json!({"entryPoints": ["https"]}), "https"),
        (json!({"tls": {}}), "https"),
    ] {
        spec["routes"] = routes.clone();
        assert_eq!(
            urls::<IngressRoute>(&spec),
            [format!("{scheme}://a.test/api")]
        );
    }
    let spec = json!({"routes": [{"match": "Host(`a`)"}, {"match": "Host("}]});
    let invalid = object::<IngressRoute>(json!({"metadata": {"name": "a"}, "spec": spec}));
    assert!(invalid.error.unwrap().starts_with("spec.routes[1].match: "));
}

#[test]
fn the_annotations_of_traefik_and_aws_select_https() {
    for (controller, key, value, https) in [
        ("traefik", "router.tls", "true", true),
        ("traefik", "router.tls", "false", false),
        ("traefik", "router.tls.certresolver", "acme", true),
        ("traefik", "router.entrypoints", "web,websecure", true),
        ("traefik", "router.entrypoints", "web", false),
        ("alb", "listen-ports", r#"[{"HTTPS": 443}]"#, true),
        (
            "alb",
            "listen-ports",
            r#"[{"HTTP": 8080}, {"HTTPS": 443}]"#,
            true,
        ),
        (
            "alb",
            "listen-ports",
            r#"[{"HTTP": 80}, {"HTTPS": 443}]"#,
            false,
        ),
        ("alb", "listen-ports", "HTTPS", false),
        ("alb", "certificate-arn", "arn:aws:acm", true),
    ] {
        let key = format!("{controller}.ingress.kubernetes.io/{key}");
        let ingress = object::<Ingress>(json!({
            "metadata": {"name": "a", "annotations": {key.clone(): value}},
            "spec": {"rules": [{"host": "a.test"}]},
        }));
        assert_eq!(ingress.routes[0].https, https, "{key}: {value}");
    }
}

#[test]
fn an_aws_load_balancer_without_a_default_port_is_checked_on_its_https_port() {
    for (ports, expected) in [
        (r#"[{"HTTPS": 9443}, {"HTTPS": 8443}]"#, Some(8443)),
        (r#"[{"HTTPS": 80}, {"HTTPS": 443}]"#, None),
        (r#"[{"HTTP": 80}, {"HTTPS": 8443}]"#, None),
    ] {
        let annotations = json!({"alb.ingress.kubernetes.io/listen-ports": ports});
        let ingress = object::<Ingress>(json!({
            "metadata": {"name": "a", "annotations": annotations},
            "spec": {"rules": [{"host": "a.test"}]},
        }));
        assert_eq!(ingress.routes[0].port, expected, "{ports}");
    }
}

#[test]
fn a_route_is_below_the_root_if_it_has_only_patterns_that_require_text() {
    for (paths, expected) in [
        (
            &["/orders/*", "/api(/|$)(.*)", "/(a|b)/.*", "/{id}", "/(.+)"][..],
            true,
        ),
        (&["/orders/*", "/*"], false),
        (&["/orders/*", "/api"], false),
        (&["/(.*)"], false),
        (&["/((?!api).*)"], false),
        (&[], false),
    ] {
        let item = |spec: Value| json!({"metadata": {"name": "a"}, "spec": spec});
        let list: Value = paths.iter().map(|path| json!({"path": path})).collect();
        let spec = json!({"rules": [{"host": "a.test", "http": {"paths": list}}]});
        let ingress = object::<Ingress>(item(spec));
        assert_eq!(ingress.routes[0].is_below_root, expected, "{paths:?}");

        let rules = paths.iter().map(|&path| {
            let kind = if path == "/api" {
                "Exact"
            } else {
                "RegularExpression"
            };
            json!({"matches": [{"path": {"type": kind, "value": path}}]})
        });
        let rules: Value = rules.collect();
        let route = object::<HttpRoute>(item(json!({"hostnames": ["a.test"], "rules": rules})));
        assert_eq!(route.routes[0].is_below_root, expected, "{paths:?}");
    }
}
