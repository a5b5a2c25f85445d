package relationshipcmd

import (
	"context"
	"fmt"
	"iter"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Import writes relationships. The result is never nil. bar shows the input, and is replaced if
// the server writes only after its end.
func Import(ctx context.Context, a *cli.App, cl *cli.Client, f ImportFlags, in iter.Seq2[engine.Relationship, error], bar *cli.Progress) (*pembav1.WriteBulkResponse, error) {
	defer func() { bar.Finish() }()
	o := &pembav1.WriteBulkOptions{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, BatchSize: uint32(min(f.batch, 1<<30)), SkipIdentical: f.Create && f.resume}
	if f.Create {
		o.Operation = v1.RelationshipUpdate_OPERATION_CREATE
	}
	var w *cli.BulkWrite
	err := f.streamErr
	done := &pembav1.WriteBulkResponse{}
	if err == nil {
		err = whileOverloaded(ctx, func() (err error) {
			w, err = cl.StartBulk(cli.InStore(ctx, f.change.storeID), o)
			return err
		})
	}
	unary := f.streamErr != nil
	switch {
	case unary && o.SkipIdentical:
		return done, fmt.Errorf("--resume requires one stream, so repeat the command without --create: %w", err)
	case unary:
		return done, (&unaryImport{client: cl, operation: o.Operation, streamErr: err, done: done, finalID: f.finalID}).run(ctx, in)
	case err != nil:
		return done, err
	}
	w.FinalID = f.finalID
	writing := false
	return w.Run(bulkUpdates(o.Operation, in), func(r *pembav1.WriteBulkResponse) {
		if f.observe != nil {
			f.observe(r)
		}
		if !writing && r.Total > r.Written+r.Unchanged {
			bar.Finish()
			bar = a.Progress(int64(r.Total), "writing")
			writing = true
		}
		if writing {
			bar.Set(int64(r.Written+r.Unchanged), int64(r.Total))
		}
	})
}

func listedUpdates(all []*v1.RelationshipUpdate) cli.Updates {
	return func(yield func(*v1.RelationshipUpdate, error) bool) {
		for _, u := range all {
			if !yield(u, nil) {
				return
			}
		}
	}
}

func bulkUpdates(op v1.RelationshipUpdate_Operation, in iter.Seq2[engine.Relationship, error]) cli.Updates {
	return func(yield func(*v1.RelationshipUpdate, error) bool) {
		for r, err := range in {
			u := &v1.RelationshipUpdate{Operation: op}
			if err == nil {
				u.Relationship, err = cli.WireRelationship(r)
			}
			if !yield(u, err) {
				return
			}
		}
	}
}
