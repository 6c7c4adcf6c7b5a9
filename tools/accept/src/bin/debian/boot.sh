# The first process of new pid, mount, cgroup, uts and ipc namespaces: enters the root in $1 and becomes its systemd.
# That systemd must not change the real machine. So it sees no devices, cannot write the kernel's settings, and lacks
# the capabilities for clock, modules and logs.
set -eu

mount --bind "$1" "$1"
cd "$1"
mount -t proc proc proc
mount --bind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
mount -t sysfs sysfs sys
mount -o remount,bind,ro sys
mount -t cgroup2 cgroup2 sys/fs/cgroup

mount -t tmpfs -o mode=755 tmpfs dev
mknod -m 666 dev/null c 1 3
mknod -m 666 dev/zero c 1 5
mknod -m 666 dev/full c 1 7
mknod -m 666 dev/random c 1 8
mknod -m 666 dev/urandom c 1 9
mknod -m 666 dev/tty c 5 0
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx

pivot_root . mnt
umount --lazy /mnt
mount --make-rshared /

exec env -i container=regraft-accept setpriv \
    --bounding-set=-sys_boot,-sys_module,-sys_rawio,-sys_time,-sys_tty_config,-syslog,-audit_control,-audit_read \
    /lib/systemd/systemd --unit=multi-user.target
