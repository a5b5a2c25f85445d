package engine_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// The first and the last member of a required union change as many rows, in as many reads, whatever
// the number of documents.
func TestMembershipsKeepNames(t *testing.T) {
	memberships := []string{"tenant:t#guest@user:2", "org:o#admin@user:2", "folder:1#guest@user:2"}
	for _, view := range []string{"viewer & tenant->access", "viewer & parent->open", "(viewer & tenant->access) - parent->blocked"} {
		measure := func(documents int, membership string) (changed, reads int) {
			b, _ := followRestricted(t, view, append(tenantWith(documents), "tenant:t#org@org:o"))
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
		documents := testenv.Size(8, 20)
		for _, membership := range memberships {
			fewChanged, fewReads := measure(documents, membership)
			changed, reads := measure(10*documents, membership)
			if changed > fewChanged || reads > 2*fewReads {
				t.Errorf("%s: %s changes %d rows in %d reads, and %d in %d with ten times the documents", view, membership, fewChanged, fewReads, changed, reads)
			}
		}
	}
}

func TestFirstGuestOfNestedOrganizationKeepsNames(t *testing.T) {
	b, _ := followRestricted(t, "viewer & tenant->reach", append(tenantWith(20), "tenant:t#org@org:o", "org:o#parent@org:top", "org:o#admin@user:1"))
	for _, membership := range []string{"org:o#auditor@user:2", "tenant:t#guest@user:3"} {
		if changes, _ := b.toggle(membership); len(changes.Links) > 0 || len(changes.Members) == 0 {
			t.Errorf("%s changes %d links and %d members", membership, len(changes.Links), len(changes.Members))
		}
	}
}

// Naming each folder in the restriction would store the group once for each.
func TestTargetsShareInheritedMembers(t *testing.T) {
	const folders = 100
	all := tenantWith(0)
	for i := range folders {
		all = append(all, fmt.Sprintf("doc:%d#parent@folder:f%[1]d", i), fmt.Sprintf("doc:%d#viewer@group:0#member", i), fmt.Sprintf("folder:f%d#tenant@tenant:t", i))
	}
	all = append(all, "folder:f2#parent@folder:0", "folder:f2#banned@user:outsider")
	_, plain := followRestricted(t, "viewer + parent->open", all)
	for _, view := range []string{"viewer & parent->open", "viewer & parent->inside", "(viewer & parent->open) - parent->blocked"} {
		_, rows := followRestricted(t, view, append(all, "folder:f1#guest@user:2"))
		if len(rows.Members) > 2*len(plain.Members) || len(rows.Links) > 2*folders {
			t.Errorf("%s has %d members and %d links; the union has %d members", view, len(rows.Members), len(rows.Links), len(plain.Members))
		}
	}
}

// TestNamesFollowSiblings links folders to tenants and tenants to organizations at random, so that
// both cross the number of siblings that count as few.
func TestNamesFollowSiblings(t *testing.T) {
	random := rand.New(rand.NewPCG(*seed, 9))
	all := []string{"group:g#member@user:0", "group:g#member@user:1", "group:g#member@user:2", "org:o#admin@user:0"}
	var toggled []string
	for i := range 9 {
		all = append(all, fmt.Sprintf("doc:%d#parent@folder:%[1]d", i), fmt.Sprintf("doc:%d#viewer@group:g#member", i))
		links := []string{fmt.Sprintf("folder:%d#tenant@tenant:0", i), fmt.Sprintf("tenant:%d#org@org:o", i)}
		all = append(all, links...)
		if i >= 7 {
			toggled = append(toggled, links...)
		}
	}
	toggled = append(toggled, "tenant:0#member@user:1", "tenant:0#guest@user:2", "folder:1#guest@user:2")
	b, rows := followRestricted(t, "viewer & parent->open", all)
	for range 150 {
		change := []string{toggled[random.IntN(len(toggled))]}
		if other := toggled[random.IntN(len(toggled))]; other != change[0] && random.IntN(3) == 0 {
			change = append(change, other)
		}
		changes, _ := b.toggle(change...)
		if err := cmp.Or(b.apply(t.Context(), rows, changes, b.at), b.compare(b.at, rows, &setCensus{})); err != nil {
			t.Fatal(change, err)
		}
	}
}

// Each level has few siblings, but together they have many.
func TestSiblingsOfAllLevelsCount(t *testing.T) {
	const tenants, folders = 4, 16
	all := []string{"group:g#member@user:0", "org:o#admin@user:0"}
	var links []string
	for i := range tenants {
		links = append(links, fmt.Sprintf("tenant:%d#org@org:o", i))
	}
	for i := range folders {
		all = append(all, fmt.Sprintf("doc:%d#parent@folder:%[1]d", i), fmt.Sprintf("doc:%d#viewer@group:g#member", i))
		links = append(links, fmt.Sprintf("folder:%d#tenant@tenant:%d", i, i%tenants))
	}
	b, rows := followRestricted(t, "viewer & parent->open", append(all, links...))
	if len(rows.Members) >= folders {
		t.Errorf("one user has %d rows for %d folders", len(rows.Members), folders)
	}
	random := rand.New(rand.NewPCG(*seed, 10))
	toggled := append(links, "tenant:0#guest@user:0", "folder:1#guest@user:0", "folder:1#tenant@tenant:0")
	for range 150 {
		var change []string
		for _, i := range random.Perm(len(toggled))[:1+random.IntN(3)] {
			change = append(change, toggled[i])
		}
		changes, _ := b.toggle(change...)
		if err := cmp.Or(b.apply(t.Context(), rows, changes, b.at), b.compare(b.at, rows, &setCensus{})); err != nil {
			t.Fatal(change, err)
		}
	}
}

func TestFirstGuestOfOneOfManyTenantsKeepsNames(t *testing.T) {
	reads := func(documents int) int {
		all := tenantWith(documents)
		for i := range 20 {
			all = append(all, fmt.Sprintf("tenant:%d#org@org:o", i))
		}
		b, _ := followRestricted(t, "viewer & tenant->access", append(all, "tenant:t#org@org:o"))
		b.toggle("tenant:t#guest@user:0") // fills the index of derived sets
		changes, reads := b.toggle("tenant:t#guest@user:0")
		if len(changes.Links) > 0 {
			t.Errorf("%d links change", len(changes.Links))
		}
		return reads
	}
	if few, many := reads(20), reads(200); many > 2*few {
		t.Errorf("%d reads, and %d with ten times the documents", few, many)
	}
}
