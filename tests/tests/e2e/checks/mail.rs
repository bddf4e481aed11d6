//! SMTP checks against aiosmtpd and Postfix, and IMAP and POP3 checks against Dovecot.

use std::fs;
use std::net::{TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::os::unix::fs::chown;
use std::path::Path;
use std::time::{Duration, SystemTime};

use tempfile::TempDir;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::dovecot::Dovecot;
use vigilmon_tests::mail::{MailServer, Protection};
use vigilmon_tests::ports;
use vigilmon_tests::postgres::Postgres;
use vigilmon_tests::process::{ProcessBuilder, unprivileged_account};
use vigilmon_tests::up::{Options, Up};

use super::{Case, add_monitor, assert_cases};
use crate::fixture::Fixture;

/// Starts a Postfix server that rejects unknown EHLO names and lacks its certificate. Each connection
/// gets an `smtpd` process, as under inetd, because the master daemon needs root.
fn start_postfix(directory: &Path) -> String {
    let account = unprivileged_account();
    let mut id = ProcessBuilder::new("id")
        .args(["-un"])
        .account(account)
        .command();
    let owner = String::from_utf8(id.output().unwrap().stdout).unwrap();
    let path = directory.display();
    let configuration = format!(
        "mail_owner = {owner}\ndefault_privs = daemon\nsetgid_group = mail\n\
         compatibility_level = 3.6\nqueue_directory = {path}\ndata_directory = {path}\n\
         myhostname = mail.test\ninet_protocols = ipv4\nalias_maps =\nlocal_recipient_maps =\n\
         smtpd_peername_lookup = no\nsmtpd_delay_reject = no\n\
         smtpd_helo_restrictions = reject_unknown_helo_hostname\n\
         smtpd_tls_security_level = may\nsmtpd_tls_cert_file = {path}/missing.pem\n"
    );
    fs::write(directory.join("main.cf"), configuration).unwrap();
    chown(directory, account, account).unwrap();
    let smtpd = ProcessBuilder::new("/usr/lib/postfix/sbin/smtpd")
        .args(["-S"])
        .env("MAIL_CONFIG", directory)
        .account(account);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        let share = |socket: &TcpStream| OwnedFd::from(socket.try_clone().unwrap());
        for socket in listener.incoming().flatten() {
            let mut command = smtpd.command();
            command.stdin(share(&socket)).stdout(share(&socket));
            command.status().unwrap();
        }
    });
    address
}

#[test]
fn postfix_accepts_the_ehlo_name_and_is_down_if_the_address_requests_tls() {
    let directory = TempDir::new().unwrap();
    let address = start_postfix(directory.path());
    let up = Up::start(&Options::new());
    assert_cases(&up.cli(), &[Case::up(&["--smtp", &address])]);
    for url in [
        format!("starttls://{address}"),
        format!("SMTP+TLS://{address}"),
        format!("smtp://{address}?requireTLS=true"),
    ] {
        let case = Case::down(&["--smtp", &url], "mail_reply").containing("454");
        assert_cases(&up.cli(), &[case]);
    }
}

#[test]
fn a_pasted_address_is_saved_in_full_or_reported() {
    let postgres = Postgres::start();
    let up = Up::start(&Options::new());
    let cli = up.cli();
    let url = postgres.url();
    let url = url.split('?').next().unwrap();
    let cases = [
        "ssl=true",
        "ssl=require",
        "sslaccept=strict",
        "sslmode=no-verify",
    ]
    .map(|query| {
        Case::down(
            &["--postgres", &format!("{url}?{query}")],
            "tls_unavailable",
        )
    });
    assert_cases(&cli, &cases);

    let add = |name, flag, target: &str| cli.run(&["monitor", "add", name, flag, target]);
    let closed = format!("127.0.0.1:{}", ports::free());
    let saved = add("mail", "--smtp", &format!("starttls://me:hunter2@{closed}"));
    assert!(saved.err.contains("ignores the login"), "{saved:?}");
    add("cache", "--redis", &format!("redis://{closed}?ssl=true"));
    let rejected = add("db", "--postgres", "Host=db;Password=hunter2@localhost");
    assert!(rejected.err.contains("key=value"), "{rejected:?}");
    let exported = cli.ok(&["export"]);
    for expected in ["starttls: true", "rediss://"] {
        assert!(exported.contains(expected), "{exported}");
    }
    for text in [exported, saved.out, saved.err, rejected.err] {
        assert!(!text.contains("hunter2"), "{text}");
    }
}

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
    let directory = TempDir::new().unwrap();
    let authority = Authority::new();
    let identity = authority.issue(directory.path(), |certificate| {
        certificate.not_after = (SystemTime::now() + Duration::from_secs(10 * 86_400)).into();
    });
    let dovecot = Dovecot::start(&identity);
    let fixture = Fixture::with_email();
    fs::write(fixture.up.directory().join("ca.pem"), authority.pem()).unwrap();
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
    fs::write(fixture.up.directory().join("mail.yaml"), file).unwrap();
    fixture.cli.ok(&["apply", "-f", "mail.yaml"]);
    assert_eq!(
        fixture.cli.ok(&["apply", "-f", "mail.yaml"]),
        "no changes\n"
    );
    fixture.wait_for("monitor.certificate_expiring", "imap");
}
