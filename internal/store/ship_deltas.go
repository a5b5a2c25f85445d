package store

import (
	"cmp"
	"fmt"
	"io"
	"iter"
)

// Delta is what one revision of a continuous backup wrote.
type Delta struct {
	RecordHead
	SchemaText string     // if Schema is set
	Documents  []Document // a deleted one has no Value

	// Label has no IDs, which a backup omits. Labeled says whether the revision had one.
	Label   Label
	Labeled bool

	// Changes yields the relationships and tuples. It can be used once, before the next Delta is read.
	Changes iter.Seq[Change]
}

// ReadDeltas yields deltas without applying them, so it needs no state and verifies no state hash.
// As for ReplayFrom, both readers have the same deltas.
func ReadDeltas(first, second io.Reader) iter.Seq2[*Delta, error] {
	return func(yield func(*Delta, error) bool) {
		in := &deltaReader{from: first}
		again := &deltaReader{from: second}
		for in.more() {
			d, err := in.delta()
			var out *Delta
			if err == nil {
				out, err = d.describe(again)
			}
			if !yield(out, err) || err != nil {
				return
			}
			if again.err != nil {
				break
			}
		}
		if err := cmp.Or(in.err, again.err); err != nil {
			yield(nil, err)
		}
	}
}

func (d *delta) describe(changes *deltaReader) (out *Delta, err error) {
	out = &Delta{
		RecordHead: RecordHead{Revision: d.Revision, Time: d.Time(), Actor: d.actor, Schema: d.schema != nil, Expiry: d.flags&removesExpired != 0},
		SchemaText: string(d.schema),
		Label:      Label{First: d.flags&labelFirst != 0, More: d.flags&labelMore != 0},
		Labeled:    d.flags&labeled != 0,
		Changes:    changes.changesOf(d),
	}
	if len(d.metadata) > 0 {
		if out.Metadata, err = decodeJSON(d.metadata); err != nil {
			return nil, fmt.Errorf("the metadata of revision %d: %w", d.Revision, err)
		}
	}
	for _, e := range d.documents {
		doc := Document{Key: string(e.key[1:]), Version: d.Revision, Value: e.value}
		doc.Class, doc.Chained = splitMark(e.mark)
		out.Documents = append(out.Documents, doc)
	}
	return out, nil
}

func (in *deltaReader) changesOf(d *delta) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		in.skipTo(d.changesAt)
		for range d.changes {
			encoded, _ := in.relationship()
			if in.err != nil {
				return
			}
			c, err := encoded.decode()
			if err != nil {
				in.malformed()
				return
			}
			if !yield(c) {
				return
			}
		}
	}
}
