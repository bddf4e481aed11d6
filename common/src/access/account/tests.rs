use std::time::Duration;

use super::*;

const NOW: Time = Time::from_secs(1_800_000_000);
const ACME: ProjectId = ProjectId::from_bytes([1; 16]);
const OTHER: ProjectId = ProjectId::from_bytes([2; 16]);
const LINK: Digest = [101; 32];
const SECOND_LINK: Digest = [102; 32];
const SESSION: Digest = [201; 32];
const SECOND_SESSION: Digest = [202; 32];

fn email() -> Email {
    Email::parse("dev@example.com").unwrap()
}

fn identity() -> Identity {
    Identity {
        issuer: "https://sso.example.com".to_owned(),
        subject: "1".to_owned(),
    }
}

fn password() -> Invitee {
    Invitee::Password("hash".to_owned())
}

fn totp() -> Totp {
    Totp {
        sealed_secret: vec![1],
        last_step: 10,
    }
}

fn run(accounts: &mut Accounts, command: impl FnOnce(&Accounts) -> Result<Update, AccountError>) {
    for change in command(accounts).unwrap().changes {
        accounts.apply(change);
    }
}

fn invite(accounts: &mut Accounts, project: ProjectId, digest: Digest, verifies_email: bool) {
    let invitation = Invitation {
        digest,
        expires_at: NOW + INVITATION_LIFETIME,
        verifies_email,
    };
    run(accounts, |it| {
        it.invite(project, email(), MemberRole::Editor, invitation, NOW)
    });
}

/// An editor of `ACME` who is signed in with `SESSION`.
fn joined(invitee: Invitee, verifies_email: bool) -> Accounts {
    let mut accounts = Accounts::default();
    invite(&mut accounts, ACME, LINK, verifies_email);
    run(&mut accounts, |it| {
        it.accept_invitation(&LINK, invitee, SESSION, NOW)
    });
    accounts
}

fn credentials(accounts: &Accounts) -> Credentials {
    accounts.account(&email()).unwrap().credentials()
}

#[test]
fn an_invitation_grants_its_current_role_once_and_only_until_it_expires() {
    let mut accounts = Accounts::default();
    invite(&mut accounts, ACME, SECOND_LINK, true);
    invite(&mut accounts, ACME, LINK, true);
    assert_eq!(accounts.link_target(&SECOND_LINK, NOW), None);
    assert_eq!(accounts.role(ACME, &email()), None);
    let late = accounts.accept_invitation(&LINK, password(), SESSION, NOW + INVITATION_LIFETIME);
    assert_eq!(late, Err(AccountError::InvalidLink));

    run(&mut accounts, |it| {
        it.set_role(ACME, &email(), MemberRole::Viewer, NOW)
    });
    run(&mut accounts, |it| {
        it.accept_invitation(&LINK, password(), SESSION, NOW)
    });
    assert_eq!(accounts.role(ACME, &email()), Some(MemberRole::Viewer));
    assert_eq!(accounts.role(OTHER, &email()), None);
    assert_eq!(accounts.link_target(&LINK, NOW), None);
}

#[test]
fn an_invitation_never_changes_an_existing_account() {
    let mut accounts = joined(password(), true);
    invite(&mut accounts, OTHER, LINK, false);
    let stranger = Invitee::Account(Email::parse("ops@example.com").unwrap());
    for (invitee, error) in [
        (password(), AccountError::AccountExists),
        (Invitee::Identity(identity()), AccountError::AccountExists),
        (stranger, AccountError::WrongAccount),
    ] {
        let result = accounts.accept_invitation(&LINK, invitee, SECOND_SESSION, NOW);
        assert_eq!(result, Err(error));
    }
    let as_reset = accounts.reset_password(&LINK, "new".to_owned(), NOW);
    assert_eq!(as_reset, Err(AccountError::InvalidLink));

    let before = credentials(&accounts);
    run(&mut accounts, |it| {
        it.accept_invitation(&LINK, Invitee::Account(email()), SECOND_SESSION, NOW)
    });
    assert_eq!(accounts.role(OTHER, &email()), Some(MemberRole::Editor));
    assert_eq!(credentials(&accounts), before);
    assert_eq!(accounts.session(&SECOND_SESSION, NOW), None);
}

#[test]
fn a_password_reset_unlinks_the_identity_of_an_unverified_account_only() {
    for verified in [false, true] {
        let mut accounts = joined(Invitee::Identity(identity()), verified);
        run(&mut accounts, |it| it.enable_totp(&credentials(it), totp()));
        run(&mut accounts, |it| it.request_reset(email(), LINK, NOW));
        run(&mut accounts, |it| {
            it.reset_password(&LINK, "new".to_owned(), NOW)
        });
        let linked = accounts.account_by_identity(&identity());
        assert_eq!(linked.is_some(), verified);
        let account = accounts.account(&email()).unwrap();
        assert!(account.email_verified && account.totp.is_some());
        assert_eq!(accounts.session(&SESSION, NOW), None);
        assert_eq!(accounts.link_target(&LINK, NOW), None);
    }
}

#[test]
fn an_operator_reset_clears_all_credentials_and_survives_a_reset_request() {
    let mut accounts = joined(password(), true);
    run(&mut accounts, |it| it.enable_totp(&credentials(it), totp()));
    run(&mut accounts, |it| {
        it.link_identity(&credentials(it), identity())
    });
    run(&mut accounts, |it| it.reset_account(&email(), LINK, NOW));
    let account = accounts.account(&email()).unwrap();
    assert_eq!((&account.password_hash, &account.totp), (&None, &None));
    assert_eq!(accounts.account_by_identity(&identity()), None);
    assert_eq!(accounts.session(&SESSION, NOW), None);

    run(&mut accounts, |it| {
        it.request_reset(email(), SECOND_LINK, NOW)
    });
    assert!(accounts.link_target(&LINK, NOW).is_some());
    assert_eq!(accounts.link_target(&LINK, NOW + LINK_LIFETIME), None);
}

#[test]
fn a_password_change_invalidates_other_sessions_links_and_pending_sign_ins() {
    let mut accounts = joined(password(), true);
    let before = credentials(&accounts);
    run(&mut accounts, |it| {
        it.start_session(&before, None, SECOND_SESSION, NOW)
    });
    run(&mut accounts, |it| it.request_reset(email(), LINK, NOW));
    run(&mut accounts, |it| {
        it.change_password(&before, "new".to_owned(), &SESSION)
    });
    assert!(accounts.session(&SESSION, NOW).is_some());
    assert_eq!(accounts.session(&SECOND_SESSION, NOW), None);
    assert_eq!(accounts.link_target(&LINK, NOW), None);
    let stale = accounts.start_session(&before, None, SECOND_SESSION, NOW);
    assert_eq!(stale, Err(AccountError::StaleCredentials));
}

#[test]
fn a_totp_step_is_accepted_once() {
    let mut accounts = joined(password(), true);
    run(&mut accounts, |it| it.enable_totp(&credentials(it), totp()));
    let current = credentials(&accounts);
    run(&mut accounts, |it| {
        it.start_session(&current, Some(11), SECOND_SESSION, NOW)
    });
    for step in [10, 11] {
        let replayed = accounts.start_session(&current, Some(step), [0; 32], NOW);
        assert_eq!(replayed, Err(AccountError::CodeUsed));
        let disabled = accounts.disable_totp(&current, Some(step));
        assert_eq!(disabled, Err(AccountError::CodeUsed));
    }
}

#[test]
fn a_session_expires_when_idle_or_old_and_is_refreshed_at_most_hourly() {
    let mut accounts = joined(password(), true);
    let soon = accounts.refresh_session(&SESSION, NOW + Duration::from_mins(59));
    assert_eq!(soon, Update::default());
    assert_eq!(accounts.session(&SESSION, NOW + IDLE_FOR), None);
    for day in 1..30 {
        let now = NOW + Duration::from_hours(24 * day);
        run(&mut accounts, |it| Ok(it.refresh_session(&SESSION, now)));
        assert!(accounts.session(&SESSION, now).is_some());
    }
    assert_eq!(accounts.session(&SESSION, NOW + SESSION_FOR), None);
}

#[test]
fn a_new_session_replaces_the_least_recently_used_one_at_the_limit() {
    let mut accounts = joined(password(), true);
    let later = NOW + Duration::from_secs(1);
    for index in (0..).take(SESSIONS_MAX) {
        run(&mut accounts, |it| {
            it.start_session(&credentials(it), None, [index; 32], later)
        });
    }
    assert_eq!(accounts.sessions.len(), SESSIONS_MAX);
    assert_eq!(accounts.session(&SESSION, later), None);
}

#[test]
fn setup_and_sign_up_do_not_apply_once_the_account_exists() {
    let mut accounts = Accounts::default();
    run(&mut accounts, |it| it.request_sign_up(email(), LINK, NOW));
    run(&mut accounts, |it| {
        it.set_up(email(), "hash".to_owned(), SESSION, NOW)
    });
    assert!(accounts.is_only_admin(ProjectId::DEFAULT, &email()));
    let other = Email::parse("ops@example.com").unwrap();
    let second = accounts.set_up(other, "hash".to_owned(), SECOND_SESSION, NOW);
    assert_eq!(second, Err(AccountError::SetupDone));
    let signed_up = accounts.sign_up(&LINK, "new".to_owned(), ACME, SECOND_SESSION, NOW);
    assert_eq!(signed_up, Err(AccountError::InvalidLink));
}

#[test]
fn an_identity_belongs_to_one_account() {
    let accounts = joined(Invitee::Identity(identity()), true);
    let other = Email::parse("ops@example.com").unwrap();
    let second = accounts.create_from_identity(other, identity(), &[], SECOND_SESSION, NOW);
    assert_eq!(second, Err(AccountError::IdentityInUse));
}

#[test]
fn removing_an_account_leaves_no_record_or_index_entry() {
    let mut accounts = joined(Invitee::Identity(identity()), true);
    invite(&mut accounts, OTHER, LINK, true);
    run(&mut accounts, |it| {
        it.request_reset(email(), SECOND_LINK, NOW)
    });
    run(&mut accounts, |it| it.remove_account(&email()));
    assert_eq!(accounts, Accounts::default());
}

#[test]
fn pruning_deletes_only_expired_records() {
    let mut accounts = joined(password(), true);
    invite(&mut accounts, OTHER, LINK, true);
    run(&mut accounts, |it| {
        it.request_reset(email(), SECOND_LINK, NOW)
    });
    assert_eq!(accounts.prune(NOW, 10), []);
    assert_eq!(
        accounts.prune(NOW + SESSION_FOR, 10),
        [
            AccountChange::RemoveLink(SECOND_LINK),
            AccountChange::RemoveMember(OTHER, email()),
            AccountChange::RemoveSession(SESSION),
        ]
    );
}

#[test]
fn lists_continue_after_any_text() {
    let mut accounts = joined(password(), true);
    invite(&mut accounts, OTHER, SECOND_LINK, true);
    for (after, count) in [("", 1), ("dev@", 1), ("dev@example.com", 0), ("é", 0)] {
        assert_eq!(accounts.all_after(after).count(), count, "{after}");
        assert_eq!(
            accounts.members_after(ACME, after).count(),
            count,
            "{after}"
        );
    }
}
