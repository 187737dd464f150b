#!/bin/sh
# Builds the packages on bare Debian 12 and 13 systems, and installs, starts, upgrades and purges them on others. Finally it
# upgrades Debian 12 to 13 below a running node. All this happens in containers, whose changes are lost at the end. The systems
# that they are based on remain in /var/tmp for the next run, together with the downloaded packages and a compiler cache.
#
# usage: test.sh [SOURCE_ROOT]. Needs root, debootstrap and systemd-nspawn; exits with 77 without them.
set -eu
here=$(cd "${1:-$(dirname "$0")/../../..}" && pwd)

for program in debootstrap systemd-nspawn; do
    [ "$(id -u)" -eq 0 ] && command -v $program > /dev/null || { echo "skipped: needs root and $program"; exit 77; }
done

work=$(mktemp -d /var/tmp/conuredb-packages-XXXXXX)
trap 'rm -rf "$work"' EXIT

# Runs a command in a container with the release $1. /work remains for the next container.
run() {
    release=$1 base=/var/tmp/conuredb-$1
    shift
    systemd-nspawn --quiet --register=no --keep-unit --machine="conuredb-$$" --directory="$base/root" --volatile=overlay --console=pipe \
        --system-call-filter="landlock_create_ruleset landlock_add_rule landlock_restrict_self" --bind="$work/$release:/work" \
        --bind="$base/archives:/var/cache/apt/archives" --bind="$base/lists:/var/lib/apt/lists" "$@"
}

# Runs a part of inside.sh in a container without a network, after systemd has started there.
run_booted() {
    rm -f "$work/$1/log"
    echo "PART=$2" > "$work/$1/part"
    run "$1" --private-network --bind-ro="$here/tests/release/packages/test.service:/etc/systemd/system/test.service" --boot -- \
        --unit=test.service > "$work/boot" 2>&1 && code=0 || code=$?
    cat "$work/$1/log" || cat "$work/boot"
    return $code
}

for release in bookworm trixie; do
    base=/var/tmp/conuredb-$release
    if [ ! -d "$base/lists" ]; then
        sh "$here/deploy/debootstrap.sh" $release "$base/root" systemd,systemd-sysv,dbus
        mkdir -p "$base/archives" "$base/lists"
    fi
    mkdir -p "$work/$release/source" "$base/ccache"
    tar -C "$here" --exclude='./build*' --exclude='./data*' --exclude=./.git -cf - . | tar -C "$work/$release/source" -xf -
    cp "$here/tests/release/packages/inside.sh" "$work/$release/"
    run $release --bind="$base/ccache:/ccache" --setenv=CCACHE_DIR=/ccache sh /work/inside.sh build
    run_booted $release check
done
cp -r "$work/trixie/old" "$work/bookworm/trixie"
run bookworm sh /work/inside.sh download_trixie
run_booted bookworm check_trixie
