//! The container images and the Compose file.

pub(crate) mod podman;

use podman::{AGENT_IMAGE, IMAGE, Podman};
use vigilmon_tests::target::Target;

#[test]
fn containers_reach_the_test_and_each_other_by_name() {
    let podman = Podman::start();
    let target = Target::start();
    podman.start_container("server", &["--publish", "8440:8440", IMAGE]);
    podman.start_container("client", &["--entrypoint", "sleep", AGENT_IMAGE, "600"]);
    assert_eq!(podman.inspect("server", "{{.Config.User}}"), "10001:10001");
    for url in [
        podman.expose(&target.url()),
        "http://server:8440/health/live".to_owned(),
        format!("http://{}:8440/health/live", podman.host_address()),
    ] {
        vigilmon_tests::wait::until_a_command_says(
            &url,
            std::time::Duration::from_secs(30),
            || podman.run(&["exec", "client", "wget", "-qO-", &url]).code == 0,
        );
    }
}
