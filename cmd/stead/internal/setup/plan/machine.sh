# What stead setup does on a machine, as root. A script runs in a private directory, with its data in the file "input". It runs to its
# end even if the connection breaks, and every function can be repeated.
set -eu
state=/etc/stead/setup
former=/etc/stead/root/former
services=/etc/stead/services
again=75

fail() { printf '%s\n' "$*" >&2 && exit 1; }
has() { command -v "$1" >/dev/null; }
units() { systemctl list-units --plain --no-legend "$@" 'stead-*.service' | sed 's/\.service .*//'; }
data() { ls /var/lib/stead | grep -xE 'control|proxy|(node|program|service|sidecar)-.*'; }
binary() { stat --format '%n %s %Y' "$(command -v stead)"; }

# Builds below level 14 have no setup build. stead setup must recognize them, because it upgrades them only while they are stopped.
describe_build() {
	if "$1" setup build --help 2>&1 | grep -q 'setup build'; then echo "build $("$1" setup build)"; else echo "build $("$1" version --output json)"; fi
}

digest_build() { echo "build-digest $(sha256sum <"$1" | cut -c 1-64)"; }

# describe_package runs the binary of the input, and installs nothing. /var may forbid programs.
describe_package() {
	place=$(mktemp -d /usr/local/lib/stead-package.XXXXXX)
	trap 'rm -rf "$place"' EXIT
	if [ "$1" = true ]; then dpkg-deb --extract input "$place"; else install -D input "$place/usr/bin/stead"; fi
	check_binary "$place/usr/bin/stead"
	describe_build "$place/usr/bin/stead"
	digest_build "$place/usr/bin/stead"
}

contents() { for file; do [ ! -f "$file" ] || echo "content $file $(base64 -w0 "$file")"; done; }

# facts prints lines "NAME VALUE", and changes nothing. So do the functions needs_*.
facts() (
	set +e
	echo "time $(date +%s)"
	echo "architecture $(uname -m)"
	echo "kernel $(uname -r)"
	echo "identity $(cat $state/machine)"
	echo "version $(stead version)"
	describe_build "$(command -v stead)"
	if [ "$(binary)" = "$(cat $state/binary)" ]; then echo "installed $(cat $state/package)"; else digest_build "$(command -v stead)"; fi
	for program in apt-get bwrap nft; do has $program && echo "has $program"; done
	[ -d /run/systemd/system ] && echo 'has systemd'
	try_sandbox true && echo 'has namespaces'
	try_sandbox unshare --mount true || echo 'denies capabilities'
	echo "bubblewrap $(bubblewrap_version)"
	grep -qx 1 /proc/sys/kernel/apparmor_restrict_unprivileged_userns && echo 'has apparmor'
	{ cat /sys/kernel/security/lsm || zcat /proc/config.gz | grep ^CONFIG_SECURITY_LANDLOCK=y; } | grep -qi landlock && echo 'has landlock'
	for address in $(hostname -I); do echo "address $address"; done
	units --state=active | sed 's/^/active /'
	data | sed 's/^/data /'
	ls $state/pending | sed 's/^/pending /'
	ls $services | sed 's/^/service /'
	ls $former | sed 's/^/former /'
	find /etc/stead/ /etc/systemd/system/stead-* -type f -exec sha256sum {} + | sed 's/^/file /'
	for file in /etc/stead/tls/*.pem $services/*/node.pem; do
		case $file in *-key.pem) ;; *) echo "${file#/etc/stead/tls/} $(sed -n '/^-----END/q; /^-/!p' "$file" | tr -d '\n')" ;; esac
	done
	contents /etc/stead/tls/ca.pem /etc/stead/root/applied.json /etc/stead/service.env
	stat --format 'variables-written %Y' /etc/stead/service.env
	sed -n 's/^STEAD_CONFINE="\(.*\)"$/confine \1/p' /etc/stead/program.env
	systemctl --quiet is-active stead-snapshot.timer && echo 'has timer'
	ls /var/lib/stead/snapshots | sed -n 's/.*\.snapshot$/snapshot &/p'
	[ -e /var/lib/stead/snapshots/recovery.json ] && echo 'has recovery'
	ls /var/lib/stead/snapshots/*/recovery.json | cut -d / -f 6 | sed 's/^/has recovery /'
	own=" $(id -u stead) $(grep ^stead_ /etc/passwd | cut -d : -f 3 | xargs) " # 0A is a port that listens
	grep -h ' 0A ' /proc/net/tcp /proc/net/tcp6 | while read -r _ socket _ _ _ _ _ user _; do
		case $socket in ??????7F:* | 00000000000000000000000001000000:*) name=loopback-port ;; *) name=port ;; esac
		case $own in *" $user "*) ;; *) echo "$name $((0x${socket##*:}))" ;; esac
	done
)

# try_sandbox runs a command that has the capability for mounts. AppArmor judges each program by itself, and lets root pass.
try_sandbox() {
	if has bwrap; then set -- bwrap --unshare-user --unshare-pid --cap-add CAP_SYS_ADMIN --ro-bind / / "$@"; else set -- unshare --map-root-user --mount "$@"; fi
	(cd / && setpriv --reuid 65534 --regid 65534 --clear-groups "$@")
}

# bubblewrap_version prints the one that is installed, or else the one that apt would install.
bubblewrap_version() {
	if has bwrap; then bwrap --version; else LC_ALL=C apt-cache policy bubblewrap | grep Candidate:; fi | grep -oE '[0-9]+(\.[0-9]+)+' | head -n 1
}

# The units hide these directories.
needs_path() {
	case $(readlink -e -- "$1") in '' | /home/* | /root/* | /tmp/* | /var/tmp/*) printf 'missing %s\n' "${2:-$1}" ;; esac
}

names_path() { if [ -f "$1" ] || [ -d "$1" ]; then needs_path "$1" && printf 'named %s\n' "$1"; fi; }

needs_program() {
	found=$(cd / && command -v -- "$1") && [ -f "$found" ] && [ -x "$found" ] || found=
	needs_path "$found" "$1"
}

connect() { timeout 5 bash -c ': <"/dev/tcp/$0/$1"' "$@"; }

# A refused connection shows a route to a port on which nothing listens yet. The caller waits.
needs_route() {
	{ said=$(connect "$@" 2>&1) || case $said in *refused*) ;; *) echo "unreachable $1:$2" ;; esac } &
}

absent() {
	for port in "$2" "$3"; do
		! connect "$1" "$port" 2>/dev/null || fail "$1:$port accepts connections, so that machine is not lost: repair its login, or switch it off"
	done
}

mark() {
	mkdir -p $state/pending
	for name; do touch "$state/pending/$name"; done
	sync $state/pending
}

unmark() { for name; do rm -f "$state/pending/$name"; done; }

add_group() { getent group "$1" >/dev/null || groupadd --system "$1"; }

add_user() {
	add_group "$1"
	getent passwd "$1" || useradd --system --gid "$1" --home-dir /var/lib/stead --no-create-home --shell /usr/sbin/nologin "$1"
}

# add_service USER DIRECTORY makes the directory of an added service in one step. Its files get its group.
add_service() {
	add_user "$1"
	mkdir -p $services
	install -d -m 750 -g "$1" $state/new-service
	[ -d "$2" ] || mv $state/new-service "$2"
}

# guard_key gives a private key the group with which its unit runs. On a machine of an earlier release, that is still stead.
guard_key() {
	drop_ins=/etc/systemd/system/$1.service.d
	add_group stead-keys
	if [ -e $drop_ins/10-setup.conf ] && [ ! -e $drop_ins/20-keys.conf ]; then chgrp stead "$2"; else chgrp stead-keys "$2"; fi && chmod 640 "$2"
}

# put PATH BASE64 replaces a file in one step.
put() {
	mkdir -p "${1%/*}"
	(umask 077 && printf %s "$2" | base64 -d >"$1.new")
	case $1 in
	/etc/stead/root/*) chmod 700 /etc/stead/root ;;
	/etc/stead/tls/intermediate-*-key.pem) add_group stead-keys && chgrp stead-keys "$1.new" && chmod 640 "$1.new" ;;
	/etc/stead/tls/member-*-key.pem) guard_key stead-control "$1.new" ;;
	/etc/stead/tls/proxy-*-key.pem) guard_key stead-proxy "$1.new" ;;
	$services/*) chgrp --reference="${1%/*}" "$1.new" && chmod 640 "$1.new" ;;
	/etc/stead/*) chgrp stead "$1.new" && chmod 640 "$1.new" ;;
	*/10-setup.conf) ;; # its arguments may have secrets
	*/20-keys.conf) add_group stead-keys && chmod 644 "$1.new" ;;
	*) chmod 644 "$1.new" ;;
	esac || exit
	sync "$1.new"
	mv "$1.new" "$1"
}

# keep_former UNIT PATH keeps the file with which a unit has last worked. A file that was absent needs no removal: no former one names it.
keep_former() {
	mkdir -p "$former/$1${2%/*}"
	[ ! -e "$2" ] || [ -e "$former/$1$2" ] || copy "$2" "$former/$1$2"
}

put_back() { find "$former/$1" -type f ! -name '*.new' | while read -r kept; do copy "$kept" "${kept#"$former/$1"}"; done; }
forget_former() { rm -rf "${former:?}/$1"; }
copy() { cp -p "$1" "$2.new" && sync "$2.new" && mv "$2.new" "$2"; }

# From begin_trial to end_trial, a node registers only after the programs of the input have started.
begin_trial() { put "/etc/systemd/system/$1.service.d/30-trial.conf" "$(printf '[Service]\nEnvironment=STEAD_TRY_FIRST=%s\n' "$(cat input)" | base64 -w0)"; }

end_trial() {
	[ -e "/etc/systemd/system/$1.service.d/30-trial.conf" ] || return 0
	rm "/etc/systemd/system/$1.service.d/30-trial.conf"
	systemctl daemon-reload
}

# issue signs with the machine's intermediate.
issue() {
	rm -rf issued
	stead pki issue --dir /etc/stead/tls --out issued "$@" >/dev/null
	contents issued/*
}

check_input() { [ "$(sha256sum <input)" = "$1  -" ] || fail 'the package was damaged on its way'; }
check_binary() { "$1" setup --help | grep -q stead.toml || fail 'the binary does not run here, or is no stead with the command setup'; }

apt_install() {
	export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
	set -- install --yes --quiet --no-remove --no-install-recommends -o DPkg::Lock::Timeout=120 -o Dpkg::Options::=--force-confold "$@"
	apt-get "$@" || { apt-get update --quiet && apt-get "$@"; }
}

install_deb() {
	mv input stead.deb
	is=$(dpkg-deb --show --showformat='${Package} for ${Architecture}' stead.deb)
	[ "$is" = "stead for $(dpkg --print-architecture)" ] || fail "the package is $is, not stead for $(dpkg --print-architecture)"
	dpkg-deb --extract stead.deb unpacked && check_binary unpacked/usr/bin/stead
	apt_install --reinstall --allow-downgrades ./stead.deb
	if grep -qs /usr/local/bin/stead $state/binary; then # what install_binary has left would hide the package
		rm -f /usr/local/bin/stead /usr/local/lib/systemd/system/stead-*.service
	fi
	[ "$(command -v stead)" = /usr/bin/stead ] || fail "$(command -v stead) hides the package's binary: remove it"
}

install_binary() {
	install -D -m 755 input /usr/local/bin/stead.new
	check_binary /usr/local/bin/stead.new
	sync /usr/local/bin/stead.new
	mv /usr/local/bin/stead.new /usr/local/bin/stead
	add_user stead
}

installed() {
	echo "$1" >$state/package
	binary >$state/binary
}

restart() {
	systemctl --quiet reenable "$1" # which also reloads the units
	systemctl stop "$1"
	systemctl reset-failed "$1" || true # for the count in runs
	systemctl start --no-block "$1"
}

show() { systemctl show --value --property "$2" "$1"; }

# replace has the proxy start its successor. If that fails within the proxy's 20 s, the old process continues.
replace() {
	systemctl --quiet reenable "$1"
	systemctl reset-failed "$1"
	old=$(show "$1" MainPID)
	[ "$old" != 0 ] || failed "$1" 'has ended'
	kill -USR2 "$old"
	for _ in $(seq 110); do
		[ "$(show "$1" MainPID)" = "$old" ] || return 0
		sleep 0.2
	done
	failed "$1" 'was not replaced, and continues as before'
}

# last_words prints a unit's last error, or else the end of its log.
last_words() {
	journalctl --no-pager --quiet --output=cat --lines=80 "_SYSTEMD_INVOCATION_ID=$(show "$1" InvocationID)" >log || true
	[ -s log ] || journalctl --no-pager --quiet --output=cat --lines=8 "_SYSTEMD_UNIT=$1.service" >log
	first=$(grep -n '^stead: ' log | tail -n 1 | cut -d : -f 1)
	if [ -n "$first" ]; then tail -n "+$first" log | head -n 42; else tail -n 8 log; fi | cut -c 1-450
}

failed() { fail "$(echo "$1 $2; its log ends with:" && last_words "$1")"; }

# runs fails if a unit keeps ending.
runs() {
	[ "$(show "$1" NRestarts)" -lt 3 ] && ! systemctl --quiet is-failed "$1" || failed "$1" 'does not start'
	systemctl --quiet is-active "$1" || { echo "$1 is starting" >&2 && exit $again; }
}

retry() { "$@" || exit $again; }
listens() { retry connect "$@"; }
probe() { retry stead setup probe "$@"; }

# A node that has gone down meanwhile may need its restart to come back.
may_restart() { stead nodes --consistency linearizable | grep -q "^$1 .* down " || probe replicas "$2"; }

dismiss_proxy() {
	listed=$(retry stead proxies --consistency linearizable)
	! echo "$listed" | grep -q "^$1 .* down " || stead proxies dismiss "$1"
}

try_bucket() { stead setup probe bucket "$@"; }

try_empty_bucket() {
	found=$(try_bucket "$@")
	[ -z "$found" ] || fail "$1 has the archive of a cluster. If that is lost: stead setup apply --new-cluster, then stead archive rebuild. For another cluster, change the url"
}

# A second recovery would begin a second archive, whose parent is empty.
recover_member() {
	systemctl stop stead-control
	[ ! -e $state/pending/stead-control.recovered ] || return 0
	(cd / && umask 077 && setpriv --reuid stead --regid "$(stat --format %g /var/lib/stead/control)" --clear-groups \
		stead control recover --name "$1" --data-dir /var/lib/stead/control --yes)
	mark stead-control.recovered
}

new_generation() { stead snapshot save now.snapshot --replace && stead snapshot restore now.snapshot --yes; }

# cluster prints the parts of type Cluster.
cluster() {
	for command in 'cluster show' nodes members 'archive status'; do
		stead $command --output json --consistency linearizable
	done
}

stop() { for unit; do systemctl --quiet disable --now "$unit"; done; }

# The response may be lost when the leader removes itself, so the list decides.
remove_member() {
	stead members remove "$1" && return
	listed=$(stead members --consistency linearizable) && ! echo "$listed" | grep -q "^$1 "
}

# set_aside moves directories of /var/lib/stead to where no process uses them. Their owners and modes stay.
set_aside() {
	aside=/var/lib/stead/removed-$(date -u +%Y%m%dT%H%M%SZ)
	for name; do
		[ ! -e "/var/lib/stead/$name" ] || { mkdir -p "$aside" && mv "/var/lib/stead/$name" "$aside"; }
	done
}

# retire_node INSTANCE PATH... takes one service off a machine. The paths have its settings and keys. Its user stays, and so keeps its number.
retire_node() {
	for unit in "stead-node@$1" "stead-program@$1"; do
		stop "$unit"
		systemctl reset-failed "$unit" 2>/dev/null || true
		forget_former "$unit"
		unmark "$unit.restart"
		(cd /etc/systemd/system && rm -f "$unit.service.d/10-setup.conf" "$unit.service.d/20-keys.conf" "$unit.service.d/30-trial.conf")
	done
	systemctl daemon-reload
	set_aside "node-$1" "program-$1" "service-$1"
	shift
	rm -rf "$@"
}

# retire leaves a machine that can join a cluster again. Its identity goes last, so that an interrupted call is repeated.
retire() {
	[ ! -e /etc/systemd/system/stead-snapshot.timer ] || stop stead-snapshot.timer
	stop $(units --all)
	set_aside $(data) snapshots
	[ ! -e /etc/stead/ports.nft ] || nft delete table inet stead || true
	read -r name _ <$state/machine
	cd /etc/stead
	for role in member intermediate node proxy; do rm -f "tls/$role-$name.pem" "tls/$role-$name-key.pem"; done
	rm -f tls/ca.pem private/seal.key private/control-* private/proxy-* copies/node-* archive.key proxy.conf \
		control.env founding.env node.env program.env proxy.env service.env /etc/systemd/system/stead-*.service.d/10-setup.conf \
		/etc/systemd/system/stead-*.service.d/20-keys.conf /etc/systemd/system/stead-*.service.d/30-trial.conf
	rm -rf root services ports.nft /etc/systemd/system/stead-snapshot.* /etc/systemd/system/stead-ports.service
	systemctl daemon-reload
	rm $state/machine
}
