package pgsource

import (
	"strings"
	"testing"
	"time"
)

func TestOnlyRecordedHostsTakeOver(t *testing.T) {
	followed := time.Unix(1, 0)
	other := time.Unix(2, 0)
	for _, c := range []struct {
		name                     string
		recorded, url, connected string
		start                    time.Time
		want                     bool
	}{
		{"a failover behind one name", "a", "a", "a", other, false},
		{"a failover to the second host", "a b", "b a", "b", other, false},
		{"a restart, and one more host", "a", "a b", "a", other, false},
		{"the same server through a pooler", "a", "b", "b", followed, false},
		{"recorded by release 0.3", "", "b", "b", other, false},
		{"another host", "a", "b", "b", other, true},
		{"another host beside a recorded one", "a", "a b", "b", other, true},
	} {
		for _, release04 := range []bool{false, true} {
			s := &Source{server: server{c.start, strings.Fields(c.url), strings.Fields(c.connected)}}
			s.doc.Addresses = append(s.doc.Addresses, strings.Fields(c.recorded)...)
			if release04 {
				s.doc.Position.Start = followed
			} else {
				s.doc.ServerStart = followed
			}
			// A copy that another cluster has followed looks as if Pemba had been restored.
			s.doc.Nonce = "unknown to the database"
			s.stamped = 9
			if got := s.isMovedCopy(); got != c.want {
				t.Errorf("%s: needs --replace: %t", c.name, got)
			}
		}
	}
}

func TestNewRulesKeepTheRecordedHosts(t *testing.T) {
	f, _ := revokingFollower(t, "")
	doc := f.doc
	doc.Addresses = []string{"a"}
	doc.Position.Start = time.Unix(1, 0)
	if err := f.write(t.Context(), doc, nil, nil); err != nil {
		t.Fatal(err)
	}
	f.Rules = f.Rules[1:]
	if err := f.claim(t.Context()); err != nil {
		t.Fatal(err)
	}
	for start, want := range map[int64]bool{1: false, 2: true} {
		f.server = server{start: time.Unix(start, 0), connected: []string{"b"}}
		if got := f.isMovedCopy(); got != want {
			t.Errorf("a server that started at %d needs --replace: %t", start, got)
		}
	}
}
