package relationshipcmd

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"strconv"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// namedDelete reports its count on standard error, because scripts read the revision.
type namedDelete struct {
	*namedWrite
	result revisionJSON
}

func (n *namedDelete) identity() (string, error) {
	return requestIdentity("delete", &v1.WriteRelationshipsRequest{Updates: n.request.Updates})
}

func (n *namedDelete) write(ctx context.Context, _ string, w *written) error {
	var header metadata.MD
	counting := metadata.AppendToOutgoingContext(ctx, headers.CountDeleted, "true")
	r, err := n.client.Permissions.WriteRelationships(counting, n.request, grpc.Header(&header))
	if err != nil {
		return err
	}
	token := r.GetWrittenAt().GetToken()
	n.result = revisionJSON{Revision: w.addToken(ctx, n.client, token), Token: token}
	w.linked = false // it is one transaction
	deleted, err := strconv.Atoi(cmp.Or(header.Get(headers.CountDeleted)...))
	if err == nil { // a proxy may drop the header
		noteDeleted(n.app, deleted, len(n.request.Updates))
	}
	if deleted == 0 {
		w.revisions = nil
	} else if w.before == nil {
		w.before = func(ctx context.Context) *proposal {
			return n.planBefore(ctx, &pembav1.ProposedWrite{Updates: n.request.Updates, Atomic: true}, w.first())
		}
	}
	return nil
}

func (n *namedDelete) finish(_ context.Context, w *written) error {
	n.result.Warning = *w.gains
	return n.result.print(n.app)
}

func noteDeleted(a *cli.App, deleted, named int) {
	switch {
	case deleted >= named: // during a move, a delete also removes the other name
		a.Note("%s deleted", humanize.Count(deleted, "relationship"))
	case deleted == 0:
		a.Note("warning: nothing was deleted: %s did not exist", humanize.Count(named, "relationship"))
	default:
		a.Note("%s deleted; %d did not exist", humanize.Count(deleted, "relationship"), named-deleted)
	}
}

// deleteFromStdin tries one transaction first, because only the server knows its limit.
func deleteFromStdin(ctx context.Context, a *cli.App, store storeFlag, f *writeFlags, flags *changeFlags) error {
	in, err := saveInput(ctx, a, cli.StdinName)
	if err != nil {
		return err
	}
	defer in.close()
	in.tuples = store != ""
	return flags.withClient(ctx, a, store, func(cl *cli.Client) error {
		stored := func() (*schema.Schema, error) {
			if in.tuples {
				return nil, errValidationFileInStore
			}
			return cl.Schema(ctx)
		}
		// A delete need not have the caveat that the schema requires, so the server validates it.
		lines := in.relationships(stored, func(engine.Relationship) error { return nil })
		run := &changeRun{app: a, client: cl, flags: flags, name: "delete", done: "deleted"}
		conditional := len(f.mustMatch)+len(f.mustNotMatch) > 0
		keys, err := firstKeys(lines, maxDryImport+1)
		switch {
		case cli.Is[*cli.ServerError](err):
			return err
		case err != nil:
			return cli.Usagef("%w", err)
		case len(keys) > maxDryImport && (conditional || flags.reviewed()):
			return cli.Refusedf("--dry-run, --confirm, --fail-on and preconditions accept at most %d relationships: split the input", maxDryImport)
		case len(keys) > maxDryImport:
			d := &deleteInParts{changeRun: run, input: in, relations: map[relationName]bool{}}
			d.updates = bulkUpdates(v1.RelationshipUpdate_OPERATION_DELETE, notingRelations(lines, d.relations))
			return run.run(ctx, d)
		}
		request, err := f.request(v1.RelationshipUpdate_OPERATION_DELETE, keys, in.tuples)
		if err != nil {
			return err
		}
		err = sendWrite(ctx, a, cl, v1.RelationshipUpdate_OPERATION_DELETE, request, flags)
		switch {
		case in.tuples || (!cli.TooManyUpdates(err) && !cli.TooLarge(err)):
			return err
		case conditional:
			return fmt.Errorf("a delete with preconditions must fit one transaction: %w", err)
		}
		d := newDeleteInParts(run, request.Updates)
		d.input = in
		return run.run(ctx, d)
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

// deleteInParts is a delete of named relationships that may exceed one transaction.
type deleteInParts struct {
	*changeRun
	input    *savedInput // may be nil if there is a proposed write
	updates  cli.Updates
	proposed *pembav1.ProposedWrite // nil if the lines exceed one request

	relations map[relationName]bool
	result    *pembav1.WriteBulkResponse
}

func newDeleteInParts(run *changeRun, updates []*v1.RelationshipUpdate) *deleteInParts {
	d := &deleteInParts{changeRun: run, updates: listedUpdates(updates), relations: map[relationName]bool{}}
	d.proposed = &pembav1.ProposedWrite{Updates: updates, Import: &pembav1.ProposedImport{}}
	for _, u := range updates {
		d.relations[relationName{u.Relationship.Resource.ObjectType, u.Relationship.Relation}] = true
	}
	return d
}

func (d *deleteInParts) identity() (string, error) {
	if d.input == nil {
		return requestIdentity("delete", &v1.WriteRelationshipsRequest{Updates: d.proposed.Updates})
	}
	return inputIdentity("delete", d.input)
}

func (d *deleteInParts) plan(ctx context.Context) (*proposal, error) {
	return planWrite(ctx, d.client, d.flags.storeID, d.proposed, "")
}

func (d *deleteInParts) write(ctx context.Context, _ string, w *written) error {
	const op = v1.RelationshipUpdate_OPERATION_DELETE
	var stream *cli.BulkWrite
	err := whileOverloaded(ctx, func() (err error) {
		stream, err = d.client.StartBulk(cli.InStore(ctx, d.flags.storeID), &pembav1.WriteBulkOptions{Operation: op})
		return err
	})
	if err != nil {
		return fmt.Errorf("nothing was deleted: %w", err)
	}
	var bar *cli.Progress
	d.result, err = stream.Run(d.updates, func(r *pembav1.WriteBulkResponse) {
		if bar == nil {
			bar = d.app.Progress(int64(r.Total), "deleting")
		}
		bar.Set(int64(r.Written), int64(r.Total))
		w.addBulk(r)
	})
	bar.Finish()
	w.before = func(ctx context.Context) *proposal { return d.before(ctx, w) }
	if err == nil && d.result.GetDeleted() == 0 { // there is nothing to undo
		w.revisions = nil
	}
	if err == nil {
		return nil
	}
	d.noteSuspension(ctx)
	if d.result.Transactions > 0 || cli.OutcomeUnknown(err) {
		return fmt.Errorf("stopped after at least %s: %w (to continue, repeat the command)", humanize.Count(int(d.result.Transactions), "transaction"), err)
	}
	return fmt.Errorf("nothing was deleted: %w", err)
}

// before describes a delete that is too large to propose by its relations.
func (d *deleteInParts) before(ctx context.Context, w *written) *proposal {
	if d.proposed != nil {
		return d.planBefore(ctx, d.proposed, w.first())
	}
	rules, err := readRules(ctx, d.client, d.flags.storeID)
	if err != nil || d.result.GetDeleted() == 0 {
		return nil
	}
	p := &proposal{plan: &pembav1.ChangePlan{}, deletes: func() (*pembav1.CompareAccessRequest, error) { return nil, errTooLargeToCompare }}
	for k := range (effect.Model{Schemas: []*schema.Schema{rules.schema}}).Excluding() {
		p.plan.DeletesMayGrant = p.plan.DeletesMayGrant || rules.inStore || d.relations[relationName{k.Type, k.Relation}]
	}
	return p
}

func (d *deleteInParts) finish(ctx context.Context, w *written) error {
	if d.result.Deleted != nil {
		noteDeleted(d.app, int(*d.result.Deleted), int(d.result.Total))
	}
	token := d.result.WrittenAt.GetToken()
	result := revisionJSON{Revision: d.client.Number(ctx, token), Token: token, Warning: *w.gains}
	if err := result.print(d.app); err != nil {
		return err
	}
	return d.checkChange(ctx, d.result.Transactions > 1, func(resourceType, relation string) bool { return d.relations[relationName{resourceType, relation}] })
}
