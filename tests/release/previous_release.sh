#!/bin/sh
# Builds the programs of the last release in deploy/CHANGELOG.md from its commit, and runs TEST with their folder in
# $CONURE_PREVIOUS. Exits with 77 (skipped) and the reason if the repository does not contain that commit, for example
# because the clone is shallow.
#
# usage: previous_release.sh BUILD_FOLDER TEST [ARGUMENT...]
set -eu
source=$(cd "$(dirname "$0")/../.." && pwd)
release=$(python3 "$source/tests/support/tidy/releases.py" "$source" --previous)
version=${release% *} commit=${release#* }
folder=$1/previous-release/$version-$commit

if ! git -C "$source" cat-file -e "$commit^{commit}" 2> /dev/null; then
    echo "skipped: $version cannot be built: this folder is not a clone that contains its commit $commit" >&2
    exit 77
fi
exec 9> "$1/previous-release.lock"
flock 9 # tests run in parallel
if [ ! -f "$folder/done" ]; then
    rm -rf "$1/previous-release"
    mkdir -p "$folder/source"
    git -C "$source" archive "$commit" | tar -x -C "$folder/source"
    # A newer compiler may have new warnings.
    meson setup "$folder/build" "$folder/source" -Dwerror=false > "$folder/log"
    ninja -C "$folder/build" conure-launch conure-admin conure-storaged conure-raftd conure-httpd conure-etcdd >> "$folder/log"
    touch "$folder/done"
fi
shift
CONURE_PREVIOUS=$folder/build exec "$@" 9>&-
