#!/bin/sh
# Creates a bare Debian system in a folder. Its packages come from the mirror that apt uses on this machine.
#
# usage: debootstrap.sh RELEASE FOLDER [PACKAGE,...]
# Exits with 77 if apt uses no mirror of Debian.
set -eu
release=$1 folder=$2
sh "$(dirname "$0")/packages.sh" debootstrap
[ -n "$(ls /var/lib/apt/lists/*Release 2> /dev/null)" ] || apt-get update -qq
mirror_of() {
    apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' 'Component: main' \
        "Codename: $(. /etc/os-release && echo "${VERSION_CODENAME:-}")$1" | head -n 1
}
mirror=$(mirror_of "") security=$(mirror_of -security)
[ -n "$mirror" ] && [ -n "$security" ] ||
    { echo "debootstrap.sh: apt has no mirror of Debian and its security updates on this machine" >&2; exit 77; }

echo "creating a Debian system in $folder" >&2
rm -rf "$folder" "$folder.new"
mkdir -p "$folder.new"
debootstrap --variant=minbase --include="ca-certificates${3:+,$3}" "$release" "$folder.new" "$mirror" > "$folder.log" 2>&1 ||
    { tail -n 20 "$folder.log" >&2; exit 1; }
# An installer adds the security updates, too. Debian 12 has clang 22 only there.
echo "deb $security $release-security main" >> "$folder.new/etc/apt/sources.list"
# apt has the same settings as here, for example a proxy.
apt-config dump Acquire | sed '/Auto-*Detect/d' > "$folder.new/etc/apt/apt.conf.d/machine"
# An installer or a container engine writes this file, but debootstrap does not.
printf '127.0.0.1 localhost\n::1 localhost\n' > "$folder.new/etc/hosts"
# The system is worthless after a power failure, so dpkg need not wait for the disk.
echo force-unsafe-io > "$folder.new/etc/dpkg/dpkg.cfg.d/fast"
mv "$folder.new" "$folder"
