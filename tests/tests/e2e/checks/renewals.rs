//! Certificates of any lifetime warn, and get the overview's tag, only if their renewal is overdue.

use std::fs;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::json;
use vigilmon_tests::authority::Authority;
use vigilmon_tests::command_line::ok;
use vigilmon_tests::tls_server::TlsServer;
use vigilmon_tests::visitor::Visitor;

use crate::fixture::Fixture;

const HOUR: Duration = Duration::from_hours(1);

#[test]
fn new_and_imported_monitors_warn_only_about_overdue_renewals() {
    let authority = Authority::new();
    let fixture = Fixture::start_with(|options, directory| {
        let roots = directory.join("roots.pem");
        fs::write(&roots, authority.pem()).unwrap();
        options.env("SSL_CERT_FILE", roots.to_str().unwrap())
    });
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let now = rcgen::date_time_ymd(1970, 1, 1) + since_epoch;
    let (mut servers, mut backup, mut expected) = (Vec::new(), Vec::new(), Vec::new());
    for days in [6, 45, 64, 90, 200] {
        // Clients renew with a third of the lifetime left. A timely one is up to a day late.
        let hours = days * 24;
        let (timely, overdue) = (
            hours / 3 - hours.min(24 * 24) / 24,
            (hours / 5).min(29 * 24),
        );
        for (left, is_overdue) in [(timely, false), (overdue, true)] {
            let server =
                TlsServer::start(&authority.issue(tempfile::tempdir().unwrap().path(), |it| {
                    it.not_after = now + HOUR * left;
                    it.not_before = it.not_after - HOUR * hours;
                }));
            let (name, port) = (format!("{days}-{is_overdue}"), server.port());
            ok(
                &fixture.cli,
                &format!("monitor add new-{name} --tls localhost:{port}"),
            );
            backup.push(json!({
                "id": backup.len() + 1, "name": format!("imported-{name}"), "type": "port", "active": true,
                "hostname": "localhost", "port": port, "smtpSecurity": "secure", "expiryNotification": true,
            }));
            expected.extend(["new", "imported"].map(|it| (format!("{it}-{name}"), is_overdue)));
            servers.push(server);
        }
    }
    let [source, converted] = ["kuma.json", "kuma.yaml"].map(|it| fixture.up.directory().join(it));
    let backup = json!({"version": "1.23.0", "monitorList": backup, "notificationList": []});
    fs::write(&source, backup.to_string()).unwrap();
    let yaml = fixture
        .cli
        .ok(&["import", "uptime-kuma", source.to_str().unwrap()]);
    fs::write(&converted, yaml).unwrap();
    fixture
        .cli
        .ok(&["apply", "-f", converted.to_str().unwrap()]);

    for (name, is_overdue) in &expected {
        fixture.wait_for_status(name, "up");
        if *is_overdue {
            fixture.wait_for("monitor.certificate_expiring", name);
        }
    }
    fixture.wait_for_checks(2);
    let operator = Visitor::operator(&fixture.up);
    for (name, is_overdue) in expected {
        assert_eq!(
            fixture.webhook_events(&name).len(),
            usize::from(is_overdue),
            "{name}"
        );
        let page = operator.get(&format!("/?q={name}")).body;
        assert_eq!(
            page.contains("tag urgent\">certificate"),
            is_overdue,
            "{name}"
        );
    }
}
