//! SMTP checks against aiosmtpd, and IMAP and POP3 checks against Dovecot.

use std::fs;
use std::time::{Duration, SystemTime};

use tempfile::TempDir;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::dovecot::Dovecot;
use vigilmon_tests::mail::{MailServer, Protection};
use vigilmon_tests::ports;

use super::{Case, add_monitor, assert_cases};
use crate::fixture::Fixture;

#[test]
fn smtp_servers_are_checked_with_and_without_tls() {
    let mut upgrading = MailServer::start_with(Protection::StartTls, None);
    let implicit = MailServer::start_with(Protection::Wrapped, None);
    let fixture = Fixture::with_email();
    let (plain, submission, smtps) = (
        fixture.mail().address(),
        upgrading.address(),
        implicit.address(),
    );
    let ca_file = |server: &MailServer| server.authority().unwrap().display().to_string();
    let (submission_ca, smtps_ca) = (ca_file(&upgrading), ca_file(&implicit));
    let closed = format!("127.0.0.1:{}", ports::free());
    let starttls = [
        "--smtp",
        &submission,
        "--starttls",
        "--tls-ca",
        &submission_ca,
    ];
    assert_cases(
        &fixture.cli,
        &[
            Case::up(&["--smtp", &plain]).without("days_left"),
            Case::up(&starttls).containing("days_left"),
            Case::up(&["--smtp", &smtps, "--over-tls", "--tls-ca", &smtps_ca])
                .containing("days_left"),
            Case::down(&["--smtp", &submission, "--starttls"], "tls_untrusted"),
            Case::down(&["--smtp", &plain, "--starttls"], "tls_unavailable"),
            Case::down(&["--smtp", &smtps, "--timeout", "1s"], "timeout").containing("--over-tls"),
            Case::down(&["--smtp", &submission, "--over-tls"], "tls_handshake")
                .containing("--starttls"),
            Case::down(&["--smtp", &closed], "tcp_refused"),
            Case::down(&["--imap", &plain], "mail_reply")
                .containing("220 ")
                .containing("--smtp"),
        ],
    );

    add_monitor(&fixture, "submission", &starttls);
    let shown = fixture.monitor("submission");
    assert_eq!(shown["kind"], "smtp");
    assert_eq!(shown["smtp"]["starttls"], true);
    upgrading.stop();
    fixture.wait_for("incident.opened", "submission");
}

#[test]
fn imap_and_pop3_servers_are_checked_and_warn_of_an_expiring_certificate() {
    let folder = TempDir::new().unwrap();
    let authority = Authority::new();
    let identity = authority.issue(folder.path(), |certificate| {
        certificate.not_after = (SystemTime::now() + Duration::from_secs(10 * 86_400)).into();
    });
    let dovecot = Dovecot::start(&identity);
    let fixture = Fixture::with_email();
    fs::write(fixture.up.folder().join("ca.pem"), authority.pem()).unwrap();
    let mut cases = Vec::new();
    for (flag, other, ports) in [
        ("--imap", "--pop3", dovecot.imap),
        ("--pop3", "--imap", dovecot.pop3),
    ] {
        let [plain, tls] = ports.map(|port| format!("localhost:{port}"));
        cases.extend([
            Case::up(&[flag, &plain]),
            Case::up(&[flag, &plain, "--starttls", "--tls-ca", "ca.pem"]).containing("days_left"),
            Case::up(&[flag, &tls, "--over-tls", "--tls-ca", "ca.pem"]).containing("days_left"),
            Case::down(&[flag, &plain, "--starttls"], "tls_untrusted"),
            Case::down(&[flag, &tls, "--timeout", "1s"], "timeout"),
            Case::down(&[other, &plain], "mail_reply").containing(flag),
        ]);
    }
    assert_cases(&fixture.cli, &cases);

    let file = format!(
        "monitors:\n- name: imap\n  every: 2s\n  imap: {{address: 'localhost:{}', starttls: true, tls_ca: ca.pem}}\n",
        dovecot.imap[0]
    );
    fs::write(fixture.up.folder().join("mail.yaml"), file).unwrap();
    fixture.cli.ok(&["apply", "-f", "mail.yaml"]);
    assert_eq!(
        fixture.cli.ok(&["apply", "-f", "mail.yaml"]),
        "no changes\n"
    );
    fixture.wait_for("monitor.certificate_expiring", "imap");
}
