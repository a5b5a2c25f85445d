package backend

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/upstream"
	"github.com/pemba-authz/pemba/schema"
)

// An import cannot write what a source owns. If it follows, the first such change holds back every
// later revocation. If it has suspended the data, it cannot finish. So whichever comes second is refused:
//
//   - A source claims no new kind while an import follows or is incomplete.
//   - An import neither follows nor suspends while a source owns a kind. For stores, see
//     checkImportState in package openfga.
//
// A claim and a suspension that race cannot both commit, because both write the schema, or both the
// store's document.

// followerSilence is the age of its heartbeat from which an import counts as ended. An idle one renews
// it every 15 s at most, unless --interval is longer.
const followerSilence = time.Minute

// claimsNewKind reports whether w gives its source a kind that it does not own yet.
func (o *Sources) claimsNewKind(w *sourceWrite) bool {
	old := o.byName[w.name]
	return slices.ContainsFunc(w.state.Owns, func(g sourcestate.Kind) bool { return old == nil || !slices.Contains(old.owns, g) })
}

// isFollowing also counts an import whose staleness limit is still to come, because it could not renew
// that limit beside a source.
func (s *Backend) isFollowing(c *upstream.Copy) bool {
	now := s.Clock()
	return now.Sub(c.Heartbeat) < followerSilence || (c.Limited() && !c.Stale(now))
}

// checkNoStoreImport refuses a claim while `pemba import openfga` is at work in the store.
func (s *Backend) checkNoStoreImport(storeID string, imported *upstream.Copy) error {
	switch {
	case imported.Incomplete:
		return besideSource("the import of store %s is incomplete, and could not finish beside a source: let `pemba import openfga` complete it first", storeID)
	case s.isFollowing(imported):
		return besideSource("`pemba import openfga --follow` feeds store %s, and would stop at the first change of a source's tuple: "+
			"end the import, and run it once without --follow, or run `pemba openfga store resume --store %[1]s`", storeID)
	}
	return nil
}

// checkNoSchemaImport refuses a claim while `pemba import spicedb` is at work in the main schema.
func (s *Backend) checkNoSchemaImport(snap *replica.Snapshot, current *schema.Schema) error {
	if suspendedByImport(current) {
		return besideSource("the import from SpiceDB is incomplete, and could not finish beside a source: let `pemba import spicedb` complete it first")
	}
	copies, err := s.CopiesAt(snap)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(copies.All[""], func(c *upstream.Copy) bool { return c.Relations == nil && s.isFollowing(c) }) {
		return besideSource("`pemba import spicedb --follow` feeds the main schema, and a source would stop it: " +
			"complete the switch, and run `pemba import spicedb --finish` first")
	}
	return nil
}

func suspendedByImport(s *schema.Schema) bool {
	return s.Type(importstate.CopyInProgress) != nil && !strings.HasSuffix(s.Source(), importstate.RestoreMarker)
}

// checkImportBesideSource refuses a transaction with which the import of SpiceDB follows or suspends.
func (a *admission) checkImportBesideSource(context.Context) error {
	progress := a.tx.Documents[0]
	all, err := a.sourcesAt(a.snap)
	if err != nil || len(all.owned) == 0 || progress.Key != importstate.Key {
		return err
	}
	name := all.owner[all.owned[0]]
	if next, _ := importstate.Parse(progress.Value); next.Following { // checkSoleWriter reports errors
		return besideSource("source %q owns relationships of the main schema, so no import can follow SpiceDB: "+
			"run `pemba source remove %[1]s` first, or end the migration with `pemba import spicedb --finish`", name)
	}
	if a.tx.Schema == nil || suspendedByImport(a.stored) {
		return nil
	}
	if next, err := a.nextSchema(); err == nil && suspendedByImport(next) { // the store reports errors
		return besideSource("source %q owns relationships of the main schema, so the import could not finish once it has suspended all permissions: "+
			"run `pemba source remove %[1]s` first", name)
	}
	return nil
}

func besideSource(format string, args ...any) error {
	return reason.ImportBesideSource.Errorf(codes.FailedPrecondition, format, args...)
}
