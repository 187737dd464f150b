#!/bin/sh
# Installs what is missing, builds, and runs the tests. --help lists the options.
set -eu
here=$(cd "$(dirname "$0")/.." && pwd)
command -v python3 > /dev/null || sh "$here/deploy/packages.sh"
exec python3 "$here/tests/support/run/run.py" "$@"
