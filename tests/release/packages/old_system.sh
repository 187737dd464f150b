#!/bin/sh
# Builds ConureDB with GCC 16 and runs it on Debian 11, whose meson, glibc, libcurl, libnghttp2 and GnuTLS are not newer than those of
# Ubuntu 22.04 and RHEL 9. deploy/run.sh finds neither apt nor the console's libraries, and `char` is unsigned, as on ARM.
# Exits with 77 and the reason if this is impossible on this machine.
set -eu

inside() {
    cd /source
    sh deploy/packages.sh
    dpkg -s curl etcd-client iproute2 > /dev/null 2>&1 ||
        { apt-get update -qq && apt-get install -y -qq --no-install-recommends curl etcd-client iproute2 > /dev/null; }
    if CC=gcc meson setup refused > setup.log; then exit 1; fi
    grep 'GCC 10.* is too old' setup.log
    # With these flags, conda-forge's GCC uses the headers and libraries of this system.
    export CC="/opt/gcc/bin/x86_64-conda-linux-gnu-gcc --sysroot=/ -idirafter /usr/include/x86_64-linux-gnu -B/usr/lib/x86_64-linux-gnu"
    export LDFLAGS=-Wl,-rpath-link,/usr/lib/x86_64-linux-gnu:/lib/x86_64-linux-gnu
    CFLAGS=-funsigned-char meson setup build -Dbuildtype=debug -Dbrowser_libraries= > setup.log || { cat setup.log; exit 1; }
    grep 'js-yaml.js is missing' setup.log
    echo "127.0.0.1 localhost" > /etc/hosts # this curl looks it up
    mkdir path
    ln -s /usr/bin/* path/
    rm path/apt* path/dpkg*
    PATH=/source/path sh deploy/run.sh --version
    export PYTHONPATH=tests ETCDCTL_API=3
    python3 tests/system/docs/examples.py build README.md
    python3 tests/system/docs/examples.py build deploy/docs/etcd.md # gRPC
}

if [ "${1:-}" = inside ]; then
    inside
    exit
fi
here=$(cd "$(dirname "$0")/../../.." && pwd)
sh "$here/deploy/system.sh" bullseye true || { code=$?; [ $code -ne 77 ] || echo "skipped: Debian 11 needs root and a mirror"; exit $code; }
root=$here/build-debian/bullseye
command -v micromamba > /dev/null || { echo "skipped: GCC 16 for Debian 11 needs micromamba"; exit 77; }
[ -d "$root/opt/gcc" ] ||
    micromamba create --yes --quiet --prefix "$root/opt/gcc" --override-channels --channel conda-forge gcc_impl_linux-64=16
# Its Linux 5.10 has no Landlock. The systems for which it stands have newer headers.
cp -rL /usr/include/linux /usr/include/asm-generic "/usr/include/$(cc -print-multiarch)/asm" "$root/usr/local/include/"
exec sh "$here/deploy/system.sh" bullseye sh /source/tests/release/packages/old_system.sh inside
