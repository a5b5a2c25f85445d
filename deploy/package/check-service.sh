#!/bin/sh
# Runs `pemba serve --check` as systemd would run the service: with its user, variables, flags
# and sandbox, including those of drop-ins. It exits with 0 if the settings are valid, and does
# not touch the running node. The package installs it as /usr/lib/pemba/check-service.
set -eu

unit=pemba-check-$$.service
file=/run/systemd/system/$unit
output=/run/$unit.out

clean_up() {
	systemctl reset-failed "$unit" 2>/dev/null || true
	rm -f "$file" "$output"
	systemctl daemon-reload || true
}
trap clean_up EXIT
trap 'exit 1' HUP INT TERM

systemctl daemon-reload
service=$(systemctl cat pemba.service)

# The copy has the section [Service], without what acts on the node or its supervision.
umask 077 # a variable may be a secret
{
	echo '[Service]'
	printf '%s\n' "$service" | awk '
		/^[ \t]*[#;]/ { next }
		sub(/\\$/, " ") { begun = begun $0; next }
		{ $0 = begun $0; begun = ""; sub(/^[ \t]+/, "") }
		/^\[/ { inside = /^\[Service\]/; next }
		!inside { next }
		/^ExecStart[ \t]*=[ \t]*[^ \t]/ { print $0 " --check"; next }
		/^ExecStart[ \t]*=/ { print; next }
		/^(Exec(Condition|Start|Stop|Reload)|Restart|Runtime|Watchdog|PIDFile|RemoveIPC|SuccessExitStatus|[A-Za-z]*Action)/ { next }
		{ print }
	'
	echo 'Type=oneshot'
	echo 'TimeoutStartSec=5min'
	echo "StandardOutput=file:$output"
	echo 'StandardError=inherit'
} >"$file"
: >"$output"
systemctl daemon-reload

status=0
systemctl start "$unit" || status=$?
cat "$output" >&2
exit "$status"
