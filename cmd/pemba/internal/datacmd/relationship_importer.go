package datacmd

import (
	"context"
	"iter"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/internal/importgate"
	"github.com/pemba-authz/pemba/schema"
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
	err := whileOverloaded(ctx, func() (err error) {
		w, err = cl.StartBulk(ctx, o)
		return err
	})
	if done := (&pembav1.WriteBulkResponse{}); cli.IsCode(err, codes.Unimplemented) && !o.SkipIdentical {
		return done, importUnordered(ctx, cl, o.Operation, in, done)
	} else if err != nil {
		return done, err
	}
	updates := func(yield func(*v1.RelationshipUpdate, error) bool) {
		for r, err := range in {
			u := &v1.RelationshipUpdate{Operation: o.Operation}
			if err == nil {
				u.Relationship, err = cli.WireRelationship(r)
			}
			if !yield(u, err) {
				return
			}
		}
	}
	writing := false
	return w.Run(updates, func(r *pembav1.WriteBulkResponse) {
		if !writing && r.Total > r.Written+r.Unchanged {
			bar.Finish()
			bar, writing = a.Progress(int64(r.Total), "writing"), true
		}
		if writing {
			bar.Set(int64(r.Written+r.Unchanged), int64(r.Total))
		}
	})
}

// maxUpdates is the default limit of WriteRelationships.
const maxUpdates = 1_000

// importUnordered is Import for SpiceDB and for servers before 0.4.0, which cannot order a change.
// It reads the whole input first, and refuses to split one that has exclusions.
func importUnordered(ctx context.Context, cl *cli.Client, op v1.RelationshipUpdate_Operation, in iter.Seq2[engine.Relationship, error], done *pembav1.WriteBulkResponse) error {
	s, err := cl.Schema(ctx)
	if err != nil {
		return err
	}
	parts, excluding, excludes := make([][]engine.Relationship, 1), effect.Model{Schemas: []*schema.Schema{s}}.Excluding(), false
	for group, err := range importgate.Groups(s, in) {
		if err != nil {
			return err
		}
		if len(parts[len(parts)-1])+len(group) > maxUpdates {
			parts = append(parts, nil)
		}
		for _, r := range group {
			parts[len(parts)-1], excludes = append(parts[len(parts)-1], r), excludes || excluding[effect.KindOf(&r)]
		}
		if excludes && len(parts) > 1 {
			return cli.Refusedf("an import of more than %d relationships with exclusions requires a server of version 0.4.0 or newer, which writes it in a safe order", maxUpdates)
		}
	}
	for _, part := range parts {
		updates, err := updatesOf(op, part)
		if err != nil || len(part) == 0 {
			return err
		}
		r, err := cl.Permissions.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: updates})
		if err != nil {
			return err
		}
		done.WrittenAt, done.Transactions, done.Written = r.WrittenAt, done.Transactions+1, done.Written+uint64(len(part))
	}
	return nil
}
