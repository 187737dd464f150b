#!/bin/sh
# Runs in a guest. Each line from the virtio port is a command of guest.py, which gets its output and then its exit status.
export PATH=/files/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root
until [ -e /dev/vport*p1 ]; do sleep 0.1; done
exec <> "$(echo /dev/vport*p1)" >&0 2>&0
cd
status=0
while printf '\nagent: status %d\n' $status && read -r line; do
    sh -ec "$(printf %b "$line")" < /dev/null
    status=$?
done
