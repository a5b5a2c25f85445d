package openfga

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/protocol/staleness"
	"github.com/pemba-authz/pemba/internal/request/upstream"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	maxSuspension = 1000 // bytes of its reason
)

// openAnswering is OpenCurrent for calls that decide access. A partial copy may have a grant
// without its ban, so it must not answer them.
func (s *Service) openAnswering(ctx context.Context, want Scope) (*View, error) {
	v, err := s.OpenCurrent(ctx, want)
	if err != nil {
		return nil, err
	}
	if err := v.suspension(); err != nil {
		v.snap.Close()
		return nil, err
	}
	v.guardStale(ctx)
	return v, nil
}

// suspension returns the error of a store that must not answer now, or nil.
func (v *View) suspension() error {
	if d := v.describeSuspension(); d != nil {
		return unavailable(reason.Suspended, "%s: %s", d.Description, d.Remedy)
	}
	if v.DefaultLimit && v.service.config.Offline {
		return nil
	}
	copied := v.upstream()
	return copied.Check(v.service.config.Replica, v.service.config.Now(), func() error {
		return unavailable(reason.StaleCopy, "store '%s' has been stale since %s (--max-staleness): %s", v.id, v.StaleAt.Format(time.RFC3339), copied.Remedy)
	})
}

// staleAt lets the default limit lapse at a client's first write, which completes the migration.
func (d *storeDocument) staleAt() time.Time {
	if d.DefaultLimit && !d.Mirror {
		return time.Time{}
	}
	return d.StaleAt
}

// hasDefaultLimit reads the progress of `pemba import openfga`. That of other programs can be any text.
func hasDefaultLimit(progress string) bool {
	var p struct{ Staleness staleness.Limit }
	return json.Unmarshal([]byte(progress), &p) == nil && p.Staleness.Origin == staleness.ByDefault
}

func (d *storeDocument) upstream() upstream.Copy {
	c := upstream.Copy{Name: "the copy of OpenFGA", Remedy: "run `pemba import openfga --follow`, or after the switch `pemba openfga store resume`", StaleAt: d.staleAt()}
	if d.Mirror || c.Limited() { // otherwise its writers have switched to Pemba
		c.AsOf = d.AsOf
	}
	return c
}

// Upstream describes the import that the store follows, if any.
func (t *State) Upstream() *upstream.Copy {
	c := t.known.upstream()
	c.Heartbeat = t.known.AsOf
	c.Incomplete = t.known.describeSuspension().GetCause() == pembav1.Suspension_CAUSE_IMPORT
	return &c
}

// ImportState describes the import that has copied the store, if any.
func (v *View) ImportState() *pembav1.ImportState {
	state := &pembav1.ImportState{Suspended: v.Suspended}
	if !v.staleAt().IsZero() {
		state.StaleAt = timestamppb.New(v.StaleAt)
	}
	if !v.AsOf.IsZero() {
		state.CurrentAsOf = timestamppb.New(v.AsOf)
	}
	return state
}

// endMirror records that a store is about to get writes of its own, which an import must
// not undo.
func (s *Service) endMirror(ctx context.Context, id string) error {
	for {
		v, err := s.openStore(ctx, id)
		if err != nil {
			return err
		}
		if doc := v.storeDocument; doc.Mirror {
			doc.Mirror = false
			err = v.save(ctx, doc)
		}
		v.snap.Close() // not v.close: the response carries the token of the write itself
		if !isConflict(err) {
			return err
		}
	}
}

// checkImportState refuses an import that follows or suspends a store with a source. It could not
// write the source's tuples, and so would hold back later revocations, or never end the suspension.
func (v *View) checkImportState(next *pembav1.ImportState) error {
	owners, err := v.service.host.Owners(v.id)
	if err != nil || len(owners) == 0 {
		return err
	}
	var harm string
	switch {
	case next.GetCurrentAsOf() != nil:
		harm = "no import can follow OpenFGA"
	case next.GetSuspended() != "" && next.GetSuspended() != v.Suspended:
		harm = "the import could not finish once it has suspended the store"
	default:
		return nil
	}
	name := slices.Min(slices.Collect(maps.Values(owners)))
	return &Refusal{code: Code(codes.FailedPrecondition), reason: reason.ImportBesideSource, message: messagef(
		"source %q owns tuples of store '%s', so %s: run `pemba source remove %[1]s` first, or select other stores with --store", name, v.id, harm)}
}

// addImportedDocuments adds the models and the state in a request to tx. Each model has its check.
func (v *View) addImportedDocuments(ctx context.Context, tx *store.Transaction, r *pembav1.ImportChangesRequest, checks []ownedCheck) (err error) {
	doc := v.storeDocument
	doc.Mirror = doc.Mirror || r.GetMarkMirror()
	if state := r.GetState(); state != nil {
		if err := v.checkImportState(state); err != nil {
			return err
		}
		doc.Suspended = state.GetSuspended()
		if len(doc.Suspended) > maxSuspension {
			return Invalid("state.suspended has %d bytes; at most %d are allowed", len(doc.Suspended), maxSuspension)
		}
		if doc.AsOf, err = TimeOr(state.GetCurrentAsOf(), time.Time{}); err != nil {
			return err
		}
		if doc.StaleAt, err = TimeOr(state.GetStaleAt(), time.Time{}); err != nil {
			return err
		}
		doc.DefaultLimit = !doc.StaleAt.IsZero() && hasDefaultLimit(r.GetProgress())
	}
	seen := map[string]bool{}
	for i, encoded := range r.GetModels() {
		m, err := decodeModel(encoded)
		if err != nil {
			return err
		}
		if seen[m.Id] {
			return Invalid("the model '%s' appears twice in the request", m.Id)
		}
		seen[m.Id] = true
		if has, err := v.hasModel(ctx, m); err != nil {
			return err
		} else if has {
			continue
		}
		unchanged, err := checks[i].run(ctx, v, m)
		if err != nil {
			return err
		}
		tx.DocumentPreconditions = append(tx.DocumentPreconditions, unchanged...)
		parts, err := putParts(v.Space.model(m.Id), m)
		if err != nil {
			return err
		}
		tx.Documents = append(tx.Documents, parts...)
		doc.Newest = max(doc.Newest, m.Id)
	}
	if doc == v.storeDocument && tx.Documents == nil {
		return nil
	}
	update, err := put(v.key, doc, v.version)
	tx.Documents = append(tx.Documents, update)
	return err
}
