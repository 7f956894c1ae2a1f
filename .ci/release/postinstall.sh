#!/bin/sh
# Runs after an installation or an upgrade, on Debian and Red Hat.
set -e
getent group stead >/dev/null || groupadd --system stead
getent group stead-keys >/dev/null || groupadd --system stead-keys # for the files of stead setup
getent passwd stead >/dev/null ||
	useradd --system --gid stead --home-dir /var/lib/stead --no-create-home --shell /usr/sbin/nologin stead

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	# An upgrade restarts nothing: with several machines upgraded at once, no replica would be left to serve a slot.
	running=$(systemctl list-units --plain --no-legend --state=active 'stead-*.service' | cut -d' ' -f1)
	if [ -n "$running" ]; then
		echo "Stead is upgraded, but these still run the earlier version. Restart them one machine after another:"
		for unit in $running; do echo "  systemctl restart $unit"; done
	fi
fi
