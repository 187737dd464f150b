#!/bin/sh
# Names all that the build lacks, with the packages of Fedora and RHEL. It installs nothing. meson checks the versions.
set -eu
compiler=$(sh "$(dirname "$0")/compiler.sh")
program() { command -v "$1"; }
compiler() { $compiler --version; }
module() { pkg-config --exists "$1"; }
# shellcheck disable=SC2086 # the flags are several words
header() { echo "#include <$1>" | $compiler ${CPPFLAGS:-} ${CFLAGS:-} -E -; }

names="" packages=""
while read -r has name package; do
    "$has" "$name" > /dev/null 2>&1 && continue
    names="$names $name" packages="$packages $package"
done << END
compiler gcc-16 gcc
program meson meson
program ninja ninja-build
program pkg-config pkgconf-pkg-config
program python3 python3
header linux/landlock.h kernel-headers
header nng/nng.h nng-devel
header unistr.h libunistring-devel
module gnutls gnutls-devel
module libcjson cjson-devel
module libcurl libcurl-devel
module libedit libedit-devel
module libisal isa-l-devel
module libnghttp2 libnghttp2-devel
module libseccomp libseccomp-devel
module libxcrypt libxcrypt-devel
module libxxhash xxhash-devel
module nettle nettle-devel
module yaml-0.1 libyaml-devel
END
[ -n "$names" ] || exit 0
echo "missing:$names" >&2
echo "On Fedora, or on RHEL with the repositories CRB and EPEL: sudo dnf install$packages" >&2
exit 1
