//! MQTT checks against Mosquitto.

use std::fs;

use vigilmon_tests::mosquitto::{Mosquitto, PASSWORD, USER};
use vigilmon_tests::ports;

use super::{Case, add_monitor, assert_cases};
use crate::fixture::Fixture;

#[test]
fn mqtt_brokers_are_checked_from_flags_and_files() {
    let broker = Mosquitto::start();
    broker.retain("pump/1/status", "online");
    broker.retain("pump/2/status", "online");
    broker.retain("fan/1/status", "online");
    broker.retain("fan/2/status", "stopped");
    let fixture = Fixture::start();
    let open = format!("mqtt://127.0.0.1:{}", broker.open_port);
    let login = |user_info: &str| format!("mqtt://{user_info}127.0.0.1:{}", broker.login_port);
    let user = login(&format!("{USER}@"));
    let encoded = login(&format!("{USER}:canary%20p%40ss%2Fword@"));
    let secure = format!("mqtts://{USER}@127.0.0.1:{}", broker.tls_port);
    let (closed, ca) = (
        format!("mqtt://127.0.0.1:{}", ports::free()),
        broker.ca_file(),
    );
    let status = "pump/+/status";
    #[rustfmt::skip] // one case per row
    assert_cases(&fixture.cli, &[
        Case::up(&["--mqtt", &open]),
        Case::up(&["--mqtt", &encoded]),
        Case::up(&["--mqtt", &secure, "--password", PASSWORD, "--tls-ca", &ca]),
        Case::up(&["--mqtt", &open, "--topic", status, "--expect", "online"]),
        Case::up(&["--mqtt", &open, "--topic", "$SYS/broker/uptime", "--ignore-retained", "--expect", "seconds"]),
        Case::down(&["--mqtt", &open, "--topic", status, "--ignore-retained", "--timeout", "1s"], "timeout"),
        Case::down(&["--mqtt", &open, "--topic", "unused/#", "--timeout", "1s"], "timeout").containing("increase --timeout"),
        Case::down(&["--mqtt", &open, "--topic", status, "--expect", "idle"], "reply_mismatch").containing("`online`"),
        Case::down(&["--mqtt", &open, "--topic", "fan/+/status", "--expect", "online"], "reply_mismatch").containing("fan/2/status"),
        Case::down(&["--mqtt", &login("")], "auth_failed"),
        Case::down(&["--mqtt", &login(""), "--invert"], "unexpectedly_up"),
        Case::up(&["--mqtt", &open, "--topic", "unused/#", "--timeout", "1s", "--invert"]),
        Case::down(&["--mqtt", &user, "--password", "canary-wrong"], "auth_failed").without("canary"),
        Case::down(&["--mqtt", &secure, "--password", PASSWORD], "tls_untrusted"),
        Case::down(&["--mqtt", &closed], "tcp_refused"),
    ]);

    add_monitor(&fixture, "pump", &["--mqtt", &encoded, "--topic", status]);
    let shown = fixture.monitor("pump");
    assert_eq!(shown["kind"], "mqtt");
    assert_eq!(shown["target"], login("").as_str());
    assert_eq!(shown["mqtt"]["topic"], status);
    let exported = fixture.cli.ok(&["export"]);
    assert!(!format!("{shown}{exported}").contains("canary"));
    fs::write(fixture.up.directory().join("export.yaml"), exported).unwrap();
    let applied = fixture.cli.ok(&["apply", "-f", "export.yaml"]);
    assert_eq!(applied, "no changes\n");

    drop(broker);
    fixture.wait_for("incident.opened", "pump");
}
