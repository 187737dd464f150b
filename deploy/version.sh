#!/bin/sh
# Prints the version of the packages and archives: the release in deploy/CHANGELOG.md. While that is in preparation, the version is
# older than the release, and newer than that of earlier commits.
set -eu
here=$(cd "$(dirname "$0")/.." && pwd)
version=$(sed -n "s/^  version: '\(.*\)',$/\1/p" "$here/meson.build")
if grep -q "^## $version (in preparation)" "$here/deploy/CHANGELOG.md"; then
    version=$version~$(git -C "$here" log -1 --date=format:%Y%m%d%H%M%S --format=%cd 2>/dev/null || date +%Y%m%d%H%M%S)
fi
echo "$version"
