#!/bin/sh
# Installs the packages that are missing, builds the programs without the tests, and runs a node in the foreground: HTTP on
# port 8081, data in ./data. Arguments are passed to conure-launch. Without apt, it only names the missing packages.
set -eu
here=$(cd "$(dirname "$0")/.." && pwd)
if command -v apt-get > /dev/null; then sh "$here/deploy/packages.sh"; else sh "$here/deploy/requirements.sh"; fi
[ -f "$here/build/build.ninja" ] || CC=$(sh "$here/deploy/compiler.sh") meson setup "$here/build" "$here" >&2
ninja -C "$here/build" programs >&2
exec "$here/build/conure-launch" "$@"
