package pgsource

import (
	"regexp"
	"strings"
	"testing"
)

func TestTriggerResolvesNoNameOnThePath(t *testing.T) {
	s := &Source{Name: "app"}
	body := strings.Split(s.markBody(&table{}, []string{"pemba_app.key_1_0"}, "(2, new_0, NULL, xid)"), "$$")[1]
	body = regexp.MustCompile(`'[^']*'|(::)?(pg_catalog|pemba_app)\.\w+|:=|coalesce`).ReplaceAllString(body, " ")
	if found := regexp.MustCompile(`\w+\(|[^\w\s(),;]+|\b(text|DISTINCT|IN|CASE|LIKE|BETWEEN)\b`).FindAllString(body, -1); found != nil {
		t.Errorf("unqualified functions, operators or types: %q", found)
	}
}
