package server_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// TestAuthZENAnswers checks that a search returns its results even if a later
// resource has no answer; the next page must report the error. Integers in a
// context must stay exact.
func TestAuthZENAnswers(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	w.WriteSchema(`caveat team_is(attrs map<string>, team string) { attrs.team == team }
		caveat same(want int, got int) { want == got }
		definition user {}
		definition doc {
			relation viewer: user | user with team_is
			relation counted: user with same
		}`)
	w.Write(`doc:free#viewer@user:u`, `doc:zone#viewer@user:u[team_is:{"team":"x"}]`, `doc:free#counted@user:u[same:{"want":"9007199254740993"}]`)
	ask := func(path, action, more string) (int, string) {
		resp, body := w.Do(t, http.MethodPost, "/access/v1/"+path, `{"subject":{"type":"user","id":"u"},"action":{"name":"`+action+`"},`+more+`}`,
			http.Header{"Content-Type": {"application/json"}})
		return resp.StatusCode, body
	}
	const search = `"resource":{"type":"doc"},"context":{"attrs":{"site":"paris"}}`
	code, body := ask("search/resource", "viewer", search)
	var page struct {
		Page struct {
			NextToken string `json:"next_token"`
		}
		Results []struct{ ID string }
	}
	if err := json.Unmarshal([]byte(body), &page); err != nil || code != http.StatusOK || len(page.Results) != 1 || page.Results[0].ID != "free" || page.Page.NextToken == "" {
		t.Fatalf("%d %s (%v)", code, body, err)
	}
	code, body = ask("search/resource", "viewer", search+`,"page":{"token":"`+page.Page.NextToken+`"}`)
	if code != http.StatusBadRequest || !strings.Contains(body, "doc:zone#viewer cannot be evaluated") {
		t.Errorf("the page after it: %d %s", code, body)
	}
	for got, want := range map[string]string{"9007199254740993": "true", "9007199254740992": "false"} {
		if _, body := ask("evaluation", "counted", `"resource":{"type":"doc","id":"free"},"context":{"got":`+got+`}`); !strings.Contains(body, `"decision":`+want) {
			t.Errorf("%s: %s", got, body)
		}
	}
}
