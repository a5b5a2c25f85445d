package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

const lossyMapping = `{"_source":{"excludes":["body"]},"properties":{"body":{"type":"text"}}}`

// count returns how many documents have a word in any indexed field.
func (w *searchWorld) count(word string) any {
	w.do("POST /DOCS/_refresh", "")
	return w.do("GET /DOCS/_count?q="+word, "")["count"]
}

func searchFieldLoss(w *searchWorld) {
	w.do("PUT /DOCS", `{"mappings":`+lossyMapping+`}`)
	w.write("document:a#viewer@user:ana")
	out := w.sync(1, "--once")
	w.contains(out, "does not keep body in _source")
	w.contains(out, "--allow-field-loss")
	status, _ := w.request("GET /DOCS-subjects/_mapping", "")
	if status != http.StatusNotFound || strings.Contains(fmt.Sprint(w.do("GET /DOCS/_mapping", "")), "document_view") {
		w.Error("the refused process has written")
	}
	w.sync(0, "--once", "--allow-field-loss")
	w.finds("ana", "a")
	w.do("PUT /DOCS/_doc/b", `{"body":"needle"}`)
	w.write("-document:a#viewer@user:ana", "document:b#viewer@user:ana")
	w.contains(w.sync(0, "--once"), "get no grants")
	w.finds("ana")
	w.contains(fmt.Sprint(w.do("GET /DOCS-subjects/_doc/position", "")), "indexes:["+w.index+"]")
	w.sync(0, "--once", "--allow-field-loss")
	w.finds("ana", "b")
}

// searchFieldLossRecreated replaces a synced index with one of the same name.
func searchFieldLossRecreated(w *searchWorld) {
	w.write("document:a#viewer@user:ana", "document:b#viewer@user:ana")
	w.sync(0, "--once")
	w.do("DELETE /DOCS", "")
	w.do("PUT /DOCS", `{"mappings":`+lossyMapping+`}`)
	w.do("PUT /DOCS/_mapping", `{"properties":{"document_view":{"type":"keyword"}}}`)
	w.do("PUT /DOCS/_doc/a", `{"body":"needle"}`)
	w.do("PUT /DOCS/_doc/b", `{"document_view":["user:eve"]}`)
	for range 2 {
		w.contains(w.sync(0, "--once"), "get no grants")
		w.finds("ana", "b")
		w.finds("eve")
	}
	w.sync(0, "--once", "--allow-field-loss")
	w.finds("ana", "a", "b")
}

// searchFieldLossMappings requires a refusal exactly if OpenSearch loses a field in an update.
func searchFieldLossMappings(w *searchWorld) {
	w.write("document:a#viewer@user:ana")
	for _, source := range []string{
		`{"excludes":["file.text"]}`, `{"excludes":["file"]}`, `{"excludes":["f*t"]}`, `{"excludes":["*.text"]}`,
		`{"excludes":["text","fil","file.tex?","tmp*"]}`, `{"excludes":["all"]}`,
		`{"includes":["document_*","title"]}`, `{"includes":["document_*","title","file","all"]}`, `{"includes":["*"]}`,
	} {
		w.do("PUT /DOCS-1", `{"aliases":{"DOCS":{}}}`)
		w.do("PUT /DOCS-2", `{"aliases":{"DOCS":{}},"mappings":{"dynamic":"strict","_source":`+source+`,"properties":{
			"title":{"type":"text","copy_to":"all"},"all":{"type":"text"},"file":{"properties":{"text":{"type":"text"}}}}}}`)
		w.do("PUT /DOCS-2/_doc/a", `{"title":"Plan","all":"own","file":{"text":"needle"}}`)
		var out background
		code := w.command(w.Context(), &out.stderr, []string{"--once"})
		if w.count("needle") != 1.0 || w.count("all:plan") != 1.0 || w.count("all:own") != 1.0 {
			w.Errorf("%s: a field was erased:\n%s", source, &out.stderr)
		}
		w.sync(0, "--once", "--allow-field-loss")
		if erased := w.count("needle") == 0.0 || w.count("all:own") == 0.0; erased != (code == 1) {
			w.Errorf("%s: exit code %d, but erased is %t:\n%s", source, code, erased, &out.stderr)
		}
		w.do("DELETE /DOCS-*", "")
	}
}

func searchFieldLossRollover(w *searchWorld) {
	w.do("PUT /DOCS-000001", `{"aliases":{"DOCS":{"is_write_index":true}}}`)
	w.write("document:a#viewer@user:ana")
	log, stop := w.start()
	w.logs(log, "loaded")
	w.do("POST /DOCS/_rollover", `{"mappings":`+lossyMapping+`}`)
	w.do("PUT /DOCS/_doc/b", `{"body":"needle"}`)
	w.write("document:b#viewer@user:ana")
	w.logs(log, "would erase fields")
	w.write("-document:a#viewer@user:ana", "document:a#viewer@user:bo")
	w.soonFinds("bo", "a")
	stop()
	w.contains(w.sync(0, "--once"), "get no grants")
	w.finds("ana")
	if w.count("needle") != 1.0 {
		w.Error("the field was erased")
	}
}

func searchFieldLossTemplate(w *searchWorld) {
	w.do("PUT /_index_template/DOCS", `{"index_patterns":["DOCS"],"template":{"mappings":`+lossyMapping+`}}`)
	defer w.do("DELETE /_index_template/DOCS", "")
	w.contains(w.sync(1, "--once"), "does not keep body in _source")
}

// forbid puts a proxy before OpenSearch that refuses to read the paths that contain one of parts.
func (w *searchWorld) forbid(parts ...string) {
	target, err := url.Parse(w.url)
	if err != nil {
		w.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	web := httptest.NewServer(http.HandlerFunc(func(to http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(r.URL.Path, part) }) {
			http.Error(to, `{"error":{"type":"security_exception","reason":"no permissions"}}`, http.StatusForbidden)
			return
		}
		proxy.ServeHTTP(to, r)
	}))
	w.url = web.URL
	w.Cleanup(func() {
		web.Close()
		w.url = target.String()
	})
}

// searchUnreadableMapping syncs a filtered alias, and then loses the right to read its mapping.
func searchUnreadableMapping(w *searchWorld) {
	w.do("PUT /DOCS-1", `{"mappings":`+lossyMapping+`,"aliases":{"DOCS":{"filter":{"ids":{"values":["b","c"]}}}}}`)
	w.write("document:a#viewer@user:ana", "document:c#viewer@user:ana")
	w.sync(0, "--once", "--allow-field-loss")
	w.do("PUT /DOCS/_doc/b", `{"body":"needle"}`)
	w.forbid("/_mapping")
	w.write("-document:a#viewer@user:ana", "document:b#viewer@user:ana")
	address := testenv.FreeAddresses(w, 1)[0]
	log, _ := w.start("--metrics-addr", address)
	w.logs(log, "loaded")
	w.finds("ana", "c")
	if w.count("needle") != 1.0 || strings.Contains(fmt.Sprint(w.do("GET /DOCS-1/_doc/a", "")), "user:ana") {
		w.Errorf("a field was erased, or a revocation missed:\n%s", log)
	}
	resp, err := http.Get("http://" + address + "/metrics")
	if err != nil {
		w.Fatal(err)
	}
	metrics, err := io.ReadAll(resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		w.Fatal(err)
	}
	w.contains(string(metrics), `pemba_sync_protected_index{index="`+w.index+`-1",lacks="the privilege indices:admin/mappings/get"} 1`)
}

// searchFilteredAlias revokes access to documents that have left the filter. The alias has
// more indexes than one search names.
func searchFilteredAlias(w *searchWorld) {
	for i := range 16 {
		w.do(fmt.Sprintf("PUT /DOCS-%02d", i), `{"aliases":{"DOCS":{"filter":{"term":{"state":"live"}}}}}`)
	}
	docs := []string{"/DOCS-00/_doc/a", "/DOCS-15/_doc/b"}
	for _, doc := range docs {
		w.do("PUT "+doc, `{"state":"live"}`)
	}
	w.write("document:a#viewer@user:ana", "document:b#viewer@user:ana")
	log, stop := w.start()
	w.logs(log, "loaded")
	w.finds("ana", "a", "b")
	for _, doc := range docs {
		w.do("POST "+strings.Replace(doc, "_doc", "_update", 1), `{"doc":{"state":"archived"}}`)
	}
	revoked := func(doc string) bool { return !strings.Contains(fmt.Sprint(w.do("GET "+doc, "")), "user:ana") }
	w.write("-document:b#viewer@user:ana")
	testenv.Eventually(w, "a running process revokes", func() bool { return revoked(docs[1]) })
	stop()
	w.sync(0, "--once")
	w.do("PUT "+docs[1], `{"state":"archived","document_view":["user:ana"]}`)
	w.contains(w.sync(3, "--verify"), "user:ana in document:b#view")
	w.write("-document:a#viewer@user:ana")
	w.sync(0, "--once")
	if !revoked(docs[0]) || !revoked(docs[1]) {
		w.Error("a new process missed a revocation")
	}
	w.sync(0, "--verify")
}

// searchPipeline has pipelines that refuse a placeholder with status 400 and 500.
func searchPipeline(w *searchWorld) {
	defer w.do("DELETE /_ingest/pipeline/DOCS", "")
	w.write("document:a#viewer@user:ana")
	for _, processor := range []string{`{"lowercase":{"field":"title"}}`, `{"fail":{"message":"no title"}}`} {
		w.do("PUT /_ingest/pipeline/DOCS", `{"processors":[`+processor+`]}`)
		w.do("PUT /DOCS", `{"settings":{"index.default_pipeline":"DOCS"}}`)
		out := w.sync(0, "--once")
		w.contains(out, "title")
		w.contains(out, "--no-create")
		w.do("DELETE /DOCS*", "")
	}
}

func TestOpenSearchNarrowRole(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		forbidden string // a pattern of the method and path
		code      int
		once      string
	}{
		{"GET /$", 0, "loaded"},
		{"DELETE /_search/scroll", 0, "indices:data/read/scroll/clear"},
		{"GET .*/_mapping", 1, "indices:admin/mappings/get"},
		{"", 1, "its password and its role"},
	} {
		search := newSearchServer()
		web := httptest.NewServer(http.HandlerFunc(func(to http.ResponseWriter, r *http.Request) {
			if regexp.MustCompile(c.forbidden).MatchString(r.Method + " " + r.URL.Path) {
				http.Error(to, `{"error":{"type":"security_exception","reason":"no permissions"}}`, http.StatusForbidden)
				return
			}
			search.ServeHTTP(to, r)
		}))
		t.Cleanup(web.Close)
		w := newSearchWorld(t, strings.Replace(web.URL, "://", "://app:secret@", 1))
		w.write("document:a#viewer@user:ana")
		if out := w.sync(c.code, "--once"); strings.Count(out, c.once) != 1 {
			t.Errorf("without %q: want %q once in:\n%s", c.forbidden, c.once, out)
		}
		if c.code == 0 {
			w.finds("ana", "a")
		}
	}
}
