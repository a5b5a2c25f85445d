package pgsource

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"golang.org/x/sync/errgroup"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/sourcestate"
)

const partBytes = 1 << 20

// writeParts writes updates in order, preparing each part while the previous one is written.
func (f *Follower) writeParts(ctx context.Context, rd *round, phases ...*spool) error {
	begun := f.doc
	begun.Begun, begun.Nonce, begun.Problem = rd.next.Begun, rd.next.Nonce, ""
	var writing errgroup.Group
	defer func() { _ = writing.Wait() }() // only after another error
	var part []*v1.RelationshipUpdate
	size := 0
	for _, phase := range phases {
		err := phase.each(func(line string) error {
			if full := part; len(full) == sourcestate.MaxUpdates || size > partBytes {
				if err := writing.Wait(); err != nil {
					return err
				}
				writing.Go(func() error {
					err := f.writePart(ctx, begun, begun, full)
					if err == nil {
						f.Reporter.Progress("updates written", len(full))
					}
					return err
				})
				part, size = make([]*v1.RelationshipUpdate, 0, len(full)), 0
			}
			u, err := update(line)
			part, size = append(part, u), size+len(line)
			return err
		})
		if err != nil {
			return err
		}
	}
	if err := writing.Wait(); err != nil {
		return err
	}
	return f.writePart(ctx, begun, rd.next, part)
}

// writePart halves a part that the server or a proxy finds too large.
func (f *Follower) writePart(ctx context.Context, during, after Document, part []*v1.RelationshipUpdate) error {
	if err := f.write(ctx, after, nil, part); !cli.TooLarge(err) || len(part) < 2 {
		return err
	}
	if err := f.writePart(ctx, during, during, part[:len(part)/2]); err != nil {
		return err
	}
	return f.writePart(ctx, during, after, part[len(part)/2:])
}
