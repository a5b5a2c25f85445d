#!/bin/sh
# Runs before the files go: dpkg says "remove", rpm says 0. An upgrade restarts the
# service when the new files are there.
set -e

case "$1" in
remove | 0) ;;
*) exit 0 ;;
esac

if [ -d /run/systemd/system ]; then
	systemctl stop 'pemba-sync@*.service' 'pemba-source@*.service' || true
	if command -v deb-systemd-invoke >/dev/null; then
		deb-systemd-invoke stop pemba.service || true
	else
		systemctl --no-reload disable --now pemba.service || true
	fi
fi
