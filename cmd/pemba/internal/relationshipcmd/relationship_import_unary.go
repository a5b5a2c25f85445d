package relationshipcmd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"iter"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/changeid"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// maxUpdates is the default limit of WriteRelationships.
const maxUpdates = 1_000

// unaryImport orders an import in memory behind a proxy that limits the size of a stream.
type unaryImport struct {
	client    *cli.Client
	operation v1.RelationshipUpdate_Operation
	streamErr error
	done      *pembav1.WriteBulkResponse
	finalID   func() changeid.ID // may be nil
	name      string             // a digest of the input
	total     int
}

func (w *unaryImport) run(ctx context.Context, in iter.Seq2[engine.Relationship, error]) error {
	var all []engine.Relationship
	places := map[engine.Relationship]int{}
	for r, err := range in {
		if at, seen := places[r.Key()]; err != nil {
			return err
		} else if seen && w.operation == v1.RelationshipUpdate_OPERATION_TOUCH {
			all[at] = r
		} else {
			places[r.Key()] = len(all)
			all = append(all, r)
		}
	}
	s, err := w.client.Schema(ctx)
	complete, scopeErr := w.client.SeesAllTypes(ctx)
	if err := cmp.Or(err, scopeErr); err != nil || len(all) == 0 {
		return err
	}
	groups := [][]engine.Relationship{all}
	if complete {
		groups = w.order(s, all)
	}
	var fitting [][]engine.Relationship
	for _, g := range groups {
		if len(g) > maxUpdates && !cli.Unordered(ctx) {
			return fmt.Errorf("this import can be split safely only from one stream: %w. "+
				"With --unordered it is written in any order: %s", w.streamErr, cli.UnorderedRisk)
		}
		fitting = slices.AppendSeq(fitting, slices.Chunk(g, maxUpdates))
	}
	w.total = len(all)
	if w.finalID != nil {
		w.name = digestOf(all)
		ctx = withChangeID(ctx, w.finalID())
	}
	return w.write(ctx, fitting)
}

// order returns groups that must each be written together.
func (w *unaryImport) order(s *schema.Schema, all []engine.Relationship) (groups [][]engine.Relationship) {
	var classes []effect.Class
	byClass := map[effect.Class][]engine.Relationship{}
	for _, r := range all {
		c := effect.Class{Kind: effect.KindOf(&r), Action: effect.Add}
		if r.Trait != nil && w.operation == v1.RelationshipUpdate_OPERATION_TOUCH {
			c.Action = effect.Replace
		}
		byClass[c] = append(byClass[c], r)
		if len(byClass[c]) == 1 {
			classes = append(classes, c)
		}
	}
	for _, p := range (effect.Model{Schemas: []*schema.Schema{s}}).Order(classes) {
		places := map[engine.Object]int{}
		for _, c := range p.Classes {
			for _, r := range byClass[c] {
				var key engine.Object
				if p.BySubject {
					key = r.Subject.Object
				} else if p.ByResource {
					key = r.Resource
				}
				if _, seen := places[key]; p.Free || !seen {
					places[key] = len(groups)
					groups = append(groups, nil)
				}
				groups[places[key]] = append(groups[places[key]], r)
			}
		}
	}
	return groups
}

// write halves the groups until they fit a request.
func (w *unaryImport) write(ctx context.Context, groups [][]engine.Relationship) error {
	if part := slices.Concat(groups[:min(len(groups), maxUpdates+1)]...); len(part) <= maxUpdates {
		updates, err := updatesOf(w.operation, part)
		if err != nil {
			return err
		}
		r, err := w.client.Permissions.WriteRelationships(w.withPosition(ctx, len(part)), &v1.WriteRelationshipsRequest{Updates: updates})
		if err == nil {
			w.done.WrittenAt = r.WrittenAt
			w.done.Transactions++
			w.done.Written += uint64(len(part))
		}
		if !cli.TooLarge(err) || len(groups) == 1 {
			return err
		}
	}
	if err := w.write(ctx, groups[:len(groups)/2]); err != nil {
		return err
	}
	return w.write(ctx, groups[len(groups)/2:])
}

// withPosition lets the server link the next write with the others.
func (w *unaryImport) withPosition(ctx context.Context, size int) context.Context {
	position := changeid.MiddlePart
	switch {
	case w.finalID == nil || size == w.total:
		return ctx
	case w.done.Written == 0:
		position = changeid.FirstPart
	case int(w.done.Written)+size == w.total:
		position = changeid.LastPart
	}
	return metadata.AppendToOutgoingContext(ctx, headers.ChangePart, position+" "+w.name)
}

func digestOf(all []engine.Relationship) string {
	sum := sha256.New()
	for _, r := range all {
		sum.Write([]byte(r.String() + "\n"))
	}
	return fmt.Sprintf("%.16x", sum.Sum(nil))
}
