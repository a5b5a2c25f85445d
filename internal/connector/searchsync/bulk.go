package searchsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
)

// change is one item of a bulk request.
type change struct {
	*hit
	move *move
	next entries // nil deletes the document
	err  error
}

// errItem marks the failure of one document, as opposed to that of its request.
var errItem = errors.New("cannot write")

func (ch *change) lines(c *collection, conditional bool) lines {
	target := object{"_index": ch.Index, "_id": ch.ID}
	if ch.Routing != "" {
		target["routing"] = ch.Routing
	}
	if ch.next == nil || (conditional && ch.Term > 0) {
		target["if_seq_no"] = ch.SeqNo
		target["if_primary_term"] = ch.Term
	} else {
		target["retry_on_conflict"] = 10
	}
	if ch.next == nil {
		return lines{object{"delete": target}}
	}
	return lines{object{"update": target}, object{"doc": c.encode(ch.next), "doc_as_upsert": ch.absent}}
}

// bulk sends changes, and sets the err of each.
func (x *Indexes) bulk(ctx context.Context, c *collection, changes []*change, conditional bool) {
	var body lines
	for _, ch := range changes {
		body = append(body, ch.lines(c, conditional)...)
	}
	type result struct {
		Status int
		Error  cause
	}
	var done struct {
		Items []struct{ Update, Delete, Index result } // Index if an ingest pipeline fails
	}
	err := x.send(ctx, http.MethodPost, "/_bulk?timeout="+shardTimeout.String(), body, &done)
	if half := len(changes) / 2; statusOf(err) == http.StatusRequestEntityTooLarge {
		if half > 0 {
			x.bulk(ctx, c, changes[:half], conditional)
			x.bulk(ctx, c, changes[half:], conditional)
			return
		}
		err = fmt.Errorf("%w %s in %s: %w", errItem, changes[0].ID, changes[0].Index, err)
	}
	if err == nil && len(done.Items) != len(changes) {
		err = fmt.Errorf("%w: %d results for %d writes to %s", errIncomplete, len(done.Items), len(changes), c.name)
	}
	for i, ch := range changes {
		ch.err = err
		if err != nil {
			continue
		}
		r := cmp.Or(done.Items[i].Update, done.Items[i].Delete, done.Items[i].Index)
		// A pipeline's refusal can have status 500, but is not transient, and must not hold up other writes.
		if ch.absent && done.Items[i].Index.Error.Type != "" && r.Status != http.StatusTooManyRequests {
			ch.err = fmt.Errorf("%w %s in %s: the ingest pipeline refused a new document with only permission fields (%s: %s); "+
				"let it accept those, or pass --no-create to write no placeholders", errItem, ch.ID, ch.Index, r.Error.Type, r.Error.Reason)
			continue
		}
		if r.Status == http.StatusNotFound { // deleted since it was read
			r.Status = http.StatusConflict
		}
		if r.Status != http.StatusOK && r.Status != http.StatusCreated {
			ch.err = fmt.Errorf("%w %s in %s: %w", errItem, ch.ID, ch.Index, &responseError{r.Status, r.Error})
		}
	}
}
