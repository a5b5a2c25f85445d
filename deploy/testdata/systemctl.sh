#!/bin/sh
# Stands in for systemctl and Debian's wrappers, on the files under $ROOT. It records its calls, and
# starts a unit with its variables and its last command.
echo "$*" >>"$ROOT/calls"
case "$*" in
*is-active*) [ ! -e "$ROOT/stopped" ] ;;
cat*) cat "$ROOT/pemba.service" "$ROOT/override.conf" ;;
"start pemba-check-"*)
	unit=$ROOT/run/systemd/system/$2
	cp "$unit" "$ROOT/started.service"
	value() { sed -n "s/^$1=//p" "$unit"; }
	set -a
	eval "$(value Environment)"
	. "$(value EnvironmentFile)"
	output=$(value StandardOutput)
	$(value ExecStart | tail -n 1) >"${output#file:}" 2>&1
	;;
esac
