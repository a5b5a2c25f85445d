package replica

import (
	"errors"
	"strings"
	"testing"
)

// ownWildcards is a schema that members before version 4 refuse.
const ownWildcards = `
definition user {}
definition group {
	relation member: user | user:* | group#member
}`

// TestNewerRules checks that a schema is refused while some member does not support
// it. A single node does not have to wait.
func TestNewerRules(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		c := g.config("n1", 0)
		c.foundVersion = formatChains
		r := g.open(c)
		propose(t, r, Proposal{Tx: schemaOf(ownWildcards)})
		if r.version() != formatRules {
			t.Errorf("version %d", r.version())
		}
		second := g.open(g.config("n2", 0, "n1:1"))
		g.until("it votes", func() bool { return second.node.voters() == 2 })

		r.clusterVersion.Store(formatChains) // pretend that one member is older
		var refused *ClusterError
		if _, err := r.Propose(t.Context(), Proposal{Tx: schemaOf(ownWildcards)}); !errors.As(err, &refused) || !strings.Contains(err.Error(), "version 4") {
			t.Errorf("a schema of newer rules: %v", err)
		}
		propose(t, r, Proposal{Tx: schemaOf(testSchema + "\n")})
		r.clusterVersion.Store(formatRules)
		g.same()
	})
}
