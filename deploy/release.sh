#!/bin/sh
# Builds a release in build-release/: the archives for amd64 and arm64, the packages for Debian 12 and 13, each in a system of its
# own, and SHA256SUMS. If podman is installed, it also builds the images conuredb:bookworm and conuredb:trixie. The only argument
# is the version, as for package.sh.
set -eu
here=$(cd "$(dirname "$0")/.." && pwd)
rm -rf "$here/build-release"
mkdir "$here/build-release"
for architecture in amd64 arm64; do
    sh "$here/deploy/archive.sh" $architecture "$@"
    cp "$here/build-archive/"conuredb-*-$architecture.tar.gz "$here/build-release/"
done
for release in bookworm trixie; do
    sh "$here/deploy/system.sh" $release sh /source/deploy/package.sh "$@"
    cp "$here/build-debian/$release/source/build-package/"*.deb "$here/build-release/"
    if command -v podman > /dev/null; then
        podman build --format docker -f "$here/deploy/Containerfile" -t conuredb:$release \
            --build-arg "BASE=docker.io/library/debian:$release-slim" --build-arg "VERSION=${1:-}" "$here"
    fi
done
cd "$here/build-release"
sha256sum conuredb* | tee SHA256SUMS
