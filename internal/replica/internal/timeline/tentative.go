package timeline

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/pemba-authz/pemba/internal/lib/durable"
	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// A timeline that was begun without --supersede is tentative until its node first runs with a
// network: its directory may be a copy, and the cluster that it would supersede may be in use.
//
// Invariants:
//   - No other node learns of a tentative timeline. Nodes of every release stop when they learn of
//     a successor, so only the successor can protect them.
//   - A node that finds the earlier timeline alive yields, and stays stopped until it is recovered
//     or restored again. Otherwise a restart during a later outage would supersede that timeline.
//   - Use without a network, such as an export, leaves a timeline tentative.

// supersedeMark is the content of unusedFile if the timeline was never tentative.
const supersedeMark = "supersede\n"

// Tentative reports whether the timeline is tentative. It returns an error if the node has yielded.
func (d Records) Tentative() (bool, error) {
	address, yielded, err := d.read(yieldedFile)
	if err != nil {
		return false, err
	}
	if yielded {
		return false, errYielded(strings.TrimSpace(address))
	}
	_, kept, err := d.read(tentativeFile)
	if err != nil || kept {
		return kept, err
	}
	return d.unusedAndTentative()
}

func (d Records) unusedAndTentative() (bool, error) {
	mark, unused, err := d.read(unusedFile)
	return unused && mark != supersedeMark, err
}

// keepTentative lets a timeline stay tentative after unusedFile is removed.
func (d Records) keepTentative() error {
	tentative, err := d.unusedAndTentative()
	if err != nil || !tentative {
		return err
	}
	return durable.WriteFile(d.path(tentativeFile), nil)
}

// Confirm records that the earlier timeline was not found alive. Fence.Open completes that.
func (d Records) Confirm() error { return d.remove(tentativeFile) }

// Yield records that the earlier timeline is alive at an address, and returns why the node stops.
func (d Records) Yield(address string) error {
	err := durable.WriteFile(d.path(yieldedFile), []byte(address+"\n"))
	return errors.Join(errYielded(address), err)
}

func errYielded(address string) error {
	return replicaerr.Refuse(replicaerr.ClusterState, "this node was recovered or restored, but found its cluster running with a quorum at %s, and does not replace it. "+
		"To use this directory beside that cluster, run `pemba cluster recover --new-cluster` on it. To join the cluster, move the directory aside. "+
		"To replace the cluster, and lose its later writes, stop its nodes and run `pemba cluster recover --supersede` on this one", address)
}

func (d Records) read(file string) (text string, exists bool, _ error) {
	data, err := os.ReadFile(d.path(file))
	if errors.Is(err, fs.ErrNotExist) {
		return "", false, nil
	}
	return string(data), err == nil, err
}

// Predecessors returns the running nodes whose timeline h replaces.
func (h Timeline) Predecessors(nodes []*peerv1.StateResponse) []*peerv1.StateResponse {
	var running []*peerv1.StateResponse
	for _, node := range nodes {
		if h.Replaces(Of(node)) && !node.GetStanding().GetStopped() {
			running = append(running, node)
		}
	}
	return running
}

// WithQuorum returns one of the nodes whose timeline has a leader, or can elect one because most of
// its voters are among the nodes; nil if there is none.
func WithQuorum(nodes []*peerv1.StateResponse) *peerv1.StateResponse {
	running := map[string]Timeline{}
	for _, node := range nodes {
		running[node.GetId()] = Of(node)
	}
	for _, node := range nodes {
		voters, present := 0, 0
		for _, member := range node.GetServers() {
			if !member.GetVoter() {
				continue
			}
			voters++
			if running[member.GetId()] == Of(node) {
				present++
			}
		}
		if node.GetLeader() != "" || 2*present > voters {
			return node
		}
	}
	return nil
}
