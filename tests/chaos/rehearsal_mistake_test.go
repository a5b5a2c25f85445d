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
	const folders = 500
	var readers strings.Builder
	for i := range folders {
		fmt.Fprintf(&readers, "folder:%d#reader@person:ana\n", i)
	}
	admin("relationship", "import", r.writeFile("readers.txt", readers.String()))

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
	r.must(json.Unmarshal([]byte(admin("relationship", "bulk-delete", "folder", "--yes", "-o", "json")), &mistake))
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
	if got := strings.Count(admin("relationship", "read", "folder"), "\n"); got != folders {
		r.t.Errorf("%d of the %d readers of folders are restored", got, folders)
	}
}
