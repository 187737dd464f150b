#!/bin/sh
# Tests ConureDB on the Debian release that this machine does not have: 13 on Debian 12, and 12 on Debian 13. It builds and
# installs the packages, and runs the examples of the README, the unit tests, and integration tests of each daemon.
# Exits with 77 and the reason if this is impossible on this machine.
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

inside() {
    cd /source
    apt-get update -qq
    apt-get install -y -qq ccache > /dev/null # for the next run
    step "build the packages"
    sh deploy/package.sh
    step "install the packages"
    apt-get install -y -qq ./build-package/*.deb > /dev/null
    sh deploy/packages.sh quick etcd
    step "the README with the installed packages"
    PYTHONPATH=tests python3 tests/system/docs/examples.py /usr/bin README.md || [ $? -eq 77 ]
    step "build"
    rm -rf /build
    meson setup /build . -Dwerror=true
    # The name of the project selects no tests, but with it, meson builds only what these need.
    meson test -C /build --print-errorlogs --num-processes 6 --suite unit $integration conuredb:
    step "done"
}

if [ "${1:-}" = inside ]; then
    inside
else
    case $system in *trixie*) other=bookworm ;; *) other=trixie ;; esac
    code=0
    sh "$(dirname "$0")/../../../deploy/system.sh" $other sh /source/tests/release/packages/other_release.sh inside || code=$?
    [ $code -ne 77 ] || echo "skipped: another Debian needs root, and the right to mount file systems"
    exit $code
fi
