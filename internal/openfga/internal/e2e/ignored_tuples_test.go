package e2e

import (
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/connector/fgaexport"
	"github.com/pemba-authz/pemba/server"
)

// TestTuplesOfLooserRules stores tuples that releases before 0.13.0 accepted. Their log entries must
// still apply, and the upgrade relies on an export to list them.
func TestTuplesOfLooserRules(t *testing.T) {
	const model = `type user
type team
 relations
  define member: [user]
type page
 relations
  define reader: [team, team#member with cc, user, user:* with cc]
  define timed: [user with cc]
condition cc(i: int, u: uint, d: double) { true }`
	ignored := []string{
		`page:1#reader@team:a#member`,
		`page:1#reader@user:jo?cc{}`,
		`page:2#timed@user:jo?cc{"i":"99999999999999999999"}`,
		`page:3#timed@user:jo?cc{"u":"1e30"}`,
		`page:4#timed@user:jo?cc{"d":"-Inf"}`,
	}
	const valid = `page:5#timed@user:jo?cc{"u":"17241709254077376921"} team:a#member@user:jo`
	n := start(t, server.Config{})
	s := &script{node: n, t: t, models: []string{""}}
	s.store = n.newStore(t, model, append(strings.Fields(valid), ignored...)...)
	want := func(command, result string) {
		t.Helper()
		if got := s.run(command); got != result {
			t.Errorf("%s: got %s, want %s", command, got, result)
		}
	}
	want("read", strings.Join(ignored, " ")+" "+valid)
	want(`objects page#reader@user:jo {"i":1,"u":1,"d":1}`, "nothing")
	want(`objects page#timed@user:jo {"i":1,"u":1,"d":1}`, "page:5")

	response, _ := n.request(t, "GET", "/stores/"+s.store, "")
	export := &fgaexport.Export{Client: n, StoreID: s.store, Token: response.Header.Get("Pemba-Zed-Token")}
	var file strings.Builder
	must(t, export.Write(t.Context(), &file))
	for _, text := range ignored {
		key, _, _ := strings.Cut(text, "?")
		if !strings.Contains(file.String(), `# not allowed by the model: "`+key) {
			t.Errorf("the export does not list %s:\n%s", key, file.String())
		}
		want("write -"+key, "ok")
	}
	want("read", valid)
}
