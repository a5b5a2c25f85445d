package backend

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	serveIncomplete = "to serve the incomplete data, run `pemba schema end-suspension` with an unscoped admin key"

	restoreIncomplete = "a restore is incomplete"
	restoreRemedy     = "wait for `pemba backup restore`, or restore into a new store if it has stopped; " + serveIncomplete

	// The import has replaced the permissions by nil, and stored their rules nowhere.
	copyIncomplete = "an import is incomplete"
	copyRemedy     = "wait for `pemba import spicedb`, or run it again if it has stopped; only the source has the schema, so to serve the incomplete data, " +
		"save that schema with `zed schema read > FILE` and run `pemba schema write FILE`"
)

// Suspensions returns every suspension that the caller may see at this node's newest revision:
// those of the main schema, then those of stores. The caller must not change them.
func (s *Backend) Suspensions(ctx context.Context) ([]*pembav1.Suspension, error) {
	head := s.Replica.Head()
	if head == 0 {
		return nil, nil
	}
	snap, err := s.Replica.AnyClock().SnapshotAt(head)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	state, err := s.SuspensionAt(snap)
	if err != nil {
		return nil, err
	}
	stores, err := s.Stores.Suspensions(ctx)
	if err != nil {
		return nil, err
	}
	key := scope.Of(ctx)
	stores = slices.DeleteFunc(stores, func(d *pembav1.Suspension) bool { return !key.Store(d.StoreId) })
	return append(state.describe(key), stores...), nil
}

// describe can return two suspensions, because the load of a restore is a large change.
func (p *SuspensionState) describe(key *scope.Scope) []*pembav1.Suspension {
	var all []*pembav1.Suspension
	if whole := p.describeWhole(); whole != nil && key.AnyType() {
		all = append(all, whole)
	}
	if change := p.describeChange(key); change != nil {
		all = append(all, change)
	}
	return all
}

// describeWhole returns the suspension of all permissions, or nil.
func (p *SuspensionState) describeWhole() *pembav1.Suspension {
	switch {
	case p.restoring:
		return &pembav1.Suspension{Cause: pembav1.Suspension_CAUSE_RESTORE, Description: "all checks, lookups and reads are suspended because " + restoreIncomplete, Remedy: restoreRemedy}
	case p.copying:
		return &pembav1.Suspension{Cause: pembav1.Suspension_CAUSE_IMPORT, Description: "all checks and lookups are suspended because " + copyIncomplete, Remedy: copyRemedy}
	}
	return nil
}

// refuseAll fails if all permissions are suspended.
func (p *SuspensionState) refuseAll() error {
	d := p.describeWhole()
	if d == nil {
		return nil
	}
	return reason.Suspended.Errorf(codes.FailedPrecondition, "%s: %s", d.Description, d.Remedy)
}

// describeChange returns the suspension by a large change, or nil if the key sees no part of it.
func (p *SuspensionState) describeChange(key *scope.Scope) *pembav1.Suspension {
	d := &pembav1.Suspension{Cause: pembav1.Suspension_CAUSE_CHANGE, Operation: p.Name, Remedy: p.changeRemedy()}
	relations := map[string]bool{}
	for _, name := range p.Permissions {
		typeName, permission, _ := strings.Cut(name, "#")
		r := p.Original.Relation(typeName, permission)
		if r == nil || !key.Type(typeName) {
			continue
		}
		d.Permissions = append(d.Permissions, name)
		for _, needed := range p.Original.Needs(r) {
			if !needed.IsPermission() && key.Type(needed.Type.Name) {
				relations[needed.String()] = true
			}
		}
	}
	if len(d.Permissions) == 0 {
		return nil
	}
	d.Relations = slices.Sorted(maps.Keys(relations))
	d.Description = fmt.Sprintf("checks and lookups of %s are suspended because a large %s is incomplete", abridge(d.Permissions), p.Name)
	return d
}

func (p *SuspensionState) changeRemedy() string {
	repeat := "run it again with the same input"
	if _, source, found := strings.Cut(p.Name, " "+sourcestate.Key("")); found {
		repeat = fmt.Sprintf("run `pemba source follow %s --once --suspend`", source)
	}
	return fmt.Sprintf("wait for it, or %s if it has stopped; %s", repeat, serveIncomplete)
}

func abridge(names []string) string {
	const shown = 10
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// AbandonSuspension serves the incomplete data of the main schema. It returns the suspensions that
// it has ended, if any. That of an import from SpiceDB remains, and is an error if it is the only one.
func (s *Backend) AbandonSuspension(ctx context.Context) (ended []*pembav1.Suspension, _ error) {
	err := s.WriteSuspension(ctx, func() (*store.Transaction, error) {
		snap, err := s.SnapshotForWrite(ctx, 0)
		if err != nil {
			return nil, err
		}
		defer snap.Close()
		state, err := s.SuspensionAt(snap)
		if err != nil {
			return nil, err
		}
		ended = slices.DeleteFunc(state.describe(nil), func(d *pembav1.Suspension) bool { return d.Cause == pembav1.Suspension_CAUSE_IMPORT })
		if len(ended) == 0 {
			return nil, state.refuseAll()
		}
		text := strings.TrimSuffix(state.Original.Source(), importstate.RestoreMarker)
		return schemaWrite(ctx, text, snap.Revision(), "end a suspension, and serve the incomplete data"), nil
	})
	return ended, err
}
