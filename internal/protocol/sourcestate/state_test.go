package sourcestate

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

func TestDocumentRoundTrip(t *testing.T) {
	for _, snapshot := range []string{"20:20:", "10:20:10,14"} {
		text := `{"id":"a","owns":["app/doc#viewer@user","doc#viewer@user:*","doc#viewer@group#member"],"begun":3,"done":2,` +
			`"position":{"snapshot":"` + snapshot + `","start":"2030-01-01T00:00:00.000001Z","time":"2030-01-02T00:00:00Z"}`
		s, err := Parse([]byte(text + `,"bad_rows":1}`))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := json.Marshal(s); err != nil || string(got) != text+"}" {
			t.Errorf("got %s, %v; want %s}", got, err, text)
		}
	}
}

func TestInvalidDocuments(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{`{"owns":[]}`, "id is missing"},
		{`{"id":"a","owns":["doc#viewer"]}`, "not of the form"},
		{`{"id":"a","owns":["doc#viewer@user:ana"]}`, "not of the form"},
		{`{"id":"a","owns":[` + strings.Repeat(`"a#b@c",`, MaxRules) + `"a#b@c"]}`, "at most"},
		{`{"id":"a","owns":null,"position":{"snapshot":"10:20"}}`, "xmin:xmax"},
		{`{"id":"a","owns":null,"position":{"snapshot":"10:20:14,"}}`, "xmin:xmax"},
	} {
		value := []byte(c.text)
		if _, err := Parse(value); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.80s: %v, want %q", value, err, c.want)
		}
		if !IsDocument(Key("app"), value) || IsDocument("app", value) {
			t.Errorf("%.80s must be a source's document under %s only", value, Prefix)
		}
	}
	if IsDocument(Key("app"), []byte(`{"id":"a"}`)) {
		t.Error("a document without owns counts as a source's")
	}
}

func TestKindOf(t *testing.T) {
	for text, kind := range map[string]string{
		"doc:a#viewer@group:g":         "doc#viewer@group",
		"doc:a#viewer@group:g[office]": "doc#viewer@group",
		"doc:a#viewer@group:*":         "doc#viewer@group:*",
		"doc:a#viewer@group:g#member":  "doc#viewer@group#member",
	} {
		r, err := engine.ParseRelationship(text)
		if err != nil {
			t.Fatal(err)
		}
		if want, err := ParseKind(kind); err != nil || KindOf(&r) != want {
			t.Errorf("%s is of kind %s, want %s (%v)", text, KindOf(&r), kind, err)
		}
	}
}

func TestLag(t *testing.T) {
	now := time.Unix(1e9, 0)
	for want, round := range map[time.Duration]time.Time{time.Hour: {}, time.Second: now.Add(-time.Second), 0: now.Add(time.Second)} {
		s := State{Created: now.Add(-time.Hour), Position: Position{Time: round}}
		if got := s.Lag(now); got != want {
			t.Errorf("last round at %v: lag %v, want %v", round, got, want)
		}
	}
}
