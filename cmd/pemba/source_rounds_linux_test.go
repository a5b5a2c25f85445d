package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/pgsource"
	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
	"github.com/pemba-authz/pemba/internal/testenv"
)

var sourceRounds = flag.Int("source-rounds", 10_000, "random rounds of TestSourceRounds with PEMBA_SOAK")

func TestSourceRounds(t *testing.T) {
	appCases(t, map[string]func(*appWorld){
		"random": func(w *appWorld) {
			w.install(appRules)
			w.ok(w.randomRounds(appSize(60, *sourceRounds)))
		},
		"planted": func(w *appWorld) {
			w.install(appRules)
			w.exec(`DO $$ BEGIN EXECUTE (SELECT string_agg(replace(pg_get_functiondef(oid), '(OLD)', '(NEW)'), ';') FROM pg_proc WHERE proname ~ '^mark_'); END $$`)
			if w.randomRounds(500) == nil {
				w.Error("triggers that omit the old key went unnoticed")
			}
		},
		"parts": (*appWorld).parts, "watch": (*appWorld).quietWatch, "traits": (*appWorld).traits, "wildcards": (*appWorld).wildcards,
	})
}

func appTransaction(r *rand.Rand) string {
	statements := []string{
		"INSERT INTO shares SELECT d.id, u.id FROM docs d, users u WHERE d.id = $a AND u.id >= $b", "INSERT INTO shares VALUES ($a, $b), ($a, $b)",
		"DELETE FROM shares WHERE ctid = (SELECT min(ctid) FROM shares WHERE doc = $a)", "UPDATE shares SET doc = $a WHERE usr = $b",
		"UPDATE users SET login = (ARRAY['a', 'b', '*', '', 'é@x', '=_', 'a''\"\\,{'])[$a] WHERE id = $b", "UPDATE users SET active = $a > 1 WHERE id = $b",
		"DELETE FROM users WHERE id = $a; INSERT INTO users VALUES ($a, 'u$b')", "UPDATE orgs SET paid = $a > 1 WHERE id = $b % 2",
		"UPDATE docs SET org = 1 - org WHERE id = $a", "DELETE FROM docs WHERE id = $a; UPDATE docs SET id = $a WHERE id = $b; INSERT INTO docs VALUES ($b, 0)",
		"INSERT INTO bans VALUES ($a, 'u$b')", "DELETE FROM bans WHERE doc = $a",
	}
	text := "BEGIN; SET LOCAL lock_timeout = 20;"
	for range 1 + r.IntN(3) {
		text += strings.NewReplacer("$a", fmt.Sprint(r.IntN(8)), "$b", fmt.Sprint(r.IntN(8))).Replace(statements[r.IntN(len(statements))]) + ";"
	}
	// The pause keeps transactions open across snapshots.
	return text + "SELECT pg_sleep(0.02);" + []string{"COMMIT", "COMMIT", "COMMIT", "ROLLBACK"}[r.IntN(4)]
}

// randomRounds compares Pemba with the views after each round, during concurrent writes. A
// trigger records the views in the round's own snapshot. Followers are cut off at each step in turn.
func (w *appWorld) randomRounds(rounds int) error {
	w.exec(`CREATE TABLE seen AS SELECT '' AS views;
		CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE seen SET views = (` + appViews + `); RETURN NULL; END $$;
		CREATE TRIGGER see AFTER UPDATE ON pemba_app.state EXECUTE FUNCTION see()`)
	ctx, stop := context.WithCancel(w.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for i := range uint64(3) {
		db, r := w.session().db, rand.New(rand.NewPCG(testenv.Seed(w), i))
		writers.Go(func() {
			for ctx.Err() == nil {
				if _, err := db.Exec(w.Context(), appTransaction(r)); err != nil {
					_, _ = db.Exec(w.Context(), "ROLLBACK") // the next transaction reports a failure
					if code := pgwriter.Code(err); code == "" || !strings.Contains("23503 23505 40P01 55P03 57014", code) {
						w.Error(err)
						return
					}
				}
			}
		})
	}
	between := appSize(2, 20) // a new connection costs as much as several rounds
	for round, step := 0, 0; round < rounds; round += between {
		if step++; !w.interrupt(step) {
			step = 0
		}
		if err := w.checkedRounds(between); err != nil {
			return fmt.Errorf("after round %d: %w", round, err)
		}
	}
	return nil
}

func (w *appWorld) checkedRounds(n int) (failed error) {
	ctx, cancel := context.WithCancel(w.Context())
	defer cancel()
	f := w.intercepted(func(send func() error) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		failed = send()
		got := w.stored()
		want := w.answer("TABLE seen")
		if failed == nil && got != want && !w.revokedAhead() {
			failed = fmt.Errorf("got %s\nwant %s", got, want)
		}
		n--
		if n == 0 || failed != nil {
			cancel()
		}
		return failed
	})
	f.Once = false
	w.ok(f.Run(ctx))
	return failed
}

// revokedAhead reports whether revocations have overtaken a slow round, so that Pemba equals no
// snapshot of the database. The next round that is not overtaken must restore the equality.
func (w *appWorld) revokedAhead() bool {
	sources, err := pgsource.List(w.Context(), w.cl)
	w.ok(err)
	return sources["app"].Ahead
}

// interrupt cuts a follower off at a step: a reply of the database, or before or after its
// write to Pemba. It returns false if the round has fewer steps.
func (w *appWorld) interrupt(at int) bool {
	ctx, cancel := context.WithCancel(w.Context())
	defer cancel()
	url, steps := (&pgFaults{pgWorld: w.pgWorld}).proxy(ctx)
	f := w.intercepted(func(send func() error) (err error) {
		if at > 2 {
			return send()
		}
		if at == 2 {
			err = send()
		}
		cancel()
		return errors.Join(err, ctx.Err())
	})
	f.URL = strings.Replace(url, "pemba@", w.db.Config().Database+"_app@", 1)
	done := make(chan error)
	go func() { done <- f.Run(ctx) }()
	const connecting = 11 // replies before the lease is taken
	for n := 3 - connecting; ; n++ {
		select {
		case err := <-done:
			if ctx.Err() == nil {
				w.ok(err)
			}
			return err != nil
		case step := <-steps:
			if n == at && at > 2 {
				_ = step.client.Close()
				cancel()
			}
			close(step.resume)
		}
	}
}

// parts adds and removes banned viewers in one commit each. No revision may allow one.
func (w *appWorld) parts() {
	w.exec("CREATE TABLE grants (LIKE bans INCLUDING ALL)")
	w.install(grantRules)
	add := fmt.Sprintf("INSERT INTO grants SELECT 1, 'u' || generate_series(1, %d); INSERT INTO bans TABLE grants", appSize(10_500, 50_000))
	for _, statements := range []string{add, "DELETE FROM bans; DELETE FROM grants"} {
		w.exec(statements)
		parts := 0
		ctx, cancel := context.WithCancel(w.Context())
		f := w.intercepted(func(send func() error) error {
			if err := send(); err != nil {
				return err
			}
			parts++
			cancel() // ends the first run after one part
			stream, err := w.cl.Permissions.LookupSubjects(w.Context(), &v1.LookupSubjectsRequest{
				Consistency: cli.ConsistencyAt(""), Resource: &v1.ObjectReference{ObjectType: "document", ObjectId: "1"}, Permission: "view", SubjectObjectType: "user",
			})
			w.ok(err)
			if found, err := stream.Recv(); !errors.Is(err, io.EOF) {
				w.Errorf("part %d allows %v (%v)", parts, found, err)
			}
			return nil
		})
		if f.Run(ctx) == nil {
			w.Error("the round had one part")
		}
		cancel()
		w.ok(f.Run(w.Context()))
		if parts < 5 { // three of them write only the source's document
			w.Errorf("only %d transactions were checked", parts)
		}
		if w.stored() != w.answer(appViews) {
			w.Errorf("Pemba differs from the views after %s", statements)
		}
	}
}

func (w *appWorld) quietWatch() {
	w.install(appRules)
	stream, err := w.cl.Watches.Watch(w.Context(), &v1.WatchRequest{OptionalStartCursor: &v1.ZedToken{Token: w.change("-group:g#member@user:u")}})
	w.ok(err)
	w.gives("1#viewer@u1", "UPDATE docs SET org = 1 - org; INSERT INTO shares VALUES (1, 1)")
	w.gives("1#viewer@u1", "VACUUM FULL shares")
	w.gives("1#viewer@u1 1#viewer@u2", "INSERT INTO shares VALUES (1, 2)")
	var r *v1.WatchResponse
	for len(r.GetUpdates()) == 0 {
		r, err = stream.Recv()
		w.ok(err)
	}
	if len(r.Updates) != 1 || r.Updates[0].Relationship.Subject.Object.ObjectId != "u2" {
		w.Errorf("the first updates are %v, want only u2", r.Updates)
	}
}

func (w *appWorld) traits() {
	w.define("definition user", "use expiration\ncaveat low(n int) { n < 5 }\ndefinition user", "user:*", "user with expiration | user with low")
	w.exec("CREATE TABLE grants (resource int DEFAULT 1, subject text DEFAULT 'a', expires timestamptz, caveat text, context json)")
	w.install("name: app\nrules: [{gives: document#viewer@user, query: TABLE grants, tables: {grants: {resource: resource}}}]")
	w.gives("1#viewer@a[expiration:2200-01-01T00:00:00Z]", "INSERT INTO grants (expires) VALUES ('2100-01-01Z'), ('2200-01-01Z'), ('-infinity')")
	w.gives("1#viewer@a", "INSERT INTO grants DEFAULT VALUES")
	w.gives(`1#viewer@a[low:{"n":1}]`, `TRUNCATE grants; INSERT INTO grants (caveat, context) VALUES ('low', '{"n": 1}')`)
	w.exec(`UPDATE grants SET context = '{"n": 9007199254740993}'`)
	w.ok(w.once())
	w.run(w.command("verify", "app")...)
	w.gives("1#viewer@a", "INSERT INTO grants DEFAULT VALUES; INSERT INTO grants (resource, caveat) VALUES (2, 'unknown')")
	w.prints("bad rows: 1", "source", "status")
	w.gives("1#viewer@a", "DELETE FROM grants WHERE caveat = 'low'")
	w.expect("2", "SELECT resource FROM pemba_app.bad_rows")
}

func (w *appWorld) wildcards() {
	w.define()
	w.change("document:1#viewer@user:*")
	w.install(appRules)
	w.gives("1#viewer@* 1#viewer@=_=2a", "UPDATE users SET login = '*'; UPDATE shares SET usr = 2")
	const id = "00000000-0000-0000-0000-00000000000a"
	w.exec(`CREATE TABLE "Te'am$$" ("d""oc" int, "@%s" uuid)`)
	w.install(appRules + `  - {gives: "document#viewer@user:*", query: SELECT min(id) AS resource FROM docs, tables: {docs: all}}
  - {gives: document#viewer@group#member, table: "public.Te'am$$", resource: 'd"oc', subject: "@%s"}`)
	w.gives("1#viewer@* 1#viewer@=_=2a 1#viewer@group:"+id+"#member", `DELETE FROM docs WHERE id = 0; INSERT INTO "Te'am$$" VALUES (1, '`+id+`'), (NULL, NULL)`)
	w.gives("1#viewer@* 1#viewer@group:"+id+"#member", "DELETE FROM shares")
}
