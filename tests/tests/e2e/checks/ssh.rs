//! SSH checks against OpenSSH.

use rustix::process::Signal;
use vigilmon_tests::sshd::Sshd;
use vigilmon_tests::wait;

use super::{Case, assert_cases};
use crate::fixture::{Fixture, WAIT_TIMEOUT};

#[test]
fn an_ssh_server_is_up_while_it_identifies_itself() {
    let mut sshd = Sshd::start();
    let fixture = Fixture::with_email();
    let (address, smtp) = (sshd.address(), fixture.mail().address());
    assert_cases(
        &fixture.cli,
        &[
            Case::up(&["--ssh", &address]),
            Case::up(&["--ssh", &address, "--expect", "OpenSSH"]),
            Case::down(
                &["--ssh", &address, "--expect", "dropbear"],
                "reply_mismatch",
            )
            .containing("SSH-2.0-OpenSSH"),
            Case::down(&["--ssh", &smtp, "--timeout", "3s"], "ssh_handshake").containing("220 "),
        ],
    );
    let log = wait::until("sshd has logged the checks", WAIT_TIMEOUT, || {
        Some(sshd.process().log()).filter(|log| log.matches("[preauth]").count() >= 3)
    });
    assert!(!log.contains("error"), "{log}");

    sshd.process().signal(Signal::STOP);
    let stalled = Case::down(&["--ssh", &address, "--timeout", "1s"], "timeout");
    assert_cases(&fixture.cli, &[stalled]);
    sshd.process().kill();
    assert_cases(
        &fixture.cli,
        &[Case::down(&["--ssh", &address], "tcp_refused")],
    );
}
