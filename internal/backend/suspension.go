package backend

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// A suspension is a schema in which some permissions are nil, and a marker definition holds the
// original text. Queries of them fail. Whatever does not know the marker denies: permission
// sets and copies. Past revisions and backups keep their suspension.
const suspensionType = importstate.WriteInProgress

// Operation identifies a change.
type Operation = importstate.Operation

// SuspensionState describes a stored schema. Without Permissions, Original is the stored one.
type SuspensionState struct {
	importstate.Suspension
	Original *schema.Schema
	stored   *schema.Schema

	// With either, Original has SuspendedDefinition, and all checks fail.
	restoring bool // the permissions have their rules
	copying   bool // an import from SpiceDB has replaced them by nil
}

// FailedPrecondition returns a status with that code.
func FailedPrecondition(format string, args ...any) error {
	return status.Errorf(codes.FailedPrecondition, format, args...)
}

// Unordered reports whether the caller lets a change that has no safe order proceed without one.
func Unordered(ctx context.Context) bool {
	return apiconv.Header(ctx, headers.Unordered) == "true"
}

func compileSchema(text string) (*schema.Schema, error) {
	return schema.Compile(text, schema.Options{Caveats: caveat.New()})
}

// hasMarker lets reads skip SuspensionOf, whose cache holds only one schema.
func hasMarker(stored *schema.Schema) bool {
	return stored.Type(suspensionType) != nil || stored.Type(SuspendedDefinition) != nil
}

// SuspensionOf reads both markers of a schema. Suspensions adds those of stores.
func (s *Backend) SuspensionOf(stored *schema.Schema) *SuspensionState {
	if known := s.suspension.Load(); known != nil && known.stored == stored {
		return known
	}
	state := &SuspensionState{stored: stored, Original: stored}
	if stored.Type(suspensionType) != nil {
		state.Suspension = importstate.SuspensionOf(stored.Source())
		if original, err := compileSchema(state.Text); err == nil {
			state.Original = original
		}
	}
	state.restoring = strings.HasSuffix(state.Original.Source(), importstate.RestoreMarker)
	state.copying = !state.restoring && state.Original.Type(SuspendedDefinition) != nil
	s.suspension.Store(state)
	return state
}

// Unsuspended returns a stored schema as it is without its suspension, if it has one.
func (s *Backend) Unsuspended(stored *schema.Schema) *schema.Schema {
	return s.SuspensionOf(stored).Original
}

// SuspensionAt is SuspensionOf for the schema of a snapshot, which is empty if there is none.
func (s *Backend) SuspensionAt(snap *replica.Snapshot) (*SuspensionState, error) {
	stored, err := snap.Schema()
	if errors.Is(err, store.ErrNoSchema) {
		stored = &schema.Schema{}
	} else if err != nil {
		return nil, err
	}
	return s.SuspensionOf(stored), nil
}

// NewestSuspension is SuspensionOf for a schema that includes all acknowledged writes.
func (s *Backend) NewestSuspension(ctx context.Context) (*SuspensionState, error) {
	stored, _, err := s.StoredSchema(ctx)
	if err != nil {
		return nil, err
	}
	return s.SuspensionOf(stored), nil
}

// Covers reports whether all these permissions are suspended.
func (p *SuspensionState) Covers(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(p.Permissions, name) })
}

func (p *SuspensionState) remedy() string {
	return "a large " + p.Name + " is incomplete: " + p.changeRemedy()
}

// refuse implements engine.Engine.Refuse.
func (p *SuspensionState) refuse(r *schema.Relation) error {
	if slices.Contains(p.Permissions, r.String()) {
		return reason.Suspended.Errorf(codes.FailedPrecondition, "%s is suspended because %s", r, p.remedy())
	}
	return nil
}

// maySuspend reports whether the caller asks for a suspension, and could empty the permissions anyway.
func maySuspend(ctx context.Context, names []string) bool {
	return apiconv.Header(ctx, headers.Suspend) == "true" && mayEmpty(ctx, names)
}

func mayEmpty(ctx context.Context, names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool {
		typ, _, _ := strings.Cut(name, "#")
		return !scope.Of(ctx).Writes(typ, "")
	})
}

// Suspend suspends permissions and their dependents until EndSuspension. Unless the caller has
// asked for that, it fails with the refusal and the names of the options.
func (s *Backend) Suspend(ctx context.Context, op Operation, permissions []string, refusal error) error {
	return s.WriteSuspension(ctx, func() (*store.Transaction, error) { return s.Suspending(ctx, op, permissions, refusal) })
}

// WriteSuspension commits the schema that build derives from the stored one, if any. No admission
// rule applies, so build must take its transaction from Suspending, or restore the original schema.
func (s *Backend) WriteSuspension(ctx context.Context, build func() (*store.Transaction, error)) error {
	return s.retry(ctx, func() (bool, error) {
		tx, err := build()
		if tx != nil {
			_, err = s.ProposeKeyed(WithWriter(ctx, bySuspension), *tx, "")
		}
		return schemaReplaced(err), err
	})
}

// Suspending returns the transaction of Suspend, or nil if none is needed.
func (s *Backend) Suspending(ctx context.Context, op Operation, permissions []string, refusal error) (*store.Transaction, error) {
	snap, err := s.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	state, err := s.SuspensionAt(snap)
	switch {
	case err != nil:
		return nil, err
	case len(state.Permissions) > 0 && state.Operation != op && !maySuspend(ctx, state.Permissions):
		return nil, reason.OrderRefusal("%v. Permissions are already suspended, because %s. To correct or undo that change, pass --suspend (the header %s: true) "+
			"with a key that may write the affected types", refusal, state.remedy(), headers.Suspend)
	case state.Covers(permissions):
		return nil, nil
	}
	reserved, err := s.ReservedAt(ctx, snap)
	if err != nil {
		return nil, err
	}
	next := &SuspensionState{Suspension: importstate.Suspension{Operation: cmp.Or(state.Operation, op), Text: state.Original.Source()}}
	var added, visible []string
	for _, r := range effect.Dependents(state.Original, slices.Concat(permissions, state.Permissions)) {
		if reserved != nil && reserved.schema.Type(r.Type.Name) != nil {
			return nil, reason.OrderRefusal("%v; the portal's permissions cannot be suspended, so split the change", refusal)
		}
		next.Permissions = append(next.Permissions, r.String())
		if !slices.Contains(state.Permissions, r.String()) {
			added = append(added, r.String())
		}
		if scope.Of(ctx).Type(r.Type.Name) {
			visible = append(visible, r.String())
		}
	}
	if !mayEmpty(ctx, added) {
		return nil, reason.OrderRefusal("%v. This key cannot use --suspend, because it may not write every type with an affected permission", refusal)
	}
	if !maySuspend(ctx, added) {
		return nil, reason.OrderRefusal("%v. With --suspend (the header %s: true), checks of these permissions fail until the change is complete: %s",
			refusal, headers.Suspend, abridge(visible))
	}
	text, err := next.schemaText()
	if err != nil {
		return nil, err
	}
	return schemaWrite(ctx, text, snap.Revision(), "suspend permissions for a large "+op.Name), nil
}

func (p *SuspensionState) schemaText() (string, error) {
	draft, err := compileSchema(p.Text)
	if err != nil {
		return "", err
	}
	for _, r := range draft.Relations() {
		if r.IsPermission() && slices.Contains(p.Permissions, r.String()) {
			r.Expr = &schema.Nil{}
		}
	}
	return draft.Canonical() + p.Definition(), nil
}

// withoutMarker replaces a copy of the suspended schema, which is what clients read meanwhile, by
// the original. Only a restore, into an empty store, may write the marker.
func (p *SuspensionState) withoutMarker(text string) (string, error) {
	if !strings.Contains(text, suspensionType) || (len(p.stored.Types()) == 0 && len(importstate.SuspensionOf(text).Permissions) > 0) {
		return text, nil
	}
	next, err := compileSchema(text)
	if err != nil || next.Type(suspensionType) == nil {
		return text, nil // the store reports errors
	}
	if slices.ContainsFunc(schema.Diff(p.stored, next), func(c schema.Change) bool { return !c.Comment() }) {
		return "", FailedPrecondition("the schema has %s, so it was read during a suspension and lacks the rules of some permissions; start from another version of `pemba schema history`", suspensionType)
	}
	return p.Original.Source(), nil
}

func schemaWrite(ctx context.Context, text string, seen store.Revision, why string) *store.Transaction {
	return &store.Transaction{Schema: &text, SchemaSeen: &seen, Actor: CallerName(ctx), Metadata: map[string]any{ReasonKey: why}}
}

// EndSuspension restores the schema if the operation, which is complete, has suspended it.
func (s *Backend) EndSuspension(ctx context.Context, op Operation) error {
	return s.WriteSuspension(ctx, func() (*store.Transaction, error) {
		snap, err := s.Replica.AnyClock().SnapshotAt(s.Replica.Head()) // it includes the operation's last read or write
		if err != nil {
			return nil, err
		}
		defer snap.Close()
		state, err := s.SuspensionAt(snap)
		if err != nil || len(state.Permissions) == 0 || state.Operation != op {
			return nil, err
		}
		return schemaWrite(ctx, state.Text, snap.Revision(), "the large "+op.Name+" is complete"), nil
	})
}

// checkSuspension refuses guards on suspended permissions, and schemas that would end a suspension.
func (a *admission) checkSuspension(ctx context.Context) error {
	tx := a.tx
	stored := a.stored
	state := a.SuspensionOf(stored)
	for _, g := range tx.Guards {
		if r := stored.Relation(g.Resource.Type, g.Permission); r != nil && state.refuse(r) != nil {
			return state.refuse(r)
		}
	}
	if tx.Schema == nil {
		return nil
	}
	const refusal = "the schema can be written only with --end-suspension, because "
	switch {
	case apiconv.Header(ctx, headers.Suspend) == "end" && scope.Of(ctx).Writes("", ""):
		return nil
	case len(state.Permissions) > 0:
		return reason.Suspended.Errorf(codes.FailedPrecondition, refusal+"%s", state.remedy())
	case state.restoring: // a routine write, as by a deployment pipeline, must not put unverified data into service
		return reason.Suspended.Errorf(codes.FailedPrecondition, refusal+"%s: %s", restoreIncomplete, restoreRemedy)
	}
	return nil
}
