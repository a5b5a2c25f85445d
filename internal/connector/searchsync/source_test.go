package searchsync

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestErasedFields(t *testing.T) {
	const properties = `"properties":{"title":{"type":"text","copy_to":["all"]},"all":{"type":"text"},
		"raw":{"type":"object","enabled":false},"parts":{"type":"nested","properties":{"vector":{"type":"knn_vector"}}}}`
	for settings, want := range map[string]string{
		`"_source":{}`:                                           "",
		`"_source":{"includes":["*"]}`:                           "",
		`"_source":{"excludes":["all","raw"]}`:                   "all",
		`"_source":{"enabled":false}`:                            "all, parts.vector, title",
		`"_source":{"excludes":["parts"]}`:                       "parts.vector",
		`"_source":{"excludes":["*tor"]}`:                        "parts.vector",
		`"_source":{"includes":["parts.*"]}`:                     "all, title",
		`"_source":{"excludes":["tmp*"]}`:                        `new fields that match "tmp*"`,
		`"_source":{"includes":["all","parts","title"]}`:         "new fields outside _source.includes",
		`"dynamic":"strict","_source":{"excludes":["ti"]}`:       "",
		`"dynamic":"false","_source":{"includes":["*t*","all"]}`: "",
	} {
		var m mapping
		if err := json.Unmarshal([]byte("{"+settings+","+properties+"}"), &m); err != nil {
			t.Fatal(err)
		}
		if got, _, _ := strings.Cut(m.erased(), " ("); got != want {
			t.Errorf("%s erases %q, want %q", settings, got, want)
		}
	}
}
