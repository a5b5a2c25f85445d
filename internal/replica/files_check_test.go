package replica

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftlog"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/dirimage"
)

const bansSchema = `definition user {}

definition document {
	relation viewer: user
	relation banned: user
	permission view = viewer - banned
}
`

func damageConfig(dir string) Config {
	limits := logThresholds(time.Hour, 4)
	limits.GraphFileBytes = 1
	limits.MergeBytes = 1
	return Config{Dir: dir, Logger: slog.New(slog.DiscardHandler), Store: store.Config{MinFree: 1, CacheBytes: 16 << 20, Thresholds: limits}}
}

// usedDirectory returns the files of a node after a kill and after a clean stop, and whether each
// relationship that it has ever had must exist. Each table, the write-ahead log and the journal have
// revocations and bans.
func usedDirectory(t *testing.T) (images map[string]dirimage.Image, model map[string]bool) {
	c := damageConfig(t.TempDir())
	model = map[string]bool{}
	users := 0
	work := func(r *Replica, rounds int) {
		for range rounds {
			users++
			viewer := func(doc string, user int) string { return fmt.Sprintf("document:%s#viewer@user:u%d", doc, user) }
			added := []string{viewer("a", users), viewer("b", users), fmt.Sprintf("document:b#banned@user:u%d", users-1)}
			tx := touch(t, added...)
			tx.Updates = append(tx.Updates, store.Update{Op: store.Delete, Relationship: relationship(t, viewer("a", users-1))})
			propose(t, r, Proposal{Tx: tx})
			for _, text := range added {
				model[text] = true
			}
			model[viewer("a", users-1)] = false
		}
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for round := range 3 {
		r := open(t, c)
		propose(t, r, Proposal{Tx: schemaOf(bansSchema)})
		work(r, 5)
		check(r.node.raft.Snapshot().Error())
		if round == 0 {
			check(r.store.Compact(t.Context()))
		}
		shut(t, r)
	}
	check(os.WriteFile(filepath.Join(c.Dir, raftDir, "votes.journal"), make([]byte, 8192), 0o600)) // as a member has
	r := open(t, c)
	work(r, raftlog.DirectAppends)
	check(r.verifier.Pass(r.ctx))
	check(r.node.raft.Snapshot().Error())
	work(r, 5)
	images = map[string]dirimage.Image{"kill": dirimage.Read(t, c.Dir)}
	shut(t, r)
	images["stop"] = dirimage.Read(t, c.Dir)
	return images, model
}

// faultsOf returns damaged versions of a file; nil stands for its removal.
func faultsOf(f dirimage.File, random *rand.Rand) map[string]*dirimage.File {
	faults := map[string]*dirimage.File{"removed": nil}
	if f.Data == "" {
		return faults
	}
	for range testenv.Size(1, 4) {
		for _, size := range []int64{f.Size - 1, random.Int64N(int64(len(f.Data)))} {
			faults[fmt.Sprint("cut to ", size)] = new(f.Truncated(size))
		}
		at := random.IntN(len(f.Data))
		for f.Data[at] == 0 { // mostly padding
			at = random.IntN(len(f.Data))
		}
		bit := random.IntN(8)
		faults[fmt.Sprintf("bit %d of byte %d", bit, at)] = new(f.Flipped(at, bit))
	}
	return faults
}

// TestDamagedFiles flips, truncates and removes each file of a data directory. The node must then
// answer correctly, or refuse to start with the remedy and without changing a file.
func TestDamagedFiles(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	images, model := usedDirectory(t)
	names := strings.Join(slices.Collect(maps.Keys(images["kill"])), " ")
	for _, kind := range strings.Fields("FORMAT CURRENT CHECKPOINT MANIFEST KEYREGISTRY .sst .mem .vlog log.db log.journal meta.json state.bin raft/id verified") {
		if !strings.Contains(names, kind) {
			t.Fatalf("there is no %s among %s", kind, names)
		}
	}
	for _, ending := range []string{"kill", "stop"} {
		intact := images[ending]
		for name, f := range intact {
			if strings.HasSuffix(name, ".vlog") { // its zeros would take most of the time
				intact[name] = f.Truncated(min(f.Size, 4096))
			}
		}
		if !startsCorrectly(t, intact, model) {
			t.Fatalf("it does not start after a %s", ending)
		}
		for _, name := range slices.Sorted(maps.Keys(intact)) {
			for fault, f := range faultsOf(intact[name], random) {
				image := maps.Clone(intact)
				delete(image, name)
				if f != nil {
					image[name] = *f
				}
				kind := regexp.MustCompile(`snapshots/[\d-]+`).ReplaceAllString(name, "snapshot")
				t.Run(ending+"/"+kind+"/"+fault, func(t *testing.T) { startsCorrectly(t, image, model) })
			}
		}
	}
}

// startsCorrectly reports whether a node starts. It fails the test if the node has the wrong data,
// or if its refusal is not as it should be.
func startsCorrectly(t *testing.T, image dirimage.Image, model map[string]bool) bool {
	t.Helper()
	c := damageConfig(image.Write(t))
	r, err := Open(t.Context(), c)
	if err != nil {
		if !strings.Contains(err.Error(), "keep the directory") {
			t.Errorf("there is no remedy: %v", err)
		}
		changed := image.Differences(dirimage.Read(t, c.Dir))
		if len(changed) > 0 {
			t.Errorf("it changed %q, and said: %v", changed, err)
		}
		if r, again := Open(t.Context(), c); again == nil {
			shut(t, r)
			t.Errorf("it started at the second attempt, after: %v", err)
		} else if again.Error() != err.Error() {
			t.Errorf("it said %q, and then %q", err, again)
		}
		return false
	}
	defer shut(t, r)
	testenv.Eventually(t, "an unreadable verdict is replaced", func() bool { return r.Damaged() == nil })
	for text, want := range model {
		if readable(t, r, text) != want {
			t.Errorf("%s exists: %v, want %v", text, !want, want)
		}
	}
	if _, err := r.store.VerifyWith(t.Context(), store.VerifyOptions{}); err != nil {
		t.Error(err)
	}
	return true
}

// An intact directory that must not be served is not recovered from its crash either.
func TestRefusedStandingChangesNoFile(t *testing.T) {
	refuses := func(t *testing.T, image dirimage.Image, reason string) {
		t.Helper()
		c := damageConfig(image.Write(t))
		if _, err := Open(t.Context(), c); err == nil || !strings.Contains(err.Error(), reason) {
			t.Fatalf("the start says %v, want %q", err, reason)
		}
		if changed := image.Differences(dirimage.Read(t, c.Dir)); len(changed) > 0 {
			t.Errorf("it changed %q", changed)
		}
	}
	t.Run("superseded", func(t *testing.T) {
		images, _ := usedDirectory(t)
		image := images["kill"]
		image[filepath.Join(raftDir, timeline.SupersededFile)] = dirimage.Of([]byte("7\n"))
		refuses(t, image, "cluster recover --supersede")
	})
	t.Run("member without a network", func(t *testing.T) {
		var image dirimage.Image
		grouped(t, func(t *testing.T, g *group) {
			join := []string{"n1:1", "n2:1"}
			first := g.open(g.config("n1", 2, join...))
			second := g.open(g.config("n2", 2, join...))
			g.until("the cluster serves", func() bool { return first.Serving() == nil && second.Serving() == nil })
			propose(t, first, Proposal{Tx: schemaOf(testSchema)})
			g.kill(first)
			image = dirimage.Read(t, first.config.Dir)
		})
		refuses(t, image, "one of 2 cluster members")
	})
}
