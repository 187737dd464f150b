#!/bin/sh
# Builds the archive, and runs the procedures of the manual with it. --built uses the one that is in build-archive/.
set -eu
cd "$(dirname "$0")/../../.."
architecture=$(dpkg --print-architecture)
[ "${1:-}" = --built ] || sh deploy/archive.sh "$architecture"
# The excluded parts have tests of their own, or are followed by another part.
for page in deploy/docs/*.md; do
    for part in $(awk -v part=main '/^<!-- part: / { part = $3 } /^admin\$ / { print part }' "$page" | sort -u |
        grep -vxE 'incidents|undo-kubernetes|move-back|move-offline'); do
        PYTHONPATH=tests python3 tests/system/docs/examples.py --archive build-archive/conuredb-*-"$architecture".tar.gz \
            build-archive/"$architecture"/conuredb-*/bin "$page" "$part"
    done
done
