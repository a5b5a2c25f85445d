package backend

import (
	"log/slog"

	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/store"
)

// Deletions is what a call has deleted, also if it failed later. With it, the call's log line
// identifies the revisions to undo.
type Deletions struct {
	count       int
	filter      string
	first, last store.Revision
}

func (c *Call) noteDeletions(tx *store.Transaction, rev store.Revision, count int) {
	if c == nil {
		return
	}
	before := c.Deletions.Load()
	if before == nil && count+len(tx.Deletes) == 0 {
		return
	}
	if len(tx.Documents) == 1 && sourcestate.IsDocument(tx.Documents[0].Key, tx.Documents[0].Value) {
		return // a source makes many rounds a second, and they cannot be undone
	}
	d := &Deletions{first: rev}
	if before != nil {
		*d = *before
	}
	if d.filter == "" && len(tx.Deletes) > 0 {
		d.filter = tx.Deletes[0].Filter.String()
	}
	d.count += count
	d.last = rev
	c.Deletions.Store(d)
}

// Attrs returns the attributes for the log.
func (d *Deletions) Attrs() []slog.Attr {
	attrs := []slog.Attr{slog.Uint64("revision", uint64(d.last)), slog.Int("deleted", d.count)}
	if d.first != d.last {
		attrs = append(attrs, slog.Uint64("first_revision", uint64(d.first)))
	}
	if d.filter != "" {
		attrs = append(attrs, slog.String("filter", d.filter))
	}
	return attrs
}
