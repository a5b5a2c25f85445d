package main

import (
	"strings"
	"testing"
)

func TestSourceDroppedRules(t *testing.T) {
	appCases(t, map[string]func(*appWorld){"setup": (*appWorld).droppedBySetup, "script": (*appWorld).droppedByScript})
}

const (
	viewerKind = "document#viewer@user"
	bannedKind = "document#banned@user"
)

// grantRulesWithout returns a file of grantRules that lacks the rule for a kind.
func (w *appWorld) grantRulesWithout(kind string) string {
	return w.file(strings.Replace(grantRules, "  - {gives: "+kind, "# ", 1))
}

func (w *appWorld) withGrantAndBan() {
	w.exec("CREATE TABLE grants (LIKE bans); INSERT INTO grants VALUES (1, 'a'); INSERT INTO bans VALUES (1, 'b')")
	w.install(grantRules)
	w.ok(w.once())
}

func (w *appWorld) droppedBySetup() {
	w.withGrantAndBan()
	onlyBans := w.grantRulesWithout(viewerKind)
	w.refused("--delete '"+viewerKind, w.command("setup", onlyBans)...)
	w.refused("--delete '"+viewerKind, w.command("setup", onlyBans, "--print-sql")...)
	w.exits(2, w.command("setup", onlyBans, "--delete", bannedKind), "a rule still gives")
	w.gives("1#banned@b 2#viewer@a", "UPDATE grants SET doc = 2") // the former rules still run

	w.exec("INSERT INTO grants SELECT generate_series(3, 2500), 'a'")
	w.ok(w.once())
	w.run(w.command("setup", onlyBans, "--delete", viewerKind)...)
	w.gives("1#banned@b", "SELECT")
	w.run(w.command("setup", onlyBans, "--delete", viewerKind)...) // a job repeats it

	w.exec("DELETE FROM grants WHERE doc > 2")
	w.install(grantRules)
	w.gives("1#banned@b 2#viewer@a", "SELECT")
	onlyGrants := w.grantRulesWithout(bannedKind)
	w.refused("may lift a ban", w.command("setup", onlyGrants, "--delete", bannedKind)...)
	w.run(w.command("setup", onlyGrants, "--release", bannedKind)...)
	w.change("document:1#banned@user:c")
	w.gives("1#banned@b 1#banned@c 2#viewer@a", "SELECT")

	w.run(w.command("setup", w.file(grantRules), "--allow-gain")...) // the ban of c has no row
	w.ok(w.once())
	w.run(w.command("setup", onlyGrants, "--delete", bannedKind, "--allow-gain")...)
	w.gives("2#viewer@a", "SELECT")
}

func (w *appWorld) droppedByScript() {
	w.withGrantAndBan()
	onlyGrants := w.grantRulesWithout(bannedKind)
	apply := func(flags ...string) {
		script, err := w.pemba(w.command("setup", append(flags, onlyGrants, "--print-sql")...)...).Output()
		w.ok(err)
		w.exec(string(script))
	}
	apply("--delete", bannedKind, "--allow-gain")
	w.exec("UPDATE grants SET doc = 2")
	w.refused("a rule was dropped", w.command("follow", "app", "--once")...)
	if got := w.stored(); got != "1#banned@b" {
		w.Errorf("got %s, want the revocation, but not the grant", got)
	}
	apply("--release", bannedKind)
	w.gives("1#banned@b 2#viewer@a", "SELECT")
	w.change("-document:1#banned@user:b")
}

// TestSourceDroppedRuleOfStore deletes a kind beside its wildcard, while a follower runs.
func TestSourceDroppedRuleOfStore(t *testing.T) {
	pg := &pgWorld{synced: newSynced(t, startPostgres(t))}
	pg.serve("--in-memory")
	w := newFedWorld(pg)
	w.run(w.command("setup", w.file(fedRules))...)
	w.feeds("INSERT INTO viewers VALUES (1, 'auth0|ana'); INSERT INTO published VALUES (2)")
	follower := w.start(w.command("follow", "app")...)
	without := func(kind string) string { return w.file(strings.Replace(fedRules, "  - {gives: "+kind+",", "# ", 1)) }
	w.refused("--delete 'doc#viewer@user'", w.command("setup", without("doc#viewer@user"))...)
	withoutBans, _, _ := strings.Cut(fedRules, "  - gives: doc#banned@user")
	w.exec("INSERT INTO blocks VALUES (2, 'bo')")
	has := func(want string) func() bool {
		return func() bool {
			got, err := w.tuples()
			return err == nil && got == want
		}
	}
	w.until(follower, has("doc:1#viewer@user:auth0|ana doc:2#banned@user:bo doc:2#viewer@user:*"))
	w.refused("may lift a ban", w.command("setup", w.file(withoutBans), "--delete", "doc#banned@user")...)
	w.run(w.command("setup", without("doc#viewer@user"), "--delete", "doc#viewer@user")...)
	w.exec("INSERT INTO published VALUES (3)")
	w.until(follower, has("doc:2#banned@user:bo doc:2#viewer@user:* doc:3#viewer@user:*"))
}
