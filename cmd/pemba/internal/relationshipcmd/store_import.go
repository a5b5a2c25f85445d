package relationshipcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/fgaexport"
	"github.com/pemba-authz/pemba/internal/connector/migrate/openfga"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// importIntoStore is import with --store.
func importIntoStore(ctx context.Context, a *cli.App, in storeFlag, name string, f ImportFlags, replace replaceFlags) error {
	request := &pembav1.ReplaceTuplesRequest{AllowEmpty: replace.allowEmpty}
	for _, text := range replace.filters {
		filter, err := parseTupleFilter("--replace", text)
		if err != nil {
			return err
		}
		request.Filters = append(request.Filters, filter)
	}
	mayBeCut := !replace.inputComplete && isPipe(a, name)
	input, err := saveInput(ctx, a, name)
	if err != nil {
		return fmt.Errorf("nothing was written: %w", err)
	}
	defer input.close()
	input.tuples = true
	return a.WithClient(ctx, func(cl *cli.Client) error {
		id, err := in.id(ctx, cl)
		if err != nil {
			return err
		}
		_, before, err := storeNow(ctx, cl, id)
		if err != nil {
			return err
		}
		keys, err := input.readTuples(ctx, storeExport(cl, id, before), f)
		if err != nil {
			return fmt.Errorf("nothing was written: %w", err)
		}
		f.change.storeID = id
		run := &changeRun{app: a, client: cl, flags: &f.change, name: "import", done: "written", undoFlags: "--store " + id, plansFirst: f.Create}
		if len(request.Filters) > 0 {
			if len(keys) == 0 && !replace.allowEmpty {
				return emptyReplacementError(name)
			}
			request.Tuples = desiredTuples(keys)
			run.name = replacementName
			f.change.yes = f.change.yes && !mayBeCut
			// As in the main schema, even an empty file says what is to be, including its bans.
			return run.run(cli.AllowingGain(ctx), &storeReplacement{newTupleReplacement(run, id, request), name, mayBeCut, replace.failOnDrift})
		}
		if len(keys) == 0 {
			return cli.Refusedf("%s is empty: no relationships to import", cli.DisplayName(name))
		}
		tuples := &namedTuples{changeRun: run, op: v1.RelationshipUpdate_OPERATION_TOUCH, keys: keys, skipIdentical: f.resume}
		if f.Create {
			tuples.op = v1.RelationshipUpdate_OPERATION_CREATE
		}
		if len(keys) <= maxNamedTuples {
			return run.run(ctx, atomicTupleImport{tuples})
		}
		run.undoFlags = noUndo
		return run.run(ctx, &largeTupleImport{namedTuples: tuples, before: before})
	})
}

func refuseValidationFile() (*schema.Schema, error) {
	return nil, cli.Refusedf("a validation file is for the main schema: specify a file of tuples, or import a store file with pemba import openfga")
}

// readTuples returns the distinct tuples of the input, each of which the store's model allows.
func (in *savedInput) readTuples(ctx context.Context, store *fgaexport.Export, f ImportFlags) ([]*fga.TupleKey, error) {
	model, err := store.Model(ctx)
	if errors.Is(err, fgaexport.ErrNoModel) {
		return nil, cli.Refusedf("%w: write one first, or import a store file with pemba import openfga", err)
	}
	if err != nil {
		return nil, err
	}
	check := func(r engine.Relationship) error {
		key, err := keyOfRelationship(r)
		if err == nil {
			_, err = model.Tuple(key)
		}
		return err
	}
	tuples, err := in.collect(ctx, model.Schema, check, f.asIs)
	if err != nil {
		return nil, err
	}
	return keysOf(lastOfEach(tuples))
}

// collect keeps what the inspection has parsed, so that the input is read only once.
func (in *savedInput) collect(ctx context.Context, s *schema.Schema, check func(engine.Relationship) error, asIs bool) ([]engine.Relationship, error) {
	var tuples []engine.Relationship
	if !asIs {
		err := in.inspect(ctx, s, func(r engine.Relationship) error {
			tuples = append(tuples, r)
			return check(r)
		})
		if err != nil {
			return nil, err
		}
	}
	if len(tuples) > 0 { // otherwise it may be a validation file, which the inspection skips
		return tuples, nil
	}
	for r, err := range in.relationships(refuseValidationFile, check) {
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		tuples = append(tuples, r)
	}
	return tuples, nil
}

// atomicTupleImport is an import that fits one transaction.
type atomicTupleImport struct{ *namedTuples }

func (m atomicTupleImport) finish(ctx context.Context, _ *written) error {
	r := m.result
	done := importedJSON{
		Revision: m.client.Number(ctx, r.ReplacedAt.GetToken()), Transactions: 1,
		Relationships: int64(len(m.keys)), NoEffect: r.Revision == 0,
	}
	if m.op == v1.RelationshipUpdate_OPERATION_CREATE {
		done.Relationships = int64(r.Added)
		done.Unchanged = int64(r.Unchanged)
	}
	if err := printImported(m.app, done); err != nil {
		return err
	}
	if done.NoEffect {
		m.app.Note(noEffectNote)
	}
	return m.app.CheckChange(ctx, m.client, cli.Change{StoreID: m.flags.storeID})
}

// largeTupleImport lets the server order the tuples, as "import openfga" does. It cannot write any
// others, so comparing its digest before the write suffices.
type largeTupleImport struct {
	*namedTuples
	before, after string // tokens
	skipped       int64  // that --create --resume found stored
}

func (m *largeTupleImport) plan(ctx context.Context) (*proposal, error) {
	p, err := m.namedTuples.plan(ctx)
	if err != nil {
		return nil, err
	}
	if p.plan.Changed > 0 {
		return nil, cli.Refusedf("nothing was written: the import changes the condition of %s, which in a store takes one transaction: "+
			"use --replace, or import up to %d tuples at a time", humanize.Count(p.plan.Changed, "stored tuple"), maxNamedTuples)
	}
	if m.op == v1.RelationshipUpdate_OPERATION_CREATE {
		m.skipped = int64(p.plan.Unchanged)
	}
	return p, nil
}

func (m *largeTupleImport) write(ctx context.Context, _ string, _ *written) error {
	var header metadata.MD
	_, err := openfga.WriteTuples(ctx, m.client.Stores, &pembav1.WriteTuplesRequest{StoreId: m.flags.storeID}, m.keys, grpc.Header(&header))
	if err == nil {
		m.after = cmp.Or(header.Get(headers.ZedToken)...)
		return nil
	}
	m.app.NoteStoreSuspensions(ctx, m.client)
	if cli.OutcomeUnknown(err) {
		return fmt.Errorf("the import has stopped: %w (to continue, repeat the command; with --create, add --resume)", err)
	}
	if cli.ExitCode(err) == cli.ExitConflict && m.op == v1.RelationshipUpdate_OPERATION_TOUCH {
		_, explained := m.plan(ctx) // only a plan tells a changed condition from other conflicts
		return cmp.Or(explained, err)
	}
	return err
}

func (m *largeTupleImport) finish(ctx context.Context, _ *written) error {
	m.app.Note("to revert the import, undo all its revisions together; they follow revision %s in: pemba relationship changes --limit 0 --store %s %s",
		m.client.Number(ctx, m.before), m.flags.storeID, m.app.TargetFlags())
	err := printImported(m.app, importedJSON{
		Revision: m.client.Number(ctx, m.after), Transactions: uncountedTransactions,
		Relationships: int64(len(m.keys)) - m.skipped, Unchanged: m.skipped,
	})
	if err != nil {
		return err
	}
	return m.app.CheckChange(ctx, m.client, cli.Change{StoreID: m.flags.storeID, Large: true})
}

// storeReplacement adds the rules of import --replace to a replacement in a store.
type storeReplacement struct {
	*tupleReplacement
	input       string
	mayBeCut    bool // as in replacement
	failOnDrift bool
}

func (r *storeReplacement) plan(ctx context.Context) (*proposal, error) {
	p, err := r.tupleReplacement.plan(ctx)
	if err != nil {
		return nil, err
	}
	p.examine = func(context.Context) error { return r.refusePipedDeletes(p, r.mayBeCut) }
	if r.failOnDrift && !isEmpty(p.plan) {
		p.judge = func(_ *pembav1.AccessSummary, err error) error { return driftError(r.input, err) }
	}
	return p, nil
}
