#!/bin/sh
# Builds the archive, and runs the procedures of the manual with it. --built uses the one that is in build-archive/.
set -eu
cd "$(dirname "$0")/../../.."
architecture=$(dpkg --print-architecture)
[ "${1:-}" = --built ] || sh deploy/archive.sh "$architecture"
# The excluded pages have tests of their own: incidents.py and kubernetes_undo.py.
for page in $(grep -l '^admin\$ ' --exclude=incidents.md --exclude=undo-kubernetes.md deploy/docs/*.md); do
    PYTHONPATH=tests python3 tests/system/docs/examples.py --archive build-archive/conuredb-*-"$architecture".tar.gz \
        build-archive/"$architecture"/conuredb-*/bin "$page"
done
