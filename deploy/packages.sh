#!/bin/sh
# Provides the Debian packages of the given groups; the default is `build`. If all are there, it does nothing and needs no rights.
#
# Debian enables the service of a package that it installs. So such packages are only unpacked into build-servers/, where the
# tests find them, and only their libraries are installed. Remove that folder to get newer versions. A program that Debian lacks
# is installed there from conda-forge, with micromamba.
#
# usage: packages.sh [GROUP...]
set -eu
umask 022 # tests run some servers as another user
here=$(cd "$(dirname "$0")/.." && pwd)
servers=$here/build-servers
to_install="" to_unpack="" from_conda=""

is_installed() { dpkg-query -W -f='${Status}' "$1" 2> /dev/null | grep -q 'ok installed'; }
has() { command -v "$1" > /dev/null; }
install() { for package; do is_installed "$package" || to_install="$to_install $package"; done; }
unpack() { for package; do [ -e "$servers/unpacked/$package" ] || to_unpack="$to_unpack $package"; done; }
conda() { has "$1" || [ -x "$servers/conda/$1/bin/$1" ] || from_conda="$from_conda $1"; }

select_group() {
    case $1 in
    build)
        install build-essential meson ninja-build pkg-config libnng-dev libyaml-dev libcjson-dev libcurl4-openssl-dev \
            libgnutls28-dev libnghttp2-dev libedit-dev libisal-dev libseccomp-dev libxxhash-dev check libcrypt-dev \
            nettle-dev libunistring-dev python3-xstatic-js-yaml libjs-codemirror
        case $(sh "$here/deploy/compiler.sh") in *clang-22) install clang-22 libclang-rt-22-dev ;; esac ;;
    package) install debhelper ;;
    image) install podman ;;
    x86_64 | aarch64) install clang-22 "binutils-$(echo "$1" | tr _ -)-linux-gnu" ;;
    debootstrap) install debootstrap util-linux ;;
    # The parts in tests/support/run/parts.py name the groups below, and some long tests ask for their own.
    quick) install curl openssl procps iproute2 util-linux locales python3-protobuf python3-grpcio etcd-client ;;
    ccache | git) install "$1" ;;
    lint) install git clang-tidy-22 flake8 mypy python3-typeshed python3-aiohttp eslint node-typescript ;;
    fuzzers) install clang-22 libclang-rt-22-dev llvm-22 ;;
    etcd) unpack etcd-server ;;
    system)
        install git openssh-client btrfs-progs jq python3-requests python3-gevent python3-aiohttp mypy zsh
        install python3-yaml python3-dotenv python3-javaproperties
        unpack nginx nginx-common e2fsprogs xfsprogs $promtool ;;
    browser)
        # Chromium needs a session bus, and the default one brings the services of systemd and D-Bus.
        is_installed dbus-user-session || install dbus-x11
        install chromium chromium-driver python3-selenium libnss3-tools ;;
    firefox)
        install firefox-esr python3-selenium python3-websocket
        conda geckodriver ;;
    go) install golang-go golang-etcd-server-dev ;;
    ailments)
        install e2fsprogs strace
        unpack haproxy ;;
    balancers)
        install e2fsprogs nftables
        unpack haproxy nginx libnginx-mod-stream ;;
    programs)
        install bind9-dnsutils python3-etcd python3-etcd3 python3-etcd3gw python3-tooz python3-testtools python3-fixtures strace tzdata
        unpack patroni postgresql-$postgresql postgresql-client-$postgresql prometheus $promtool ;;
    breadth) install python3-requests python3-aiohttp python3-etcd3 ;;
    pip) install git python3-pip python3-venv python3-build python3-hatchling python3-requests mypy ;;
    web) install gunicorn uwsgi-core uwsgi-plugin-python3 python3-requests ;;
    scripts) install node-typescript node-undici ;; # for the tests of the previous release
    kubernetes)
        install containernetworking-plugins buildah debootstrap nftables psmisc
        has runc || install runc # Docker's containerd includes it, and conflicts with Debian's
        unpack containerd ;;
    nspawn) unpack systemd-container ;;
    kernels) install qemu-system-x86 qemu-system-arm e2fsprogs kmod cpio xz-utils ;;
    *) echo "packages.sh: unknown group \"$1\": use" $(sed -n 's/^    \([a-z0-9_ |]*\)).*/\1/p' "$0" | tr -d '|') >&2 && exit 2 ;;
    esac
}

as_root() {
    [ "$(id -u)" -eq 0 ] || set -- sudo "$@"
    has "$1" || { echo "run this as root, or install sudo; these packages are missing:$to_install$to_unpack" >&2; exit 1; }
    "$@"
}

update() {
    [ -n "${is_updated:-}" ] || as_root apt-get update -qq
    is_updated=yes
}

case $(. /etc/os-release && echo "${VERSION_CODENAME:-}") in
bookworm) postgresql=15 promtool=prometheus ;;
*) postgresql=17 promtool=promtool ;;
esac
for group in ${*:-build}; do select_group "$group"; done

for program in $from_conda; do
    has micromamba || { echo "Debian has no $program: put it on the PATH, or micromamba, which installs it" >&2; exit 1; }
    micromamba create --yes --quiet --prefix "$servers/conda/$program" --override-channels --channel conda-forge "$program" >&2
done

if [ -n "$to_unpack" ]; then
    echo "unpacking into $servers:$to_unpack" >&2
    mkdir -p "$servers/unpacked"
    downloads=$(mktemp -d)
    trap 'rm -rf "$downloads"' EXIT
    cd "$downloads"
    apt-get download -qq $to_unpack 2> /dev/null || { update && apt-get download -qq $to_unpack; }
    for file in *.deb; do
        dpkg-deb --extract "$file" "$servers"
        install $(dpkg-deb --field "$file" Depends | tr , '\n' | grep -oE '^ ?(lib|python3-)[^ :]*' | grep -v libjs-)
    done
fi

if [ -n "$to_install" ]; then
    echo "installing:$to_install" >&2
    update
    available=""
    for package in $to_install; do
        # A derivative of Debian may lack the console's libraries. The build then warns.
        case $package in python3-xstatic-* | libjs-*) apt-cache show "$package" > /dev/null 2>&1 || continue ;; esac
        available="$available $package"
    done
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $available >&2
fi
for package in $to_unpack; do touch "$servers/unpacked/$package"; done
