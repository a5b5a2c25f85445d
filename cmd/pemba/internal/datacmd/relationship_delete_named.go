package datacmd

import (
	"context"
	"fmt"
	"iter"
	"strconv"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/plural"
	"github.com/pemba-authz/pemba/internal/relproto"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// deleteAtomically reports the count on standard error, because scripts read the revision.
func deleteAtomically(ctx context.Context, a *cli.App, cl *cli.Client, request *v1.WriteRelationshipsRequest) error {
	var header metadata.MD
	counting := metadata.AppendToOutgoingContext(ctx, relproto.DeletedHeader, "true")
	r, err := cl.Permissions.WriteRelationships(counting, request, grpc.Header(&header))
	if err != nil {
		return err
	}
	for _, value := range header.Get(relproto.DeletedHeader) { // older servers send none
		if deleted, err := strconv.Atoi(value); err == nil {
			noteDeleted(a, deleted, len(request.Updates))
		}
	}
	return printRevision(ctx, a, cl, r.GetWrittenAt())
}

func noteDeleted(a *cli.App, deleted, named int) {
	switch {
	case deleted >= named: // during a move, a delete also removes the other name
		a.Note("%s deleted", plural.Count(deleted, "relationship"))
	case deleted == 0:
		a.Note("warning: nothing was deleted: %s did not exist", plural.Count(named, "relationship"))
	default:
		a.Note("%s deleted; %d did not exist", plural.Count(deleted, "relationship"), named-deleted)
	}
}

// deleteFromStdin tries one transaction first, because only the server knows its limit.
func deleteFromStdin(ctx context.Context, a *cli.App, f *writeFlags, dry *dryRun) error {
	in, err := saveInput(ctx, a, cli.StdinName)
	if err != nil {
		return err
	}
	defer in.close()
	return a.WithClient(ctx, func(cl *cli.Client) error {
		// A delete need not have the caveat that the schema requires, so the server validates it.
		lines := in.relationships(func() (*schema.Schema, error) { return cl.Schema(ctx) }, func(engine.Relationship) error { return nil })
		conditional := len(f.mustMatch)+len(f.mustNotMatch) > 0
		keys, err := firstKeys(lines, maxDryImport+1)
		switch {
		case cli.Is[*cli.ServerError](err):
			return err
		case err != nil:
			return cli.Usagef("%w", err)
		case len(keys) > maxDryImport && (conditional || dry.enabled):
			return cli.Refusedf("--dry-run and preconditions accept at most %d relationships: split the input", maxDryImport)
		case len(keys) > maxDryImport:
			return deleteInParts(ctx, a, cl, lines)
		}
		request, err := f.request(v1.RelationshipUpdate_OPERATION_DELETE, keys)
		if err != nil {
			return err
		}
		err = sendWrite(ctx, a, cl, v1.RelationshipUpdate_OPERATION_DELETE, request, dry)
		switch {
		case !cli.TooManyUpdates(err) && !cli.TooLarge(err):
			return err
		case conditional:
			return fmt.Errorf("a delete with preconditions must fit one transaction: %w", err)
		case dry.enabled:
			return dry.write(ctx, a, cl, &pembav1.ProposedWrite{Updates: request.Updates, Import: &pembav1.ProposedImport{}})
		}
		return deleteInParts(ctx, a, cl, sound(keys))
	})
}

// firstKeys returns up to limit distinct relationships, without their traits.
func firstKeys(lines iter.Seq2[engine.Relationship, error], limit int) (keys []engine.Relationship, _ error) {
	seen := map[engine.Relationship]bool{}
	for r, err := range lines {
		if err != nil {
			return nil, err
		}
		if !seen[r.Key()] {
			seen[r.Key()] = true
			keys = append(keys, r.Key())
		}
		if len(keys) == limit {
			break
		}
	}
	return keys, nil
}

func deleteInParts(ctx context.Context, a *cli.App, cl *cli.Client, lines iter.Seq2[engine.Relationship, error]) error {
	const op = v1.RelationshipUpdate_OPERATION_DELETE
	var w *cli.BulkWrite
	err := whileOverloaded(ctx, func() (err error) {
		w, err = cl.StartBulk(ctx, &pembav1.WriteBulkOptions{Operation: op})
		return err
	})
	if err != nil {
		return fmt.Errorf("the delete exceeds one transaction: %w", err)
	}
	written := map[relationName]bool{}
	var revisions revisionList
	var bar *cli.Progress
	done, err := w.Run(bulkUpdates(op, notingRelations(lines, written)), func(r *pembav1.WriteBulkResponse) {
		if bar == nil {
			bar = a.Progress(int64(r.Total), "deleting")
		}
		bar.Set(int64(r.Written), int64(r.Total))
		revisions.add(r.Revision)
	})
	bar.Finish()
	revisions.noteUndo(a, "delete", err)
	if err != nil {
		a.NoteSuspension(ctx, cl)
		if done.Transactions > 0 || cli.OutcomeUnknown(err) {
			return fmt.Errorf("stopped after at least %s: %w (to continue, repeat the command)", plural.Count(int(done.Transactions), "transaction"), err)
		}
		return fmt.Errorf("nothing was deleted: %w", err)
	}
	if done.Deleted != nil {
		noteDeleted(a, int(*done.Deleted), int(done.Total))
	}
	if err := printRevision(ctx, a, cl, done.WrittenAt); err != nil {
		return err
	}
	return a.CheckChange(ctx, cl, cli.Change{
		Large:  done.Transactions > 1,
		Writes: func(resourceType, relation string) bool { return written[relationName{resourceType, relation}] },
	})
}
