package backend

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

const (
	// ReasonKey is the metadata key for the reason of a schema write, of at most MaxReason bytes.
	ReasonKey = "reason"
	MaxReason = 1_000
)

// SchemaWrite is a request to replace the schema or a part of it; see pemba.v1.WriteSchemaTextRequest.
type SchemaWrite struct {
	Text           string
	Parts, Renames []string
	Reason         string
	IfVersion      *store.Revision // 0: there must be no schema
	IdempotencyKey string
	SkipAssertions bool

	Bootstrap bool // replace everything except the teams' parts
}

// SchemaPlan is a schema write, resolved against one revision.
type SchemaPlan struct {
	Tx        store.Transaction // has the whole schema
	Renames   []store.Move      // as requested; Tx lacks those that are already done
	Overrides []string          // the changes to parts of other keys

	sent                 string // the text of the request
	refusal              error  // of Overrides, unless the caller selected them
	unchanged, suspended bool
}

// WriteSchema is the schema write of every API. Result.Deleted counts the renamed relationships.
func (s *Backend) WriteSchema(ctx context.Context, w SchemaWrite) (result replica.Result, err error) {
	err = s.retry(ctx, func() (bool, error) {
		result, err = s.writeSchemaOnce(ctx, w)
		return schemaReplaced(err) && w.IfVersion == nil, err
	})
	if conflict, ok := errors.AsType[*store.SchemaVersionError](err); ok {
		return result, s.schemaConflict(ctx, conflict)
	}
	return result, partError(scope.Of(ctx), err)
}

func (s *Backend) writeSchemaOnce(ctx context.Context, w SchemaWrite) (replica.Result, error) {
	snap, err := s.Replica.AnyClock().Snapshot(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		return replica.Result{}, err
	}
	inForce := replica.Result{Outcome: store.Outcome{Revision: snap.Revision()}, Token: snap.Token(), Repeated: true}
	p, err := s.planWrite(ctx, snap, w)
	if err != nil {
		return replica.Result{}, err
	}
	if w.Bootstrap && (p.unchanged || p.suspended) { // the node must start, so that the change can finish
		if !p.unchanged {
			s.Log.Warn("the bootstrap schema was not applied, because an incomplete change has suspended permissions")
		}
		return inForce, nil
	}
	ctx = context.WithValue(ctx, sentTextKey{}, p.sent)
	result, err := s.ProposeOnce(ctx, p.Tx, w.IdempotencyKey)
	if _, reused := errors.AsType[*replica.RetryMismatchError](err); reused && len(p.Tx.Moves) < len(p.Renames) {
		p.Tx.Moves = p.Renames // the key may belong to the write that made the renames
		result, err = s.ProposeOnce(ctx, p.Tx, w.IdempotencyKey)
	}
	if _, reused := errors.AsType[*replica.RetryMismatchError](err); reused && p.unchanged && w.IsPart(ctx) {
		return inForce, nil // a retry joins to a different text after another team's write
	}
	return result, err
}

// planWrite is PlanSchema with the refusals that precede admission. It closes the snapshot.
func (s *Backend) planWrite(ctx context.Context, snap *replica.Snapshot, w SchemaWrite) (SchemaPlan, error) {
	v, err := s.ViewOfSnapshot(snap, s.Now(), nil)
	if err != nil {
		return SchemaPlan{}, err
	}
	defer v.Close()
	p, err := s.PlanSchema(ctx, snap, w)
	if err := cmp.Or(err, p.refusal); err != nil {
		return p, err
	}
	if w.SkipAssertions || (w.Bootstrap && p.suspended) { // the latter is not written
		return p, nil
	}
	return p, s.checkAssertions(ctx, v, p)
}

// IsPart reports whether the caller's key or request limits the write to a part.
func (w *SchemaWrite) IsPart(ctx context.Context) bool {
	return !scope.Of(ctx).Writes("", "") || (len(w.Parts) > 0 && !slices.Contains(w.Parts, "*"))
}

// PlanSchema returns the transaction that WriteSchema would propose if snap were the newest state.
func (s *Backend) PlanSchema(ctx context.Context, snap *replica.Snapshot, w SchemaWrite) (p SchemaPlan, err error) {
	if len(w.Reason) > MaxReason {
		return p, apiconv.Oversized("reason has %d bytes; at most %d are allowed", len(w.Reason), MaxReason)
	}
	if p.Tx.Moves, err = toRenames(w.Renames); err != nil {
		return p, err
	}
	if w.Reason == "" && apiconv.Header(ctx, headers.Reason) == "" && len(w.Renames) > 0 {
		w.Reason = apiconv.Shorten("rename " + strings.Join(w.Renames, ", "))
	}
	if w.Reason != "" {
		p.Tx.Metadata = map[string]any{ReasonKey: w.Reason}
	}
	state, err := s.SuspensionAt(snap)
	if err != nil {
		return p, err
	}
	stored := state.Original
	sc := scope.Of(ctx)
	p.suspended = len(state.Permissions) > 0 || state.restoring
	var others teams
	if sc.Writes("", "") {
		others, err = s.teamsAt(ctx, snap)
	} else {
		p.Tx.Documents, err = recordPart(ctx)
	}
	if err != nil {
		return p, err
	}
	p.sent = strings.TrimPrefix(w.Text, textfile.Mark)
	text, err := state.withoutMarker(p.sent)
	if err != nil {
		return p, err
	}
	if w.IsPart(ctx) {
		text, err = joinPart(sc, stored, text, w.Parts, p.Tx.Moves)
	} else if w.Bootstrap && len(others) > 0 {
		text, err = others.keep(s.Log, stored, text)
	}
	if err == nil && len(others) > 0 && !w.Bootstrap {
		p.Overrides, err = others.overrides(stored, text, p.Tx.Moves)
	}
	if err != nil {
		return p, partError(sc, err)
	}
	if len(p.Overrides) > 0 && len(w.Parts) == 0 {
		p.refusal = FailedPrecondition("the schema may be out of date, because it changes a team's part; select what to replace "+
			"with `pemba schema write --part PATTERN`, or --part '*' for everything: %.1000s", strings.Join(p.Overrides, "; "))
	}
	if err := p.omitRepeatedRenames(ctx, snap, stored, text); err != nil {
		return p, partError(sc, err)
	}
	p.Tx.Schema = &text
	p.Tx.SchemaSeen = w.IfVersion
	p.unchanged = text == stored.Source()
	if (w.IsPart(ctx) || len(others) > 0) && (w.IfVersion == nil || *w.IfVersion > snap.Revision()) {
		p.Tx.SchemaSeen = new(snap.Revision())
	}
	return p, nil
}

func (p *SchemaPlan) omitRepeatedRenames(ctx context.Context, snap *replica.Snapshot, stored *schema.Schema, text string) error {
	p.Renames = p.Tx.Moves
	if !slices.ContainsFunc(p.Renames, func(m store.Move) bool { return hasOnlyNewName(stored, m) }) {
		return nil
	}
	next, err := compileSchema(text)
	if err != nil {
		return err
	}
	p.Tx.Moves, err = PendingRenames(ctx, snap, stored, next, p.Renames)
	return err
}

// PreviewSchema is PlanSchema for a caller that need not have the role to write the schema.
func (s *Backend) PreviewSchema(ctx context.Context, v *ReadView, w SchemaWrite) (SchemaPlan, error) {
	if key := scope.Of(ctx); !key.AllTypes() && !s.Access.IsAdmin(ctx) {
		for _, r := range v.Engine.Schema.Relations() { // a proposed arrow could read any relation of the hidden type
			if key.Writes(r.Type.Name, "") && slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return !key.Type(a.Type.Name) }) {
				return SchemaPlan{}, key.RefuseType("%s allows other types, so a preview of the schema requires the role admin", r)
			}
		}
	}
	return s.PlanSchema(ctx, v.Snap, w)
}

// ValidateSchema returns the error with which the write of a plan would fail at snap.
func (s *Backend) ValidateSchema(ctx context.Context, snap *replica.Snapshot, p SchemaPlan) error {
	ctx = context.WithValue(ctx, sentTextKey{}, p.sent)
	if err := cmp.Or(p.refusal, s.CheckWrite(ctx, &p.Tx)); err != nil {
		return err
	}
	_, err := s.Replica.Validate(ctx, snap, p.Tx)
	return partError(scope.Of(ctx), err)
}

// schemaConflict adds the author and reason of the conflicting schema, unless they may be another team's.
func (s *Backend) schemaConflict(ctx context.Context, e *store.SchemaVersionError) error {
	conflict := &apiconv.SchemaConflictError{Err: e}
	snap, err := s.Replica.AnyClock().SnapshotAt(s.Replica.Head())
	if err != nil {
		return conflict
	}
	defer snap.Close()
	if head, ok, _ := snap.RecordHead(e.Have); ok && scope.Of(ctx).AllTypes() {
		claim := SchemaClaim(head.Metadata)
		conflict.Version = &consolev1.SchemaVersion{Recorded: true, Time: apiconv.FromTime(head.Time), Actor: head.Actor, OnBehalfOf: claim.OnBehalfOf, Reason: claim.Reason}
	}
	return conflict
}
