# shellcheck shell=bash disable=SC2154  # tests/run sets the directories and options
# Finds and installs the tools that tests need. Only `install_packages` changes the system.

# Each entry is PROGRAM=PACKAGE, or one word if the program and its Debian package have the same name.
declare -A system_tools=(
    [lint]='shellcheck python3-venv'
    [unit]='postgresql openssl'
    [e2e]='postgresql python3-venv pgbouncer redis-server nginx=nginx-light dnsmasq=dnsmasq-base
        prometheus-alertmanager prometheus-blackbox-exporter nft=nftables tinyproxy=tinyproxy-bin microsocks
        mariadbd=mariadb-server-core mariadb=mariadb-client-core mariadb-dump=mariadb-client
        imap=dovecot-imapd pop3=dovecot-pop3d mosquitto
        sshd=openssh-server postfix openssl curl jq ip=iproute2 groff=groff-base chromium chromedriver=chromium-driver
        systemd-analyze=systemd crontab=cron squid check_disk=monitoring-plugins-basic conntrack
        pgrep=procps'
    [webkit]='WebKitWebDriver=webkit2gtk-driver Xvfb=xvfb'
    [deploy]='postgresql aardvark-dns strip=binutils buildah busybox update-ca-certificates=ca-certificates curl
        dh=debhelper ip=iproute2 iptables lintian mmdebstrap netavark podman pgrep=procps prometheus runc shellcheck
        systemd-nspawn=systemd-container chromium check_disk=monitoring-plugins-basic nginx=nginx-light'
    [cross]='qemu-aarch64=qemu-user aarch64-linux-gnu-gcc=gcc-aarch64-linux-gnu libc6-dev-arm64-cross busybox ip=iproute2 jq'
    [bench]='postgresql python3-venv wrk nginx=nginx-light prometheus-blackbox-exporter ip=iproute2'
)

is_installed() {
    local PATH=$PATH:/usr/sbin:/sbin:/usr/lib/dovecot:/usr/libexec/dovecot:/usr/lib/podman:/usr/lib/nagios/plugins
    case $1 in
        postgresql) compgen -G '/usr/lib/postgresql/*/bin/postgres' || command -v postgres ;;
        libc6-dev-arm64-cross) test -f /usr/aarch64-linux-gnu/include/stdio.h ;;
        python3-venv) python3 -c 'import venv, ensurepip' ;;
        *) command -v "$1" ;;
    esac &>/dev/null
}

# require TOOL...: installs the missing tools with --install, and otherwise fails with the command for them.
require() {
    local tool missing=()
    for tool; do
        is_installed "${tool%=*}" || [[ " ${missing[*]} " == *" ${tool#*=} "* ]] || missing+=("${tool#*=}")
    done
    ((${#missing[@]})) || return 0
    if ((install)); then
        command -v apt-get >/dev/null || fail "--install needs apt; install the equivalents of ${missing[*]} yourself"
        install_packages "${missing[@]}"
        return
    fi
    fail "these Debian packages, or their equivalents, are missing:

$(fold -s -w 76 <<<"${missing[*]}" | sed 's/^/    /')

To install them with apt, without starting or enabling their services, run:

    tests/run --install ${arguments[*]}"
}

# require_for PART...
require_for() {
    local part tools=
    for part; do tools+=" ${system_tools[$part]-}"; done
    # shellcheck disable=SC2086  # a list of words
    require $tools
}

as_root() {
    if ((EUID == 0)); then "$@"; else sudo "$@"; fi
}

boot_links() {
    { compgen -G '/etc/systemd/system/*.wants/*' || true; compgen -G '/etc/rc2.d/S*' || true; } | sort
}

# Debian starts and enables a service when it is installed. The tests start their own servers instead.
install_packages() {
    local stubs=$target/tests/stubs name
    mkdir -p "$stubs"
    for name in invoke-rc.d deb-systemd-invoke; do ln -sf /bin/true "$stubs/$name"; done
    boot_links >"$scratch/boot-links"
    as_root apt-get update -q
    as_root env DEBIAN_FRONTEND=noninteractive SYSTEMD_OFFLINE=1 apt-get install -q -y --no-install-recommends \
        -o "DPkg::Path=$stubs:/usr/sbin:/usr/bin:/sbin:/bin" "$@"
    disable_new_services
}

# Also runs at exit, in case the installation failed or was interrupted.
disable_new_services() {
    local link
    [[ -f $scratch/boot-links ]] || return 0
    for link in $(boot_links | comm -13 "$scratch/boot-links" -); do
        case $link in
            /etc/rc2.d/*) as_root update-rc.d "${link#/etc/rc2.d/S??}" disable ;;
            *) as_root rm -f "$link" ;;
        esac
    done
    rm "$scratch/boot-links"
}

install_python() {
    local wanted
    wanted=$(<tests/requirements.txt)
    [[ -f $python/wanted && $(<"$python/wanted") == "$wanted" ]] && "$python/bin/python" -c 'import pip' && return 0
    echo "installing Python packages in $python"
    rm -rf "$python"
    python3 -m venv "$python"
    "$python/bin/pip" install -q --disable-pip-version-check --no-deps -r tests/requirements.txt
    "$python/bin/pip" check
    printf '%s\n' "$wanted" >"$python/wanted"
}

# Debian 12 has only Node.js 18, so --install does not provide it.
has_node() {
    is_installed npm && node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)'
}

install_node_packages() {
    local wanted
    wanted=$(<tests/package-lock.json)
    [[ -f $node/wanted && $(<"$node/wanted") == "$wanted" ]] && return 0
    rm -rf "$node"
    mkdir -p "$node"
    cp tests/package.json tests/package-lock.json "$node"
    (cd "$node" && npm ci --engine-strict --ignore-scripts --no-audit --no-fund)
    printf '%s\n' "$wanted" >"$node/wanted"
}

install_conda() {
    local wanted=(actionlint=1.7.12 caddy=2.11.2 docker-compose=5.5.1 etcd=3.4.16 kubernetes-client=1.34.3
        kubernetes-helm=4.2.0 kubernetes-server=1.34.3 zizmor=1.23.1)
    [[ -f $conda/wanted && $(<"$conda/wanted") == "${wanted[*]}" ]] && return 0
    rm -rf "$conda"
    micromamba create -q -y -p "$conda" --override-channels -c conda-forge "${wanted[@]}"
    echo "${wanted[*]}" >"$conda/wanted"
}

# Creates the Debian 12 system in which the packages are installed.
install_debian_root() {
    local root=$artifacts/debian-root
    [[ -d $root ]] && return 0
    rm -rf "$root.new"
    mkdir -p "$artifacts"
    mmdebstrap --quiet --variant=apt --include=systemd-sysv,dbus,procps bookworm "$root.new"
    mv "$root.new" "$root"
}
