package main

import (
	"encoding/pem"
	"fmt"
	"maps"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
	"github.com/pemba-authz/pemba/internal/testenv"
)

type searchScenarios map[string]func(*searchWorld)

func (all searchScenarios) run(t *testing.T, url string) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		t.Run(name, func(t *testing.T) { all[name](newSearchWorld(t, url)) })
	}
}

func plainSearchScenarios() searchScenarios {
	return searchScenarios{
		"encoded-ids": searchEncodedIDs, "long-ids": searchLongIDs, "rewritten": searchRewritten, "deleted": searchDeleted, "upgrade": searchUpgrade, "epoch": searchEpoch,
		"field-loss": searchFieldLoss, "field-loss-recreated": searchFieldLossRecreated, "other-cluster": searchOtherCluster,
	}
}

func TestOpenSearchStandIn(t *testing.T) {
	t.Parallel()
	plainSearchScenarios().run(t, startSearchStandIn(t))
}

// TestRealOpenSearch is `make test-opensearch`.
func TestRealOpenSearch(t *testing.T) {
	url := testenv.OpenSearch(t)
	plainSearchScenarios().run(t, url)
	searchScenarios{
		"rollover": searchRollover, "reindex": searchReindex, "routing": searchRouting, "blocked": searchBlocked, "closed": searchClosed,
		"refused": searchRefused, "stale": searchStale, "takeover": searchTakeover, "pages": searchPages, "invalid-ids": searchInvalidIDs,
		"field-loss-mappings": searchFieldLossMappings, "field-loss-rollover": searchFieldLossRollover, "field-loss-template": searchFieldLossTemplate,
		"unreadable-mapping": searchUnreadableMapping, "filtered-alias": searchFilteredAlias, "pipeline": searchPipeline,
		"stored-limit": searchStoredLimit, "shared-index": searchSharedIndex, "opaque-alias": searchOpaqueAlias,
		"faults-plain": func(w *searchWorld) {
			w.plainDocuments()
			searchUnderFaults(w, 2, allSearchFaults()...)
		},
		"faults-alias": func(w *searchWorld) {
			for d := range 6 {
				if d < 2 {
					w.do(fmt.Sprint("PUT /DOCS-", d), `{"settings":{"refresh_interval":-1,"number_of_shards":2},"aliases":{"DOCS":{}}}`)
				}
				w.do(fmt.Sprintf("PUT /DOCS-%d/_doc/d%d?routing=r%d", d%2, d, d), `{"title":"Plan"}`)
			}
			searchUnderFaults(w, 4, allSearchFaults()...)
		},
	}.run(t, url)
}

func searchEncodedIDs(w *searchWorld) {
	const bo = "=_bo=40example=2ecom"
	w.write("document:a#viewer@user:*", "document:a#banned@user:"+bo, "group:g#member@user:"+bo,
		"document:b#folder@folder:f", "folder:f#viewer@user:*", "folder:f#banned@user:"+bo,
		"document:=_q3=2epdf#viewer@group:g#member", "document:=_q4=2epdf#viewer@user:"+bo,
		"document:c#viewer@user:=_=2a", "document:c#viewer@user:=_=3d_bo=3d40example=3d2ecom")
	w.sync(0, "--once")
	w.do("PUT /DOCS/_doc/q3.pdf", `{"title":"Q3"}`)
	w.do("PUT /DOCS/_doc/=_q4=2epdf", `{"title":"Q4"}`)
	w.sync(0, "--once")
	w.finds(bo, "=_q4=2epdf", "q3.pdf")
	w.finds("bo@example.com", "=_q4=2epdf", "q3.pdf")
	w.finds("ana", "a", "b")
	w.sync(0, "--verify")
	log, _ := w.start()
	w.logs(log, "loaded")
	w.write("-document:=_q3=2epdf#viewer@group:g#member", "-document:=_q4=2epdf#viewer@user:"+bo)
	w.soonFinds("bo@example.com")
}

// searchInvalidIDs requires that a public document is hidden from exactly the users without an id.
func searchInvalidIDs(w *searchWorld) {
	w.write("document:a#viewer@user:*")
	w.sync(0, "--once")
	w.do("PUT /_cluster/settings", `{"transient":{"search.allow_expensive_queries":false}}`)
	defer w.do("PUT /_cluster/settings", `{"transient":{"search.allow_expensive_queries":null}}`)
	w.finds("")
	w.finds("*")
	w.finds(objectid.ID.Encode("*"), "a")
	for _, unit := range []string{"x", "=", "@", "я", "語", "😀", "azAZ09/_|+-=.`{[:,"} {
		longest := unit
		for engine.CheckObjectID(objectid.ID.Encode(longest+unit)) == nil {
			longest += unit
		}
		w.finds(longest, "a")
		w.finds(objectid.ID.Encode(longest), "a")
		w.finds(longest + unit)
		w.finds(objectid.ID.Encode(longest + unit))
	}
}

func searchLongIDs(w *searchWorld) {
	long := strings.Repeat("x", 600)
	w.write("document:"+long+"#viewer@user:ana", "document:a#viewer@user:ana", "document:a#viewer@user:bo?",
		"document:b#folder@folder:f", "folder:f#viewer@user:*", "folder:f#banned@user:"+long)
	w.contains(w.sync(0, "--once"), "OpenSearch allows 512")
	w.finds("ana", "a")
	w.finds(long)
	w.sync(0, "--verify")
	log, _ := w.start()
	w.logs(log, "loaded")
	w.write("-folder:f#banned@user:"+long, "-document:a#viewer@user:ana")
	w.soonFinds("ana", "b")
}

func searchRewritten(w *searchWorld) {
	w.write("document:a#viewer@user:ana")
	log, _ := w.start()
	w.logs(log, "loaded")
	w.do("DELETE /DOCS/_doc/a", "")
	w.do("PUT /DOCS/_doc/a", `{"title":"Plan"}`)
	w.do("PUT /DOCS/_doc/b", `{"title":"Copied with an old field","document_view":["user:ana"]}`)
	w.do("POST /DOCS/_refresh", "")
	w.soonFinds("ana", "a")
	w.contains(fmt.Sprint(w.do("GET /DOCS/_doc/a", "")), "Plan")
}

func searchDeleted(w *searchWorld) {
	w.write("document:a#viewer@user:ana")
	w.sync(0, "--once")
	w.finds("ana", "a")
	w.do("DELETE /DOCS/_doc/a", "")
	w.write("document:a#viewer@user:bo", "document:b#viewer@user:ana")
	w.sync(0, "--once", "--rebuild")
	w.finds("ana", "b")
	w.write("document:c#viewer@user:ana")
	w.sync(0, "--once", "--no-create")
	w.finds("ana", "b")
	w.contains(w.sync(0, "--verify"), "2 objects have no document")
}

// searchUpgrade starts from the indexes and filter of 0.2.0, with a revocation that it lost.
func searchUpgrade(w *searchWorld) {
	w.do("PUT /DOCS", `{"mappings":{"properties":{"document_view":{"type":"keyword"},"document_view_not":{"type":"keyword"}}}}`)
	w.do("PUT /DOCS-subjects", `{"mappings":{"properties":{"sets":{"type":"keyword"},"sets_not":{"type":"keyword"},"kept":{"type":"object","enabled":false}}}}`)
	w.do("PUT /DOCS-subjects/_doc/position", `{"kept":{"follow":"document#view@user","revision":2,"token":"expired","time":"2026-01-01T00:00:00Z"}}`)
	w.do("PUT /DOCS-subjects/_doc/user:ana", `{"sets":["group:g#member"]}`)
	w.do("PUT /DOCS/_doc/a", `{"document_view":["group:g#member","user:eve"]}`)
	w.filter = `{"bool":{"minimum_should_match":1,"should":[{"term":{"document_view":"user:ID"}},
		{"terms":{"document_view":{"id":"user:ID","index":"DOCS-subjects","path":"sets"}}}]}}`
	w.write("document:a#viewer@group:g#member", "group:g#member@user:ana", "document:deleted#viewer@user:ana")
	w.sync(0, "--once")
	w.finds("ana", "a")
	w.finds("eve")
}

func searchEpoch(w *searchWorld) {
	w.write("document:a#viewer@group:g#member", "group:g#member@user:eve")
	log, _ := w.start()
	w.logs(log, "loaded")
	before := w.epoch()
	w.write("document:b#viewer@user:eve")
	w.soonFinds("eve", "a", "b")
	w.write("-group:g#member@user:eve")
	w.soonFinds("eve", "b")
	if now := w.epoch(); now == "" || now != before {
		w.Errorf("the epoch went from %q to %q, though no grant followed a revocation", before, now)
	}
	w.write("document:secret#viewer@group:g#member", "group:g#member@user:ana")
	w.soonFinds("ana", "a", "secret")
	if w.epoch() == before {
		w.Error("the epoch is unchanged, though eve's earlier sets match the secret")
	}
}

func searchRollover(w *searchWorld) {
	w.do("PUT /DOCS-000001", `{"aliases":{"DOCS":{"is_write_index":true}}}`)
	w.do("PUT /DOCS/_doc/a", `{"title":"Old"}`)
	w.write("document:a#viewer@user:ana", "document:b#viewer@user:ana")
	log, _ := w.start()
	w.logs(log, "loaded")
	w.do("POST /DOCS/_rollover", "")
	w.do("PUT /DOCS/_doc/b", `{"title":"Replaces a placeholder"}`)
	w.do("PUT /DOCS/_doc/a", `{"title":"A second copy"}`)
	w.soonFinds("ana", "a", "a", "b")
	w.write("-document:a#viewer@user:ana")
	w.soonFinds("ana", "b")
	w.contains(fmt.Sprint(w.do("GET /DOCS-000002/_doc/b", "")), "user:ana")
}

func searchReindex(w *searchWorld) {
	w.do("PUT /DOCS-1", `{"aliases":{"DOCS":{}}}`)
	w.do("PUT /DOCS-2", `{"mappings":{"properties":{"document_view":{"type":"keyword"}}}}`)
	w.write("document:a#viewer@user:ana", "document:b#viewer@group:g#member", "group:g#member@user:ana")
	log, _ := w.start()
	w.logs(log, "loaded")
	w.do("POST /_reindex?refresh", `{"source":{"index":"DOCS-1"},"dest":{"index":"DOCS-2"}}`)
	w.write("-document:a#viewer@user:ana")
	w.soonFinds("ana", "b")
	w.do("POST /_aliases", `{"actions":[{"remove":{"index":"DOCS-1","alias":"DOCS"}},{"add":{"index":"DOCS-2","alias":"DOCS"}}]}`)
	w.soonFinds("ana", "b")
	w.do("DELETE /DOCS-subjects", "")
	testenv.Eventually(w, "the index of subjects is restored", func() bool {
		_, doc := w.request("GET /DOCS-subjects/_doc/user:ana", "")
		return doc["found"] == true
	})
}

func searchRouting(w *searchWorld) {
	w.do("PUT /DOCS", `{"settings":{"number_of_shards":3}}`)
	w.write("document:a#viewer@user:ana", "document:b#viewer@user:ana", "document:c#viewer@user:ana")
	w.sync(0, "--once")
	for _, id := range []string{"a", "b", "c"} {
		w.do("PUT /DOCS/_doc/"+id+"?routing=tenant", `{"title":"Plan"}`)
	}
	w.sync(3, "--verify")
	w.write("-document:c#viewer@user:ana", "document:unwritten#viewer@user:ana")
	w.sync(0, "--once")
	w.finds("ana", "a", "b")
	w.sync(0, "--verify")
}

func searchBlocked(w *searchWorld) {
	for _, id := range []string{"a", "b"} {
		w.do("PUT /DOCS-"+id, `{"aliases":{"DOCS":{}}}`)
		w.do("PUT /DOCS-"+id+"/_doc/"+id, `{"title":"Plan"}`)
	}
	w.write("document:a#viewer@group:g#member", "document:b#viewer@user:bo")
	log, _ := w.start()
	w.logs(log, "loaded")
	w.do("PUT /DOCS-a/_settings", `{"index.blocks.write":true}`)
	w.write("-document:a#viewer@group:g#member", "group:g#member@user:eve")
	w.logs(log, "a revocation was rejected")
	w.write("-document:b#viewer@user:bo", "document:b#viewer@user:ana", "document:a#viewer@user:ana")
	w.soonFinds("ana", "b")
	w.finds("bo")
	w.finds("eve")
	w.do("PUT /DOCS-a/_settings", `{"index.blocks.write":false}`)
	w.soonFinds("ana", "a", "b")
	w.finds("eve")
}

func searchClosed(w *searchWorld) {
	w.write("document:a#viewer@user:ana", "document:b#viewer@user:ana")
	log, _ := w.start()
	w.logs(log, "loaded")
	w.do("POST /DOCS/_close", "")
	w.write("-document:a#viewer@user:ana")
	w.logs(log, "reconnecting")
	w.do("POST /DOCS/_open", "")
	w.soonFinds("ana", "b")
}

func searchRefused(w *searchWorld) {
	for mapping, want := range map[string]string{
		`{"_source":{"enabled":false}}`:                                                "does not keep document_view in _source",
		`{"_source":{"excludes":["*_not"]}}`:                                           "does not keep document_view_not in _source",
		`{"properties":{"document_view":{"type":"text"}}}`:                             "plain keywords",
		`{"properties":{"document_view":{"type":"keyword","normalizer":"lowercase"}}}`: "plain keywords",
	} {
		w.do("PUT /DOCS", `{"mappings":`+mapping+`}`)
		w.contains(w.sync(1), want)
		w.do("DELETE /DOCS", "")
	}
}

func searchStale(w *searchWorld) {
	w.filter = w.printFilter("--max-staleness", "3s")
	w.write("document:a#viewer@user:ana")
	log, stop := w.start()
	w.logs(log, "loaded")
	w.soonFinds("ana", "a")
	w.finds("eve")
	stop()
	w.soonFinds("ana")
	w.start()
	w.soonFinds("ana", "a")
}

func searchTakeover(w *searchWorld) {
	w.write("document:a#viewer@user:ana", "document:b#viewer@user:ana")
	log, stop := w.start()
	w.logs(log, "loaded")
	w.contains(w.sync(1, "--follow", "document#viewer@user"), "another process keeps document#view@user")
	w.sync(0, "--once")
	w.logs(log, "waiting to take over")
	w.write("-document:a#viewer@user:ana")
	w.soonFinds("ana", "b")
	stop()
	w.contains(w.sync(0, "--once", "--follow", "document#viewer@user"), "no longer followed")
	w.finds("ana")
}

// searchPages needs several batches and scroll pages.
func searchPages(w *searchWorld) {
	w.do("PUT /DOCS", `{"settings":{"number_of_shards":2,"replication.type":"SEGMENT"}}`)
	var all []string
	for d := range 2100 {
		all = append(all, fmt.Sprintf("document:d%d#viewer@user:eve", d))
	}
	for part := range slices.Chunk(all, 700) {
		w.write(part...)
	}
	w.contains(w.sync(0, "--once"), "segment replication")
	if n := len(w.found("eve")); n != len(all) {
		w.Errorf("eve finds %d documents, want %d", n, len(all))
	}
	w.pemba.Load(searchSchema("folder->view"))
	w.sync(0, "--once")
	w.finds("eve")
}

func TestOpenSearchConnection(t *testing.T) {
	t.Parallel()
	w, file := newSearchWorld(t, startSearchStandIn(t)), newSynced(t, "").file
	web := httptest.NewTLSServer(newSearchServer())
	defer web.Close()
	url := "--url=" + strings.Replace(web.URL, "://", "://app@", 1)
	ca := "--opensearch-ca=" + file(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})))
	for _, text := range []string{"secret", "secret\n", "\ufeffsecret\r\n"} {
		w.sync(0, "--once", url, ca, "--password-file", file(text))
	}
	for want, flags := range map[string][]string{
		"--opensearch-ca names":   {url},
		"no PEM certificate":      {url, "--opensearch-ca", file("text")},
		"begins with https://":    {ca},
		"401":                     {url, ca, "--password-file", file("wrong")},
		"as one line":             {url, ca, "--password-file", file("")},
		"a user and no password":  {"--password-file", file("secret")},
		"percent-encoded":         {"--url", "http://app:secret%@127.0.0.1"},
		"name one index or alias": {"--index", "document=logs-*"},
	} {
		if out := w.sync(1, flags...); !strings.Contains(out, want) || strings.Contains(out, "secret") {
			t.Errorf("%v: want %q and no password in:\n%s", flags, want, out)
		}
	}
	w.contains(w.sync(2, "--max-staleness", "30s"), "--print-query")
}

func TestOpenSearchMisspelledIndexType(t *testing.T) {
	w := newSearchWorld(t, startSearchStandIn(t))
	w.contains(w.sync(2, "--once", "--follow", "folder#view@user", "--index", "fodler=files"), `"fodler", which the schema lacks`)
	w.sync(0, "--once", "--index", "removed=files")
}

func TestSyncVerifyReportsLag(t *testing.T) {
	w := newSearchWorld(t, startSearchStandIn(t))
	w.write("document:plan#viewer@user:ana")
	w.sync(0, "--once")
	const behind = "the cluster is at revision"
	if out := w.sync(0, "--verify"); strings.Contains(out, behind) {
		t.Errorf("current indexes are reported as behind:\n%s", out)
	}
	w.write("-document:plan#viewer@user:ana")
	w.contains(w.sync(0, "--verify"), behind)
}

func TestOpenSearchOtherIndex(t *testing.T) {
	testenv.Long(t, "waits until a writer is presumed dead")
	t.Parallel()
	w := newSearchWorld(t, startSearchStandIn(t))
	w.write("document:a#viewer@user:ana")
	log, stop := w.start()
	w.logs(log, "loaded")
	w.contains(w.sync(1, "--once", "--index", "document=documents"), "pass --index document="+w.index)
	w.write("-document:a#viewer@user:ana")
	w.soonFinds("ana")
	stop()
	w.contains(w.sync(0, "--once", "--index", "document=documents"), w.index+" receives no more revocations")
	w.contains(w.sync(0, "--verify", "--index", "document=documents"), "the indexes are correct")
}
