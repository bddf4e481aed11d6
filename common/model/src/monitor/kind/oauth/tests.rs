use super::*;
use crate::address::AddressPolicy;
use crate::monitor::HttpDraft;
use crate::redact::SentSecrets;

fn draft(change: impl FnOnce(&mut HttpDraft)) -> HttpDraft {
    let mut draft = HttpDraft {
        url: Some("https://api.example/health".to_owned()),
        oauth: OAuthDraft {
            token_url: Some(" https://login.example/token ".to_owned()),
            client: Some("my app:canary+a:b/100%".into()),
            ..OAuthDraft::default()
        },
        ..HttpDraft::default()
    };
    change(&mut draft);
    draft
}

fn token_request(change: impl FnOnce(&mut HttpDraft)) -> HttpSpec {
    let spec = draft(change).check(None).unwrap();
    spec.extras().oauth.as_ref().unwrap().token_request(&spec)
}

fn problems(change: impl FnOnce(&mut HttpDraft)) -> Vec<String> {
    let policy = AddressPolicy::public_only();
    let problems = draft(change).check(Some(&policy)).unwrap_err();
    assert!(!problems.to_string().contains("canary"), "{problems}");
    let problems = problems.as_slice().iter();
    problems.map(|problem| problem.field.clone()).collect()
}

#[test]
fn basic_authentication_form_encodes_the_id_and_the_secret() {
    let request = token_request(|http| http.oauth.scope = Some(" read\n write ".to_owned()));
    let basic = request.basic.as_ref().unwrap();
    assert_eq!(basic.user, "my+app");
    assert_eq!(basic.password.expose(), "canary%2Ba%3Ab%2F100%25");
    assert_eq!(request.method.as_str(), "POST");
    assert_eq!(request.follow_redirects, 0);
    let body = "grant_type=client_credentials&scope=read+write";
    assert_eq!(request.body.as_deref(), Some(body));
}

#[test]
fn body_authentication_sends_the_credentials_only_in_the_form() {
    let request = token_request(|http| {
        http.oauth.auth = ClientAuth::Body;
        http.oauth.audience = Some("https://api.example".to_owned());
    });
    let body = "grant_type=client_credentials&audience=https%3A%2F%2Fapi.example\
                &client_id=my+app&client_secret=canary%2Ba%3Ab%2F100%25";
    assert_eq!(request.body.as_deref(), Some(body));
    assert_eq!(request.basic, None);
}

#[test]
fn the_token_request_takes_the_route_of_the_target_but_not_its_headers() {
    let request = token_request(|http| {
        http.proxy = Some("socks5://proxy.example:1080".into());
        http.header = Some(vec!["X-Api-Key: canary".to_owned()]);
    });
    assert!(request.extras().proxy.is_some() && request.extras().oauth.is_none());
    assert!(request.headers.iter().all(|it| it.name != "x-api-key"));
    let request = token_request(|http| http.resolver = Some("192.0.2.53".to_owned()));
    assert!(request.extras().resolver.is_some());
    for (host, applies) in [("login.example", false), ("api.example", true)] {
        let request = token_request(|http| {
            http.connect_to = Some("192.0.2.1".to_owned());
            http.oauth.token_url = Some(format!("https://{host}/token"));
        });
        assert_eq!(request.connect_to.is_some(), applies, "{host}");
    }
}

#[test]
fn other_credentials_are_rejected() {
    let conflicts: [fn(&mut HttpDraft); 4] = [
        |http| http.basic = Some("user:canary".into()),
        |http| http.bearer = Some("canary".into()),
        |http| http.header = Some(vec!["Authorization: Token canary".to_owned()]),
        |http| http.url = Some("https://user:canary@api.example/".to_owned()),
    ];
    for conflict in conflicts {
        assert_eq!(problems(conflict), ["oauth_token_url"]);
    }
}

#[test]
fn invalid_settings_are_rejected_without_quoting_a_secret() {
    for client in ["", "canary", ":canary", "canary:", "id:canary\n"] {
        let fields = problems(|http| http.oauth.client = Some(client.into()));
        assert_eq!(fields, ["oauth_client"], "{client:?}");
    }
    let urls = [
        "login.example/token",
        "ftp://login.example/",
        "https://id:canary@login.example/",
        "http://10.0.0.1/token",
    ];
    for url in urls {
        let fields = problems(|http| http.oauth.token_url = Some(url.to_owned()));
        assert_eq!(fields, ["oauth_token_url"], "{url}");
    }
    let orphans = problems(|http| {
        http.oauth.token_url = None;
        http.oauth.scope = Some("read".to_owned());
    });
    assert_eq!(orphans, ["oauth_client", "oauth_scope"]);
}

#[test]
fn the_client_secret_is_masked_in_every_form_that_is_sent() {
    let spec = draft(|_| {}).check(None).unwrap();
    let echoed = "canary+a:b/100% canary%2Ba%3Ab%2F100%25 bXkrYXBwOmNhbmFyeSUyQmElM0FiJTJGMTAwJTI1";
    assert_eq!(SentSecrets::of(&spec).mask(echoed), "… … …");
    assert!(!format!("{:?}", spec.extras()).contains("canary"));
}

#[test]
fn older_agents_abstain() {
    let kind = crate::monitor::KindDraft::from(draft(|_| {})).check(None);
    let kind = kind.unwrap();
    assert_eq!(kind.missing_capability(false, &["http"]), Some(CAPABILITY));
    assert_eq!(
        kind.missing_capability(false, crate::monitor::CAPABILITIES),
        None
    );
}
