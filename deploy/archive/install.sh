#!/bin/sh
# Installs the unpacked archive that contains this file as the Debian package would: the programs, their man pages,
# the user conuredb, /etc/conuredb and the systemd unit. It starts nothing, and keeps an existing configuration.
#
# usage: sudo ./install.sh
set -eu
top=/opt/conuredb
here=$(cd "$(dirname "$0")" && pwd -P)
[ $# -eq 0 ] || { echo "usage: sudo $0" >&2; exit 2; }
[ "$(id -u)" -eq 0 ] || { echo "$0: run this as root" >&2; exit 1; }
umask 022

mkdir -p $top/etc /etc/conuredb /usr/local/bin
# tar replaces a file instead of writing into it, which a running program forbids.
[ "$here" -ef $top ] || tar -C "$here" --exclude=./etc --owner=0 --group=0 --mode=a+rX,go-w -cf - . | tar -C $top -xf -
# The programs and the unit look for the configuration below $top.
[ -e $top/etc/conuredb ] || ln -s /etc/conuredb $top/etc/conuredb
ln -sf $top/bin/conure-* /usr/local/bin
for section in man1 man5 man8; do
    mkdir -p /usr/local/share/man/$section
    ln -sf $top/share/man/$section/* /usr/local/share/man/$section
done
id conuredb > /dev/null 2>&1 || useradd --system --user-group --home-dir /var/lib/conuredb --shell /bin/false conuredb
cp $top/lib/systemd/system/conuredb.service /etc/systemd/system/
systemctl daemon-reload
echo "Installed in $top. The configuration belongs in $(cd $top/etc/conuredb && pwd -P)."
