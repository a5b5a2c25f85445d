package timeline

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pemba-authz/pemba/internal/lib/durable"
	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// The files of Records.
const (
	SupersededFile = "surpassed" // the epoch of the newer timeline that a node has learned of
	formerFile     = "former"    // the addresses of members that a recovery or restore left behind, one per line
	conflictFile   = "conflict"  // a peerv1.Conflict as JSON
	unusedFile     = "unused"    // exists from a restore or recovery until the node first serves; see supersedeMark
	tentativeFile  = "tentative" // the timeline is still tentative, although it was used without a network
	yieldedFile    = "yielded"   // the address at which a tentative timeline found the earlier one alive
)

// Records is the directory in which a node keeps what it knows of other timelines.
type Records string

func (d Records) path(file string) string { return filepath.Join(string(d), file) }

// NewerEpoch returns the epoch that supersedes the node's; 0 for none.
func (d Records) NewerEpoch() (uint64, error) {
	name := d.path(SupersededFile)
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s contains %.80q, which is not a valid epoch", name, text)
	}
	return n, nil
}

// CheckEpoch returns an error if a newer epoch than the node's own is recorded.
func (d Records) CheckEpoch(ours uint64) error {
	newest, err := d.NewerEpoch()
	if err != nil || newest <= ours {
		return err
	}
	return errSuperseded(ours, newest)
}

// errSuperseded is the reason why a node with an old timeline stops.
func errSuperseded(ours, newest uint64) error {
	return replicaerr.Refuse(replicaerr.ClusterState, "the cluster was recovered without this node, or restored from a backup: this node has epoch %d, which epoch %d supersedes. "+
		"Keep the data directory: it may hold the only copy of later writes. To join the new history, move it aside. "+
		"To go back to this node's data, stop all nodes and run `pemba cluster recover --supersede` on it", ours, newest)
}

// Former returns the addresses of the members that were left behind.
func (d Records) Former() ([]string, error) {
	text, err := os.ReadFile(d.path(formerFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return strings.Fields(string(text)), err
}

// AddFormer adds addresses to the stored ones, and returns all.
func (d Records) AddFormer(more []string) ([]string, error) {
	all, err := d.Former()
	if err != nil {
		return nil, err
	}
	all = append(all, more...)
	slices.Sort(all)
	all = slices.Compact(all)
	return all, durable.WriteFile(d.path(formerFile), []byte(strings.Join(all, "\n")+"\n"))
}

// Conflict returns the recorded conflict, nil for none, and whether the timeline is unused.
func (d Records) Conflict() (c *peerv1.Conflict, unused bool, err error) {
	_, err = os.Stat(d.path(unusedFile))
	unused = err == nil
	name := d.path(conflictFile)
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, unused, nil
	}
	c = &peerv1.Conflict{}
	if err == nil {
		err = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(text, c)
	}
	if err != nil {
		return nil, unused, fmt.Errorf("reading the history conflict in %s: %w", name, err)
	}
	return c, unused, nil
}

func (d Records) markUnused(supersede bool) error {
	if supersede {
		return durable.WriteFile(d.path(unusedFile), []byte(supersedeMark))
	}
	return durable.WriteFile(d.path(unusedFile), nil)
}

// BeginTimeline records that the node has a new, unused timeline, which nothing supersedes or rivals.
// It is tentative unless supersede is set.
func (d Records) BeginTimeline(supersede bool) error {
	return errors.Join(d.markUnused(supersede), d.remove(SupersededFile, conflictFile, tentativeFile, yieldedFile))
}

// remove durably removes those of the files that exist.
func (d Records) remove(names ...string) error {
	for _, name := range names {
		if err := os.Remove(d.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	dir, err := os.Open(string(d))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
