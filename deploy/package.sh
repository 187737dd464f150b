#!/bin/sh
# Builds the Debian packages conuredb and conuredb-client for the system that it runs on, in build-package/. The only argument
# is their version. The default is what version.sh prints.
set -eu
here=$(cd "$(dirname "$0")/.." && pwd)
# The packages for Debian 13 are newer than those for Debian 12, so that they replace them after an upgrade of the system.
system=$(. /etc/os-release && echo "${ID%ian}${VERSION_ID:-sid}")
version=${1:-$(sh "$here/deploy/version.sh")}~${system}u1
sh "$here/deploy/packages.sh" build package

# Debian's tools expect the folder debian/ at the top, and write the packages next to the source tree.
output="$here/build-package"
rm -rf "$output"
mkdir -p "$output/source"
tar -C "$here" --exclude='./build*' --exclude='./data*' --exclude=./.git -cf - . | tar -C "$output/source" -xf -
cd "$output/source"
mv deploy/debian debian
cp LICENSE debian/copyright
cat > debian/changelog << END
conuredb ($version) stable; urgency=medium

  * deploy/CHANGELOG.md describes the changes.

 -- $(sed -n 's/^Maintainer: //p' debian/control)  $(date -R)
END
DEB_BUILD_OPTIONS="noautodbgsym ${DEB_BUILD_OPTIONS:-}" dpkg-buildpackage --build=binary --no-sign > "$output/log" 2>&1 ||
    { tail -n 50 "$output/log" >&2; exit 1; }
rm -rf "$output/source"
ls "$output"/*.deb
