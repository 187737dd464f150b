#!/bin/bash
# Meson starts every test through this script, so that a result does not depend on how the tests were started.
# A test that installs programs has CONURE_DOWNLOADS=1, and keeps the proxy for other hosts.
umask 022
[ "$(ulimit -S -n)" -ge 20000 ] || ulimit -S -n 20000 2> /dev/null || ulimit -S -n "$(ulimit -H -n)"
unset LANGUAGE NO_COLOR COLUMNS LINES XDG_STATE_HOME CONURE_TOKEN CONURE_SEEDS CONURE_CONFIG CONURE_DATA_DIR NOTIFY_SOCKET WATCHDOG_USEC LISTEN_FDS \
    CONURE_SERVER CONURE_SETTINGS CONURE_CACERT CONURE_CLIENT_CERT CONURE_CLIENT_KEY \
    $(env | grep -o '^ETCD\(CTL\)\?_[A-Z_]*')
[ -n "$CONURE_DOWNLOADS" ] || unset SSL_CERT_FILE $(env | grep -io '^[a-z]*_proxy')
servers=$(cd "${0%/*}/../../.." && pwd)/build-servers # see deploy/packages.sh
export PATH="$PATH:/usr/sbin:/sbin:$servers/usr/bin:$servers/usr/sbin:$servers/sbin:$servers/conda/geckodriver/bin"
export LC_ALL=C.UTF-8 TZ=UTC TERM=xterm no_proxy="${no_proxy:+$no_proxy,}localhost,127.0.0.1"
[ -n "$CONURE_DOWNLOADS" ] || unset no_proxy
# The developer's settings file would send the shell's commands to a real cluster.
export XDG_CONFIG_HOME="${TMPDIR:-/tmp}/conure-tests-config-$(id -u)"
# Only the nightly setup of meson has new seeds.
[ -z "$CONURE_NEW_SEEDS" ] || echo "CONURE_TEST_SEED=${CONURE_TEST_SEED:=$((RANDOM * 32768 + RANDOM + 1))}"
export CONURE_TEST_SEED=${CONURE_TEST_SEED:-1}
unset CONURE_NEW_SEEDS # the programs would take it for a misspelled CONURE_SEEDS
trap : TERM # at a timeout, the test gets the signal too, and may still print its logs
TIMEFORMAT='cpu_seconds: %U %S' # for results.py
time env --default-signal "$@" < /dev/null
