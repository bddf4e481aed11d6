//! Accounts on the whole engine: the rules that involve projects, tokens, the clock and the store.

use std::assert_matches;
use std::time::Duration;

use vigilmon_common::account::{AccountError, Email, Identity, Invitee, MemberRole};
use vigilmon_common::name::Name;
use vigilmon_common::notify::channel::ChannelKind;
use vigilmon_common::project::{Plan, ProjectName};
use vigilmon_common::web_session::IDLE_FOR;

use super::rotations::rotation;
use crate::engine::testkit::{Fixture, by};
use crate::engine::{CommandError, Handle, NewApiToken, NewInvitation, UserAccess};

fn email(name: &str) -> Email {
    Email::parse(&format!("{name}@example.com")).unwrap()
}

async fn invite(project: &Handle, name: &str) -> Result<String, CommandError> {
    let invitation = NewInvitation {
        email: email(name),
        role: MemberRole::Admin,
        verifies_email: true,
        emailed: false,
    };
    Ok(project.invite_member(by(), invitation).await?.0)
}

/// Signs `owner` up with the project `acme`. Returns its handle and the session's secret.
async fn sign_up(fixture: &Fixture) -> (Handle, String) {
    let engine = &fixture.engine;
    let link = engine.create_sign_up_link(email("owner")).await;
    let link = link.unwrap().unwrap();
    let submit = |name| engine.sign_up(&link, "hash".to_owned(), ProjectName::parse(name).unwrap());
    assert_eq!(submit("default").await, Err(AccountError::ProjectExists));
    assert!(!engine.has_accounts());
    let (_, session) = submit("acme").await.unwrap();
    assert_eq!(submit("beta").await, Err(AccountError::InvalidLink));
    assert!(engine.in_project("beta").is_none());
    (engine.in_project("acme").unwrap(), session)
}

#[tokio::test]
async fn the_last_admin_stays_unless_a_token_or_an_operator_can_take_over() {
    let fixture = Fixture::start().await;
    let (acme, _) = sign_up(&fixture).await;
    let owner = email("owner");
    let set_role = |role, by_operator| {
        acme.set_member_role(
            by(),
            owner.clone(),
            role,
            by_operator,
            UserAccess::default(),
        )
    };
    let is_last_admin = |error: CommandError| error.to_string().contains("is the last admin");

    // A pending invitation may never be accepted.
    invite(&acme, "second").await.unwrap();
    assert!(is_last_admin(
        set_role(MemberRole::Viewer, false).await.unwrap_err()
    ));
    let removed = acme
        .remove_member(by(), owner.clone(), false, UserAccess::default())
        .await;
    assert!(is_last_admin(removed.unwrap_err()));

    set_role(MemberRole::Viewer, true).await.unwrap();
    set_role(MemberRole::Admin, true).await.unwrap();
    let token = acme.create_api_token(by(), NewApiToken::admin("ci"));
    token.await.unwrap();
    set_role(MemberRole::Viewer, false).await.unwrap();

    let link = invite(&fixture.engine, "owner").await.unwrap();
    let joined = fixture
        .engine
        .accept_invitation(&link, Invitee::Account(owner.clone()));
    joined.await.unwrap();
    let removed = fixture
        .engine
        .remove_account(by(), owner, UserAccess::default())
        .await;
    assert!(is_last_admin(removed.unwrap_err()));
    fixture.stop().await;
}

#[tokio::test]
async fn a_rotation_of_an_untrusted_project_adds_a_member_for_one_who_was_removed() {
    let fixture = Fixture::start().await;
    let (acme, _) = sign_up(&fixture).await;
    let identity = Identity {
        issuer: "https://sso.example.com".to_owned(),
        subject: "leaver".to_owned(),
    };
    let roles = vec![(acme.project().id, MemberRole::Viewer)];
    let joined = acme.create_account_from_identity(email("leaver"), identity, roles);
    joined.await.unwrap();
    let create = async |name: &str, kind: ChannelKind| {
        let created = acme.create_channel(by(), Name::parse(name).unwrap(), kind, None);
        created.await.unwrap().id
    };
    let mut members = Vec::new();
    for name in ["leaver", "owner"] {
        let to = vec![email(name).to_string()];
        members.push(create(name, ChannelKind::Email { to }).await);
    }
    let primary = create("primary", rotation(&members)).await;
    assert_eq!(acme.routing().expand(&[primary]), members[..1]);
    acme.remove_member(by(), email("leaver"), false, UserAccess::default())
        .await
        .unwrap();
    assert_eq!(acme.routing().expand(&[primary]), members);

    let fixture = fixture.restart(Duration::from_secs(1)).await;
    let acme = fixture.engine.in_project("acme").unwrap();
    assert_eq!(acme.routing().expand(&[primary]), members);
    let link = invite(&acme, "leaver").await.unwrap();
    let joined = acme.accept_invitation(&link, Invitee::Account(email("leaver")));
    joined.await.unwrap();
    assert_eq!(acme.routing().expand(&[primary]), members[..1]);
    fixture.stop().await;
}

#[tokio::test]
async fn invitations_and_single_sign_on_share_the_member_quota() {
    let fixture = Fixture::start().await;
    let (acme, _) = sign_up(&fixture).await;
    let project = acme.project();
    assert_eq!((project.plan, project.trusted), (Plan::Free, false));
    for index in 1..20 {
        invite(&acme, &format!("user{index}")).await.unwrap();
    }
    let over = invite(&acme, "late").await.unwrap_err().to_string();
    assert!(over.contains("limit of 20"), "{over}");
    invite(&acme, "user1").await.unwrap();

    let join = |name: &str| {
        let identity = Identity {
            issuer: "https://sso.example.com".to_owned(),
            subject: name.to_owned(),
        };
        let roles = vec![(project.id, MemberRole::Viewer)];
        acme.create_account_from_identity(email(name), identity, roles)
    };
    assert_matches!(join("late").await, Err(AccountError::Limit(_)));
    join("user2").await.unwrap();
    assert!(acme.is_member("User2@example.com") && !acme.is_member("user3@example.com"));
    fixture.stop().await;
}

#[tokio::test]
async fn a_session_is_refreshed_in_the_store_and_pruned_when_it_expires() {
    let fixture = Fixture::start().await;
    let (_, session) = sign_up(&fixture).await;
    let almost_idle = IDLE_FOR - Duration::from_hours(1);
    fixture.clock.advance(almost_idle);
    assert!(fixture.engine.account_session(&session).is_some());
    // Commands run in order, so the refresh is stored once this one returns.
    invite(&fixture.engine, "guest").await.unwrap();

    let fixture = fixture.crash_and_restart(almost_idle).await;
    let digest = vigilmon_store::token::digest(&session);
    let accounts = fixture.stores.state.load().await.unwrap().accounts;
    assert!(accounts.session(&digest, fixture.now()).is_some());

    let fixture = fixture.crash_and_restart(IDLE_FOR).await;
    assert!(fixture.engine.account_session(&session).is_none());
    assert_eq!(accounts.prune(fixture.now(), 10).len(), 2);
    let is_pruned = || {
        fixture
            .engine
            .context
            .accounts
            .read()
            .prune(fixture.now(), 1)
            .is_empty()
    };
    fixture.until("expired records are pruned", is_pruned).await;
    fixture.stop().await;
}
