#!/bin/sh
# Unpacks Debian packages of any architecture, and those that they depend on, into a new folder. They come from the sources that apt
# uses on this machine. Nothing is installed or run, so this needs no rights. FOLDER.debs keeps the downloads, and FOLDER/.files
# lists each file with its package, the version of that, and the source package.
#
# usage: sysroot.sh ARCHITECTURE FOLDER PACKAGE...
set -eu
architecture=$1 folder=$2
shift 2
rm -rf "$folder" "$folder.debs"/*.deb
mkdir -p "$folder" "$folder.debs/lists/partial" "$folder.debs/partial"
: > "$folder.debs/status"
private_apt() {
    apt-get -qq -o "APT::Architecture=$architecture" -o "APT::Architectures=$architecture" -o "APT::Sandbox::User=$(id -un)" \
        -o "Dir::State=$folder.debs" -o "Dir::State::status=$folder.debs/status" -o "Dir::Cache=$folder.debs" \
        -o "Dir::Cache::archives=$folder.debs" "$@"
}
private_apt update
private_apt install -y --download-only --no-install-recommends "$@"

for deb in "$folder.debs"/*.deb; do
    origin=$(dpkg-deb --show --showformat='${Package} ${Version} ${source:Package}=${source:Version}' "$deb")
    dpkg-deb --vextract "$deb" "$folder" > "$folder.debs/files"
    sed "s|^\.\(.*\)|\1 $origin|" "$folder.debs/files" >> "$folder/.files"
done
# An absolute link would lead to a file of this machine.
find "$folder" -type l -lname '/*' | while read -r link; do
    ln -sfnr "$folder$(readlink "$link")" "$link"
done
# Since Debian 13, all files are in /usr.
[ -e "$folder/lib" ] || ln -s usr/lib "$folder/lib"
[ -e "$folder/lib64" ] || ln -s usr/lib64 "$folder/lib64"
