//! The recipes of `docs/monitoring/scripts.md`, in the sandbox of the agent's service.

use std::path::Path;

use vigilmon_tests::{docs, programs};

use super::machine::Machine;

/// Gives a service this host's Chromium, Node.js and plugins, which the machine cannot download.
const HOST_PROGRAMS: &str = "[Service]
BindReadOnlyPaths=/srv/usr:/usr /srv/chromium.d:/etc/chromium.d /srv/fonts:/etc/fonts
Environment=PATH=/srv/node/bin:/usr/bin
ExecStart=";
const SITE: &str = r#"require("http").createServer((request, response) => response.end(
    request.url.includes("password=secret") ? "<!doctype html><button>Sign out</button>" :
    `<!doctype html><form><label>Email <input></label><label>Password <input name=password></label>
    <button>Sign in</button></form>`)).listen(8000)"#;

#[track_caller]
fn documented(language: &str, text: &str) -> String {
    let mut blocks = docs::blocks("monitoring/scripts.md", language).into_iter();
    blocks.find(|block| block.contains(text)).unwrap()
}

#[test]
fn the_script_recipes_work_with_the_documented_drop_in() {
    let packages = programs::node_packages();
    let node = programs::system("node").canonicalize().unwrap();
    let machine = Machine::boot_with(&[
        (Path::new("/usr"), "/srv/usr"),
        (Path::new("/etc/chromium.d"), "/srv/chromium.d"),
        (Path::new("/etc/fonts"), "/srv/fonts"),
        (node.ancestors().nth(2).unwrap(), "/srv/node"),
        (&packages.join("node_modules"), "/srv/node_modules"),
    ]);
    let install = |path: &str, mode: &str, text: &str| {
        machine.run(&format!(
            "install -D -m {mode} /dev/stdin {path} <<'END'\n{text}\nEND"
        ));
    };
    let drop_in = |name: &str, text: &str| {
        install(
            &format!("/etc/systemd/system/vigilmon-agent.service.d/{name}"),
            "644",
            text,
        );
    };
    machine.run("apt install ./target/deploy/vigilmon{,-coordinator,-agent}_*.deb");
    let login = documented("js", "chromium");
    for (name, text) in [
        ("disk", documented("sh", "check_disk")),
        ("unit", documented("sh", "is-active")),
        (
            "login.js",
            login.replace("https://shop.example.com", "http://127.0.0.1:8000"),
        ),
    ] {
        install(&format!("/etc/vigilmon/scripts/{name}"), "755", &text);
    }
    let start = "ExecStart=/srv/vigilmon-agent --config /etc/vigilmon/agent.toml";
    drop_in("host.conf", &format!("{HOST_PROGRAMS}\n{start}"));
    drop_in("override.conf", &documented("ini", "[Service]"));
    install("/srv/site.js", "644", SITE);
    machine.run(
        "cp /usr/bin/vigilmon-agent /srv
         ln -s /srv/node_modules /etc/vigilmon/scripts
         sed -i 's/^#scripts = \"/scripts = \"/' /etc/vigilmon/agent.toml
         vigilmon agent token add --region local --join --address https://127.0.0.1:8441 \
             >/etc/vigilmon/agent.token
         systemctl daemon-reload
         systemd-run -p BindReadOnlyPaths=/srv/usr:/usr /srv/node/bin/node /srv/site.js",
    );
    machine.run(&documented("sh", "useradd"));
    machine.wait_for("vigilmon agent list | grep -w connected");
    machine.wait_for(": </dev/tcp/127.0.0.1/8000");

    for (flags, expected) in [
        ("disk --param path=/missing --nagios", "DISK CRITICAL"),
        ("unit --param name=vigilmon-coordinator", r#""up""#),
        ("unit --param name=missing", "missing is inactive"),
        (
            "login.js --param email=a@example.com --password secret",
            r#""up""#,
        ),
    ] {
        let result = machine.run(&format!(
            "vigilmon monitor check -o json --regions local --every 1m --timeout 1m \
             --script {flags} || true"
        ));
        assert!(result.contains(expected), "{flags}: {result}");
    }
    machine.wait_for("! pgrep chrom");
}
