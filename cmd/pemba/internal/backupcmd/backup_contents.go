package backupcmd

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// contents summarizes what a backup or a store holds, so that the two can be compared. The summary
// depends neither on the order of the items, nor on revisions, nor on how numbers are spelled.
type contents struct {
	schema    string
	permanent checksum   // relationships without an expiration
	expiring  []expiring // the others, which a store may remove at any time after that
	tuples    checksum
	documents map[string]documentSum

	buffer []byte
}

// checksum is the count and the sum of the hashes of some items.
type checksum struct {
	count int64
	hash  [2]uint64
}

type expiring struct {
	second int64
	hash   [2]uint64
}

type documentSum struct {
	sealed bool
	hash   [2]uint64
}

func newContents() *contents { return &contents{documents: map[string]documentSum{}} }

func hashOf(data []byte) [2]uint64 {
	sum := sha256.Sum256(data)
	return [2]uint64{binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])}
}

func (c *checksum) add(hash [2]uint64) {
	c.count++
	c.hash[0] += hash[0]
	c.hash[1] += hash[1]
}

func (c checksum) String() string {
	return fmt.Sprintf("%d (hash %016x%016x)", c.count, c.hash[0], c.hash[1])
}

// hashRelationship includes a time: the expiration of a relationship, or the creation of a tuple.
func (c *contents) hashRelationship(r *engine.Relationship, at time.Time) [2]uint64 {
	b := c.buffer[:0]
	for _, part := range [...]string{r.Resource.Type, r.Resource.ID, r.Relation, r.Subject.Type, r.Subject.ID, r.Subject.Relation} {
		b = append(append(b, part...), 0)
	}
	if !at.IsZero() {
		b = at.UTC().AppendFormat(b, time.RFC3339Nano)
	}
	if r.Trait != nil && r.Trait.Caveat != "" {
		b = append(append(b, 0), r.Trait.Caveat...)
		b = appendValue(b, r.Trait.Context)
	}
	c.buffer = b
	return hashOf(b)
}

// appendValue appends a value of a caveat context. The API may respell a number, such as 1e3 as 1000.
func appendValue(b []byte, value any) []byte {
	switch v := value.(type) {
	case map[string]any:
		b = append(b, '{')
		for _, key := range slices.Sorted(maps.Keys(v)) {
			b = appendValue(strconv.AppendQuote(b, key), v[key])
		}
		return append(b, '}')
	case []any:
		b = append(b, '[')
		for _, item := range v {
			b = appendValue(b, item)
		}
		return append(b, ']')
	case string:
		return strconv.AppendQuote(b, v)
	}
	text := fmt.Sprint(value)
	if number, err := strconv.ParseFloat(text, 64); err == nil {
		text = strconv.FormatFloat(number+0, 'g', -1, 64) // the addition turns -0 into 0
	}
	return append(append(b, text...), ',')
}

func (c *contents) addRelationship(r engine.Relationship) {
	if r.Trait == nil || r.Trait.Expires.IsZero() {
		c.permanent.add(c.hashRelationship(&r, time.Time{}))
		return
	}
	c.expiring = append(c.expiring, expiring{r.Trait.Expires.Unix(), c.hashRelationship(&r, r.Trait.Expires)})
}

func (c *contents) addTuple(u store.TupleUpdate) {
	c.tuples.add(c.hashRelationship(&u.Relationship, u.Time))
}

func (c *contents) addDocument(d *backup.Document) error {
	if openfga.HoldsTuples(d.Key) {
		page, err := store.ParseTuplePage(d.Value)
		for _, u := range page.Updates {
			c.addTuple(u)
		}
		return err
	}
	text := bytes.NewBufferString(d.Chain + "\x00")
	if err := json.Compact(text, d.Value); err != nil {
		return fmt.Errorf("document %q: %w", d.Key, err)
	}
	c.documents[d.Key] = documentSum{d.Sealed, hashOf(text.Bytes())}
	return nil
}

// relationshipsAt sums the relationships that have not expired at a time.
func (c *contents) relationshipsAt(now time.Time) checksum {
	sum := c.permanent
	for _, e := range c.expiring {
		if e.second > now.Unix() {
			sum.add(e.hash)
		}
	}
	return sum
}

// mismatchError means that restored data differs from its backup.
type mismatchError struct{ difference string }

func (e *mismatchError) Error() string {
	return "the restored data differs from the backup: " + e.difference
}

// compare returns a *mismatchError unless got has the contents of the backup. It ignores
// relationships that have expired at now, and additional documents, which a server writes itself.
func (c *contents) compare(got *contents, now time.Time) error {
	if want, have := c.relationshipsAt(now), got.relationshipsAt(now); have != want {
		return &mismatchError{fmt.Sprintf("its relationships number %s instead of %s", have, want)}
	}
	if got.tuples != c.tuples {
		return &mismatchError{fmt.Sprintf("the tuples of its stores number %s instead of %s", got.tuples, c.tuples)}
	}
	if got.schema != c.schema {
		return &mismatchError{"it has another schema"}
	}
	for key, want := range c.documents {
		if got.documents[key] != want {
			return &mismatchError{fmt.Sprintf("the document %q is missing or has another value", key)}
		}
	}
	return nil
}

// scratchContents returns what a restore of a replayed store must contain. It does not use the
// reads of the export, so it detects whatever they omit.
func scratchContents(ctx context.Context, scratch *store.Store) (*contents, error) {
	snap, err := scratch.Snapshot(0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	c := newContents()
	if current, err := snap.Schema(); err == nil {
		c.schema = current.Source()
	} else if !errors.Is(err, store.ErrNoSchema) {
		return nil, err
	}
	spaces, err := openfga.ReadSpaces(ctx, snap)
	if err != nil {
		return nil, err
	}
	relationship := func(u store.TupleUpdate) error {
		if u.Time.IsZero() {
			c.addRelationship(u.Relationship)
		} else if !spaces.OmitsTuple(u.Relationship.Resource.Type) {
			c.addTuple(u)
		}
		return nil
	}
	document := func(doc store.Document) error {
		sealed := doc.Class == store.ClassSealed
		if sealed {
			if portal.EndsWithRestore(doc.Key, doc.Value) {
				return nil
			}
			if revoked, err := portal.Revoked(ctx, &replica.Snapshot{Snapshot: snap}, doc); err != nil || revoked {
				return err
			}
		}
		if spaces.OmitsDocument(doc.Key) {
			return nil
		}
		return c.addDocument(&backup.Document{Key: doc.Key, Chain: doc.Chain(), Value: doc.Value, Sealed: sealed})
	}
	return c, scratch.Audit(ctx, relationship, document)
}
