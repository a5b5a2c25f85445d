//go:build linux

package chaos

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
)

// restoreBeforeMistake follows docs/operate/backups.md#repeat-the-revocations: a mass delete is
// undone by a restore, and the three revocations that followed it hold all the same.
func (r *rehearsal) restoreBeforeMistake() {
	r.t.Log("== a restore undoes a mass delete")
	admin := func(args ...string) string {
		return r.run(append(args, "--endpoint", r.haproxy.address, "--ca", r.path("api", "ca.crt"), "--token", r.keys["admin"])...)
	}
	const secrets = 500 // no source owns their relationships
	var links strings.Builder
	for i := range secrets {
		fmt.Fprintf(&links, "secret:%d#folder@folder:plans\n", i)
	}
	admin("relationship", "import", r.writeFile("links.txt", links.String()))

	web := r.web(r.haproxy)
	revocations := []struct {
		data *dataset
		api  plainAPI
		id   string
	}{{r.main, authZENAPI{web}, "x"}, {r.main, spiceDBAPI{r.clients[0]}, "y"}, {r.store, openFGAAPI{web, r.store.storeID}, "z"}}
	for _, v := range revocations {
		r.must(v.api.write(r.t.Context(), v.id, true))
	}
	var mistake struct {
		Revision int `json:",string"`
	}
	r.must(json.Unmarshal([]byte(admin("relationship", "bulk-delete", "secret", "--yes", "-o", "json")), &mistake))
	for _, v := range revocations {
		r.must(v.api.write(r.t.Context(), v.id, false))
		v.data.acknowledge(v.id, false)
	}

	newest, _ := r.awaitRange(r.backupLocation())
	for _, n := range r.nodes {
		r.must(n.kill())
		r.must(n.wipe())
	}
	dir := r.nodes[0].dir
	r.run("backup", "restore", r.backupLocation(), "--history", newest.History, "--at", fmt.Sprint(mistake.Revision-1), "--data-dir", dir, "--supersede")
	r.run("backup", "repeat-revocations", filepath.Join(dir, "discarded.jsonl"), "--data-dir", dir, "--except", fmt.Sprint(mistake.Revision), "--yes")
	r.startNodes(r.nodes...)
	r.expectChecks()
	if got := strings.Count(admin("relationship", "read", "secret"), "\n"); got != secrets {
		r.t.Errorf("%d of the %d secrets are restored", got, secrets)
	}
}
