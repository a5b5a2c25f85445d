package pgsource

import (
	"context"
	"errors"
	"io"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// updateOf touches a relationship, or deletes it after a minus sign.
func (s *Source) updateOf(line string) (*v1.RelationshipUpdate, error) {
	u := &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH}
	if line[0] == '-' {
		u.Operation = v1.RelationshipUpdate_OPERATION_DELETE
		line = line[1:]
	}
	r, err := parse(line)
	if err == nil {
		u.Relationship, err = cli.WireRelationship(s.plain(r))
	}
	return u, err
}

// fitsTransaction is false after an interrupted round, whose suspension only a bulk write ends.
func (f *Follower) fitsTransaction(lines *spool) bool {
	return lines.list.InMemory() && lines.lines <= sourcestate.MaxUpdates && f.doc.Begun == f.doc.Done
}

// writeRound completes a round in one transaction.
func (f *Follower) writeRound(ctx context.Context, rd *round, deletes []*v1.RelationshipFilter, lines *spool) error {
	var updates []*v1.RelationshipUpdate
	err := lines.each(func(line string) error {
		u, err := f.updateOf(line)
		updates = append(updates, u)
		return err
	})
	if err != nil {
		return err
	}
	return f.write(ctx, rd.next, deletes, updates)
}

// writeParts has the server order and split a round. onlyTouches lets it start sooner.
func (f *Follower) writeParts(ctx context.Context, rd *round, lines *spool, onlyTouches bool) error {
	if f.fitsTransaction(lines) {
		if err := f.writeRound(ctx, rd, nil, lines); !cli.TooLarge(err) {
			return err
		}
	}
	begun := f.doc
	begun.Begun = rd.next.Begun
	begun.Nonce = rd.next.Nonce
	if err := f.write(ctx, begun, nil, nil); err != nil {
		return err
	}
	begun.Problem = ""
	err := f.watched(ctx, "Pemba", func(ctx context.Context) error { return f.writeBulk(ctx, begun, lines, onlyTouches) })
	if err != nil {
		return err
	}
	return f.write(ctx, rd.next, nil, nil)
}

func (f *Follower) writeBulk(ctx context.Context, begun Document, lines *spool, onlyTouches bool) (err error) {
	o := &pembav1.WriteBulkOptions{}
	if o.Progress, err = f.documentUpdate(begun); err != nil {
		return err
	}
	if onlyTouches {
		o.Operation = v1.RelationshipUpdate_OPERATION_TOUCH
	}
	var w *cli.BulkWrite
	if f.feedsStore() {
		w, err = f.Client.StartSourceBulk(ctx, f.storeID, o)
	} else {
		w, err = f.Client.StartBulk(ctx, o)
	}
	if err != nil {
		return err
	}
	updates := func(yield func(*v1.RelationshipUpdate, error) bool) {
		err := lines.each(func(line string) error {
			if !yield(f.updateOf(line)) {
				return io.ErrClosedPipe
			}
			return nil
		})
		if err != nil && !errors.Is(err, io.ErrClosedPipe) {
			yield(nil, err)
		}
	}
	patience := min(1+lines.lines/maxMarks, longStep)
	var written uint64
	f.allow(patience)
	_, err = w.Run(updates, func(r *pembav1.WriteBulkResponse) {
		f.allow(patience)
		if r.Written > written {
			f.Reporter.Progress("updates written", int(r.Written-written))
			f.doc = begun
			f.version = r.Revision
			written = r.Written
		}
	})
	return err
}
