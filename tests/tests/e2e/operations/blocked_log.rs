//! A server whose stderr is a pipe that nobody reads.

use std::ffi::OsString;
use std::fs::File;
use std::io::{ErrorKind, Write};

use vigilmon_tests::target::{Behaviour, Target};

use crate::fixture::Fixture;

#[test]
fn a_full_log_pipe_stops_neither_alerts_nor_the_shutdown() {
    // The server holds both ends, so its writes block instead of failing.
    let script = r#"mkfifo log.pipe && exec "$@" 2<>log.pipe"#;
    let prefix = ["sh", "-c", script, "sh"].map(OsString::from);
    let mut fixture =
        Fixture::start_with(|options, _| options.within(&prefix).args(&["--log-filter", "debug"]));
    let target = Target::start();
    fixture.add_monitor("api", &target.url(), &[]);

    let path = fixture.up.directory().join("log.pipe");
    let mut pipe = File::options().write(true).open(path).unwrap();
    rustix::io::ioctl_fionbio(&pipe, true).unwrap();
    // Single bytes leave no room for a short line.
    let full = loop {
        if let Err(error) = pipe.write_all(b"\n") {
            break error;
        }
    };
    assert_eq!(full.kind(), ErrorKind::WouldBlock);

    target.behave(Behaviour::status(503));
    fixture.wait_for("incident.opened", "api");
    fixture.up.stop();
}
