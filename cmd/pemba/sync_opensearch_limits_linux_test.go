package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// backdate makes the stored position two hours old.
func (w *searchWorld) backdate() {
	w.do("POST /DOCS-subjects/_update/position?refresh=true", fmt.Sprintf(`{"doc":{"heartbeat":%q}}`, time.Now().Add(-2*time.Hour).Format(time.RFC3339)))
}

func searchStoredLimit(w *searchWorld) {
	out := w.sync(0, "--print-query")
	standard := out[strings.Index(out, "{"):]
	w.write("document:a#viewer@user:ana")
	w.sync(0, "--once")
	w.backdate()
	w.filter = w.printFilter("--max-staleness", "1h")
	w.finds("ana")
	w.filter = standard
	w.finds("ana", "a")

	_, stop := w.start()
	testenv.Eventually(w, "the process stores its limit and catches up", func() bool {
		position := w.do("GET /DOCS-subjects/_doc/position", "")["_source"].(object)
		return position["limit"] == "default" && position["loading"] == nil
	})
	stop()
	w.backdate()
	w.finds("ana")
	w.sync(0, "--once")
	w.finds("ana", "a")
	w.backdate()
	w.finds("ana")

	w.do("POST /DOCS-subjects/_update/position?refresh=true", fmt.Sprintf(`{"doc":{"loading":%q}}`, time.Now().Format(time.RFC3339)))
	w.finds("ana", "a")
}

// searchSharedIndex has a document of another tenant's process behind another alias.
func searchSharedIndex(w *searchWorld) {
	w.write("document:a#viewer@user:ana")
	for _, aliases := range []string{
		`{"DOCS":{"routing":"a"},"DOCS-b":{"routing":"b"}}`,
		`{"DOCS":{"filter":{"term":{"tenant":"a"}}},"DOCS-b":{"filter":{"term":{"tenant":"b"}}}}`,
	} {
		w.do("DELETE /DOCS*", "")
		w.do("PUT /DOCS-1", `{"mappings":{"properties":{"document_view":{"type":"keyword"}}},"aliases":`+aliases+`}`)
		w.do("PUT /DOCS-b/_doc/b?refresh=true", `{"tenant":"b","document_view":["user:bo"]}`)
		w.contains(w.sync(1, "--once"), "give each process its own index")
	}
	w.forbid("/_alias")
	w.contains(w.sync(1, "--once"), "indices:admin/aliases/get")
	w.contains(fmt.Sprint(w.do("GET /DOCS-1/_doc/b", "")), "user:bo")
	if status, _ := w.request("GET /DOCS-subjects", ""); status != http.StatusNotFound {
		w.Errorf("a refused process has created its index: status %d", status)
	}
	w.do("PUT /DOCS-1/_alias/DOCS-all", "{}")
	w.sync(0, "--once", "--index", "document="+w.index+"-all")
}

// searchOpaqueAlias misses a revocation, because the role cannot resolve the alias.
func searchOpaqueAlias(w *searchWorld) {
	w.do("PUT /DOCS-1", `{"aliases":{"DOCS":{"filter":{"ids":{"values":["a"]}}},"DOCS-all":{}}}`)
	w.write("document:a#viewer@user:ana")
	w.sync(0, "--once")
	w.do("PUT /DOCS-1/_doc/b", `{"document_view":["user:ana"]}`)
	w.forbid("/_mapping", "/_settings")
	w.contains(w.sync(1, "--verify"), "cannot be verified")
}

func TestOpenSearchOldVersion(t *testing.T) {
	t.Parallel()
	for number, warnings := range map[string]int{"2.19.1": 1, "3.1.0": 1, "3.2.0": 0, "3.10.0": 0, "4.0.0": 0} {
		search := newSearchServer()
		web := httptest.NewServer(http.HandlerFunc(func(to http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/" {
				_, _ = fmt.Fprintf(to, `{"version":{"distribution":"opensearch","number":%q}}`, number) // the sync reports a failure
				return
			}
			search.ServeHTTP(to, r)
		}))
		t.Cleanup(web.Close)
		w := newSearchWorld(t, strings.Replace(web.URL, "://", "://app:secret@", 1))
		if out := w.sync(0, "--once"); strings.Count(out, "--print-query --max-staleness 0") != warnings {
			t.Errorf("version %s: want %d warnings in:\n%s", number, warnings, out)
		}
	}
}
