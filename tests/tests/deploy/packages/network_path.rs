//! A traceroute in the sandbox of the agent's service.

use std::path::Path;

use super::machine::Machine;

/// Adds a router that forwards everything to a link without hosts. It uses this host's `ip`.
const ROUTER: &str =
    "systemd-run --unit router --service-type exec -p PrivateNetwork=yes sleep infinity
    export router=$(systemctl show router --value -p MainPID)
    unshare --mount sh -ec 'mount --bind /srv/usr /usr
        ip link add name wan type veth peer name lan netns $router
        ip address add 10.77.0.1/24 dev wan
        ip link set wan up
        ip route add default via 10.77.0.2
        nsenter --net --target $router sh -ec \"ip address add 10.77.0.2/24 dev lan
            ip link set lan up
            ip link add name void up arp off type bridge
            ip route add default dev void
            unshare --mount-proc sysctl net.ipv4.ip_forward=1\"'";

#[test]
fn the_unmodified_unit_traces_a_path() {
    let machine = Machine::boot_with(&[(Path::new("/usr"), "/srv/usr")]);
    machine.run(ROUTER);
    machine.run(
        "apt install ./target/deploy/vigilmon{,-coordinator,-agent}_*.deb
         sed -i '1i addresses.allow = [\"private\"]' /etc/vigilmon/agent.toml
         vigilmon agent token add --region local --join --address https://127.0.0.1:8441 \
             >/etc/vigilmon/agent.token
         systemctl start vigilmon-agent
         vigilmon monitor add db --tcp 10.99.0.1:5432 --regions local --every 5s --timeout 1s",
    );
    machine.wait_for("vigilmon monitor results db -o json | grep -F 'hop 1 10.77.0.2'");
}
