// Package spicedb makes Pemba a copy of a SpiceDB, and keeps it one until the switch.
//
// A copy is a comparison: it writes what only the source has, and deletes what only Pemba
// has. So an interrupted copy continues at any later revision of the source, and a source
// that cannot be watched is caught up with by copying again. A document in Pemba says
// where the copy comes from, and from which revision to follow.
//
// source.go reads, target.go writes, follow.go applies changes, verify.go compares.
package spicedb

import (
	"context"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/cmd/pemba/migrate"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Import is one run of an import.
type Import struct {
	Source   *Source
	Pemba    grpc.ClientConnInterface
	Reporter migrate.Reporter
	Replace  bool // copy although Pemba has data of its own, or a complete copy
	Forever  bool // keep trying while a server is away

	// Explain says how Pemba comes to its answer.
	Explain func(context.Context, *v1.CheckPermissionRequest) string

	state  state
	schema *schema.Schema // of the source
}

// Begin checks that the import may write to Pemba, and reports whether an earlier run has
// completed the copy. It is called before the other methods.
func (m *Import) Begin(ctx context.Context) (complete bool, err error) {
	if err := m.compile(m.Source.Schema); err != nil {
		return false, err
	}
	if err := m.loadState(ctx); err != nil {
		return false, err
	}
	if m.Source.conn != nil {
		_, err := pembav1.NewRevisionServiceClient(m.Pemba).ResolveRevision(ctx, &pembav1.ResolveRevisionRequest{
			Of: &pembav1.ResolveRevisionRequest_Token{Token: m.Source.revision},
		})
		if err == nil {
			return false, migrate.Conflictf("%s is the Pemba that is imported into: --source names SpiceDB, and --endpoint names Pemba", m.Source.Name)
		}
	}
	const hint = "--replace makes it a copy of %s, and deletes all other relationships"
	switch {
	case m.Replace:
		return false, nil
	case m.state.source == m.Source.Name:
		return m.state.complete, nil
	case m.state.source != "":
		return false, migrate.Conflictf("Pemba has an import from %s; "+hint, m.state.source, m.Source.Name)
	}
	switch _, err := v1.NewSchemaServiceClient(m.Pemba).ReadSchema(ctx, &v1.ReadSchemaRequest{}); status.Code(err) {
	case codes.OK:
		return false, migrate.Conflictf("Pemba has a schema already; "+hint, m.Source.Name)
	case codes.NotFound:
		return false, nil
	default:
		return false, err
	}
}

// Copy makes Pemba's schema and relationships those of the source. It returns how many
// relationships it wrote and deleted.
func (m *Import) Copy(ctx context.Context) (written, deleted int, err error) {
	if err := m.saveState(ctx, state{source: m.Source.Name}); err != nil {
		return 0, 0, err
	}
	if deleted, err = m.writeSchema(ctx); err != nil {
		return 0, 0, err
	}
	stored, _, err := m.inventory(ctx, func(*v1.Relationship) {})
	if err != nil {
		return 0, 0, err
	}
	writes := m.newWriter(ctx)
	err = m.eachMissing(ctx, stored, "relationships copied", writes.touch)
	if err = writes.close(err); err != nil {
		return 0, 0, err
	}
	deletes := m.newWriter(ctx)
	if err := deletes.close(m.eachSurplus(ctx, stored, deletes.delete)); err != nil {
		return 0, 0, err
	}
	done := state{source: m.Source.Name, complete: true, revision: m.Source.revision.GetToken(), schema: digest(m.Source.Schema)}
	return writes.count, deleted + deletes.count, m.saveState(ctx, done)
}

// inventory reads all relationships of Pemba, and returns their number too.
func (m *Import) inventory(ctx context.Context, each func(*v1.Relationship)) (*migrate.Inventory, int, error) {
	stored := migrate.NewInventory()
	err := m.eachStored(ctx, func(r *v1.Relationship) error {
		stored.Add(text(r))
		each(r)
		return nil
	})
	return stored, stored.Seal(), err
}

// eachMissing reads the source, and calls f for what Pemba does not have just so.
func (m *Import) eachMissing(ctx context.Context, stored *migrate.Inventory, progress string, f visitor) error {
	return m.Source.each(ctx, m.backoff(), func(r *v1.Relationship) error {
		m.Reporter.Progress(progress, 1)
		if err := normalize(r); err != nil {
			return fmt.Errorf("%s: %w", key(r), err)
		}
		if stored.Tick(text(r)) || expired(r) {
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
		if stored.Left(text(r)) {
			return f(r)
		}
		return nil
	})
}

func (m *Import) eachStored(ctx context.Context, f visitor) error {
	return export(ctx, m.Pemba, newest(), m.backoff(), func(r *v1.Relationship) error {
		m.Reporter.Progress("relationships read from Pemba", 1)
		return f(r)
	})
}

func (m *Import) backoff() *migrate.Backoff {
	return &migrate.Backoff{Reporter: m.Reporter, Forever: m.Forever}
}
