package accessdiff

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/schema"
)

const folderSchema = `
	definition user {}
	definition company {
		relation member: user
	}
	definition folder {
		relation company: company
		relation parent: folder
		relation viewer: user
		permission view = (viewer & company->member) + parent->view
	}
	definition doc {
		relation folder: folder
		permission view = folder->view
	}`

// scatteredListing has three documents in each folder. Their order is the worst for a cache.
func scatteredListing(companies, folders int, more ...string) (*Comparison, *countingReader) {
	for u := range 200 * companies {
		more = append(more, fmt.Sprintf("company:%d#member@user:%d", u%companies, u))
	}
	for f := range folders {
		more = append(more, fmt.Sprintf("folder:%d#company@company:%d", f, f%companies), fmt.Sprintf("folder:%d#viewer@user:%[1]d", f))
	}
	for d := range 3 * folders {
		more = append(more, fmt.Sprintf("doc:%05d#folder@folder:%d", d, d%folders))
	}
	c, reader := tenantListing(0, 0, more...)
	c.Before.Schema = must(schema.Compile(folderSchema, schema.Options{}))
	c.Resource.Type = "doc"
	return c, reader
}

func TestReadsWithLittleMemory(t *testing.T) {
	const folders = 400
	reads := func(memory int64) int {
		c, reader := scatteredListing(10, folders)
		c.Before.Limits.CandidateBytes = memory
		if got := len(collect(t.Context(), t, c)); got != 3*folders {
			t.Errorf("%d bytes: got %d differences, want %d", memory, got, 3*folders)
		}
		return reader.reads
	}
	once := reads(defaultMaxBytes)
	if got := reads(600 * folders); got != once {
		t.Errorf("with room for all results: got %d reads, want %d", got, once)
	}
	const readsPerFolder = 5
	if got := reads(150 * folders); got <= once || got > once+2*folders*readsPerFolder {
		t.Errorf("with room for the companies: %d reads became %d, want only folders to be read again", once, got)
	}
}

func TestCycleIsEvictedWhole(t *testing.T) {
	c, _ := scatteredListing(1, 3, strings.Fields("folder:0#parent@folder:1 folder:1#parent@folder:2 folder:2#parent@folder:0")...)
	r := c.newRun(t.Context())
	r.cache.overflow.file.Dir = t.TempDir()
	defer r.cache.overflow.close()
	r.findKinds()
	view := r.targets()[0][0].formulas[before]
	var first int32
	for i := range 100 {
		height := r.evaluate(view, r.object(engine.Object{Type: "doc", ID: fmt.Sprintf("%05d", i%3)})).height
		if i == 0 {
			first = height
		}
		r.compact()
		r.cache.shrink(20 * i)
		if height != first || r.cache.bytes > 20*i || r.err != nil {
			t.Fatalf("round %d: height %d became %d, with %d bytes and error %v", i, first, height, r.cache.bytes, r.err)
		}
	}
}

func TestEvictedResultsAreReadFromDisk(t *testing.T) {
	const folders = 400
	run := func(memory int64, checkSpace func() error) (string, int) {
		c, reader := scatteredListing(10, folders)
		defer c.Close()
		c.Before.Limits.CandidateBytes = memory
		c.maxShortcutBytes = defaultMaxBytes
		c.Scratch = spool.Config{Dir: t.TempDir(), CheckSpace: checkSpace}
		found := collect(t.Context(), t, c)
		return fmt.Sprint(found), reader.reads
	}
	want, once := run(defaultMaxBytes, nil)
	if got, reads := run(200*folders, nil); got != want || reads > once+once/10 {
		t.Errorf("%d reads became %d; same result: %t", once, reads, got == want)
	}
	full := func() error { return errors.New("the disk is full") }
	if got, reads := run(200*folders, full); got != want || reads <= once+once/10 {
		t.Errorf("with a full disk, %d reads became %d; same result: %t", once, reads, got == want)
	}
}

func TestOverflowDetectsCollisions(t *testing.T) {
	f := overflow{maxBytes: offsetBytes}
	f.file.Dir = t.TempDir()
	defer f.close()
	stored := engine.Object{Type: "folder", ID: "ab"}
	f.put(stored, &record{packed: []uint32{0, 1, 1, 7}})
	for _, name := range []engine.Object{stored, {Type: "folder", ID: "a"}, {Type: "fold", ID: "ab"}, {Type: "bfolder", ID: "a"}} {
		_, hash := f.key(name)
		f.offsets[hash] = 0
		if got := f.get(name); (got != nil) != (name == stored) {
			t.Errorf("%s has the record %v", name, got)
		}
	}
}
