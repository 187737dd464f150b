#!/bin/sh
# Installs the Debian packages that are missing: those to build and run, and with an argument also others:
#   test, nightly  for the tests; nightly includes prometheus for the alert rules, and systemd-nspawn for the packages
#   e2e            only what tests/etcd_compat/e2e.py needs
#   package        for deploy/package.sh
#   archive CPU    for deploy/archive.sh; includes a cross-compiler if this machine is not x86_64 or aarch64 as given
#   browser, lint, programs, system   only what tests/system/console, tests/support/tidy/lint.py, tests/etcd_compat/programs, or deploy/system.sh needs
#   kubernetes     only what tests/release/containers/cluster.sh needs
#   etcd           the server for tests/etcd_compat/differential and tests/etcd_compat/snapshots.py
# If all are installed, it does nothing and needs no rights.
set -eu
packages="build-essential meson ninja-build pkg-config libnng-dev libyaml-dev libcjson-dev
libcurl4-openssl-dev libgnutls28-dev libnghttp2-dev libedit-dev libisal-dev libseccomp-dev libxxhash-dev check
libcrypt-dev python3-xstatic-js-yaml libjs-codemirror"
case ${1:-} in test | nightly) packages="$packages curl openssl openssh-client procps iproute2 util-linux btrfs-progs xfsprogs nginx-light python3-protobuf python3-grpcio python3-requests etcd-client zsh" ;; esac
[ "${1:-}" = nightly ] && packages="$packages prometheus debootstrap systemd-container"
[ "${1:-}" = package ] && packages="$packages debhelper"
[ "${1:-}" = archive ] && [ "$2" != "$(uname -m)" ] && packages="$packages gcc-$(echo "$2" | tr _ -)-linux-gnu"
[ "${1:-}" = browser ] && packages="chromium chromium-driver python3-selenium"
[ "${1:-}" = etcd ] && packages="etcd-server"
[ "${1:-}" = lint ] && packages="git clang-tidy flake8 mypy eslint node-typescript"
if [ "${1:-}" = programs ]; then
    packages="etcd-client bind9-dnsutils patroni postgresql python3-etcd python3-etcd3 python3-etcd3gw python3-tooz
    python3-testtools python3-fixtures prometheus strace golang-go golang-etcd-server-dev"
    # Other builds of Node.js include npm, and conflict with Debian's.
    command -v npm >/dev/null || packages="$packages npm"
fi
if [ "${1:-}" = kubernetes ]; then
    packages="containernetworking-plugins buildah debootstrap nftables iproute2 procps util-linux openssl curl gcc libc6-dev etcd-client"
    # Docker's build of containerd includes runc, and conflicts with Debian's.
    command -v containerd >/dev/null || packages="$packages containerd runc"
fi
[ "${1:-}" = e2e ] && packages="golang-etcd-server-dev golang-go etcd-client curl iproute2"
[ "${1:-}" = system ] && packages="debootstrap util-linux"

missing=""
for package in $packages; do
    dpkg-query -W -f='${Status}' "$package" 2>/dev/null | grep -q 'ok installed' || missing="$missing $package"
done
[ -z "$missing" ] && exit 0

as_root=""
if [ "$(id -u)" -ne 0 ]; then
    command -v sudo >/dev/null || { echo "run this as root, or install sudo; these packages are missing:$missing" >&2; exit 1; }
    as_root=sudo
fi
echo "installing:$missing" >&2
$as_root apt-get update -qq
# A derivative of Debian may lack the console's libraries. The build then warns.
for package in $missing; do
    case $package in python3-xstatic-* | libjs-*) apt-cache show "$package" >/dev/null 2>&1 || missing=${missing%%" $package"*}${missing#*" $package"} ;; esac
done
$as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing >&2
