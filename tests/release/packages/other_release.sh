#!/bin/sh
# Tests ConureDB on the Debian release that this machine does not have: 13 on Debian 12, and 12 on Debian 13. It builds and
# installs the packages, and runs the examples of the README, the unit tests of common/, and integration tests of each daemon.
# Exits with 77 and the reason if this is impossible on this machine.
#
# usage: other_release.sh [--nightly]    --nightly optimises the packages, and runs all unit tests
set -eu

# What depends on the libraries and the kernel's interfaces: HTTP, TLS and the terminal (httpd and the shell), encrypted
# connections (raftd), files after a crash (storaged), and the sandboxes of all daemons. The
# differential test meets another version of etcd.
integration="--suite test_node --suite test_corpus --suite test_https --suite test_repl --suite test_encryption
    --suite test_kill --suite test_sandbox --suite differential"

system=$(. /etc/os-release && echo "$PRETTY_NAME")
step() {
    echo "$(date +%T) $system: $*"
}

enabled_units() {
    find /etc/systemd/system /etc/rc2.d -type l | sort
}

inside() {
    export CCACHE_DEPEND=1 CCACHE_DIR="$HOME/.cache/ccache" # debhelper builds with an empty HOME
    if [ "${1:-}" = --nightly ]; then unit=unit options=""; else unit=common options=noopt; fi
    cd /source
    apt-get update -qq
    step "the packages of the tests enable no service"
    enabled_units > /tmp/enabled
    sh deploy/packages.sh build ccache quick system etcd
    enabled_units | diff /tmp/enabled -
    step "build the packages"
    DEB_BUILD_OPTIONS=$options sh deploy/package.sh
    step "install the packages"
    apt-get install -y -qq ./build-package/*.deb > /dev/null
    step "the README with the installed packages"
    PYTHONPATH=tests python3 tests/system/docs/examples.py /usr/bin README.md || [ $? -eq 77 ]
    step "build"
    rm -rf /build
    meson setup /build . -Dwerror=true -Ddebug=false
    # The name of the project selects no tests, but with it, meson builds only what these need.
    meson test -C /build --print-errorlogs --num-processes 6 --suite $unit $integration conuredb:
    grep -ah '^skipped: ' /build/meson-logs/testlog*.txt || true
    step "done"
}

if [ "${1:-}" = inside ]; then
    inside "${2:-}"
else
    case $system in *trixie*) other=bookworm ;; *) other=trixie ;; esac
    code=0
    sh "$(dirname "$0")/../../../deploy/system.sh" $other sh /source/tests/release/packages/other_release.sh inside "$@" || code=$?
    [ $code -ne 77 ] || echo "skipped: another Debian needs root, and the right to mount file systems"
    exit $code
fi
