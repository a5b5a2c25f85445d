#!/bin/bash
# Records node.zip as ../write.sh does, but without continuous backups and erasure, which 0.2.0 lacks.
# BINARY is a build of commit 9a9af25. All keys and passwords are for these tests only.
#
#     testdata/releases/0.2.0/write.sh BINARY
set -euo pipefail
binary=$(realpath "${1:?usage: write.sh BINARY}") out=$(realpath "$(dirname "$0")")
work=$(mktemp -d) server=
trap '[ -z "$server" ] || stop; rm -rf "$work"' EXIT
cd "$work"
unset "${!PEMBA_@}"
export XDG_CONFIG_HOME=$work/config PEMBA_INSECURE=true
pemba() { "$binary" "$@"; }
serve() {
    exec 3< <(exec "$binary" serve -o jsonl --node-name one --{grpc,http,metrics,raft}-addr=127.0.0.1:0 "$@")
    server=$!
    local addresses
    read -r addresses <&3
    PEMBA_ENDPOINT=$(sed 's/.*"grpc":"\([^"]*\)".*/\1/' <<<"$addresses")
    export PEMBA_ENDPOINT
}
stop() { kill "$server" && wait "$server" && server=; }

cat >schema.zed <<'END'
use expiration
caveat office(floor int) { floor == 3 }
definition person {}
definition team { relation member: person }
definition page {
    relation viewer: person | person:* | team#member | person with office and expiration
    relation banned: person
    permission view = viewer - banned
}
END
cat >docs.fga.yaml <<'END'
name: docs
model: |
  model
    schema 1.1
  type user
  type document
    relations
      define viewer: [user]
tuples:
  - {user: "user:ana", relation: viewer, object: "document:plan"}
END

pemba backup key >backup.key
pemba schema write schema.zed --data-dir data
serve --data-dir data --portal --dns-server 127.0.0.1:9 --grpc-preshared-key secret-key-of-operator
export PEMBA_TOKEN=secret-key-of-operator
pemba relationship touch team:staff member person:ana
pemba relationship touch page:plan viewer team:staff#member
pemba relationship touch page:plan viewer person:cy --caveat office --expires-at 2999-01-01T00:00:00Z
pemba relationship touch page:news viewer 'person:*'
pemba relationship touch page:news banned person:eve
pemba relationship touch page:plan viewer person:bo -o json >granted.json
pemba relationship delete page:plan viewer person:bo
pemba import openfga docs.fga.yaml
link=$(pemba company create Acme --admin ada@acme.example --given-name Ada | grep -o 'http[^ ]*/invite/[^ ]*')
(
    endpoint=$PEMBA_ENDPOINT
    unset PEMBA_TOKEN PEMBA_ENDPOINT
    pemba login "$endpoint" --insecure --link "$link" --password-stdin <<<'korrekt Pferd 77 Klammer'
)
rm -r config
pemba backup create single.backup --backup-key backup.key
pemba relationship export >relationships.txt
stop
unset PEMBA_TOKEN
python3 -m zipfile -c "$out/node.zip" data single.backup backup.key granted.json relationships.txt
