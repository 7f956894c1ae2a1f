# Boots systemd as the first process of its own namespaces, with the units of docs/systemd installed as an operator would. It sees
# copies of /etc, /var, /dev and /tmp, so nothing of the machine changes.
# Arguments: an empty directory, docs/systemd, the stead binary, the test program. It exits with 77 if this machine does not allow it.
set -e
root=$1 units=$2 stead=$3 test=$4 own=${0%/*}/units
{
	mount --make-rprivate /
	mount -t proc proc /proc
	mount --bind /proc/sys /proc/sys
	mount -o remount,bind,ro /proc/sys /proc/sys
	mount -t cgroup2 cgroup2 /sys/fs/cgroup
	mount -t tmpfs tmpfs "$root"
} || exit 77

cd "$root"
mkdir -p bin run/lock run/systemd/system tmp var/lib var/log var/tmp dev/pts dev/shm
chmod 1777 tmp var/tmp dev/shm
ln -s /run var/run
cp "$stead" "$test" bin/
. "${0%/*}/../../internal/hosts/devices.sh"

cp -a /etc .
rm -rf etc/systemd && mkdir -p etc/systemd/system etc/stead
cp "$units"/*.service etc/systemd/system
cp -r "$units" tmp/systemd
install -m 600 "$units"/*.env etc/stead
cp -r "$own"/* etc/systemd/system
# An address for each process, so that each can be missing. Members on other addresses of this machine use the same ports.
printf '%s\n' STEAD_RAFT_LISTEN=10.0.0.1:7401 STEAD_SERVICE=shop >>etc/stead/control.env
echo STEAD_INSECURE_CLIENTS=false >>etc/stead/proxy.env
for process in proxy:10.0.0.11:8080 node-n1:10.0.0.21:7500 sidecar-app1:10.0.0.31:7500; do
	echo "STEAD_LISTEN=${process#*:}" >>etc/stead/${process%%:*}.env
done
echo STEAD_INSECURE=true | tee -a etc/stead/*.env >/dev/null
for unit in systemd-journald.service systemd-journald.socket; do cp /lib/systemd/system/$unit etc/systemd/system; done
printf '[Journal]\nStorage=volatile\nReadKMsg=no\nAudit=no\nForwardToSyslog=no\n' >etc/systemd/journald.conf
echo 0123456789abcdef0123456789abcdef >etc/machine-id
printf '%s\n' stead:x:990: app1:x:991: >>etc/group
printf '%s\n' stead:x:990:990::/:/usr/sbin/nologin app1:x:991:991::/:/usr/sbin/nologin >>etc/passwd

for directory in bin:/usr/local/bin run:/run var:/var dev:/dev etc:/etc tmp:/tmp; do
	mount --bind "$root/${directory%%:*}" "${directory#*:}"
done
mount --make-shared /run # as on a real machine; otherwise units do not get their credentials
mount -t devpts -o newinstance,ptmxmode=666 devpts /dev/pts
mount -o remount,bind,ro /sys
ip link set lo up

# No unit of the machine is in the path. These capabilities change what has no namespace.
export container=stead SYSTEMD_UNIT_PATH=/etc/systemd/system
exec setpriv --bounding-set=-sys_module,-sys_time,-sys_rawio,-sys_boot,-syslog,-audit_control \
	/lib/systemd/systemd --system --unit=multi-user.target --log-target=journal --show-status=no
