package backend

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Writer is the origin of a transaction. An owner is exempt from the rules that protect its data.
// TestExemptionsAreConfined lists the files that may use each writer.
type Writer uint8

const (
	byClient     Writer = 1 << iota // includes sources, whose transactions carry their document
	ByImport                        // the copy of SpiceDB
	ByRestore                       // documents from a backup
	ByPortal                        // authorizes its callers, and names the actor
	ByStore                         // confined to its namespace by package openfga; includes the sources of stores
	bySuspension                    // empties or restores permissions, and changes nothing else
	ByMove                          // ends the record of a move
	ByCascade                       // changes the journal of a cascade

	byRequest = byClient | ByImport | ByRestore
)

type writerKey struct{}

// WithWriter returns a context whose transactions come from w instead of a client.
func WithWriter(ctx context.Context, w Writer) context.Context {
	return context.WithValue(ctx, writerKey{}, w)
}

func writerOf(ctx context.Context) Writer {
	w, _ := ctx.Value(writerKey{}).(Writer)
	return cmp.Or(w, byClient)
}

type assumptionKey struct{}

// WithAssumption returns a context whose transactions are admitted only if holds accepts the schema of
// a snapshot. The store refuses a delete by filters after any later schema, so such a delete never
// commits under a schema that holds has not seen, even if this node lags.
func WithAssumption(ctx context.Context, holds func(*replica.Snapshot) error) context.Context {
	return context.WithValue(ctx, assumptionKey{}, holds)
}

func (a *admission) checkAssumption(ctx context.Context) error {
	holds, ok := ctx.Value(assumptionKey{}).(func(*replica.Snapshot) error)
	if !ok {
		return nil
	}
	return holds(a.snap)
}

// admissionRules decide who may write what, in this order. The store validates the content.
var admissionRules = []struct {
	appliesTo Writer
	check     func(*admission, context.Context) error
}{
	{byRequest, (*admission).checkScope}, // first, because other refusals describe the schema
	{byRequest, (*admission).checkAssumption},
	{byRequest | ByPortal, (*admission).checkSuspension},
	{byClient, (*admission).checkGuardsOnCopy},
	{byRequest, (*admission).checkNames},
	{byClient, (*admission).deleteAliases}, // before the owners, which must see what it adds
	{byClient, (*admission).checkNumbers},  // a copy keeps what its origin has stored
	{byClient | ByImport, (*admission).checkStoreDocuments},
	{byClient | ByImport, (*admission).checkJournals},
	{ByImport, (*admission).checkImportBesideSource}, // before the next, whose remedy a source would refuse
	{ByImport, (*admission).checkSoleWriter},
	{byRequest, func(a *admission, ctx context.Context) error { return a.checkMoves(ctx, a.tx) }},
	{byRequest, (*admission).checkReserved},
	{byClient | ByImport, (*admission).checkProperties},
	{byClient | ByImport | ByStore, (*admission).checkSources}, // late, because a claim adds the unchanged schema
	{byClient | ByImport, (*admission).checkRecordedMoves},
}

// admission applies the rules to one transaction at one revision.
type admission struct {
	*Backend
	tx         *store.Transaction // a shallow copy, in which rules may replace fields
	snap       *replica.Snapshot
	stored     *schema.Schema // empty if there is none
	next       *schema.Schema // see nextSchema
	reserved   *Reserved      // set by checkReserved
	consistent bool           // snap includes all acknowledged writes
	claims     bool           // tx changes what sources own
}

// nextSchema compiles the schema of the transaction, once for all rules.
func (a *admission) nextSchema() (_ *schema.Schema, err error) {
	if a.next == nil || a.next.Source() != *a.tx.Schema {
		a.next, err = compileSchema(*a.tx.Schema)
	}
	return a.next, err
}

// errNeedsConsistency makes admit repeat the rules on a fully consistent snapshot.
var errNeedsConsistency = errors.New("admission requires a fully consistent snapshot")

// CheckWrite applies the admission of Propose without writing, and amends tx as Propose would.
func (s *Backend) CheckWrite(ctx context.Context, tx *store.Transaction) error {
	admit := s.admit
	if len(tx.Deletes) > 0 { // no store will notice an outdated schema
		admit = s.admitConsistently
	}
	a, err := admit(ctx, *tx)
	if err == nil {
		*tx = *a.tx
	}
	return err
}

// admit binds a transaction to the schema and the claims under which it was admitted. This node's
// state therefore suffices to admit most writes, but only the newest state justifies a refusal.
func (s *Backend) admit(ctx context.Context, tx store.Transaction) (*admission, error) {
	if snap, err := s.Replica.AnyClock().SnapshotAt(s.Replica.Head()); err == nil {
		if a := (&admission{Backend: s, tx: new(tx), snap: snap}); a.run(ctx) == nil {
			return a, nil
		}
	}
	return s.admitConsistently(ctx, tx)
}

func (s *Backend) admitConsistently(ctx context.Context, tx store.Transaction) (*admission, error) {
	snap, err := s.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, err
	}
	a := &admission{Backend: s, tx: new(tx), snap: snap, consistent: true}
	return a, a.run(ctx)
}

// run closes the snapshot.
func (a *admission) run(ctx context.Context) error {
	defer a.snap.Close()
	tx := a.tx
	writer := writerOf(ctx)
	if !a.consistent && needsConsistency(tx, writer) {
		return errNeedsConsistency
	}
	state, err := a.SuspensionAt(a.snap)
	if err != nil {
		return err
	}
	a.stored = state.stored
	for _, rule := range admissionRules {
		if rule.appliesTo&writer != 0 {
			if err := rule.check(a, ctx); err != nil {
				return err
			}
		}
	}
	if tx.Schema != nil {
		a.bindSchema()
	} else if changesRelationships(tx) || len(tx.Tuples)+len(tx.Preconditions)+len(tx.Guards) > 0 || slices.ContainsFunc(tx.Documents, isSourceKey) {
		tx.NamesChecked = a.snap.Revision()
	}
	return nil
}

// needsConsistency reports whether the store could not tell that a transaction was admitted on an
// outdated state. A fully consistent snapshot waits for the log, and so doubles a write's latency.
func needsConsistency(tx *store.Transaction, writer Writer) bool {
	switch {
	case tx.Schema != nil || len(tx.Moves) > 0:
		return true
	case len(tx.Deletes) > 0 && (tx.Bulk || writer != byClient || slices.ContainsFunc(tx.Deletes, dependsOnData)):
		return true
	}
	return false
}

// dependsOnData reports whether a delete is admitted by more than the schema and the claims: as part of
// a planned change, by the stored usersets (checkDeleteFilter), or by recorded moves (deleteAliases).
func dependsOnData(d store.FilterDelete) bool {
	subject := d.Filter.Subject
	return d.Partial || (subject != nil && (subject.Relation != nil || (subject.ID != "" && d.Filter.ResourceID != "")))
}

// bindSchema makes the store refuse the transaction after any other schema write.
func (a *admission) bindSchema() {
	if at := a.snap.Revision(); a.tx.SchemaSeen == nil || *a.tx.SchemaSeen > at {
		a.tx.SchemaSeen = &at
	}
}

// checkScope confines what a handler derives from a request, whose own names the interceptors have
// checked. It ignores subjects: a filter or an undo reaches all that the key's relations allow.
func (a *admission) checkScope(ctx context.Context) (err error) {
	key := scope.Of(ctx)
	if key.Writes("", "") {
		return nil
	}
	check := func(typeName, relation string) {
		if err == nil && !key.Writes(typeName, relation) {
			err = key.RefuseWrite("the change reaches other relations")
		}
	}
	for i := range a.tx.Updates {
		r := &a.tx.Updates[i].Relationship
		check(r.Resource.Type, r.Relation)
	}
	for _, d := range a.tx.Deletes {
		f := &d.Filter
		if !key.Writes(f.ResourceType, f.Relation) && slices.ContainsFunc(a.stored.Relations(), func(r *schema.Relation) bool {
			return cmp.Or(f.ResourceType, r.Type.Name) == r.Type.Name && selects(f, r) && !key.Writes(r.Type.Name, r.Name)
		}) {
			return key.RefuseWrite("the filter %s reaches other relations", f)
		}
	}
	for _, m := range a.tx.Moves {
		check(m.Type, m.From)
		check(m.Type, m.To)
	}
	return err
}

func (a *admission) checkStoreDocuments(context.Context) error {
	for _, u := range a.tx.Documents {
		if openfga.Reserves(u.Key) {
			return status.Errorf(codes.PermissionDenied, "the key %.200q is reserved for OpenFGA stores: choose another", u.Key)
		}
	}
	return nil
}

// checkJournals keeps clients from adding objects to somebody else's cascade.
func (a *admission) checkJournals(context.Context) error {
	for _, u := range a.tx.Documents {
		if u.Value != nil && strings.HasPrefix(u.Key, cascade.JournalPrefix) {
			return status.Errorf(codes.PermissionDenied, "the key %.200q is reserved for cascading deletes: choose another", u.Key)
		}
	}
	return nil
}

// OwnerOf completes "relationships that …" if no client may revert a change, and otherwise returns "".
func (s *Backend) OwnerOf(ctx context.Context, changes iter.Seq[store.Change]) (string, error) {
	reserved, err := s.LocalReserved(ctx)
	if err != nil {
		return "", err
	}
	sources, err := s.Sources()
	if err != nil {
		return "", err
	}
	for c := range changes {
		if r := &c.Relationship; reserved.Check(r) != nil {
			return "the portal manages", nil
		} else if sources.Check(r) != nil {
			return "a source owns", nil
		}
	}
	return "", nil
}
