#!/bin/sh
# Runs when the files are in place: dpkg says "configure" and the version before, rpm
# says how many versions there are now. It may run again after it was interrupted.
set -e

case "$1" in
configure) before=$2 ;;
1) before= ;;
2) before=yes ;;
*) exit 0 ;; # something else failed, and dpkg goes back
esac

getent group pemba >/dev/null || groupadd --system pemba
getent passwd pemba >/dev/null ||
	useradd --system --gid pemba --home-dir /var/lib/pemba --no-create-home --shell /usr/sbin/nologin pemba

# Secrets are written to the side, so that a file is there whole or not at all.
if [ ! -e /etc/pemba/keys ]; then
	(
		umask 077
		pemba key create admin --role admin >/etc/pemba/.new
		sed -n 's/^key: *//p' /etc/pemba/.new >/etc/pemba/admin.key
		sed -n 's/^line: *//p' /etc/pemba/.new >/etc/pemba/.keys
		rm /etc/pemba/.new
		chgrp pemba /etc/pemba/.keys
		chmod 0640 /etc/pemba/.keys
		mv /etc/pemba/.keys /etc/pemba/keys
	)
fi
if [ -z "$before" ]; then
	chgrp pemba /etc/pemba /etc/pemba/pemba.env
	chmod 0750 /etc/pemba
fi

# may_restart succeeds if a node runs, and this version accepts its settings. A refusal does not
# fail the upgrade, because that would block every other package.
may_restart() {
	systemctl --quiet is-active pemba.service || return 1
	/usr/lib/pemba/check-service && return 0
	cat >&2 <<'END'
Pemba was NOT restarted, because the new version refuses its settings, as shown above.
The previous version keeps running, but the next start will fail. Correct the settings now
(see /etc/pemba/pemba.env, and the upgrade steps in /usr/share/doc/pemba/CHANGELOG.md). Then:
  /usr/lib/pemba/check-service && systemctl restart pemba
END
	return 1
}

if command -v deb-systemd-helper >/dev/null; then
	# Debian starts what it installs, unless the machine says otherwise.
	deb-systemd-helper unmask pemba.service >/dev/null || true
	if deb-systemd-helper --quiet was-enabled pemba.service; then
		deb-systemd-helper enable pemba.service >/dev/null || true
	fi
	deb-systemd-helper update-state pemba.service >/dev/null || true
	if [ -d /run/systemd/system ]; then
		systemctl daemon-reload || true
		if [ -z "$before" ]; then
			deb-systemd-invoke start pemba.service || true
		elif may_restart; then
			deb-systemd-invoke try-restart pemba.service || true
		fi
	fi
elif [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
	if [ -z "$before" ]; then
		systemctl preset pemba.service || true
	elif may_restart; then
		systemctl try-restart pemba.service || true
	fi
fi

if [ -n "$before" ] && [ -d /run/systemd/system ]; then
	systemctl try-restart 'pemba-sync@*.service' 'pemba-source@*.service' || true
fi

if [ -z "$before" ]; then
	cat <<'END'
Pemba answers on this machine, at 127.0.0.1:50051 (gRPC) and http://127.0.0.1:8080/console/,
once its service runs: systemctl enable --now pemba
The first key has the role admin. As root:
  pemba context set local 127.0.0.1:50051 - --insecure < /etc/pemba/admin.key
  pemba cluster status
Settings are in /etc/pemba/pemba.env, data is in /var/lib/pemba.
For a cluster, write to at most one node until all have joined. The files are in
/usr/share/pemba/deploy, and the steps at
  https://github.com/pemba-authz/pemba/blob/main/docs/operate/clusters.md#install
END
fi
