//! The sign-in and account pages, used without JavaScript.

use std::thread;

use vigilmon_tests::authenticator::Authenticator;
use vigilmon_tests::background::request;
use vigilmon_tests::cluster::Cluster;
use vigilmon_tests::database::Database;
use vigilmon_tests::mail::MailServer;
use vigilmon_tests::oidc::Provider;
use vigilmon_tests::up::{Options, Up};
use vigilmon_tests::visitor::{PASSWORD, Page, Visitor};
use vigilmon_tests::wait;

use crate::fixture::WAIT_TIMEOUT;

const ADMIN: &str = "admin@example.com";
const USER: &str = "user@example.com";
const UNKNOWN: &str = "unknown@example.com";
const NEW_PASSWORD: &str = " canary caf\u{e9} & cr\u{e8}me ";
const WRONG_PASSWORD: &str = "canary but wrong";

fn enter_password(visitor: &Visitor, email: &str, password: &str) -> Page {
    visitor.post("/sign-in", &[("email", email), ("password", password)])
}

fn enter_code(visitor: &Visitor, code: &str) -> Page {
    visitor.post("/sign-in", &[("code", code)])
}

fn is_signed_in(visitor: &Visitor) -> bool {
    visitor.get("/account").status == 200
}

fn invite(up: &Up, project: &str, email: &str) -> String {
    let arguments = [
        "--project",
        project,
        "member",
        "invite",
        email,
        "--role",
        "editor",
    ];
    up.cli().json(&arguments)["url"]
        .as_str()
        .unwrap()
        .to_owned()
}

/// The value of `vigilmon_sign_in_limited_total` for a reason.
fn limited(up: &Up, reason: &str) -> usize {
    let bearer = format!("Bearer {}", up.context()["token"].as_str().unwrap());
    let metrics = request(
        http::Method::GET,
        &up.url("/metrics"),
        &[("authorization", &bearer)],
    );
    let series = format!("vigilmon_sign_in_limited_total{{reason=\"{reason}\"}} ");
    let text = metrics.unwrap().body;
    let value = text.lines().find_map(|line| line.strip_prefix(&series));
    value.unwrap().parse().unwrap()
}

/// Submits a wrong password for each address concurrently.
fn burst(up: &Up, addresses: &[String]) -> Vec<Page> {
    let visitor = &Visitor::new(up);
    thread::scope(|scope| {
        let attempts = addresses.iter();
        let attempts =
            attempts.map(|it| scope.spawn(move || enter_password(visitor, it, WRONG_PASSWORD)));
        let threads: Vec<_> = attempts.collect();
        threads.into_iter().map(|it| it.join().unwrap()).collect()
    })
}

#[track_caller]
fn assert_log_omits(up: &mut Up, secrets: &[&str]) {
    let log = up.process().log();
    for secret in secrets.iter().chain(&["canary"]) {
        let secret = secret.rsplit(['/', '=']).next().unwrap();
        assert!(!log.contains(secret), "{secret} is in the log: {log}");
    }
}

#[test]
fn an_operator_creates_the_first_account_and_changes_its_password() {
    let mut up = Up::start(&Options::coordinator());
    let anonymous = Visitor::new(&up);
    let token_only = anonymous.get("/sign-in").shows("name=\"token\"");
    assert!(!token_only.body.contains("name=\"email\""));
    for disabled in ["/account/sign-up", "/account/forgot"] {
        anonymous.get(disabled).expect(404);
        anonymous.post(disabled, &[("email", USER)]).expect(404);
    }

    let fields = [("email", " Admin@Example.COM "), ("password", PASSWORD)];
    anonymous.post("/account/setup", &fields).expect(401);
    let link = up.cli().ok(&["sign-in", "--read-only"]);
    let viewer = Visitor::new(&up);
    viewer.post(link.trim(), &[]).expect(303);
    viewer.post("/account/setup", &fields).expect(403);
    viewer.get("/account/password").expect(403);

    let admin = Visitor::operator(&up);
    let invalid = admin.post(
        "/account/setup",
        &[("email", "admin"), ("password", "canary")],
    );
    let invalid = invalid
        .expect(422)
        .shows("value=\"admin\"")
        .shows("12 to 256");
    assert_eq!(invalid.body.matches("aria-invalid").count(), 2);
    assert!(!invalid.body.contains("canary"));
    admin.post("/account/setup", &fields).expect(303);
    admin.get("/").expect(200).shows(ADMIN);
    Visitor::operator(&up)
        .post("/account/setup", &fields)
        .expect(404);

    let [wrong, unknown] =
        [(ADMIN, WRONG_PASSWORD), (UNKNOWN, PASSWORD)].map(|(email, password)| {
            let page = enter_password(&anonymous, email, password).expect(422);
            page.shows(email).body.replace(email, "")
        });
    assert_eq!(wrong, unknown);
    let other = Visitor::new(&up);
    for (to, expected) in [("/agents", "/agents"), ("//example.com", "/")] {
        let page = other.post("/sign-in", &[fields[0], fields[1], ("to", to)]);
        assert_eq!(page.location(), Some(expected));
    }

    let change =
        |password, new| admin.post("/account/password", &[("password", password), ("new", new)]);
    change(WRONG_PASSWORD, "short")
        .expect(422)
        .shows("Wrong password")
        .shows("too short");
    change(WRONG_PASSWORD, NEW_PASSWORD).expect(422);
    assert!(is_signed_in(&other));
    admin
        .follow(change(PASSWORD, NEW_PASSWORD))
        .shows("Password changed");
    assert!(!is_signed_in(&other));
    enter_password(&other, ADMIN, PASSWORD).expect(422);
    enter_password(&other, ADMIN, NEW_PASSWORD.trim()).expect(422);
    enter_password(&other, ADMIN, &NEW_PASSWORD.replace('\u{e9}', "e\u{301}")).expect(303);

    let cookie = other.cookie_header();
    other.post("/sign-out", &[]).expect(303);
    let replayed = request(
        http::Method::GET,
        &up.url("/account"),
        &[("cookie", &cookie)],
    );
    assert_eq!(replayed.unwrap().status, 303);
    assert_log_omits(&mut up, &[&cookie]);
}

#[test]
fn ten_wrong_passwords_throttle_an_address_even_if_they_are_concurrent() {
    let up = Up::start(&Options::coordinator());
    let admin = Visitor::set_up(&up, ADMIN);
    Visitor::join(&up, &invite(&up, "default", USER));
    for email in [ADMIN, UNKNOWN] {
        let spellings = (0..16).map(|n| format!("{}{}", email.to_uppercase(), " ".repeat(n)));
        let pages = burst(&up, &spellings.collect::<Vec<_>>());
        let count = |status| pages.iter().filter(|page| page.status == status).count();
        assert_eq!((count(422), count(429)), (10, 6), "{email}");
        let page = enter_password(&Visitor::new(&up), email, PASSWORD).expect(429);
        let seconds: u32 = page.header("retry-after").unwrap().parse().unwrap();
        assert!((1..=60).contains(&seconds), "{seconds}");
    }
    assert_eq!(limited(&up, "throttled"), 14);
    let fields = [("password", PASSWORD), ("new", NEW_PASSWORD)];
    admin.post("/account/password", &fields).expect(429);
    assert!(is_signed_in(&admin));
    Visitor::sign_in(&up, USER, PASSWORD);
}

#[test]
fn totp_codes_work_once_and_are_required_after_a_password_reset() {
    let mail = MailServer::start();
    let mut up = Up::start(&Options::coordinator().smtp(&mail));
    let admin = Visitor::set_up(&up, ADMIN);
    let scan = || Authenticator::scan(&admin.get("/account/totp").shows("<svg").body);
    let submit = |code: &str, password: &str| {
        admin.post("/account/totp", &[("code", code), ("password", password)])
    };
    let first = scan();
    submit(&first.code(0), WRONG_PASSWORD).expect(422);
    let rejected = submit(&first.code(-3), PASSWORD).expect(422);
    assert_eq!(Authenticator::scan(&rejected.body), first);
    let code = first.code(0);
    submit(&code, PASSWORD).expect(303);
    assert!(!admin.get("/account/totp").body.contains(&first.secret));
    submit(&code, PASSWORD)
        .expect(422)
        .shows("already been used");
    submit(&first.code(1), WRONG_PASSWORD).expect(422);
    submit(&first.code(1), PASSWORD).expect(303);
    Visitor::sign_in(&up, ADMIN, PASSWORD);

    let app = scan();
    assert_ne!(app, first);
    submit(&app.code(0), PASSWORD).expect(303);
    let (stale, visitor) = (Visitor::new(&up), Visitor::new(&up));
    let code = app.code(1);
    enter_code(&stale, &code)
        .expect(422)
        .shows("Enter your password again");
    enter_password(&stale, ADMIN, PASSWORD)
        .expect(200)
        .shows("name=\"code\"");
    assert!(!is_signed_in(&stale));

    visitor
        .post("/account/forgot", &[("email", ADMIN)])
        .expect(200);
    let link = mail.link_to(ADMIN, 0);
    let reset = visitor.post(&link, &[("password", NEW_PASSWORD)]);
    reset.expect(200).shows("name=\"code\"");
    assert!(!is_signed_in(&visitor) && !is_signed_in(&admin));
    enter_code(&stale, &code)
        .expect(422)
        .shows("Enter your password again");
    enter_code(&visitor, &format!("{} {}", &code[..3], &code[3..])).expect(303);
    assert!(is_signed_in(&visitor));

    // Entering the correct password between wrong codes gains no attempts.
    for _ in 0..2 {
        enter_password(&stale, ADMIN, NEW_PASSWORD).expect(200);
        enter_code(&stale, &code)
            .expect(422)
            .shows("already been used");
        for wrong in ["", "12345", "abcdef", &app.code(5)] {
            enter_code(&stale, wrong).expect(422).shows("Wrong code");
        }
    }
    enter_code(&stale, &app.code(1)).expect(429);

    let reset = up.cli().json(&["user", "reset", ADMIN]);
    assert!(is_signed_in(&Visitor::join(
        &up,
        reset["url"].as_str().unwrap()
    )));
    Visitor::sign_in(&up, ADMIN, PASSWORD);
    assert_log_omits(&mut up, &[&link, &first.secret, &app.secret]);
}

#[test]
fn an_invitation_works_once_and_never_sets_the_password_of_an_existing_account() {
    let mut up = Up::start(&Options::coordinator());
    let admin = Visitor::set_up(&up, ADMIN);
    let link = invite(&up, "default", USER);
    let user = Visitor::new(&up);
    user.get(&link).expect(200).shows(USER).shows("editor");
    for invalid in ["x".repeat(11), "x".repeat(257)] {
        user.post(&link, &[("password", &invalid)]).expect(422);
    }
    user.post(&link, &[("password", PASSWORD)]).expect(303);
    user.get("/").expect(200).shows(USER);
    user.post(&link, &[("password", NEW_PASSWORD)]).expect(410);
    user.get("/account/join/unknown").expect(410);

    up.cli().ok(&["project", "add", "acme"]);
    let second = invite(&up, "acme", USER);
    let anonymous = Visitor::new(&up);
    for visitor in [&anonymous, &admin] {
        visitor
            .post(&second, &[("password", NEW_PASSWORD)])
            .expect(403);
    }
    anonymous
        .get(&second)
        .shows("/sign-in?to=%2Faccount%2Fjoin%2F");
    admin
        .get(&second)
        .shows("/sign-out?to=%2Faccount%2Fjoin%2F");
    let joined = user.post(&second, &[("password", NEW_PASSWORD)]);
    assert_eq!(joined.location(), Some("/projects/acme/"));
    Visitor::sign_in(&up, USER, PASSWORD)
        .get("/account")
        .shows("/projects/acme/");
    assert_log_omits(&mut up, &[&link, &second]);
}

#[test]
fn sign_up_and_password_reset_do_not_reveal_which_addresses_have_accounts() {
    let mail = MailServer::start();
    let flags = ["--sign-up", "--oidc-join", "example.org=staff:viewer"];
    let options = Options::coordinator().smtp(&mail).args(&flags);
    let up = Up::start(&Provider::stopped().configure(options));
    let visitor = Visitor::new(&up);
    visitor.get("/sign-in").shows("/account/sign-up");
    Visitor::set_up(&up, ADMIN);
    for (path, addresses) in [
        ("/account/sign-up", [ADMIN, USER, "USER@example.com"]),
        ("/account/forgot", [UNKNOWN, ADMIN, ADMIN]),
    ] {
        visitor
            .post(path, &[("email", "user")])
            .expect(422)
            .shows("value=\"user\"");
        let bodies =
            addresses.map(|email| visitor.post(path, &[("email", email)]).expect(200).body);
        assert!(bodies.iter().all(|body| *body == bodies[0]), "{bodies:?}");
    }

    let link = mail.link_to(USER, 0);
    let create =
        |password, project| visitor.post(&link, &[("password", password), ("project", project)]);
    create("short", "default")
        .expect(422)
        .shows("too short")
        .shows("not available");
    create(PASSWORD, "staff").expect(422).shows("not available");
    create(PASSWORD, "+++").expect(422).shows("value=\"+++\"");
    create(PASSWORD, "Staff!")
        .expect(422)
        .shows("not available");
    assert_eq!(
        create(PASSWORD, " My Shop ").location(),
        Some("/projects/my-shop/")
    );
    create(PASSWORD, "second").expect(410);
    let project = up.cli().json(&["project", "show", "my-shop"]);
    assert_eq!(project["plan"], "free");
    assert_eq!(project["trusted"], false);
    visitor.get("/account").shows("my-shop").shows("admin");

    // The last email is sent after all others, including any that should not have been sent.
    visitor
        .get(&mail.link_to(ADMIN, 0))
        .shows("Reset your password");
    Visitor::sign_up(&up, &mail, "last@example.com", "last");
    let mut recipients: Vec<String> = mail.messages().into_iter().flat_map(|it| it.to).collect();
    recipients.sort();
    assert_eq!(recipients, [ADMIN, "last@example.com", USER]);

    visitor
        .post("/account/forgot", &[("email", USER)])
        .expect(200);
    visitor
        .get(&mail.link_to(USER, 1))
        .shows("Reset your password");
}

#[test]
fn a_password_reset_can_be_requested_again_after_its_email_failed() {
    let mail = MailServer::start();
    let mut up = Up::start(&Options::coordinator().smtp(&mail));
    Visitor::set_up(&up, ADMIN);
    let request = |up: &Up| {
        Visitor::new(up)
            .post("/account/forgot", &[("email", ADMIN)])
            .status
    };
    mail.refuse(&[(ADMIN, "550 no such user")]);
    assert_eq!(request(&up), 200);
    wait::until_true("the email fails", WAIT_TIMEOUT, || {
        up.process().log().contains("account email not sent")
    });
    mail.refuse(&[]);
    assert_eq!(request(&up), 200);
    Visitor::new(&up)
        .get(&mail.link_to(ADMIN, 0))
        .shows("Reset your password");
}

#[test]
fn a_sign_in_through_a_standby_below_a_path_survives_a_failover() {
    let database = Database::create();
    let mut cluster = Cluster::start(&database.url(), 0);
    // The path is also that of a page.
    for _ in 0..2 {
        cluster.add(|options| options.args(&["--public-url", "http://localhost/account"]));
    }
    let base = cluster.nodes[1].url("/account");
    let link = cluster.nodes[0].cli().ok(&["sign-in"]);
    let admin = Visitor::at(&base);
    admin
        .post(
            link.trim()
                .strip_prefix("http://localhost/account")
                .unwrap(),
            &[],
        )
        .expect(303);
    admin
        .get("/account/setup")
        .shows("action=\"/account/account/setup\"");
    let created = admin.post(
        "/account/setup",
        &[("email", ADMIN), ("password", PASSWORD)],
    );
    assert_eq!(created.location(), Some("/account/"));
    let app = admin.enable_totp();
    let visitor = Visitor::at(&base);
    let prompt = enter_password(&visitor, ADMIN, PASSWORD).shows("action=\"/account/sign-in\"");
    assert!(
        prompt
            .header("set-cookie")
            .unwrap()
            .contains("Path=/account/;")
    );

    cluster.nodes[0].stop();
    cluster.leader_among(&[1]);
    assert!(is_signed_in(&admin));
    enter_code(&visitor, &app.code(1)).expect(303);
    assert!(is_signed_in(&visitor));
}
