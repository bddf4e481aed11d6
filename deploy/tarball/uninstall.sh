#!/bin/sh
# Stops the services and removes the files that install.sh installed. Keeps the configuration and the data.
set -eu

prefix=/usr/local
manifest=$prefix/share/vigilmon/manifest

fail() {
    echo "uninstall.sh: $1" >&2
    exit 2
}

[ $# = 0 ] || fail "unexpected argument \"$1\"; run this script without arguments to remove Vigilmon"
[ "$(id -u)" = 0 ] || fail "removing files from $prefix requires root; run this script with sudo"
[ -f "$manifest" ] || fail "$manifest is missing; use this script only after install.sh"

if [ -d /run/systemd/system ]; then
    systemctl disable --quiet --now vigilmon-agent vigilmon-coordinator
fi
while read -r file; do rm -f "$prefix/$file"; done <"$manifest"
rm "$manifest"
rmdir --ignore-fail-on-non-empty "$prefix/share/vigilmon" "$prefix/share/doc/vigilmon"
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
fi

echo "Removed Vigilmon from $prefix."
for directory in /etc/vigilmon /var/lib/vigilmon /var/lib/vigilmon-agent; do
    [ ! -e "$directory" ] || echo "Kept $directory."
done
