package pgsource

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/sourcestate"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const partBytes = 1 << 20

// batch holds encoded updates, so that sending a part needs no further work.
type batch [][]byte

// add touches a relationship, or deletes it after a minus sign.
func (b *batch) add(line string) error {
	u := &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH}
	if line[0] == '-' {
		u.Operation, line = v1.RelationshipUpdate_OPERATION_DELETE, line[1:]
	}
	r, err := parse(line)
	if err == nil {
		u.Relationship, err = cli.WireRelationship(r)
	}
	if err != nil {
		return err
	}
	encoded, err := proto.Marshal(u) // MarshalVT would drop the exact digits of large numbers
	*b = append(*b, encoded)
	return err
}

// attach adds the updates to a request as unknown fields, which are sent verbatim.
func (b batch) attach(request *pembav1.WriteTransactionRequest) *pembav1.WriteTransactionRequest {
	m := request.ProtoReflect()
	field, raw := m.Descriptor().Fields().ByName("updates").Number(), make([]byte, 0, 64*len(b))
	for _, u := range b {
		raw = protowire.AppendBytes(protowire.AppendTag(raw, field, protowire.BytesType), u)
	}
	m.SetUnknown(raw)
	return request
}

// writeParts writes updates in order, preparing each part while the previous one is written.
func (f *Follower) writeParts(ctx context.Context, rd *round, phases ...*spool) error {
	begun := f.doc
	begun.Begun, begun.Nonce, begun.Problem = rd.next.Begun, rd.next.Nonce, ""
	var writing errgroup.Group
	defer func() { _ = writing.Wait() }() // only after another error
	var part batch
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
				part, size = make(batch, 0, len(full)), 0
			}
			size += len(line)
			return part.add(line)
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
func (f *Follower) writePart(ctx context.Context, during, after Document, part batch) error {
	if err := f.write(ctx, after, nil, part); !cli.TooLarge(err) || len(part) < 2 {
		return err
	}
	if err := f.writePart(ctx, during, during, part[:len(part)/2]); err != nil {
		return err
	}
	return f.writePart(ctx, during, after, part[len(part)/2:])
}
