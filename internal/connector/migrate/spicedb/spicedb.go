// Package spicedb makes Pemba a copy of a SpiceDB, and keeps it one until the switch.
//
// A copy is a comparison: it writes what only the source has, and deletes what only Pemba
// has. So an interrupted copy continues at any later revision of the source, and a source
// that cannot be watched is caught up with by copying again. A document in Pemba says
// where the copy comes from, and from which revision to follow.
//
// Every revision of the target either is a state that the source had, or is suspended and
// grants nothing. A change, its schema and the document are one transaction; a change that
// is too large for that is written under a suspended schema.
//
// source.go and watch.go read; admit.go and schemas.go adapt what was read; copy.go and
// follow.go decide what to write; target.go and back.go write; verify.go compares.
package spicedb

import (
	"context"
	"errors"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Import is one run of an import.
type Import struct {
	Source   *Source
	Pemba    grpc.ClientConnInterface
	Reporter migrate.Reporter
	Replace  bool // copy although Pemba has data of its own, or a complete copy
	Forever  bool // the run follows, so it keeps trying while a server is away

	// DiscardThrough lets Replace undo what clients have written since the last import, up to
	// this revision.
	DiscardThrough uint64
	// Schema, if set, is used instead of the text that the source has at the start.
	Schema string
	// MaxStaleness is the age of the copy above which Pemba fails checks. Zero means no limit,
	// and nil keeps the stored one.
	MaxStaleness *time.Duration
	// Quarantine lets a copy go on despite relationships that Pemba cannot store.
	Quarantine bool
	// Back reverses the direction: Source is a Pemba, and the connection Pemba leads to a SpiceDB.
	Back bool
	// BackTo is the address of that SpiceDB.
	BackTo string

	// Explain says how Pemba comes to its answer.
	Explain func(context.Context, *v1.CheckPermissionRequest) string

	state     state
	schema    *schema.Schema              // of the source
	stored    *schema.Schema              // of the target
	held      map[string]*v1.Relationship // placeholders in the target, by key
	obstacles int                         // found by the last full read of the source
	warned    map[string]bool
	scanTime  time.Duration // of the last comparison of both sides

	started bool // Follow was called
	wrote   bool // this run has committed a transaction
}

// Begin checks that the import may write to Pemba, and reports whether an earlier run has
// completed the copy. It is called before the other methods.
func (m *Import) Begin(ctx context.Context) (complete bool, err error) {
	if err := m.firstSchema(); err != nil {
		return false, errors.Join(err, m.listOversized(ctx))
	}
	if err := m.loadTarget(ctx); err != nil {
		return false, err
	}
	if err := m.proveSchema(ctx); err != nil {
		return false, err
	}
	if m.Source.conn != nil {
		_, err := pembav1.NewRevisionServiceClient(m.Pemba).ResolveRevision(ctx, &pembav1.ResolveRevisionRequest{
			Of: &pembav1.ResolveRevisionRequest_Token{Token: m.Source.revision},
		})
		if err == nil && m.Back {
			return false, migrate.Conflictf("--target names the Pemba that is exported; specify the address of SpiceDB")
		} else if err == nil {
			return false, migrate.Conflictf("%s is the Pemba that is imported into: --source names SpiceDB, and --endpoint names Pemba", m.Source.Name)
		}
	}
	if err := migrate.CheckDiscard(ctx, m.Pemba, m.DiscardThrough); err != nil {
		return false, err
	}
	const hint = "--replace makes it a copy of %s, and deletes all other relationships"
	switch {
	case m.Replace && m.Back:
		return false, m.endImport(ctx)
	case m.Forever && m.state.ended() != nil:
		return false, m.state.ended()
	case m.Replace && m.state.ended() != nil && m.state.checked == 0 && m.DiscardThrough < m.state.version:
		// The end has overwritten the version, which was the only record of the import's last write.
		return false, migrate.RefuseDiscard(ctx, m.Pemba, "the migration has ended, and the import could undo revocations made in Pemba")
	case m.Replace:
		return false, nil
	case m.state.exported:
		return false, errExported
	case m.state.source == m.Source.Name:
		return m.state.complete, nil
	case m.state.source != "":
		return false, migrate.Conflictf("Pemba has an import from %s; "+hint, m.state.source, m.Source.Name)
	case len(m.stored.Types())+len(m.stored.Caveats()) > 0:
		return false, migrate.Conflictf("%s has a schema already; "+hint, m.target(), m.Source.Name)
	}
	return false, nil
}

// Quarantined returns how many relationships the last Copy or Verify found that Pemba cannot store.
func (m *Import) Quarantined() int { return m.obstacles }

func (m *Import) target() string {
	if m.Back {
		return "SpiceDB"
	}
	return "Pemba"
}

// storedText is the text of a relationship of the target. If its caveat is retyped, it
// matches nothing at the source, so that the relationship is deleted and written again.
func (m *Import) storedText(r *v1.Relationship) string {
	if retyped(m.stored, m.schema, r.GetOptionalCaveat().GetCaveatName()) {
		return text(r) + " (retyped)"
	}
	return text(r)
}

// inventory reads all relationships of Pemba, and returns their number too.
func (m *Import) inventory(ctx context.Context, each func(*v1.Relationship)) (*migrate.Inventory, int, error) {
	stored := migrate.NewInventory()
	err := m.eachStored(ctx, func(r *v1.Relationship) error {
		stored.Add(m.storedText(r))
		each(r)
		return nil
	})
	return stored, stored.Seal(), err
}

// eachMissing reads the source, and calls f for what Pemba does not have just so.
func (m *Import) eachMissing(ctx context.Context, stored *migrate.Inventory, progress string, found *findings, f visitor) error {
	return m.Source.each(ctx, m.backoff(), func(r *v1.Relationship) error {
		m.Reporter.Progress(progress, 1)
		r = m.admit(r, found)
		if r == nil || stored.Tick(text(r)) {
			return nil
		}
		return f(r)
	})
}

// eachSurplus calls f for what eachMissing did not find at the source. It reads Pemba
// again, so it leaves out what has expired or was replaced since the inventory.
func (m *Import) eachSurplus(ctx context.Context, stored *migrate.Inventory, f visitor) error {
	if !stored.AnyLeft() {
		return nil
	}
	return m.eachStored(ctx, func(r *v1.Relationship) error {
		if stored.Left(m.storedText(r)) {
			return f(r)
		}
		return nil
	})
}

func (m *Import) eachStored(ctx context.Context, f visitor) error {
	return export(ctx, m.Pemba, newest(), m.backoff(), func(r *v1.Relationship) error {
		m.Reporter.Progress("relationships read from "+m.target(), 1)
		return f(r)
	})
}

func (m *Import) backoff() *migrate.Backoff {
	return &migrate.Backoff{Reporter: m.Reporter, Forever: m.Forever}
}

// followBackoff is for calls that the copy has already made successfully.
func (m *Import) followBackoff() *migrate.Backoff {
	return &migrate.Backoff{Reporter: m.Reporter, Forever: m.Forever, Started: m.started}
}
