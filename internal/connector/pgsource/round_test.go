package pgsource

import (
	"strings"
	"testing"
	"time"
)

func TestWarningsAndProblemsOfARound(t *testing.T) {
	zoned := binding{Expiration: expiration{Zoned: true}}
	for _, c := range []struct {
		name    string
		rule    rule
		zone    string
		warning string
		blocked bool
	}{
		{"a conversion in UTC", rule{binding: zoned}, "", "", false},
		{"a conversion elsewhere", rule{binding: zoned}, "Asia/Tokyo", "", true},
		{"one that an earlier release accepted", rule{binding: zoned, ZoneAccepted: true}, "Asia/Tokyo", "", false},
		{"a faulty context", rule{contextFault: "misspelled", ContextChecked: true}, "", "misspelled", false},
		{"one of an earlier release", rule{contextFault: "misspelled"}, "", "misspelled", false},
		{"keys", rule{binding: binding{Watches: []watch{{Table: "docs", Keys: [2]string{"id"}}}}}, "Asia/Tokyo", "", false},
		{"no keys", rule{binding: binding{Watches: []watch{{Table: "docs"}}}}, "", "every change to docs compares the whole rule", false},
	} {
		rd := &round{rules: []*rule{&c.rule}}
		rd.next.Position.Time = time.Now()
		rd.judge([]inspection{{}}, c.zone)
		got := rd.next.Warning
		if (rd.unbound != nil) != c.blocked || (got == "") != (c.warning == "") || !strings.Contains(got, c.warning) {
			t.Errorf("%s: warning %q, problem %v", c.name, got, rd.unbound)
		}
	}
}
