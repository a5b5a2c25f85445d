package store

import (
	"errors"
	"os"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// checkpointRig has changes that are neither in its graph file nor in retained records.
func checkpointRig(t *testing.T) *graphRig {
	r := viewersRig(t, 100)
	r.write(Delete, "document:d0#viewer@user:anne", "document:d1#viewer@user:anne")
	r.write(Touch, "document:new#viewer@user:anne", `document:d2#viewer@user:bo[on_day:{"day":"monday"}]`)
	r.dropHistory()
	return r
}

func (r *graphRig) dropHistory() {
	apply(r.t, r.Store, &Transaction{Floor: r.Head() + 1})
	must(r.t, errors.Join(r.Settle(r.Head()), r.Compact(r.t.Context())))
}

func (r *graphRig) checkpointFile() string { return r.files()[0] + ".delta" }

func TestGraphOutlivesTheRetentionWithoutMerges(t *testing.T) {
	r := checkpointRig(t)
	base := r.files()[0]
	testenv.Eventually(t, "a running store writes a checkpoint", func() bool {
		_, err := os.Stat(r.checkpointFile())
		return err == nil
	})
	r.write(Delete, "document:d3#viewer@user:anne")
	for range 2 {
		r.restart(func() {})
		r.expect(0, 0)
		r.views(98)
		r.dropHistory()
		r.setup.Thresholds = graphThresholds(rigVersions)
		r.setup.Thresholds.StartBytes = 1
	}
	if files := r.files(); files[0] != base {
		t.Errorf("%s was rewritten: %v", base, files)
	}
	r.merge()
	r.closeWithoutLeaks()
}

func TestGraphRejectsCheckpoints(t *testing.T) {
	for name, damage := range map[string]func(data []byte) []byte{
		"empty":     func([]byte) []byte { return nil },
		"truncated": func(data []byte) []byte { return data[:len(data)-20] },
		"checksum": func(data []byte) []byte {
			data[len(data)-6]++
			return data
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := checkpointRig(t)
			r.restart(func() {
				data, err := os.ReadFile(r.checkpointFile())
				must(t, err)
				must(t, os.WriteFile(r.checkpointFile(), damage(data), 0o600))
			})
			r.expect(1, 0)
		})
	}
}

func TestCheckpointOfAnotherBase(t *testing.T) {
	r := checkpointRig(t)
	r.restart(func() {})
	old, err := os.ReadFile(r.checkpointFile())
	must(t, err)
	r.write(Delete, "document:d3#viewer@user:anne")
	r.write(Create, "document:d0#viewer@user:anne")
	r.merge()
	r.restart(func() { must(t, os.WriteFile(r.checkpointFile(), old, 0o600)) })
	r.expect(0, 0)
	if g := r.Stats().Graph; g.DeltaBytes != 0 {
		t.Errorf("%+v, want no delta", g)
	}
}

func TestCheckpointAheadOfTheLog(t *testing.T) {
	// The other history also writes a. An entry that no replay overwrites would be damage.
	const a, b = "document:a#viewer@user:anne", "document:b#viewer@user:anne"
	for builds, replayed := range [][]string{{a}, {a, b}} {
		r := viewersRig(t, 10)
		state := r.State()
		r.write(Create, a)
		apply(t, r.Store, &Transaction{Floor: r.Head()})
		must(t, r.Close())
		r.Store = openAt(t, r.setup, state)
		r.views(10)
		r.write(Create, replayed...)
		apply(t, r.Store, &Transaction{Floor: r.Head()})
		r.expect(uint64(builds), 0)
	}
}
