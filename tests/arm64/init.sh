#!/usr/bin/busybox sh
# The emulated machine's first program. machine.py appends the call of pytest.
export PATH=/opt/python/bin:/usr/bin:/usr/sbin:/busybox HOME=/tmp PYTHONPATH=/lab/chaos:/lab/workloads COLUMNS=140
export ETCD_UNSUPPORTED_ARCH=arm64  # Before 3.5, etcd starts on arm64 only with this.
busybox mkdir -p /busybox /proc /sys /dev /tmp /etc
/usr/bin/busybox --install -s /busybox
ln -s busybox /usr/bin/sh
ln -s redis-check-rdb /usr/bin/redis-server  # One program, which goes by the name that it is called by.
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
mount -t tmpfs tmpfs /tmp
ip link set lo up
echo 127.0.0.1 localhost >/etc/hosts
uname -srm
cd /lab
