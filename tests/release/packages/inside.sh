#!/bin/sh
# The parts of test.sh that run in the containers. The argument is the name of one of these functions: build, check,
# download_trixie, check_trixie.
set -eu
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8

fail() {
    echo "FAILED: $*"
    journalctl --quiet --no-pager --lines=60 --unit=conuredb --unit='node*' || true
    exit 1
}

# Waits up to a minute until the command succeeds.
await() {
    tries=0
    until "$@" > /dev/null 2>&1; do
        tries=$((tries + 1))
        [ $tries -lt 600 ] || fail "timeout: $*"
        sleep 0.1
    done
}

step() {
    echo "$(date +%T) $*"
}

build() {
    mkdir /work/old /work/new
    step "build on Debian $(cat /etc/debian_version)"
    apt-get update -qq
    apt-get install -y -qq --no-install-recommends ccache > /dev/null 2>&1
    sh /work/source/deploy/package.sh 1.0 > /work/log 2>&1 || { tail -n 50 /work/log; exit 1; }
    cp /work/source/build-package/*.deb /work/old
    apt-get install -y -qq --no-install-recommends lintian > /dev/null 2>&1
    lintian --allow-root --fail-on error,warning /work/old/*.deb
    dpkg-deb --extract /work/old/conuredb_*.deb /tmp/unpacked
    python3 /work/source/tests/system/docs/links.py --installed /tmp/unpacked
    for package in /work/old/*.deb; do # the same programs with a higher version
        rm -rf /tmp/package
        dpkg-deb --raw-extract "$package" /tmp/package
        sed -i 's/^Version: .*/Version: 1.1/' /tmp/package/DEBIAN/control
        dpkg-deb --root-owner-group --build /tmp/package /work/new > /dev/null
    done
    # The other container has no network, so everything must have been downloaded.
    apt-get install -y -qq --no-install-recommends --download-only curl /work/old/*.deb > /dev/null
}

# A further node on this machine.
start_node() {
    systemd-run --quiet --unit="node$1" --uid=conuredb --property=StateDirectory="node$1" conure-launch --node-id "node$1" \
        --data-dir "/var/lib/node$1" --raft-addr ":700$1" --http-addr ":808$1" --seeds http://localhost:8081
}

# Writes to one node until it is stopped or a request fails.
start_client() {
    systemd-run --quiet --unit="client$1" --property=StandardOutput="append:/work/client$1" curl --silent --show-error --location \
        --fail-early --fail-with-body --rate 200/s --max-time 20 --request PUT --data v --output "/work/answer$1" --write-out '%{time_total} %{http_code} %{errormsg}\n' \
        "http://localhost:808$1/kv/client$1/[1-1000000]"
}

pid_of() {
    systemctl show --property=MainPID --value "$1"
}

accepts_name() {
    [ "$(curl -s -H 'Host: example.org' localhost:8081/readyz)" = OK ]
}

has_logged() {
    journalctl --quiet --unit=conuredb --lines=20 | grep -q "$1"
}

restarted() {
    [ "$(systemctl show --property=NRestarts --value conuredb)" = 1 ]
}

check_upgrade() {
    for node in 1 2 3; do
        start_client $node
        await test -s /work/client$node
    done
    before=$(pid_of conuredb)
    apt-get install -y -qq --no-install-recommends /work/new/*.deb > /dev/null 2>&1
    [ "$(pid_of conuredb)" != "$before" ] || fail "the upgrade has not restarted the node"
    sleep 2
    for node in 1 2 3; do
        systemctl is-active --quiet client$node || fail "a request to node $node failed: $(tail -n 1 /work/client$node) $(cat /work/answer$node)"
        systemctl stop client$node
        step "client of node $node: $(sort -n /work/client$node | awk '{ last = $1 } END { print NR " writes, the slowest took " last " s" }')"
    done
}

# With the lines of the manual, the service can use a directory in /home.
check_home() {
    override=/etc/systemd/system/conuredb.service.d/override.conf
    mkdir -p /home/alice "${override%/*}"
    install -d -o conuredb -m 700 /home/alice/conuredb
    sed -i.before 's,^data_dir:.*,data_dir: /home/alice/conuredb,' /etc/conuredb/conuredb.yaml
    systemctl restart conuredb 2> /dev/null && fail "the node has left its data behind"
    await has_logged 'move its content to data_dir'
    mv /var/lib/conuredb/* /home/alice/conuredb
    systemctl restart conuredb 2> /dev/null && fail "the service can use /home without the lines"
    await has_logged ProtectHome
    sed -n '/^```ini$/,/^```$/{/^```/!p}' "$1" > $override
    systemctl daemon-reload
    systemctl start conuredb || fail "the lines do not allow a directory in /home"
    [ "$(conure-repl get color)" = blue ] || fail "the node does not use the data in /home"
    systemctl stop conuredb
    mv /home/alice/conuredb/* /var/lib/conuredb
    rm -r "${override%/*}" /home/alice
    mv /etc/conuredb/conuredb.yaml.before /etc/conuredb/conuredb.yaml
    systemctl daemon-reload
    systemctl start conuredb || fail "the node does not start in its usual directory"
}

# systemd would delete the data when the service stops.
check_tmp() {
    systemctl stop conuredb
    mv /var/lib/conuredb /var/lib/conuredb.aside
    for parent in /tmp /var/tmp; do
        sed -i.before "s,^data_dir:.*,data_dir: $parent/conuredb," /etc/conuredb/conuredb.yaml
        systemctl start conuredb 2> /dev/null && fail "the service keeps its data in $parent"
        await has_logged "protects $parent from this service"
        mv /etc/conuredb/conuredb.yaml.before /etc/conuredb/conuredb.yaml
    done
    mv -T /var/lib/conuredb.aside /var/lib/conuredb
    systemctl start conuredb || fail "the node does not start in its usual directory"
}

check() {
    step "install"
    apt-get install -y -qq --no-install-recommends curl > /dev/null 2>&1
    apt-get install -y -qq --no-install-recommends /work/old/conuredb_*.deb > /dev/null 2>&1
    systemctl is-active --quiet conuredb && fail "the installation has started the node"
    systemctl start conuredb || fail "the node does not start"
    [ "$(curl -sS -X PUT localhost:8081/kv/color -d blue)" = OK ] || fail "the node does not work after the installation"
    apt-get install -y -qq --no-install-recommends /work/old/conuredb-client_*.deb > /dev/null 2>&1
    [ "$(conure-repl get color)" = blue ] || fail "the shell does not work"
    conure-launch status 2>&1 | grep -q 'this is the installed node' || fail "conure-launch does not find the installed node"
    dpkg -L conuredb | grep -q 'doc/conuredb/deploy/docs/troubleshooting.md$' || fail "the package lacks the manual"
    conure-launch doctor > /work/doctor 2>&1 || true # the container may have little memory or space
    grep -q 'it serves clients' /work/doctor || fail "$(cat /work/doctor)"
    systemd-analyze security --no-pager --threshold=20 conuredb > /work/security || fail "$(tail -n 1 /work/security)"
    step "$(tail -n 1 /work/security)"

    step "change the configuration"
    echo 'http_hosts: [example.org]' >> /etc/conuredb/conuredb.yaml
    accepts_name && fail "the name is accepted too early"
    systemctl reload conuredb || fail "reload"
    await accepts_name

    step "a data directory in /home"
    check_home /work/source/deploy/docs/install.md

    step "a data directory in /tmp"
    check_tmp

    step "upgrade the leader of three nodes while clients write"
    start_node 2
    start_node 3
    await curl -sf localhost:8082/readyz
    await curl -sf localhost:8083/readyz
    check_upgrade

    step "a launcher that hangs"
    before=$(pid_of conuredb)
    kill -STOP "$before"
    await restarted
    await curl -sf localhost:8081/readyz

    step "restore a backup as root"
    conure-repl backup /root/backup > /dev/null
    systemctl stop conuredb node2 node3
    mv /var/lib/conuredb /var/lib/conuredb.old
    conure-launch restore /root/backup --config /etc/conuredb/conuredb.yaml > /dev/null
    systemctl start conuredb || fail "the node does not start after the restore"
    [ "$(conure-repl get color)" = blue ] || fail "the restored key is missing"

    step "purge"
    systemctl enable --quiet conuredb
    apt-get purge -y -qq conuredb conuredb-client > /dev/null 2>&1
    pidof conure-launch && fail "the node still runs"
    [ -s /var/lib/conuredb/store/conure.db ] || fail "the data are gone: $(ls /var/lib/conuredb)"
    left=$(find / -xdev -path '/var/lib/conuredb*' -prune -o -path '/var/lib/node*' -prune -o -path /work -prune -o -name '*conure*' -print)
    [ -z "$left" ] || fail "files remain after the purge: $left"
    step "done"
}

use_trixie() {
    sed -i s/bookworm/trixie/ /etc/apt/sources.list
}

# The other container has no network, so everything must have been downloaded.
download_trixie() {
    apt-get install -y -qq --no-install-recommends curl /work/old/*.deb > /dev/null 2>&1
    use_trixie
    apt-get update -qq -o APT::Get::List-Cleanup=false
    apt-get full-upgrade -y -qq --download-only > /dev/null
}

serves() {
    [ "$(curl -sS localhost:8081/kv/color)" = blue ] && [ "$(curl -sS -X PUT localhost:8081/kv/size -d "$1")" = OK ] &&
        [ "$(conure-repl get size)" = "$1" ] || fail "the node does not serve $1"
}

# Upgrades the system below a running node from Debian 12 to 13, and then the packages.
check_trixie() {
    step "install on Debian $(cat /etc/debian_version)"
    apt-get install -y -qq --no-install-recommends curl /work/old/*.deb > /dev/null 2>&1
    systemctl enable --quiet --now conuredb || fail "the node does not start"
    curl -sS -X PUT localhost:8081/kv/color -d blue > /dev/null
    serves "before the upgrade"

    step "upgrade the system"
    use_trixie
    apt-get full-upgrade -y -qq -o Dpkg::Options::=--force-confold > /work/upgrade 2>&1 || fail "$(tail /work/upgrade)"
    step "it is Debian $(cat /etc/debian_version) now"
    serves "after the upgrade"
    systemctl restart conuredb || fail "the packages for Debian 12 do not start on 13"
    serves "after a restart with the new libraries"

    step "upgrade the packages"
    apt-get install -y -qq --no-install-recommends /work/trixie/*.deb > /dev/null 2>&1 || fail "the packages do not install"
    dpkg-query --show --showformat='${Version}' conuredb | grep deb13 || fail "the packages for Debian 12 remain"
    serves "with the packages for Debian 13"
    step "done"
}

"$1"
