#!/bin/sh
# Runs a command as root in a Debian system of its own, for example: sh deploy/system.sh trixie sh /source/deploy/run.sh
# /source is a copy of this folder. The system shares only the network with this machine. When the command ends, all its
# processes are killed. The files remain in build-debian/RELEASE for the next command, which waits until this one ends.
# What ccache compiles there remains in the cache folder of the user, also for other clones.
#
# usage: system.sh RELEASE COMMAND [ARGUMENT...]
# Exits with 77 and the reason if this is impossible on this machine.
set -eu
here=$(cd "$(dirname "$0")/.." && pwd)
release=$1 root="$here/build-debian/$1"
shift

if ! unshare --mount --propagation unchanged --pid --fork true 2> /dev/null; then
    echo "system.sh: needs root, and the right to mount file systems" >&2
    exit 77
fi

mkdir -p "$here/build-debian"
exec 9> "$root.lock"
flock 9
[ -d "$root" ] || sh "$here/deploy/debootstrap.sh" "$release" "$root"
rm -rf "$root/source"
mkdir "$root/source"
tar -C "$here" --exclude='./build*' --exclude='./data*' --exclude=./.git -cf - . | tar -C "$root/source" -xf -
cat /etc/resolv.conf > "$root/etc/resolv.conf"
cache=${XDG_CACHE_HOME:-$HOME/.cache}/conuredb/ccache-$release
mkdir -p "$cache" "$root/root/.cache/ccache"

# If this script itself runs in a chroot, its / may not be a mount point. Then the mount of $root is also visible outside, and
# must be removed at the end. The mounts below it are private.
exec unshare --mount --propagation unchanged --pid --fork --kill-child sh -eu -c '
    root=$1 cache=$2
    shift 2
    mount --make-rprivate / 2> /dev/null || true
    mount --bind "$root" "$root"
    trap "umount --lazy \"$root\"" EXIT
    mount --make-private "$root"
    mount -t proc proc "$root/proc"
    mount -t sysfs -o ro sysfs "$root/sys"
    mount -t devpts -o newinstance,ptmxmode=666 devpts "$root/dev/pts"
    mount -t tmpfs tmpfs "$root/dev/shm"
    mount --bind "$cache" "$root/root/.cache/ccache"
    env --ignore-environment PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive \
        ${http_proxy:+"http_proxy=$http_proxy"} ${https_proxy:+"https_proxy=$https_proxy"} ${CI:+"CI=$CI"} chroot "$root" "$@"' \
    sh "$root" "$cache" "$@"
