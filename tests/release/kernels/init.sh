#!/busybox sh
# The first process of the guest without systemd. /modules has the drivers for its disk and its port, in the order of loading.
set -e
for module in /modules/*; do /busybox insmod "$module"; done
/busybox mount -t devtmpfs dev /dev
/busybox mount -t ext4 /dev/vda /root
exec /busybox switch_root /root /usr/bin/busybox sh -ec '
    busybox mkdir -p /bin /dev /proc /sys /tmp /root
    busybox mount -t proc proc /proc
    /usr/bin/busybox --install -s /bin
    mount -t devtmpfs dev /dev
    mount -t sysfs sys /sys
    ip link set lo up
    echo 127.0.0.1 localhost > /etc/hosts
    exec sh /agent.sh'
