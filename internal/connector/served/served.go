// Package served decides whether a process may work on a database that has served a cluster before.
// A restored copy has production's sources and permissions, so its processes would otherwise take
// the place of production's, whose revocations would then stop.
package served

import (
	"errors"
	"fmt"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/replica"
)

// Cluster is one timeline of a cluster. The id alone would not do, because a restored copy keeps it.
// The zero value stands for no cluster.
type Cluster struct {
	ID      uint64 `json:"id,string"`
	Epoch   uint64 `json:"epoch,string"`
	History uint64 `json:"history,string"`
}

// Unknown stands for another cluster, whose process is too old to have recorded it.
var Unknown = Cluster{Epoch: 1}

// Of returns the cluster that issued a token, and the zero value for any other text.
func Of(token string) Cluster {
	id, epoch, history := replica.TokenTimeline(token)
	return Cluster{ID: id, Epoch: epoch, History: history}
}

// String uses the terms of `pemba cluster status`.
func (c Cluster) String() string {
	if c == Unknown {
		return "another cluster"
	}
	name := fmt.Sprintf("cluster %016x, epoch %d", c.ID, c.Epoch)
	if c.History != 0 {
		name += fmt.Sprintf(", history %016x", c.History)
	}
	return name
}

// Continues reports whether c is former, or was restored or recovered from it.
func (c Cluster) Continues(former Cluster) bool {
	return c == former || (c.ID == former.ID && c.Epoch > former.Epoch)
}

// Claim is the right of one process to a database. It outlasts the process's connections.
type Claim struct {
	Cluster Cluster // that the process is connected to now

	admitted Cluster // for which it was last admitted
}

// ErrOther is in the refusals of Admit.
var ErrOther = errors.New("nothing was changed")

// Admit fails if the database serves another cluster. A running process may move on to a restore
// that has taken its cluster's address, because the applications use that restore too.
func (c *Claim) Admit(recorded Cluster) error {
	movedOn := recorded == c.admitted && c.Cluster.Continues(recorded)
	if recorded == (Cluster{}) || recorded == c.Cluster || movedOn {
		if !movedOn { // until the move is recorded, the next attempt must be admitted too
			c.admitted = c.Cluster
		}
		return nil
	}
	return cli.Refusedf("%w: the database serves %v, but this command is connected to %v. For a drill or staging, point --url at a copy of the database. "+
		"If this cluster replaces the other, as after a restore, run the same `pemba source follow` or `pemba sync` once with --take-over", ErrOther, recorded, c.Cluster)
}

// Recorded notes that the database now names the claim's cluster.
func (c *Claim) Recorded() { c.admitted = c.Cluster }
