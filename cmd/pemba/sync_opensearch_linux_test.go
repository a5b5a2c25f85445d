package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/connector/searchsync"
	"github.com/pemba-authz/pemba/internal/connector/served"
	"github.com/pemba-authz/pemba/internal/testenv"
)

const searchedSchema = `definition user {}

definition group {
	relation member: user | group#member
}

definition folder {
	relation viewer: user | user:*
	relation banned: user
	permission view = viewer - banned
}

definition document {
	relation folder: folder
	relation viewer: user | user:* | group#member
	relation banned: user
	permission view = (viewer + folder->view) - banned
}
`

// TestSyncOpenSearch kills `pemba sync opensearch` again and again while relationships
// change. In the end the filter that it prints finds what lookups find, and the
// application's own fields are as they were.
func TestSyncOpenSearch(t *testing.T) {
	testenv.Long(t, "starts a process for each of many writes")
	t.Parallel()
	search := newSearchServer()
	web := httptest.NewServer(search)
	defer web.Close()
	address := strings.Replace(web.URL, "://", "://app:secret@", 1)
	s := newSynced(t, "")
	schema := filepath.Join(t.TempDir(), "schema.zed")
	if err := os.WriteFile(schema, []byte(searchedSchema), 0o600); err != nil {
		t.Fatal(err)
	}
	s.serve("--in-memory", "--bootstrap", schema)
	sync := []string{"sync", "opensearch", "--url", address, "--follow", "document#view@user", "--every", "5ms", "--index", "document=files"}
	s.write(60)
	s.run(append(sync, "--once")...)
	ask := func(path string, body any) (answer object) {
		t.Helper()
		return s.ask(address+path, body)
	}
	for d := range 9 {
		ask("/_bulk", []object{{"update": object{"_index": "files", "_id": fmt.Sprint("d", d)}}, {"doc": object{"title": "Plan"}, "doc_as_upsert": true}})
	}
	for range 4 {
		b := s.start(sync...)
		s.write(8)
		b.kill() // wherever it is
	}
	for _, r := range []string{"folder:f viewer user:*", "folder:f banned user:u2", "document:d1 folder folder:f", "document:d2 folder folder:f", "document:d3 viewer user:*"} {
		s.run(append([]string{"relationship", "touch"}, strings.Fields(r)...)...)
	}
	s.run(append(sync, "--once")...)
	s.run(append(sync, "--verify")...)

	printed, err := s.pemba(append(sync, "--print-query", "--max-staleness=0")...).Output()
	if err != nil {
		t.Fatal(err)
	}
	ask("/files/_refresh", nil)
	for u := range 10 {
		user := fmt.Sprintf("user:u%d", u) // the last one is named nowhere
		out, err := s.pemba("lookup-resources", "document", "view", user).Output()
		if err != nil {
			t.Fatal(err)
		}
		var filter object
		if err := json.Unmarshal([]byte(strings.ReplaceAll(string(printed), "user:ID", user)), &filter); err != nil {
			t.Fatal(err)
		}
		found := []string{}
		for _, hit := range ask("/files/_search", object{"query": filter})["hits"].(object)["hits"].([]any) {
			found = append(found, hit.(object)["_id"].(string))
		}
		if want := strings.Fields(strings.ReplaceAll(string(out), "document:", "")); !slices.Equal(want, found) {
			t.Errorf("%s finds %v, the lookup %v", user, found, want)
		}
	}
	if title := search.indexes["files"].docs["d1"]["title"]; title != "Plan" {
		t.Errorf("the title is %v", title)
	}

	search.mu.Lock()
	search.indexes["files"].put("d2", object{"document_view": []any{"user:mallory"}})
	search.mu.Unlock()
	if out, err := s.pemba(append(sync, "--verify")...).CombinedOutput(); err == nil || !strings.Contains(string(out), "user:mallory in document:d2#view: the index has") {
		t.Errorf("%v\n%s", err, out)
	}
	s.run(append(sync, "--once", "--rebuild")...)
	s.run(append(sync, "--verify")...)

	indexes, err := searchsync.Open(t.Context(), &searchsync.Config{URL: address, Prefix: "other", Claim: &served.Claim{}})
	if err != nil {
		t.Fatal(err)
	}
	s.lastRowCounts(indexes)
	if err := indexes.Close(); err != nil {
		t.Error(err)
	}
}

// ask sends one JSON value, or lines of them.
func (s *synced) ask(address string, body any) (answer object) {
	s.Helper()
	lines, ok := body.([]object)
	if o, one := body.(object); one && !ok {
		lines = []object{o}
	}
	var text strings.Builder
	for _, line := range lines {
		if err := json.NewEncoder(&text).Encode(line); err != nil {
			s.Fatal(err)
		}
	}
	resp, err := http.Post(address, "application/json", strings.NewReader(text.String()))
	if err != nil {
		s.Fatal(err)
	}
	if err := errors.Join(json.NewDecoder(resp.Body).Decode(&answer), resp.Body.Close()); err != nil {
		s.Fatal(err)
	}
	return answer
}
