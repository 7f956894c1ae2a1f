# Boots a Debian root as a machine of its own. Arguments: the directory of the root, the name of the machine. It exits with 77 if
# this machine does not allow it.
set -e
root=$1
{
	hostname "$2"
	mount --make-rprivate /
	mount --rbind "$root" "$root"
	cd "$root"
	mount -t proc proc proc
	mount --bind proc/sys proc/sys
	mount -o remount,bind,ro proc/sys
	mount -t sysfs -o ro sysfs sys
	mount -t cgroup2 cgroup2 sys/fs/cgroup
} || exit 77

mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs tmpfs tmp
mount -t tmpfs -o mode=755 tmpfs dev
mkdir dev/pts dev/shm
. "${0%/*}/../../internal/hosts/devices.sh"
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts

mkdir -p .machine
pivot_root . .machine
# These capabilities change what has no namespace.
export container=stead
exec setpriv --bounding-set=-sys_module,-sys_time,-sys_rawio,-sys_boot,-syslog,-audit_control \
	/bin/sh -c 'cd / && umount -l /.machine && exec /lib/systemd/systemd --system --show-status=no'
