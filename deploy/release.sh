#!/bin/sh
# Builds a release in build-release/: the archives for amd64 and arm64, the packages for Debian 12 and 13, each in a system of its
# own, the Helm chart, and SHA256SUMS. If podman is installed, it also builds and saves the images conuredb:bookworm and
# conuredb:trixie.
#
# usage: release.sh [VERSION]    the version of the archives and packages, as for package.sh
#        release.sh --tag TAG    refuses sources that are not the release which TAG names, such as v0.5.0
set -eu
here=$(cd "$(dirname "$0")/.." && pwd)
version=$(sh "$here/deploy/version.sh")
case "$# $*" in
"0 " | "2 --tag v$version") ;;
"1 "[0-9]*) version=$1 ;;
"2 --tag "*)
    echo "release.sh: the tag is $2, but deploy/CHANGELOG.md gives v$version (with ~ while it is in preparation)" >&2
    exit 1 ;;
*) echo "usage: release.sh [VERSION | --tag vVERSION]" >&2 && exit 2 ;;
esac
rm -rf "$here/build-release"
mkdir "$here/build-release"
for architecture in amd64 arm64; do
    sh "$here/deploy/archive.sh" $architecture "$version"
    cp "$here/build-archive/"conuredb-*-$architecture.tar.gz "$here/build-release/"
done
for release in bookworm trixie; do
    sh "$here/deploy/system.sh" $release sh /source/deploy/package.sh "$version"
    cp "$here/build-debian/$release/source/build-package/"*.deb "$here/build-release/"
    if command -v podman > /dev/null; then
        podman build --format docker -f "$here/deploy/Containerfile" -t conuredb:$release \
            --build-arg "BASE=docker.io/library/debian:$release-slim" --build-arg "VERSION=$version" "$here"
        podman save --output "$here/build-release/conuredb-$version-image-$release.tar" conuredb:$release
    else
        echo "release.sh: no image for $release, because podman is not installed" >&2
    fi
done
cd "$here/build-release"
chart=conuredb-$(sed -n 's/^version: //p' "$here/deploy/helm/Chart.yaml").tgz
tar -C "$here/deploy" --transform 's/^helm/conuredb/' --owner=0 --group=0 -czf "$chart" helm
sha256sum conuredb* | tee SHA256SUMS
