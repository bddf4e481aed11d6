//! Single sign-on against a real OpenID Connect provider.

use http::Method;
use serde_json::{Value, json};
use vigilmon_tests::background::request;
use vigilmon_tests::command_line::words;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::oidc::{CLIENT_SECRET, Dialect, Provider};
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{PASSWORD, Page, Visitor};

const START: &str = "/account/oidc";
const OWNER: &str = "owner@example.org";

fn user(subject: &str, email: &str) -> Value {
    json!({"sub": subject, "email": email, "email_verified": true})
}

/// Starts at `path`, and returns the callback URL without opening it.
#[track_caller]
fn authorize(provider: &Provider, visitor: &Visitor, path: &str, claims: &Value) -> String {
    let redirect = visitor.get(path).expect(303);
    provider.authorize(redirect.location().unwrap(), claims)
}

/// Returns the response to the callback.
#[track_caller]
fn complete(provider: &Provider, visitor: &Visitor, path: &str, claims: &Value) -> Page {
    visitor.get(&authorize(provider, visitor, path, claims))
}

/// The target of the page's link that contains a text.
#[track_caller]
fn link(body: &str, text: &str) -> String {
    let mut targets = body
        .split("href=\"")
        .skip(1)
        .filter_map(|it| it.split('"').next());
    let target = targets.find(|target| target.contains(text));
    let target = target.unwrap_or_else(|| panic!("no link to {text}: {body}"));
    target.replace("&#38;", "&")
}

#[track_caller]
fn assert_signed_in(visitor: &Visitor, email: &str) {
    visitor.get("/account").expect(200).shows(email);
}

#[track_caller]
fn assert_signed_out(visitor: &Visitor) {
    visitor.get("/account").expect(303);
}

fn members(up: &Up, project: &str) -> Vec<String> {
    let rows = up.cli().rows(&["--project", project, "member", "list"]);
    let text = |row: &Value| {
        ["email", "role", "state"]
            .map(|it| row[it].as_str().unwrap())
            .join(" ")
    };
    rows.iter().map(text).collect()
}

#[test]
fn users_join_by_domain_and_are_recognized_by_subject() {
    let mut provider = Provider::stopped();
    let rules = [
        "--oidc-join",
        "example.org=acme:editor,example.net=missing:viewer",
    ];
    let mut up = Up::start(&provider.configure(Options::coordinator().args(&rules)));
    provider.start(&up.url(""), Dialect::Userinfo);
    up.cli().ok(&["project", "add", "acme"]);
    Visitor::set_up(&up, OWNER);

    let visitor = Visitor::new(&up);
    let start = link(
        &visitor.get("/sign-in?to=/projects/acme/incidents").body,
        START,
    );
    let done = complete(&provider, &visitor, &start, &user("1", "New@Example.org"));
    assert_eq!(
        done.location(),
        Some("/projects/acme/incidents"),
        "{}",
        done.body
    );
    visitor.follow(done).expect(200).shows("new@example.org");
    visitor.get("/incidents").expect(403);

    // A changed address, even another account's, selects the same account.
    let visitor = Visitor::new(&up);
    let start = format!("{START}?to=//other.example");
    let done = complete(&provider, &visitor, &start, &user("1", OWNER));
    assert_eq!(done.location(), Some("/"));
    assert_signed_in(&visitor, "new@example.org");

    let unverified = json!({"sub": "2", "email": "other@example.org", "email_verified": false});
    for (claims, cause) in [
        (unverified, "has not verified other@example.org"),
        (
            json!({"sub": "2", "email": "other@example.org"}),
            "xms_edov",
        ),
        (user("2", OWNER), "already exists"),
        (user("2", "new@example.org"), "user reset new@example.org"),
        (user("2", "a@example.com"), "open your invitation link"),
        (user("2", "a@example.com"), "the address a@example.com"),
        (user("2", "other@sub.example.org"), "No account is linked"),
        (
            user("2", "other@example.net"),
            "project missing, which does not exist",
        ),
        (json!({"sub": "2"}), "did not return a valid email address"),
        (Value::Null, "access_denied (the user canceled)"),
    ] {
        let visitor = Visitor::new(&up);
        complete(&provider, &visitor, START, &claims)
            .expect(403)
            .shows(cause);
        assert_signed_out(&visitor);
    }
    assert_eq!(members(&up, "acme"), ["new@example.org editor active"]);
    assert_eq!(up.cli().rows(&["user", "list"]).len(), 2);

    // A callback works once, and only with the cookie and the state of its own sign-in.
    let (visitor, stranger) = (Visitor::new(&up), Visitor::new(&up));
    let callback = authorize(&provider, &visitor, START, &user("1", "new@example.org"));
    let cookie = visitor.cookie_header();
    stranger.get(&callback).expect(400);
    let own = authorize(&provider, &stranger, START, &Value::Null);
    stranger.get(&callback).expect(400);
    let parameter = |url: &str, name: &str| {
        let url = reqwest::Url::parse(url).unwrap();
        let value = url.query_pairs().find(|(key, _)| key == name);
        value.unwrap().1.into_owned()
    };
    let stolen = callback.replace(&parameter(&callback, "state"), &parameter(&own, "state"));
    stranger
        .get(&stolen)
        .expect(400)
        .shows("rejected the authorization code");
    assert_signed_out(&stranger);
    visitor
        .get(&callback.replace("state=", "state=x"))
        .expect(400);
    visitor.get(&callback).expect(303);
    assert_eq!(visitor.get(&callback).location(), Some("/"));
    let replayed = request(Method::GET, &callback, &[("cookie", &cookie)]).unwrap();
    assert_eq!(replayed.status, 400, "{}", replayed.body);
    assert_signed_in(&visitor, "new@example.org");

    let log = up.process().log();
    assert!(
        !log.contains(CLIENT_SECRET) && !log.contains(&parameter(&callback, "code")),
        "{log}"
    );
}

#[test]
fn an_identity_is_linked_by_an_invitation_or_while_signed_in() {
    let mut provider = Provider::stopped();
    let up = Up::start(&provider.configure(Options::coordinator()));
    provider.start(&up.url(""), Dialect::IdToken);
    up.cli().ok(&["project", "add", "acme"]);
    let owner = Visitor::set_up(&up, OWNER);
    let invite = |project: &str, email: &str| {
        let arguments = [
            "--project",
            project,
            "member",
            "invite",
            email,
            "--role",
            "viewer",
        ];
        let invitation = up.cli().json(&arguments);
        let secret = invitation["url"]
            .as_str()
            .unwrap()
            .rsplit('/')
            .next()
            .unwrap();
        (
            format!("/account/join/{secret}"),
            format!("{START}?invitation={secret}"),
        )
    };

    // The invitation determines the address, so the provider's is irrelevant.
    let (guest, guest_claims) = (Visitor::new(&up), json!({"sub": "guest"}));
    let (page, start) = invite("acme", "guest@example.com");
    assert_eq!(link(&guest.get(&page).body, START), start);
    complete(&provider, &guest, &start, &Value::Null).expect(403);
    let done = complete(&provider, &guest, &start, &guest_claims);
    assert_eq!(done.location(), Some("/projects/acme/"), "{}", done.body);
    assert_signed_in(&guest, "guest@example.com");
    guest.get(&start).expect(410);
    let (_, start) = invite("default", "guest@example.com");
    complete(&provider, &Visitor::new(&up), &start, &guest_claims).expect(303);
    assert!(members(&up, "default").contains(&"guest@example.com viewer active".to_owned()));

    // Neither an invitation nor a matching address gives access to an existing account.
    let (stranger, owner_claims) = (Visitor::new(&up), user("owner", OWNER));
    let (_, start) = invite("acme", OWNER);
    complete(&provider, &stranger, &start, &owner_claims)
        .expect(403)
        .shows("already exists");
    complete(&provider, &stranger, &start, &guest_claims).expect(403);
    complete(&provider, &stranger, START, &owner_claims).expect(403);
    assert_signed_out(&stranger);

    // Linking needs the same session at the callback, and an identity that has no account.
    let leaving = Visitor::sign_in(&up, OWNER, PASSWORD);
    let callback = authorize(&provider, &leaving, START, &owner_claims);
    leaving.post("/sign-out", &[]).expect(303);
    leaving.get(&callback).expect(403).shows("session ended");
    complete(&provider, &owner, START, &guest_claims)
        .expect(403)
        .shows("linked to the account");

    // A link on another site leads to a confirmation page.
    let cookie = owner.cookie_header();
    let headers = [
        ("cookie", cookie.as_str()),
        ("sec-fetch-site", "cross-site"),
    ];
    let confirmation = request(Method::GET, &up.url(START), &headers).unwrap();
    assert_eq!(confirmation.status, 200);
    assert!(link(&confirmation.body, "code_challenge").starts_with(&provider.issuer()));

    let second = authorize(&provider, &owner, START, &user("second", OWNER));
    let start = link(&owner.get("/account").body, START);
    let done = complete(&provider, &owner, &start, &owner_claims);
    assert_eq!(done.location(), Some("/account"), "{}", done.body);
    owner.get(&second).expect(403).shows("already linked");

    // The provider's app tile opens the dashboard for a linked user.
    for tile in [START, &format!("{START}?iss={}", provider.issuer())] {
        assert_eq!(owner.get(tile).location(), Some("/"), "{tile}");
    }

    // Only password sign-in requires the TOTP code.
    owner.enable_totp();
    let visitor = Visitor::new(&up);
    visitor.post("/sign-in", &[("email", OWNER), ("password", PASSWORD)]);
    assert_signed_out(&visitor);
    complete(&provider, &visitor, START, &owner_claims).expect(303);
    assert_signed_in(&visitor, OWNER);

    up.cli().ok(&["user", "reset", OWNER]);
    complete(&provider, &Visitor::new(&up), START, &owner_claims).expect(403);
}

#[test]
fn sign_in_survives_restarts_and_reports_provider_failures() {
    let mut provider = Provider::stopped();
    let base = provider.configure(Options::new().args(&["--regions", "local"]));
    let mut up = Up::start(&base);
    Visitor::set_up(&up, OWNER);
    let down = Visitor::new(&up).get(START).expect(502);
    down.shows(&provider.issuer()).shows("connection refused");
    Visitor::sign_in(&up, OWNER, PASSWORD);

    let public_url = up.url("/ops");
    let options = base.args(&[
        "--public-url",
        &public_url,
        "--oidc-join",
        "example.org=default:viewer",
    ]);
    up.start_again(
        &options
            .clone()
            .args(&["--oidc-client-secret", "canary-wrong"]),
    );
    provider.start(&public_url, Dialect::Userinfo);
    let (visitor, claims) = (Visitor::at(&public_url), user("1", "new@example.org"));
    let rejected = complete(&provider, &visitor, START, &claims).expect(502);
    let rejected = rejected.shows("check --oidc-client-id and --oidc-client-secret");
    assert!(!(rejected.body + &up.process().log()).contains("canary-wrong"));

    // The coordinator restarts during a sign-in, and its issuer gains a trailing slash.
    let callback = authorize(&provider, &visitor, START, &claims);
    up.start_again(&options.args(&["--oidc-issuer", &format!("{}/", provider.issuer())]));
    assert_eq!(visitor.get(&callback).expect(303).location(), Some("/ops/"));
    assert_signed_in(&visitor, "new@example.org");

    // The provider changes its signing key and the spelling of its issuer.
    provider.start(&public_url, Dialect::IdToken);
    for (subject, email) in [("1", "new@example.org"), ("2", "second@example.org")] {
        let visitor = Visitor::at(&public_url);
        complete(&provider, &visitor, START, &user(subject, email)).expect(303);
        assert_signed_in(&visitor, email);
    }

    let visitor = Visitor::at(&public_url);
    let callback = authorize(&provider, &visitor, START, &claims);
    provider.stop();
    visitor
        .get(&callback)
        .expect(502)
        .shows("connection refused");
}

/// A coordinator with SMTP and a rule that makes users from `example.org` viewers.
fn start_with_rule(mail: &MailServer) -> (Provider, Options, Up) {
    let mut provider = Provider::stopped();
    let rule = ["--oidc-join", "example.org=default:viewer"];
    let options = provider.configure(Options::coordinator().smtp(mail).args(&rule));
    let up = Up::start(&options);
    provider.start(&up.url(""), Dialect::Userinfo);
    (provider, options, up)
}

#[test]
fn every_tab_completes_its_sign_in_and_an_invitation_overrides_the_rule() {
    let mail = MailServer::start();
    let (provider, _, up) = start_with_rule(&mail);
    up.cli()
        .ok(&words("member invite lead@example.org --role admin"));
    let (visitor, claims) = (Visitor::new(&up), user("1", "lead@example.org"));
    let tabs = ["/incidents", "/heartbeats", "/agents"].map(|to| {
        let start = format!("{START}?to={to}");
        (to, authorize(&provider, &visitor, &start, &claims))
    });
    for (to, callback) in tabs {
        assert_eq!(visitor.get(&callback).location(), Some(to));
    }
    assert_eq!(members(&up, "default"), ["lead@example.org admin active"]);
}

#[test]
fn only_an_operator_recovers_an_account_that_has_only_single_sign_on() {
    const USER: &str = "user@example.org";
    let mail = MailServer::start();
    let (provider, options, mut up) = start_with_rule(&mail);
    Visitor::set_up(&up, OWNER);
    let visitor = Visitor::new(&up);
    complete(&provider, &visitor, START, &user("old", USER)).expect(303);
    let advice = visitor.get("/account/password").shows("user reset");
    assert!(!advice.body.contains("/account/forgot"));

    // Emails are sent in order, so the second shows that the first was not sent.
    let request = |email| visitor.post("/account/forgot", &[("email", email)]).body;
    assert_eq!(request(USER), request(OWNER));
    let emailed = mail.link_to(OWNER, 0);
    assert_eq!(mail.links_to(USER), [""; 0]);
    // An emailed link must not bypass TOTP.
    assert!(!visitor.get(&emailed).expect(200).body.contains(START));
    let secret = emailed.rsplit('/').next().unwrap();
    visitor.get(&format!("{START}?reset={secret}")).expect(410);

    let reset = up.cli().ok(&["user", "reset", USER]);
    let start = link(&visitor.get(reset.trim()).body, START);
    complete(&provider, &visitor, &start, &user("new", USER)).expect(303);
    assert_signed_in(&visitor, USER);
    visitor.get(reset.trim()).expect(410);
    complete(&provider, &Visitor::new(&up), START, &user("new", USER)).expect(303);

    let mut other = Provider::stopped();
    up.start_again(&options.args(&["--oidc-issuer", &other.issuer()]));
    other.start(&up.url(""), Dialect::IdToken);
    let start = link(&visitor.get("/account").shows("not linked").body, START);
    complete(&other, &visitor, &start, &user("moved", USER)).expect(303);
    assert!(!visitor.get("/account").body.contains("not linked"));
}
