package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv/dirimage"
)

const (
	manifestName = "db/MANIFEST"
	revokingName = "db/000002.sst"
	olderLogName = "db/00001.mem"
	newerLogName = "db/00002.mem"
)

// killedStore returns what a kill leaves of a store with three tables and two write-ahead logs, and
// the state at which it must be opened. The second table revokes what the first grants.
func killedStore(t *testing.T) (dirimage.Image, []byte) {
	config := Config{Dir: t.TempDir(), CacheBytes: -1, MinFree: 1, memTable: smallMemTable}
	text := testSchema
	var state []byte
	var images []dirimage.Image
	for _, tx := range []*Transaction{
		{Schema: &text, Updates: updates(t, Create, "document:a#viewer@user:anne")},
		{Updates: updates(t, Delete, "document:a#viewer@user:anne")},
		{Updates: updates(t, Create, "document:b#viewer@user:anne")},
		{Updates: updates(t, Create, "document:c#viewer@user:anne")},
		{Updates: updates(t, Create, "document:d#viewer@user:anne")},
	} {
		s := openAt(t, config, state)
		apply(t, s, tx)
		state = s.State()
		if s.Head() > 3 {
			images = append(images, dirimage.Read(t, config.Dir))
		}
		must(t, s.Close())
	}
	images[0][newerLogName] = images[1][olderLogName]
	maps.DeleteFunc(images[0], func(name string, _ dirimage.File) bool { return strings.HasSuffix(name, ".vlog") }) // large, and empty
	return images[0], state
}

// withoutChange removes a change from the manifest. Change n lists table n.
func withoutChange(image dirimage.Image, n int) {
	f := image[manifestName]
	data := append([]byte(f.Data), make([]byte, int(f.Size)-len(f.Data))...)
	next := func(at int) int { return at + 8 + int(binary.BigEndian.Uint32(data[at:])) }
	at := 8
	for range n {
		at = next(at)
	}
	image[manifestName] = dirimage.Of(slices.Delete(data, at, next(at)))
}

func withTail(image dirimage.Image, name, tail string) {
	f := image[name]
	data := append([]byte(f.Data), make([]byte, int(f.Size)-len(f.Data))...)
	image[name] = dirimage.Of(append(data, tail...))
}

func withoutTable(image dirimage.Image) dirimage.Image {
	withoutChange(image, 2)
	delete(image, revokingName)
	return image
}

// startAt opens and closes a store, and reports whether that verified it.
func startAt(t *testing.T, c Config, state []byte) (verified bool, _ error) {
	t.Helper()
	var log bytes.Buffer
	c.CacheBytes = -1
	c.memTable = smallMemTable
	c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	c.Damaged = func(fault string) { t.Errorf("a start reported damage: %s", fault) }
	s, err := OpenAt(c, func() ([]byte, error) { return state, nil })
	if err == nil {
		if n := count(t, s); n != 3 {
			t.Errorf("%d relationships, want 3", n)
		}
		err = s.Close()
	}
	return strings.Contains(log.String(), "verifying"), err
}

func TestStartVerifiesOnlyInDoubt(t *testing.T) {
	intact, state := killedStore(t)
	for name, test := range map[string]struct {
		change   func(dirimage.Image)
		verified bool
	}{
		"ordinary kill":    {func(dirimage.Image) {}, false},
		"unfinished table": {func(i dirimage.Image) { i["db/000009.sst"] = dirimage.File{Size: 5000} }, false},
		"killed trial":     {func(i dirimage.Image) { i["trial/00001.mem"] = i[olderLogName] }, false},
		"unlisted table":   {func(i dirimage.Image) { i["db/000009.sst"] = i[revokingName] }, true},
		"torn manifest":    {func(i dirimage.Image) { withTail(i, manifestName, "\x00\x00\x10\x00sum.part") }, true},
		"unwritten change": {func(i dirimage.Image) { withTail(i, manifestName, "\x00\x00\x00\x02sum.\x00\x00") }, true},
		"torn older log":   {func(i dirimage.Image) { withTail(i, olderLogName, "x") }, true},
		"torn newer log":   {func(i dirimage.Image) { withTail(i, newerLogName, "x") }, true},
		"old links":        {func(i dirimage.Image) { i["aside/000002.sst"] = i[revokingName] }, true},
		"gap between logs": {func(i dirimage.Image) { i["db/00004.mem"] = i[newerLogName] }, true},
	} {
		t.Run(name, func(t *testing.T) {
			image := maps.Clone(intact)
			test.change(image)
			c := Config{Dir: image.Write(t), MinFree: 1}
			if verified, err := startAt(t, c, state); err != nil || verified != test.verified {
				t.Fatalf("verified: %v, want %v; error: %v", verified, test.verified, err)
			}
			for name := range dirimage.Read(t, c.Dir) {
				if dir := filepath.Dir(name); dir != "." && dir != databaseDir || name == "db/000009.sst" {
					t.Errorf("%s is left", name)
				}
			}
			if verified, err := startAt(t, c, state); err != nil || verified {
				t.Errorf("the next start verified: %v; error: %v", verified, err)
			}
		})
	}
}

func TestStartRefusesGaps(t *testing.T) {
	intact, state := killedStore(t)
	for name, test := range map[string]struct {
		change func(dirimage.Image)
		says   string
	}{
		"short manifest": {func(i dirimage.Image) { i[manifestName] = i[manifestName].Truncated(i[manifestName].Size - 1) }, "has lost table"},
		"unlisted table": {func(i dirimage.Image) { withoutChange(i, 2) }, "state hash"},
		"torn manifest":  {func(i dirimage.Image) { withTail(withoutTable(i), manifestName, "x") }, "state hash"},
		"old links":      {func(i dirimage.Image) { withoutTable(i)["aside/000002.sst"] = intact[revokingName] }, "state hash"},
		"older log cut":  {func(i dirimage.Image) { i[olderLogName] = i[olderLogName].Truncated(40) }, "state hash"},
		"older log gone": {func(i dirimage.Image) { delete(i, olderLogName) }, "state hash"},
		"newer log flip": {func(i dirimage.Image) { i[newerLogName] = i[newerLogName].Flipped(40, 0) }, "revision 5 was written"},
	} {
		t.Run(name, func(t *testing.T) {
			image := maps.Clone(intact)
			test.change(image)
			c := Config{Dir: image.Write(t), MinFree: 1}
			for range 2 {
				if _, err := startAt(t, c, state); !errors.As(err, new(*CorruptError)) || !strings.Contains(err.Error(), test.says) {
					t.Fatalf("got %v", err)
				}
				if changed := image.Differences(dirimage.Read(t, c.Dir)); len(changed) > 0 {
					t.Fatalf("it changed %q", changed)
				}
			}
		})
	}
}

// ballast is the size that smallDisk assumes for the files that it is given.
const ballast = 100 << 20

// smallDisk returns a disk that has free bytes, and more when the named files are removed.
func smallDisk(dir string, free uint64, names ...string) func(string) (uint64, uint64, error) {
	return func(string) (uint64, uint64, error) {
		now := free
		for _, name := range names {
			if _, err := os.Stat(filepath.Join(dir, name)); errors.Is(err, fs.ErrNotExist) {
				now += ballast
			}
		}
		return now, 1 << 40, nil
	}
}

func TestStartOnFullDisk(t *testing.T) {
	intact, state := killedStore(t)
	for name, content := range map[string]dirimage.File{
		"db/000009.sst": {Size: 5000}, "db/000010.sst": intact[revokingName], "db-1/000001.sst": {},
		"aside/000002.sst": {}, "graph/1.graph": {}, "trial/00001.mem": {},
	} {
		image := maps.Clone(intact)
		image[name] = content
		dir := image.Write(t)
		if _, err := startAt(t, Config{Dir: dir, Disk: smallDisk(dir, 0, name)}, state); err != nil {
			t.Errorf("%s fills the disk: %v", name, err)
		}
	}
	dir := intact.Write(t)
	if _, err := startAt(t, Config{Dir: dir, Disk: smallDisk(dir, 1<<20)}, state); !errors.As(err, new(*DiskFullError)) {
		t.Errorf("without room for a table: %v", err)
	}
	if changed := intact.Differences(dirimage.Read(t, dir)); len(changed) > 0 {
		t.Errorf("it changed %q", changed)
	}
	if _, err := startAt(t, Config{Dir: dir, Disk: smallDisk(dir, DefaultMinFree/deletingNeeds/2)}, state); err != nil {
		t.Errorf("below the limit for deletes: %v", err)
	}
}

func TestFullDiskKeepsDoubt(t *testing.T) {
	image, state := killedStore(t)
	withoutChange(image, 2)
	for _, minFree := range []uint64{DefaultMinFree, 1} { // with 1, it starts although no mirror fits
		dir := image.Write(t)
		c := Config{Dir: dir, MinFree: minFree, Disk: smallDisk(dir, 0, revokingName)}
		if minFree == 1 {
			c.Disk = smallDisk(dir, 2<<20)
		}
		for range 2 {
			if _, err := startAt(t, c, state); !errors.As(err, new(*CorruptError)) {
				t.Fatalf("got %v", err)
			}
		}
	}

	withTail(image, manifestName, "x")
	dir := image.Write(t)
	if _, err := startAt(t, Config{Dir: dir, Disk: smallDisk(dir, 0, revokingName)}, state); !errors.As(err, new(*DiskFullError)) {
		t.Errorf("with a torn manifest: %v", err)
	}
	if changed := image.Differences(dirimage.Read(t, dir)); len(changed) > 0 {
		t.Errorf("with a torn manifest, it changed %q", changed)
	}
}
