#!/bin/sh
# Installs or upgrades Vigilmon in /usr/local from an unpacked release tarball.
set -eu
umask 022

prefix=/usr/local
# Lists the installed files, for upgrades and for uninstall.sh.
manifest=share/vigilmon/manifest

usage() {
    cat <<EOF
Usage: sudo ./install.sh [coordinator] [agent]

Installs or upgrades Vigilmon in $prefix, and restarts its running services.
Each service that you specify also gets a config file in /etc/vigilmon, and is enabled and started.

To remove Vigilmon, run $prefix/share/vigilmon/uninstall.sh.
EOF
}

fail() {
    echo "install.sh: $1" >&2
    exit 2
}

has_systemd() {
    [ -d /run/systemd/system ]
}

for service; do
    case $service in
        coordinator | agent) ;;
        -h | --help) usage; exit ;;
        *) fail "unknown service \"$service\"; use coordinator, agent or both" ;;
    esac
done
CDPATH='' cd -- "$(dirname -- "$0")"
[ -f bin/vigilmon ] || fail "bin/vigilmon is missing; run the install.sh of an unpacked release tarball"
[ "$(id -u)" = 0 ] || fail "installing in $prefix requires root; run this script with sudo"
[ $# = 0 ] || has_systemd || fail "systemd is not running; omit \"$*\" to install only the files"
error=$(bin/vigilmon --version 2>&1) ||
    fail "the binaries do not run on this host ($error); use a tarball for its architecture and C library"
for program in vigilmon vigilmon-coordinator vigilmon-agent; do
    [ ! -e "/usr/bin/$program" ] ||
        fail "/usr/bin/$program is already installed; upgrade its package instead, or remove it first"
done

files=$(find bin lib share -type f)
for file in $files; do
    case $file in
        bin/* | *.sh) mode=755 ;;
        *) mode=644 ;;
    esac
    install -D -m "$mode" "$file" "$prefix/$file"
done
# Delete the files that only the previous version had.
if [ -f "$prefix/$manifest" ]; then
    grep -v -x -F "$files" "$prefix/$manifest" | while read -r file; do rm -f "$prefix/$file"; done
fi
echo "$files" >"$prefix/$manifest"
echo "Installed Vigilmon in $prefix."

has_systemd || exit 0
systemctl daemon-reload
for service in coordinator agent; do
    unit=/etc/systemd/system/vigilmon-$service.service
    if [ -f "$unit" ]; then
        echo "install.sh: warning: $unit overrides the installed unit;" \
            "delete it and run: systemctl reenable vigilmon-$service" >&2
    fi
done
systemctl try-restart vigilmon-coordinator vigilmon-agent
for service; do
    config=/etc/vigilmon/$service.toml
    [ -e "$config" ] || [ -L "$config" ] || install -D -m 644 "share/vigilmon/$service.toml" "$config"
    systemctl enable --quiet --now "vigilmon-$service"
    if [ "$service" = coordinator ]; then
        echo "To open the dashboard, run: sudo $prefix/bin/vigilmon sign-in"
    elif [ ! -e /etc/vigilmon/agent.token ]; then
        echo "To start the agent, save a join token as /etc/vigilmon/agent.token and run:"
        echo "  sudo systemctl start vigilmon-agent"
    fi
done
