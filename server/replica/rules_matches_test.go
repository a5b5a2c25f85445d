package replica

import (
	"errors"
	"testing"

	"github.com/pemba-authz/pemba/server/store"
)

// A member of the previous release would stop at the command.
func TestUnchangedMatchesRequireTheirVersion(t *testing.T) {
	r := open(t, Config{Dir: t.TempDir(), MaxVersion: formatMatches - 1, Store: store.Config{MinFree: 1}})
	tx := store.Transaction{Bulk: true, UnnamedSince: 1, UnchangedMatches: []store.Filter{{ResourceType: "document"}}}
	_, err := r.Propose(t.Context(), Proposal{Tx: tx})
	if _, refused := errors.AsType[*ClusterError](err); !refused {
		t.Errorf("got %v, want a refusal for the cluster version", err)
	}
}
