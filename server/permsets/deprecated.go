package permsets

import (
	"log/slog"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// Held holds no rows and answers no query.
//
// Deprecated: use engine.Engine, which evaluates on the graph index.
type Held struct{}

// Hold returns an empty Held.
//
// Deprecated: see Held.
func Hold(*Source, *slog.Logger) *Held { return &Held{} }

// Close does nothing.
func (*Held) Close() {}

// Check reports that the answer is not known.
func (*Held) Check(*replica.Snapshot, *schema.Schema, engine.Object, string, engine.Subject) (yes, known bool) {
	return false, false
}

// Resources returns nil.
func (*Held) Resources(*replica.Snapshot, *schema.Schema, string, string, engine.Subject) *engine.ResourceCandidates {
	return nil
}

// Subjects returns nil.
func (*Held) Subjects(*replica.Snapshot, *schema.Schema, engine.Object, string, string) *engine.SubjectCandidates {
	return nil
}

// Revision returns 0.
func (*Held) Revision() store.Revision { return 0 }

// Len returns 0.
func (*Held) Len() int { return 0 }
