#!/bin/sh
# Installs a build into a temporary folder, as the Debian packages and the archive do, and checks the links of its manual.
#
# usage: installed.sh BUILD
set -eu
folder=$(mktemp -d)
# `ninja uninstall` needs the log of a real installation, which meson would overwrite.
log=$1/meson-logs/install-log.txt
[ ! -e "$log" ] || mv "$log" "$log.real"
trap 'rm -rf "$folder" "$log"; [ ! -e "$log.real" ] || mv "$log.real" "$log"' EXIT
DESTDIR=$folder meson install -C "$1" --no-rebuild --quiet
"$(dirname "$0")/links.py" --installed "$folder"
