#!/bin/sh
# Installs a package on this Debian without touching it: on a copy that is gone when
# this ends, with a network of its own. debian.sh FOLDER OLD.deb NEW.deb, under
#     unshare --mount --net --pid --fork
set -eu
folder=$1
mount -t tmpfs tmpfs "$folder"
mkdir "$folder/changes" "$folder/work" "$folder/root"
mount -t overlay overlay -o "lowerdir=/,upperdir=$folder/changes,workdir=$folder/work" "$folder/root"
mount -t proc proc "$folder/root/proc"
mount --rbind /dev "$folder/root/dev"
mkdir -p "$folder/root/packages"
cp "$2" "$folder/root/packages/old.deb"
cp "$3" "$folder/root/packages/new.deb"
ip link set lo up

chroot "$folder/root" /bin/sh -eu <<'END'
export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin

say() { echo "-- $*"; }
fail() { echo "FAILED: $*"; exit 1; }

# begin runs what the unit runs, as the unit says.
begin() {
	unit=/usr/lib/systemd/system/pemba.service
	value() { sed -n "s/^$1=//p" "$unit"; }
	install -d -o "$(value User)" -g "$(value Group)" -m "$(value StateDirectoryMode)" "/var/lib/$(value StateDirectory)"
	(
		set -a
		. "$(value EnvironmentFile)"
		exec setpriv --reuid="$(value User)" --regid="$(value Group)" --init-groups --no-new-privs $(value ExecStart)
	) >/log 2>&1 &
	server=$!
	until pemba health --endpoint 127.0.0.1:50051 --insecure >/dev/null 2>&1; do
		kill -0 "$server" 2>/dev/null || { cat /log; fail "the server has ended"; }
		sleep 0.1
	done
}
end() { kill "$server"; wait "$server" || fail "the server ended with $?"; }

say install
dpkg -i /packages/old.deb
[ "$(stat -c '%a %U %G' /etc/pemba/admin.key)" = "600 root root" ] || fail "others can read the first key"
[ "$(stat -c '%a %U %G' /etc/pemba/keys)" = "640 root pemba" ] || fail "the server cannot read its keys"
/usr/share/pemba/deploy/compose/peer-certs.sh /packages/certs node-1.example.com
[ -s /usr/share/pemba/deploy/systemd/pemba.env ] || fail "the settings for a cluster are missing"

say start
begin
export PEMBA_ENDPOINT=127.0.0.1:50051 PEMBA_INSECURE=true PEMBA_TOKEN="$(cat /etc/pemba/admin.key)"
echo 'definition user {} definition document { relation viewer: user }' | pemba schema write -
pemba relationship create document:plan viewer user:bo
PEMBA_TOKEN=wrong pemba check document:plan viewer user:bo 2>/dev/null && fail "a wrong key is let in"

say upgrade
echo PEMBA_NODE_NAME=mine >>/etc/pemba/pemba.env
sum=$(cat /etc/pemba/pemba.env /etc/pemba/keys /etc/pemba/admin.key | sha256sum)
dpkg -i /packages/new.deb
[ "$(cat /etc/pemba/pemba.env /etc/pemba/keys /etc/pemba/admin.key | sha256sum)" = "$sum" ] || fail "the upgrade changed settings"
end
begin
[ "$(pemba check document:plan viewer user:bo)" = allow ] || fail "the data is gone"
pemba cluster members | grep -q mine || fail "the settings do not count"
end

say remove
dpkg -r pemba
[ ! -e /usr/bin/pemba ] || fail "the binary is still there"
[ -e /etc/pemba/pemba.env ] && [ -e /etc/pemba/keys ] && [ -d /var/lib/pemba/data ] || fail "removing took settings or data"

say purge
dpkg -P pemba
[ ! -e /etc/pemba ] || fail "purging left $(ls -A /etc/pemba)"
[ -d /var/lib/pemba/data ] || fail "purging took the data"
! dpkg -s pemba 2>/dev/null || fail "dpkg still knows it"
say done
END
