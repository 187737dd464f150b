#!/bin/sh
# Builds what a guest needs in build-kernels/GUEST: its Debian 13 in system/, and our programs in files/. The system and the
# packages of the previous release remain for the next run. Exits with 77 and the reason if this is impossible on this machine.
#
# usage: prepare.sh arm64|amd64
set -eu
here=$(cd "$(dirname "$0")/../../.." && pwd)
work=$here/build-kernels/$1

# Runs the commands $2 in Debian 13, and makes the folder $1 of what they leave in /output.
from_trixie() {
    sh "$here/deploy/system.sh" trixie sh -euc "rm -rf /output; mkdir /output; $2; tar -C /output -c . >&3; rm -rf /output" 3> "$1.tar"
    rm -rf "$1" "$1.new"
    mkdir "$1.new"
    tar -C "$1.new" -xf "$1.tar"
    rm "$1.tar"
    mv "$1.new" "$1"
}

# Prints the commands that build the version $1. With the options of other_release.sh, they share its compiler cache.
packaging() {
    echo "cd /source; sh deploy/packages.sh ccache
        CCACHE_DEPEND=1 CCACHE_DIR=/root/.cache/ccache DEB_BUILD_OPTIONS=noopt sh deploy/package.sh $1
        mv build-package/*.deb /output"
}

has_system() {
    [ -d "$work/system" ] && [ "$(cat "$work/system.packages" 2> /dev/null)" = "$packages" ]
}

arm64() {
    packages="linux-image-arm64-16k busybox-static curl etcd-client"
    has_system || from_trixie "$work/system" "sh /source/deploy/archive/sysroot.sh arm64 /output $packages; rm -r /output.debs"
    echo "$packages" > "$work/system.packages"
    depmod --basedir "$work/system" "$(ls "$work/system/lib/modules")"
    sh "$here/deploy/archive.sh" arm64
    tar -C "$work/files" --strip-components=1 -xzf "$here"/build-archive/conuredb-*-arm64.tar.gz
}

amd64() {
    release=$(python3 "$here/tests/support/tidy/releases.py" "$here" --previous)
    version=${release% *} commit=${release#* }
    if [ ! -d "$work/$commit" ]; then
        git -C "$here" archive --prefix=source/ --output "$work/source.tar" "$commit" || exit 77
        from_trixie "$work/$commit" "rm -r /source; tar -C / -x <&4; $(packaging "$version")" 4< "$work/source.tar"
        rm "$work/source.tar"
    fi
    cp -r "$work/$commit" "$work/files/previous"
    from_trixie "$work/files/current" "$(packaging "$(sh "$here/deploy/version.sh")")"

    # The guest has no network, so it must already have what the packages depend on.
    needed=$(for file in "$work"/files/*/*.deb; do dpkg-deb --field "$file" Depends; done | tr , '\n' | awk '{ print $1 }' | sort -u)
    packages=$(echo linux-image-cloud-amd64 zstd systemd-sysv dbus e2fsprogs procps curl nfs-kernel-server $needed | tr ' ' ,)
    has_system || sh "$here/deploy/debootstrap.sh" trixie "$work/system" "$packages"
    echo "$packages" > "$work/system.packages"
    rm -f "$work/system/etc/dpkg/dpkg.cfg.d/fast" # this system must survive a power cut
    rm -f "$work"/system/var/cache/apt/archives/*.deb "$work"/system/var/lib/apt/lists/*_*
}

sh "$here/deploy/system.sh" trixie true
sh "$here/deploy/packages.sh" kernels
rm -rf "$work/files"
mkdir -p "$work/files"
"$1"
