//go:build unix

package discarded_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/pemba-authz/pemba/internal/change/discarded"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// TestManualQueries runs the manual's jq commands as they are written there.
func TestManualQueries(t *testing.T) {
	testenv.Tool(t, "jq", "jq")
	page, err := os.ReadFile("../../../docs/operate/backups.md")
	if err != nil {
		t.Fatal(err)
	}
	viewer := func(user string) []byte {
		return []byte(`{"resource":"doc:a","relation":"viewer","subject":"user:` + user + `"}`)
	}
	var list []byte
	for _, e := range []discarded.Entry{
		{Revision: 4712, Kind: discarded.Delete, Relationship: viewer("ana"), Actor: "job"},
		{Revision: 4712, Kind: discarded.Delete, Relationship: viewer("bo"), Actor: "job"},
		{Revision: 4720, Kind: discarded.Delete, Relationship: viewer("cy"), Actor: "shop", Claim: attribution.Claim{Reason: "left"}},
		{Revision: 4731, Kind: discarded.Grant, Relationship: viewer("di")},
		{Revision: 4732, Kind: discarded.Grant, Relationship: viewer("ed"), Store: "s"},
		{Revision: 4733, Kind: discarded.Schema},
	} {
		line, err := json.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		list = append(append(list, line...), '\n')
	}
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "data"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "data", "discarded.jsonl"), list, 0o600); err != nil {
		t.Fatal(err)
	}
	want := []*regexp.Regexp{
		regexp.MustCompile(`^ *2 {"revision":4712,"actor":"job","reason":null}\n *1 {"revision":4720,"actor":"shop","reason":"left"}\n$`),
		regexp.MustCompile(`^user:cy\n$`),
		regexp.MustCompile(`^` + string(viewer("di")) + `\n$`),
	}
	queries := regexp.MustCompile("jq -.*discarded\\.jsonl[^`\n]*").FindAllString(string(page), -1)
	if len(queries) != len(want) {
		t.Fatalf("the manual has the queries %q, but this test expects %d", queries, len(want))
	}
	for i, query := range queries {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", query)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil || !want[i].Match(out) {
			t.Errorf("%s printed %q with the error %v, want %s", query, out, err, want[i])
		}
	}
}
