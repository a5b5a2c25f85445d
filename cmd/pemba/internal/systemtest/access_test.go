package systemtest

import (
	"context"
	"slices"

	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// accessTable has the outcome of file#view, by file and person.
type accessTable map[string]map[string]enginetest.Outcome

func (w *world) access() accessTable {
	r := &reader{reference: w.reference(w.now())}
	table := accessTable{}
	for f := range files {
		file := fileID(f)
		table[file] = map[string]enginetest.Outcome{}
		for p := range persons + 1 { // the last is named nowhere
			table[file][personID(p)] = r.outcome(file, personID(p))
		}
	}
	return table
}

// set changes the outcome for a person or, with the wildcard, for all but its exceptions.
func (a accessTable) set(file, subject string, exceptions []string, o enginetest.Outcome) {
	for person := range a[file] {
		if person == subject || subject == engine.Wildcard && !slices.Contains(exceptions, person) {
			a[file][person] = o
		}
	}
}

func (a accessTable) mustEqual(want accessTable) {
	for file := range want {
		for person, o := range want[file] {
			if a[file][person] != o {
				failf("the reported changes give %s on %s: %v instead of %v", person, file, a[file][person], o)
			}
		}
	}
}

// compareAccess applies the reported differences of some writes to the access before them.
func (w *world) compareAccess() {
	w.writeSome() // so that nothing expires between the two revisions
	before := w.primary.replica.Token(w.primary.replica.Head())
	table := w.access()
	w.update(w.drawRun(), nil)
	w.writeSome()
	request := &pembav1.CompareAccessRequest{
		Consistency: cli.ConsistencyAt(before), After: &pembav1.CompareAccessRequest_Revision{Revision: cli.ConsistencyAt("")},
		Permissions: []string{"file#view"}, Subject: "person", AllDifferences: true,
	}
	for _, m := range receiveAll(must(pembav1.NewAccessServiceClient(w.primary.Conn).CompareAccess(w.ctx, request))) {
		for _, d := range m.Differences {
			table.set(d.Resource.ObjectId, d.Subject.ObjectId, d.Exceptions, checkOutcome(d.After))
		}
	}
	table.mustEqual(w.access())
	w.listAccess(table, "file", "person:"+personID(0))
	w.listAccess(table, "file:"+fileID(0), "person")
}

// listAccess compares the list for one person or one file with that part of a table.
func (w *world) listAccess(want accessTable, resource, subject string) {
	table := accessTable{}
	for file := range want {
		table[file] = map[string]enginetest.Outcome{}
		for person, o := range want[file] {
			if resource == "file:"+file || subject == "person:"+person {
				o = enginetest.No
			}
			table[file][person] = o
		}
	}
	request := &pembav1.CompareAccessRequest{
		After:       &pembav1.CompareAccessRequest_NoAccess{NoAccess: &pembav1.NoAccess{}},
		Permissions: []string{"file#view"}, Resource: resource, Subject: subject,
	}
	for _, m := range receiveAll(must(pembav1.NewAccessServiceClient(w.primary.Conn).CompareAccess(w.ctx, request))) {
		for _, d := range m.Differences {
			table.set(d.Resource.ObjectId, d.Subject.ObjectId, d.Exceptions, checkOutcome(d.Before))
		}
	}
	table.mustEqual(want)
}

var watchedOutcomes = map[materialize.PermissionChange_Permissionship]enginetest.Outcome{
	materialize.PermissionChange_PERMISSIONSHIP_NO_PERMISSION:          enginetest.No,
	materialize.PermissionChange_PERMISSIONSHIP_CONDITIONAL_PERMISSION: enginetest.Conditional,
	materialize.PermissionChange_PERMISSIONSHIP_HAS_PERMISSION:         enginetest.Yes,
}

// watchAccess is compareAccess for permission sets.
func (w *world) watchAccess() {
	n := w.primary
	must(pembav1.NewPermissionSetsServiceClient(n.Conn).WriteFollowed(w.ctx, &pembav1.WriteFollowedRequest{
		Follow: []*pembav1.FollowedPermission{{ResourceType: "file", Permission: "view", SubjectType: "person", Wildcards: true}},
	}))
	w.writeSome() // so that nothing expires during the watch
	table := w.access()
	ctx, cancel := context.WithCancel(w.ctx)
	defer cancel()
	//lint:ignore SA1019 it reports the changed sets as results of checks, which the model has
	stream := must(materialize.NewWatchPermissionsServiceClient(n.Conn).WatchPermissions(ctx, &materialize.WatchPermissionsRequest{
		Permissions:           []*materialize.WatchedPermission{{ResourceType: "file", Permission: "view", SubjectType: "person"}},
		OptionalStartingAfter: &v1.ZedToken{Token: n.replica.Token(n.replica.Head())},
	}))
	w.update(w.drawRun(), nil)
	w.writeSome()
	head := n.replica.Head()
	for done := false; !done; {
		m := must(stream.Recv())
		if c := m.GetChange(); c != nil {
			table.set(c.Resource.ObjectId, c.Subject.Object.ObjectId, nil, watchedOutcomes[c.Permissionship])
		} else {
			done = must(n.replica.ParseToken(m.GetCompletedRevision().GetToken())) >= head
		}
	}
	table.mustEqual(w.access())
}
