package zedbackup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
)

const marker = "ends every block"

func fixture(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile("testdata/" + name + ".avro")
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// readAll returns the schema, and then each relationship as text.
func readAll(data []byte) ([]string, error) {
	backup, err := NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	all := []string{backup.Schema}
	for {
		r, err := backup.Next()
		if errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return all, err
		}
		text := fmt.Sprintf("%s:%s#%s@%s:%s#%s", r.Resource.ObjectType, r.Resource.ObjectId, r.Relation,
			r.Subject.Object.ObjectType, r.Subject.Object.ObjectId, r.Subject.OptionalRelation)
		if c := r.OptionalCaveat; c != nil {
			text += fmt.Sprintf(" %s %v", c.CaveatName, c.Context.AsMap())
		}
		if at := r.OptionalExpiresAt; at != nil {
			text += " " + at.AsTime().Format(time.RFC3339Nano)
		}
		all = append(all, text)
	}
}

// avro encodes integers and strings.
func avro(values ...any) string {
	var out []byte
	for _, v := range values {
		switch v := v.(type) {
		case int:
			out = binary.AppendVarint(out, int64(v))
		case string:
			out = append(binary.AppendVarint(out, int64(len(v))), v...)
		}
	}
	return string(out)
}

// container returns a file with one block, which has no checksum to hide mutations behind.
func container(codec string, count int, records ...any) []byte {
	union := `[{"fields":[{"name":"schema_text"}]},{"fields":[{"name":"` + strings.ReplaceAll(expiringFields, " ", `"},{"name":"`) + `"}]}]`
	return []byte(Magic + avro(2, "avro.schema", union, "avro.codec", codec, 0) + marker + avro(count, avro(records...)) + marker)
}

func TestReader(t *testing.T) {
	for name, expires := range map[string][2]string{"current": {" 2999-01-02T03:04:05Z", " 1970-01-01T00:00:01Z"}, "old": {}} {
		got, err := readAll(fixture(t, name))
		want := slices.Repeat([]string{
			"page:0#reader@user:ana#...",
			"page:1#reader@user:ana# below map[most:1.152921504606847e+18 n:1e+18]",
			"page:2#reader@user:ana#" + expires[0],
			"page:3#reader@user:ana#" + expires[1],
		}, 2)
		if err != nil || !strings.Contains(got[0], "definition page") || !slices.Equal(got[1:], want) {
			t.Errorf("%s: %q, %v; want a schema and %q", name, got, err, want)
		}
	}
}

func TestReaderRefuses(t *testing.T) {
	for want, data := range map[string][]byte{
		"not a zed backup":              []byte("definition user {}"),
		"valid_from":                    fixture(t, "unknown-field"),
		`compressed with "deflate"`:     container("deflate", 1, 0, "a"),
		"wrong checksum":                container("snappy", 1, 0, "a"),
		"does not begin with a schema":  container("null", 1, 1, "page"),
		"second schema":                 container("null", 2, 0, "a", 0, "b"),
		"unknown kind":                  container("null", 2, 0, "a", 2),
		"more records than it declares": container("null", 1, 0, "a", 0, "a"),
		"truncated":                     container("null", 2, 0, "a", 1, "page"),
		"claims to have":                container("null", 2, 0, "a", 1, maxLength+1),
	} {
		if _, err := readAll(data); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// TestZedBackupDamage cuts a backup at every byte and flips every bit.
func TestZedBackupDamage(t *testing.T) {
	whole := fixture(t, "current")
	want, err := readAll(whole)
	if err != nil {
		t.Fatal(err)
	}
	for i := range whole {
		if _, err := readAll(whole[:i]); err == nil && !bytes.HasSuffix(whole[:i], []byte(marker)) { // Avro marks no end
			t.Errorf("the first %d bytes pass for a backup", i)
		}
		for bit := range 8 {
			damaged := bytes.Clone(whole)
			damaged[i] ^= 1 << bit
			if got, err := readAll(damaged); err == nil && !slices.Equal(got, want) {
				t.Errorf("bit %d of byte %d changes the content unnoticed", bit, i)
			}
		}
	}
}

// FuzzReader: no input panics, and a valid backup is refused with a byte more or less.
func FuzzReader(tf *testing.F) {
	f := testenv.NewCorpus(tf)
	f.Add(fixture(tf, "current"))
	f.Add(fixture(tf, "old"))
	f.Add(container("null", 2, 0, "definition user {}", 1, "page", "1", "reader", "user", "ana", "", "below", "", 1000))
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := readAll(data); err != nil {
			return
		}
		for _, changed := range [][]byte{data[:len(data)-1], append(bytes.Clone(data), 0)} {
			if _, err := readAll(changed); err == nil {
				t.Fatalf("a backup of %d bytes is also accepted with %d", len(data), len(changed))
			}
		}
	})
}
