package engine_test

import (
	"fmt"
	"testing"
)

// The first and the last member of a required union change as many rows, in as many reads, whatever
// the number of documents.
func TestMembershipsKeepNames(t *testing.T) {
	memberships := []string{"tenant:t#guest@user:2", "org:o#admin@user:2", "folder:1#guest@user:2"}
	for _, view := range []string{"viewer & tenant->access", "viewer & parent->open", "(viewer & tenant->access) - parent->blocked"} {
		measure := func(documents int, membership string) (changed, reads int) {
			b, _ := followGuarded(t, view, append(tenantWith(documents), "tenant:t#org@org:o"))
			b.toggle("tenant:t#member@user:2")
			for i := range 4 {
				changes, n := b.toggle(membership)
				if len(changes.Links) > 0 {
					t.Errorf("%s: %s changes %d links", view, membership, len(changes.Links))
				}
				changed += changes.Len()
				if i > 1 { // the first fills the index of derived sets
					reads += n
				}
			}
			return changed, reads
		}
		for _, membership := range memberships {
			fewChanged, fewReads := measure(20, membership)
			changed, reads := measure(200, membership)
			if changed > fewChanged || reads > 2*fewReads {
				t.Errorf("%s: %s changes %d rows in %d reads, and %d in %d with ten times the documents", view, membership, fewChanged, fewReads, changed, reads)
			}
		}
	}
}

func TestFirstGuestOfNestedOrganizationKeepsNames(t *testing.T) {
	b, _ := followGuarded(t, "viewer & tenant->reach", append(tenantWith(20), "tenant:t#org@org:o", "org:o#parent@org:top", "org:o#admin@user:1"))
	for _, membership := range []string{"org:o#auditor@user:2", "tenant:t#guest@user:3"} {
		if changes, _ := b.toggle(membership); len(changes.Links) > 0 || len(changes.Members) == 0 {
			t.Errorf("%s changes %d links and %d members", membership, len(changes.Links), len(changes.Members))
		}
	}
}

// Naming each folder in the guard would store the group once for each.
func TestTargetsShareInheritedMembers(t *testing.T) {
	const folders = 100
	all := tenantWith(0)
	for i := range folders {
		all = append(all, fmt.Sprintf("doc:%d#parent@folder:f%[1]d", i), fmt.Sprintf("doc:%d#viewer@group:0#member", i), fmt.Sprintf("folder:f%d#tenant@tenant:t", i))
	}
	_, plain := followGuarded(t, "viewer + parent->open", all)
	for _, view := range []string{"viewer & parent->open", "viewer & parent->invited"} {
		_, rows := followGuarded(t, view, append(all, "folder:f1#guest@user:2"))
		if len(rows.Members) > 2*len(plain.Members) || len(rows.Links) > 2*folders {
			t.Errorf("%s has %d members and %d links; the union has %d members", view, len(rows.Members), len(rows.Links), len(plain.Members))
		}
	}
}

func TestBothHalvesKeepOtherGuards(t *testing.T) {
	all := append(tenantWith(2), "tenant:t#org@org:o", "org:o#admin@user:4", "tenant:t#guest@user:2", "tenant:t#suspended@user:2", "tenant:t#suspended@user:4")
	b, rows := followGuarded(t, "(viewer & tenant->access) - tenant->suspended", all)
	if err := b.compare(b.at, rows, &setCensus{}); err != nil {
		t.Error(err)
	}
}
