#!/bin/bash
# Records what a released binary stores, for the tests in cmd/pemba/release*_test.go.
# DATABASE is the URL of an empty PostgreSQL database, for a superuser named pemba.
# Needs curl, psql, pg_dump and python3. All keys and passwords are for these tests only.
#
#     testdata/releases/write.sh BINARY VERSION DATABASE
set -euo pipefail
database=${3:?usage: write.sh BINARY VERSION DATABASE}
binary=$(realpath "$1") out=$(realpath "$(dirname "$0")")/$2
mkdir "$out"
work=$(mktemp -d) server=
trap '[ -z "$server" ] || stop; rm -rf "$work"' EXIT
cd "$work"
unset "${!PEMBA_@}"
export XDG_CONFIG_HOME=$work/config PEMBA_INSECURE=true
pemba() { "$binary" "$@"; }
sql() { psql -Xq -v ON_ERROR_STOP=1 "$database" -c "$1"; }
serve() {
    exec 3< <(exec "$binary" serve -o jsonl --node-name one --{grpc,http,metrics,raft}-addr=127.0.0.1:0 "$@")
    server=$!
    local addresses
    read -r addresses <&3
    PEMBA_ENDPOINT=$(sed 's/.*"grpc":"\([^"]*\)".*/\1/' <<<"$addresses")
    http=$(sed 's/.*"http":"\([^"]*\)".*/\1/' <<<"$addresses")
    export PEMBA_ENDPOINT
}
await_full_backup() {
    for _ in {1..60}; do
        if pemba backup list continuous | grep revisions; then return; fi
        sleep 1
    done
    echo "the server wrote no full backup within a minute" >&2
    return 1
}
dump() { pg_dump --inserts --no-owner "$database" | grep -vE '^(--|\\|$)'; }
now() { date -u +%Y-%m-%dT%H:%M:%SZ; }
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

# A node with the portal. The erasure gives its backups format 5.
pemba backup key >backup.key
pemba schema write schema.zed --data-dir data
serve --data-dir data --portal --dns-server 127.0.0.1:9 --grpc-preshared-key secret-key-of-operator \
    --backup-to continuous --backup-key backup.key
export PEMBA_TOKEN=secret-key-of-operator
await_full_backup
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
    pemba user create zelda@acme.example --given-name Zelda --no-invitation
    pemba user deactivate zelda@acme.example
    pemba user erase zelda@acme.example --yes
)
rm -r config
pemba backup create single.backup --backup-key backup.key
pemba relationship export >relationships.txt
stop
unset PEMBA_TOKEN
python3 -m zipfile -c "$out/node.zip" data continuous single.backup backup.key granted.json relationships.txt
rm -r data continuous single.backup

# A continuous backup whose full backup is empty, so that a restore replays every relationship.
# The deleted viewers are adjacent in both indexes, and precede the ban.
cat >schema.zed <<'END'
definition user {}
definition tenant { relation banned: user }
definition doc {
    relation tenant: tenant
    relation viewer: user
    permission view = viewer - tenant->banned
}
END
serve --data-dir data --backup-to continuous
await_full_backup
pemba schema write schema.zed
pemba relationship touch doc:budget#viewer@user:bo doc:budget#tenant@tenant:acme tenant:acme#banned@user:bo
pemba relationship touch doc:plan{1..50}#viewer@user:ana
pemba relationship touch doc:draft#viewer@user:u{1..40}
pemba relationship delete doc:draft#viewer@user:u{1..40}
pemba relationship export >relationships.txt
stop
python3 -m zipfile -c "$out/deletions.zip" continuous relationships.txt
rm -r data continuous

# What cluster version 7 stores, and a suspension.
cat >schema.zed <<'END'
caveat noted(note string) { note != "" }
definition person {}
definition team { relation member: person | person with noted | team#member }
definition page {
    relation viewer: person | team#member
    relation banned: team#member
    permission view = viewer - banned
}
definition vault {
    relation old: person
    relation new: person
    permission both = old & new
}
END
pemba schema write schema.zed --data-dir data
serve --data-dir data --backup-to continuous
await_full_backup
pemba relationship touch page:plan#viewer@team:staff#member page:plan#banned@team:leavers#member
# Nested teams that both grant and exclude share a transaction, which is staged because of its size.
note=$(printf '%020000d' 0)
{
    echo team:staff#member@team:sales#member
    echo team:leavers#member@team:retired#member
    echo team:retired#member@person:p1
    for i in {1..200}; do echo "team:sales#member@person:p$i[noted:{\"note\":\"$note\"}]"; done
} | pemba relationship import -
# An undo, and a revocation without effect that a later undo must respect.
pemba relationship touch page:news#viewer@person:{ana,bo}
pemba relationship delete page:news#viewer@person:ana -o json >undone.json
pemba relationship undo "$(python3 -c 'import json; print(json.load(open("undone.json"))["revision"])')" --yes
pemba relationship delete page:news#viewer@person:bo -o json >mistake.json
pemba relationship delete page:news#viewer@person:bo
pemba relationship touch vault:{a,b,c}#old@person:ana vault:a#new@person:ana
stop
# The first batch of a move that is too large to be atomic. It suspends vault#both.
serve --data-dir data --backup-to continuous --max-import-relationships 2
curl -fsS "http://${http#http://}/pemba/v1/relationships/move" -H 'Pemba-Suspend: true' \
    -d '{"resourceType": "vault", "fromRelation": "old", "toRelation": "new", "optionalLimit": 1}'
pemba schema read | grep pemba/write_in_progress
pemba backup create single.backup
pemba relationship export >relationships.txt
stop
python3 -m zipfile -c "$out/changes.zip" data continuous single.backup mistake.json relationships.txt
rm -r data

# A source and a sync in one database, each with a revocation that it has yet to apply.
cat >schema.zed <<'END'
definition user {}
definition group { relation member: user }
definition document {
    relation viewer: user | user:* | group#member
    relation banned: user
    permission view = viewer - banned
}
END
cat >app.yaml <<'END'
name: app
rules:
  - {gives: group#member@user, table: memberships, resource: team, subject: login}
  - gives: document#viewer@user
    query: SELECT doc AS resource, login AS subject FROM shares JOIN users ON id = usr WHERE active
    tables:
      shares: {resource: doc}
      users: {key: id, resources: "SELECT doc FROM shares WHERE usr = ANY($1)"}
END
sql "CREATE TABLE documents (id text PRIMARY KEY, created timestamptz);
    CREATE TABLE memberships (team text, login text, PRIMARY KEY (team, login));
    CREATE TABLE users (id int PRIMARY KEY, login text, active bool);
    CREATE TABLE shares (doc text, usr int, PRIMARY KEY (doc, usr));
    INSERT INTO documents VALUES ('d1'), ('d2'), ('d3');
    INSERT INTO memberships VALUES ('staff', 'ana'), ('staff', 'bo');
    INSERT INTO users VALUES (1, 'ana', true), (2, 'eve', true), (3, 'cy@acme.example', true);
    INSERT INTO shares VALUES ('d2', 1), ('d2', 2), ('d2', 3)"
serve --data-dir data
pemba schema write schema.zed
pemba relationship touch document:d1 viewer group:staff#member
pemba relationship touch document:d3 viewer 'user:*'
pemba relationship touch document:d3 banned user:eve
pemba source setup app.yaml --url "$database"
pemba source follow app --url "$database" --once
pemba sync postgres --follow document#view@user --url "$database" --once
pemba sync postgres --follow document#view@user --print-sql --table documents >query.sql
pemba relationship touch document:d3 banned user:bo
sql "DELETE FROM memberships WHERE login = 'bo'"
stop
python3 -m zipfile -c "$out/postgres.zip" data app.yaml query.sql
dump >"$out/postgres.sql"
rm -r data continuous single.backup

# A sync with derived sets, and a revocation from the tenant that it has yet to apply.
sql "SET client_min_messages = warning; DROP SCHEMA pemba, pemba_app CASCADE; DROP TABLE memberships, users, shares"
cat >schema.zed <<'END'
definition user {}
definition group { relation member: user }
definition tenant { relation member: user }
definition document {
    relation tenant: tenant
    relation viewer: group#member
    permission view = viewer & tenant->member
}
END
serve --data-dir data
pemba schema write schema.zed
pemba relationship touch group:staff#member@user:{ana,bo,eve} tenant:acme#member@user:{ana,bo}
pemba relationship touch document:d{1,2}#tenant@tenant:acme document:d{1,2}#viewer@group:staff#member
pemba sync postgres --follow document#view@user --url "$database" --once
pemba relationship delete tenant:acme#member@user:bo
stop
python3 -m zipfile -c "$out/derived.zip" data
dump >"$out/derived.sql"
grep "'member__" "$out/derived.sql"
rm -r data

# A replacement, a finished and an interrupted cascade, and a write with an idempotency key.
cat >schema.zed <<'END'
definition user {}
definition tenant { relation admin: user }
definition doc {
    relation tenant: tenant
    relation viewer: user
    relation banned: user
    permission view = (viewer + tenant->admin) - banned
}
END
pemba schema write schema.zed --data-dir data
serve --data-dir data --backup-to continuous
await_full_backup
curl -fsS "http://${http#http://}/v1/relationships/write" -H 'Idempotency-Key: share-plan' -o keyed.json -d '{
    "updates": [{"operation": "OPERATION_TOUCH", "relationship": {
        "resource": {"objectType": "doc", "objectId": "plan"}, "relation": "viewer",
        "subject": {"object": {"objectType": "user", "objectId": "cy"}}}}]}'
pemba relationship delete doc:plan#viewer@user:cy
pemba relationship touch tenant:acme#admin@user:{ana,bo}
pemba relationship touch doc:g{1,2}#{tenant@tenant:globex,viewer@user:eve,banned@user:eve,viewer@user:bo}
pemba relationship touch doc:i{1,2}#{tenant@tenant:initech,viewer@user:eve,banned@user:{eve,fay,gus}}
pemba relationship export >original.txt
printf '%s\n' tenant:acme#admin@user:{ana,dee} >admins.txt
pemba relationship import admins.txt --replace tenant#admin --yes -o json >replaced.json
pemba relationship delete-object tenant:globex --cascade doc#tenant --yes -o json >cascaded.json
stop
# The rate makes the cascade pause between its transactions. It is canceled once the grants and
# the links are deleted, so that only its journal leads to the bans.
pemba key create slow --role admin --rate 1 >slow.key
sed -n 's/^line: *//p' slow.key >keys
slow=$(sed -n 's/^key: *//p' slow.key)
serve --data-dir data --backup-to continuous --max-import-relationships 2 --key-file keys \
    --grpc-preshared-key secret-key-of-operator
exec 4< <(exec curl -fsSN "http://${http#http://}/pemba/v1/objects/delete-cascade" -H "Authorization: Bearer $slow" \
    -d '{"cascade": {"object": {"objectType": "tenant", "objectId": "initech"}, "relations": ["doc#tenant"]}}')
grep -m 1 '"deleted": *"4"' <&4
kill $!
export PEMBA_TOKEN=secret-key-of-operator
pemba backup create single.backup
pemba relationship export >relationships.txt
stop
unset PEMBA_TOKEN
if grep tenant:initech relationships.txt || ! grep 'doc:i.#banned' relationships.txt; then
    echo "the cascade did not stop between the links and the bans" >&2
    exit 1
fi
now >time.txt
python3 -m zipfile -c "$out/cascades.zip" data continuous single.backup {keyed,replaced,cascaded}.json {original,relationships,time}.txt
rm -r data continuous single.backup

# A portal in which an import has moved Ivy out of a subscription, which retains her role.
serve --data-dir data --portal --dns-server 127.0.0.1:9 --grpc-preshared-key secret-key-of-operator
export PEMBA_TOKEN=secret-key-of-operator
link=$(pemba company create Acme --admin ada@acme.example --given-name Ada | grep -o 'http[^ ]*/invite/[^ ]*')
pemba subscription create acme modeler --licences 9 --owner ada@acme.example
printf '%s\n' email,given_name,job_title ivy@acme.example,Ivy,Analyst >analyst.csv
printf '%s\n' email,job_title ivy@acme.example, >untitled.csv
(
    endpoint=$PEMBA_ENDPOINT
    unset PEMBA_TOKEN PEMBA_ENDPOINT
    pemba login "$endpoint" --insecure --link "$link" --password-stdin <<<'korrekt Pferd 77 Klammer'
    pemba user import analyst.csv
    pemba group create Analysts job-title:Analyst
    pemba subscription include modeler Analysts --no-mail
    pemba workspace create modeler Claims
    pemba workspace share Claims editor ivy@acme.example --no-mail
    pemba user import untitled.csv --update
    pemba subscription retained modeler | grep 'editor of Claims'
)
stop
now >time.txt
python3 -m zipfile -c "$out/retained.zip" data analyst.csv time.txt
unset PEMBA_TOKEN
rm -r data config

# A store with a keyed Write, a keyed refusal, and a finished and an interrupted cascade.
cat >docs.fga.yaml <<'END'
name: docs
model: |
  model
    schema 1.1
  type user
  type tenant
  type doc
    relations
      define tenant: [tenant]
      define viewer: [user]
      define banned: [user, user with at_level]
      define view: viewer but not banned
  condition at_level(level: int) { level > 1 }
END
cp docs.fga.yaml empty.fga.yaml
tuples() { printf -- '- %s\n' "$@" | sed -E 's/- (.*)#(.*)@(.*)/  - {object: "\1", relation: \2, user: "\3"}/'; }
{
    echo tuples:
    tuples doc:g{1,2}#{tenant@tenant:globex,viewer@user:eve,banned@user:eve,viewer@user:bo}
    tuples doc:i{1,2}#{tenant@tenant:initech,viewer@user:eve,banned@user:{eve,fay,gus}}
} >>docs.fga.yaml
serve --data-dir data --backup-to continuous
await_full_backup
pemba import openfga docs.fga.yaml
store=$(curl -fsS "http://${http#http://}/stores" | python3 -c 'import json, sys; print(json.load(sys.stdin)["stores"][0]["id"])')
printf %s "$store" >store.txt
write() { curl -sS -o /dev/null -w '%{http_code}' "http://${http#http://}/stores/$store/write" "$@"; }
grant='{"tuple_keys": [{"object": "doc:plan", "relation": "viewer", "user": "user:cy"}]}'
write -H 'Idempotency-Key: share-plan' -d "{\"writes\": $grant}" | grep 200
write -H 'Idempotency-Key: share-plan-again' -d "{\"writes\": $grant}" | grep 400
write -d "{\"deletes\": $grant}" | grep 200
pemba export openfga original.fga.yaml --store docs
pemba relationship delete-object tenant:globex --store docs --cascade doc#tenant --yes -o json >cascaded.json
stop
# It is interrupted like the cascade in the main schema.
serve --data-dir data --backup-to continuous --max-import-relationships 2 --key-file keys \
    --grpc-preshared-key secret-key-of-operator
exec 4< <(exec curl -fsSN "http://${http#http://}/pemba/v1/stores/stream-delete-cascade" -H "Authorization: Bearer $slow" \
    -d "{\"store_id\": \"$store\", \"object\": \"tenant:initech\", \"relations\": [\"doc#tenant\"]}")
grep -m 1 '"deleted": *"4"' <&4
kill $!
export PEMBA_TOKEN=secret-key-of-operator
pemba backup create single.backup
pemba export openfga interrupted.fga.yaml --store docs
stop
unset PEMBA_TOKEN
if grep tenant:initech interrupted.fga.yaml || ! grep user:gus interrupted.fga.yaml; then
    echo "the store's cascade did not stop between the links and the bans" >&2
    exit 1
fi
now >time.txt
python3 -m zipfile -c "$out/store.zip" data continuous single.backup cascaded.json {original,interrupted}.fga.yaml {store,time}.txt
rm -r data continuous single.backup

# A keyed Write and replacement that pin their model, and whose grants were then revoked.
serve --data-dir data
pemba import openfga empty.fga.yaml
field() { curl -fsS "http://${http#http://}$1" | python3 -c "import json, sys; print(json.load(sys.stdin)['$2'][0]['id'], end='')"; }
store=$(field /stores stores | tee store.txt)
model=$(field "/stores/$store/authorization-models" authorization_models | tee model.txt)
write -H 'Idempotency-Key: share-plan' -d "{\"authorization_model_id\": \"$model\", \"writes\": $grant}" | grep 200
curl -fsS "http://${http#http://}/pemba/v1/stores/replace-tuples" -H 'Idempotency-Key: share-news' -d "{
    \"store_id\": \"$store\", \"model_id\": \"$model\", \"filters\": [{\"object\": \"doc:news\"}],
    \"tuples\": [{\"object\": \"doc:news\", \"relation\": \"viewer\", \"user\": \"user:cy\"}]}"
pemba relationship delete-object user:cy --store docs --yes
stop
now >time.txt
python3 -m zipfile -c "$out/pinned-keys.zip" data {store,model,time}.txt
rm -r data

# What cluster version 11 stores: a source for a store, with a revocation that it has yet to apply.
cat >app.yaml <<'END'
name: app
store: docs
rules:
  - {gives: doc#viewer@user, table: viewers, resource: doc, subject: login}
  - gives: doc#banned@user
    query: |
      SELECT doc AS resource, login AS subject, 'at_level' AS condition,
        jsonb_build_object('level', level) AS context
      FROM bans
END
sql "SET client_min_messages = warning; DROP SCHEMA pemba CASCADE; DROP TABLE documents;
    CREATE TABLE viewers (doc text, login text, PRIMARY KEY (doc, login));
    CREATE TABLE bans (doc text, login text, level int, PRIMARY KEY (doc, login));
    INSERT INTO viewers VALUES ('plan', 'auth0|ana@acme.example'), ('plan', 'bo'), ('plan', 'eve');
    INSERT INTO bans VALUES ('plan', 'eve', 2)"
serve --data-dir data --backup-to continuous
await_full_backup
pemba import openfga empty.fga.yaml
pemba source setup app.yaml --url "$database"
pemba source follow app --url "$database" --once
sql "DELETE FROM viewers WHERE login = 'bo'"
pemba backup create single.backup
stop
python3 -m zipfile -c "$out/store-source.zip" data continuous single.backup app.yaml
dump >"$out/store-source.sql"
rm -r data continuous single.backup

# A mistaken delete in two tenants, and then Cy's removal from one of them in several transactions.
cat >schema.zed <<'END'
definition user {}
definition tenant { relation member: user }
definition doc {
    relation tenant: tenant
    relation viewer: user
    relation editor: user
    relation banned: user
    permission view = (viewer + editor + tenant->member) - banned
}
END
pemba schema write schema.zed --data-dir data
serve --data-dir data --backup-to continuous --max-import-relationships 2
await_full_backup
pemba relationship touch doc:a{1,2,3}#tenant@tenant:acme doc:g1#tenant@tenant:globex tenant:acme#member@user:cy
pemba relationship touch doc:a1#{viewer,editor}@user:cy doc:{a2,g1}#viewer@user:cy doc:a2#viewer@user:ana doc:a3#banned@user:cy
pemba relationship delete doc:{a2,g1}#viewer@user:cy doc:a2#viewer@user:ana -o json >mistake.json
pemba relationship export >before-removal.txt
pemba relationship delete-object user:cy --within tenant:acme --cascade doc#tenant --yes -o json >removed.json
pemba relationship changes --kind deleted -o json >changes.json
pemba backup create single.backup
pemba relationship export >relationships.txt
stop
python3 -m zipfile -c "$out/removal.zip" data continuous single.backup {mistake,removed,changes}.json {before-removal,relationships}.txt
rm -r data continuous single.backup

# A portal in which one browser has signed in twice, and another once.
serve --data-dir data --portal --dns-server 127.0.0.1:9 --grpc-preshared-key secret-key-of-operator
link=$(PEMBA_TOKEN=secret-key-of-operator pemba company create Acme --admin ada@acme.example --given-name Ada | grep -o 'http[^ ]*/invite/[^ ]*')
pemba login "$PEMBA_ENDPOINT" --insecure --link "$link" --password-stdin <<<'korrekt Pferd 77 Klammer'
sign_in() {
    curl -fsS -o /dev/null -D - "http://${http#http://}/portal/v1/session" -H "Origin: http://${http#http://}" "$@" \
        -d '{"email": "ada@acme.example", "password": "korrekt Pferd 77 Klammer"}' | grep -o 'pemba_session_[a-z0-9]*'
}
sign_in >replaced.txt
sign_in -H "Cookie: __Host-session=$(<replaced.txt)" >newest.txt
sign_in >other.txt
stop
now >time.txt
python3 -m zipfile -c "$out/sessions.zip" data {replaced,newest,other,time}.txt
rm -r data config

# A source whose context has a time that setup has checked.
cat >schema.zed <<'END'
caveat until(now timestamp, ends timestamp) { now < ends }
definition user {}
definition document { relation viewer: user with until }
END
cat >app.yaml <<'END'
name: app
rules:
  - gives: document#viewer@user
    query: |
      SELECT doc AS resource, login AS subject, 'until' AS condition,
        jsonb_build_object('ends', (TABLE deadline)) AS context
      FROM viewers
END
sql "SET client_min_messages = warning; DROP SCHEMA pemba_app CASCADE; DROP TABLE viewers, bans;
    CREATE TABLE viewers (doc text, login text, PRIMARY KEY (doc, login));
    CREATE TABLE contract (id int PRIMARY KEY, zoned timestamptz, plain timestamp);
    CREATE VIEW deadline AS SELECT zoned FROM contract;
    INSERT INTO viewers VALUES ('plan', 'ana');
    INSERT INTO contract VALUES (1, '2040-01-01Z', '2040-01-01')"
serve --data-dir data
pemba schema write schema.zed
pemba source setup app.yaml --url "$database"
pemba source follow app --url "$database" --once
pemba relationship export >relationships.txt
stop
python3 -m zipfile -c "$out/source-times.zip" data relationships.txt
dump >"$out/source-times.sql"
rm -r data

# A source that omits Ana's relationship, because her row has turned bad. Setup has also recorded
# the type of the column that fills the context.
cat >app.yaml <<'END'
name: app
rules:
  - gives: document#viewer@user
    query: |
      SELECT doc AS resource, login AS subject, caveat AS condition,
        jsonb_build_object('ends', ends) AS context
      FROM viewers
END
sql "SET client_min_messages = warning; DROP SCHEMA pemba_app CASCADE; DROP TABLE viewers, contract CASCADE;
    CREATE TABLE viewers (doc text, login text, caveat text, ends timestamptz, PRIMARY KEY (doc, login));
    INSERT INTO viewers VALUES ('plan', 'ana', 'until', '2040-01-01Z')"
serve --data-dir data
pemba schema write schema.zed
pemba source setup app.yaml --url "$database"
pemba source follow app --url "$database" --once
sql "UPDATE viewers SET caveat = 'unknown'"
pemba source follow app --url "$database" --once
pemba relationship export >relationships.txt
sql 'SELECT decision FROM pemba_app.bad_rows' | grep omitted
stop
python3 -m zipfile -c "$out/bad-rows.zip" data relationships.txt
dump >"$out/bad-rows.sql"
rm -r data

# A cascade with owned objects, interrupted like the others. Only its journal leads to the bindings.
cat >schema.zed <<'END'
definition user {}
definition tenant {}
definition binding {
    relation holder: user
    relation banned: user
    permission member = holder - banned
}
definition project {
    relation tenant: tenant
    relation binding: binding
    permission view = binding->member
}
END
pemba schema write schema.zed --data-dir data
serve --data-dir data --backup-to continuous --max-import-relationships 2 --key-file keys \
    --grpc-preshared-key secret-key-of-operator
export PEMBA_TOKEN=secret-key-of-operator
await_full_backup
pemba relationship touch project:plan#{tenant@tenant:initech,binding@binding:b{1,2}} binding:b1#holder@user:eve
pemba relationship touch binding:b{1,2}#banned@user:{eve,fay,gus}
exec 4< <(exec curl -fsSN "http://${http#http://}/pemba/v1/objects/delete-cascade" -H "Authorization: Bearer $slow" -d '{
    "cascade": {"object": {"objectType": "tenant", "objectId": "initech"},
        "parents": ["project#tenant"], "owns": ["project#binding"]}}')
grep -m 1 '"deleted": *"4"' <&4
kill $!
pemba backup create single.backup
pemba relationship export >relationships.txt
stop
unset PEMBA_TOKEN
if grep project: relationships.txt || ! grep 'b1#banned' relationships.txt || ! grep 'b2#banned' relationships.txt; then
    echo "the cascade did not stop between the links and the bindings' bans" >&2
    exit 1
fi
python3 -m zipfile -c "$out/owned.zip" data continuous single.backup relationships.txt
