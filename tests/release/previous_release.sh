#!/bin/sh
# Builds the programs of the last release in deploy/CHANGELOG.md from its commit, and runs TEST with their folder in
# $CONURE_PREVIOUS. Exits with 77 (skipped) and the reason if the repository does not contain that commit, for example
# because the clone is shallow.
#
# The build is kept in ${XDG_CACHE_HOME:-~/.cache}/conuredb/, which you may delete. Tests get a copy in BUILD_FOLDER,
# because some run programs as a user who cannot enter the home directory. Its sources are in $CONURE_PREVIOUS/../source.
#
# usage: previous_release.sh [--commit COMMIT] [--tests] BUILD_FOLDER TEST [ARGUMENT...]
#
# --commit takes that commit instead of the last release. With --tests, the sources include the tests, and the build is
# only configured: TEST builds what it needs.
set -eu
source=$(cd "$(dirname "$0")/../.." && pwd)
release=$(python3 "$source/tests/support/tidy/releases.py" "$source" --previous)
version=${release% *} commit=${release#* } prepare=prepare_programs
while :; do
    case $1 in
    --commit) version=commit commit=$(git -C "$source" rev-parse --verify --short=8 "$2^{commit}"); shift 2 ;;
    --tests) prepare=prepare_tests; shift ;;
    *) break ;;
    esac
done
system=$(. /etc/os-release && echo "$ID-${VERSION_ID:-rolling}-$(uname -m)")
cache=${XDG_CACHE_HOME:-$HOME/.cache}/conuredb
cached=$cache/release-$version-$commit-$system
copies=$(cd "$1" && pwd)/previous-release
copy=$copies/${cached##*/}

require_commit() {
    if ! git -C "$source" cat-file -e "$commit^{commit}" 2> /dev/null; then
        echo "skipped: $version cannot be built: this folder is not a clone that contains its commit $commit" >&2
        exit 77
    fi
}

build() {
    require_commit
    rm -rf "$cached" "$copies"
    mkdir -p "$cached/source/tests"
    git -C "$source" archive "$commit" | tar -x -C "$cached/source" --anchored --exclude=tests
    touch "$cached/source/tests/meson.build"
    # Most of the time would go to optimisation and debug information. ccache would only miss, and a newer compiler
    # may have new warnings.
    if ! (export CCACHE_DISABLE=1 &&
        meson setup "$cached/build" "$cached/source" -Doptimization=0 -Ddebug=false -Dwerror=false &&
        ninja -C "$cached/build" conure-launch conure-admin conure-storaged conure-raftd conure-httpd conure-etcdd
    ) > "$cached/log" 2>&1; then
        tail -n 40 "$cached/log" >&2
        exit 1
    fi
    touch "$cached/done"
}

prepare_programs() {
    mkdir -p "$cache"
    exec 9> "$cached.lock"
    flock 9 # tests run in parallel, also in several clones
    [ -f "$cached/done" ] || build
    if [ ! -f "$copy/done" ]; then
        rm -rf "$copies"
        mkdir -p "$copy"
        cp -R "$cached/source" "$cached/build" "$copy"
        chmod -R a+rX "$copies"
        touch "$copy/done"
    fi
}

# Meson records absolute paths, so this build cannot come from the cache.
prepare_tests() {
    copy=$copies-tests/$commit
    [ ! -f "$copy/done" ] || return 0
    require_commit
    rm -rf "$copy"
    mkdir -p "$copy/source"
    git -C "$source" archive "$commit" | tar -x -C "$copy/source"
    # Up to 0.10, the tests' own random seed has a name that nodes refuse as a misspelling of CONURE_SEEDS.
    grep -rlZw CONURE_SEED "$copy/source/tests" | xargs -0r sed -i 's/\bCONURE_SEED\b/CONURE_TEST_SEED/g'
    ln -s "$source/build-servers" "$copy/source"
    meson setup "$copy/build" "$copy/source" -Doptimization=0 -Ddebug=false -Dwerror=false > "$copy/log" ||
        { tail -n 40 "$copy/log" >&2; exit 1; }
    touch "$copy/done"
}

$prepare
shift
CONURE_PREVIOUS=$copy/build exec "$@" 9>&-
