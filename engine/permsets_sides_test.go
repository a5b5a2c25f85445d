package engine_test

import (
	"fmt"
	"testing"

	"github.com/pemba-authz/pemba/engine"
)

// memberCost returns the reads for listing the derived sets that a followed set links to.
func memberCost(t *testing.T, b *banning, rows engine.SetRows) (reads int) {
	reader := b.reader(b.at)
	counted := &counter{Reader: shortPages{engine.NewMemory(b.at.list()...), 50}}
	reader.Engine.Reader = counted
	listed := map[engine.SetRef]bool{}
	for link := range rows.Links {
		if listed[link.Child] {
			continue
		}
		listed[link.Child] = true
		if _, err := reader.Members(t.Context(), link.Child); err != nil {
			t.Fatal(err)
		}
	}
	return counted.reads + counted.entries
}

func TestDerivedSetsCostTheirSmallerSide(t *testing.T) {
	for name, forms := range map[string][2]string{
		"small tenants": {"group:0#member@user:%[2]d", "tenant:%d#member@user:%d"},
		"small groups":  {"tenant:0#member@user:%[2]d", "group:%d#member@user:%d"},
	} {
		cost := func(users int) int {
			var all []string
			for user := range users {
				all = append(all, fmt.Sprintf(forms[0], 0, user))
			}
			for i := range 20 {
				group, tenant := 0, i
				if name == "small groups" {
					group, tenant = i, 0
				}
				all = append(all, fmt.Sprintf("doc:%d#viewer@group:%d#member", i, group), fmt.Sprintf("doc:%d#tenant@tenant:%d", i, tenant))
				for user := range 8 {
					all = append(all, fmt.Sprintf(forms[1], i, 8*i+user))
				}
			}
			b, rows := followRestricted(t, "viewer & tenant->member", all)
			return memberCost(t, b, rows)
		}
		if few, many := cost(300), cost(3000); many > 2*few {
			t.Errorf("%s: %d reads, and %d with ten times the users on the other side", name, few, many)
		}
	}
}

func TestScatteredBansSelectListedMembersOnce(t *testing.T) {
	cost := func(folders int) int {
		all := tenantWith(0)
		for i := range 1000 {
			all = append(all, fmt.Sprintf("group:all#member@user:%d", i))
		}
		for i := range folders {
			all = append(all, fmt.Sprintf("doc:%d#parent@folder:f%[1]d", i), fmt.Sprintf("doc:%d#viewer@group:all#member", i),
				fmt.Sprintf("folder:f%d#parent@folder:0", i), fmt.Sprintf("folder:f%d#banned@user:%[1]d", i))
		}
		b, rows := followRestricted(t, "viewer - blocked", all)
		return memberCost(t, b, rows)
	}
	if few, many := cost(2), cost(20); many > 2*few {
		t.Errorf("%d reads, and %d with ten times the banning folders", few, many)
	}
}

// The wildcard is the smallest side, but does not name the members.
func TestWildcardRestrictionDoesNotLimitMembers(t *testing.T) {
	all := []string{"doc:d#tenant@tenant:t", "doc:d#viewer@group:all#member", "tenant:t#member@user:*"}
	for i := range 150 {
		all = append(all, fmt.Sprintf("group:all#member@user:%d", i))
	}
	b, rows := followRestricted(t, "viewer & tenant->member", all)
	if err := b.compare(b.at, rows, &setCensus{}); err != nil {
		t.Error(err)
	}
}
