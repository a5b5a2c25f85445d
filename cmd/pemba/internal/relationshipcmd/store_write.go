package relationshipcmd

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// maxNamedTuples is the number of filters that ReplaceTuples accepts.
const maxNamedTuples = 1000

// mainFlags are those of the writing commands that cannot work in a store.
var mainFlags = []struct{ name, reason string }{
	{"expires-at", fgamodel.ErrTupleExpires.Error()},
	{"expiration-time", fgamodel.ErrTupleExpires.Error()},
	{"must-match", "it has no preconditions; use --dry-run, and then --confirm"},
	{"must-not-match", "it has no preconditions; use --dry-run, and then --confirm"},
	{"batch", "the server chooses the size of its transactions, so omit the flag"},
}

func (f *storeFlag) refuseMainFlags(c *cobra.Command) error {
	for _, flag := range mainFlags {
		if *f != "" && c.Flags().Changed(flag.name) {
			return cli.Usagef("--%s does not work in a store: %s", flag.name, flag.reason)
		}
	}
	return nil
}

// writeInStore is create, touch and delete with --store.
func writeInStore(ctx context.Context, a *cli.App, in storeFlag, op v1.RelationshipUpdate_Operation, args []string, f *writeFlags, flags *changeFlags) error {
	deletes := op == v1.RelationshipUpdate_OPERATION_DELETE
	tuples, err := tupleArgs(ctx, a, args, deletes)
	if err != nil {
		return err
	}
	if err := f.addTrait(tuples); err != nil {
		return err
	}
	if len(tuples) > maxNamedTuples && deletes {
		return cli.Refusedf("a delete in a store takes at most %d tuples: split the input, with any bans last, or use pemba openfga tuple delete", maxNamedTuples)
	}
	if len(tuples) > maxNamedTuples {
		return cli.Refusedf("a write in a store takes at most %d tuples: use pemba relationship import", maxNamedTuples)
	}
	if repeats := len(tuples) - len(lastOfEach(tuples)); repeats > 0 {
		return cli.Refusedf("the input has %s: specify each once", humanize.Count(repeats, "repeated tuple"))
	}
	keys, err := keysOf(tuples)
	if err != nil {
		return err
	}
	return a.WithClient(ctx, func(cl *cli.Client) (err error) {
		flags.storeID, err = in.id(ctx, cl)
		if err != nil {
			return err
		}
		if len(keys) == 0 {
			return deleteNoTuples(ctx, a, cl, flags.storeID)
		}
		run := &changeRun{app: a, client: cl, flags: flags, name: "write", done: "written", undoFlags: noUndo}
		run.plansFirst = op != v1.RelationshipUpdate_OPERATION_TOUCH
		if deletes {
			run.name = "delete"
			run.undoFlags = "--store " + flags.storeID
			ctx = cli.AllowingGain(ctx) // as in the main schema, a ban that is named is meant, so it only causes a warning
		}
		return run.run(ctx, &namedTuples{changeRun: run, op: op, keys: keys})
	})
}

// deleteNoTuples succeeds, because the input may be a read without matches.
func deleteNoTuples(ctx context.Context, a *cli.App, cl *cli.Client, storeID string) error {
	_, token, err := storeNow(ctx, cl, storeID)
	if err != nil {
		return err
	}
	noteDeleted(a, 0, 0)
	return PrintRevision(ctx, a, cl, &v1.ZedToken{Token: token})
}

// tupleArgs is relationshipArgs for a store. A delete reads every format of import.
func tupleArgs(ctx context.Context, a *cli.App, args []string, deletes bool) ([]engine.Relationship, error) {
	fromStdin := slices.Equal(args, []string{cli.StdinName})
	switch {
	case fromStdin && deletes:
		return tuplesToDelete(ctx, a)
	case fromStdin:
		return readAllRelationships(a.Stdin, lineParser{tuples: true})
	case len(args) == 3 && !strings.Contains(args[0], "#"):
		r, err := fgamodel.JoinTuple(args[0], args[1], args[2])
		if err != nil {
			return nil, cli.Usagef("%w", err)
		}
		return []engine.Relationship{r}, nil
	}
	var tuples []engine.Relationship
	for _, arg := range args {
		if !strings.Contains(arg, "#") {
			return nil, notRelationshipError(arg)
		}
		r, err := parseTuple(arg)
		if err != nil {
			return nil, cli.Usagef("%w", err)
		}
		tuples = append(tuples, r)
	}
	return tuples, nil
}

func tuplesToDelete(ctx context.Context, a *cli.App) ([]engine.Relationship, error) {
	input, err := saveInput(ctx, a, cli.StdinName)
	if err != nil {
		return nil, err
	}
	defer input.close()
	input.tuples = true
	tuples, err := firstKeys(input.relationships(refuseValidationFile, func(engine.Relationship) error { return nil }), maxNamedTuples+1)
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	return tuples, nil
}

// lastOfEach removes the tuples that a later one repeats.
func lastOfEach(tuples []engine.Relationship) (distinct []engine.Relationship) {
	last := make(map[engine.Relationship]int, len(tuples))
	for i, r := range tuples {
		last[r.Key()] = i
	}
	for i, r := range tuples {
		if last[r.Key()] == i {
			distinct = append(distinct, r)
		}
	}
	return distinct
}

func keysOf(tuples []engine.Relationship) ([]*fga.TupleKey, error) {
	keys := make([]*fga.TupleKey, len(tuples))
	for i, r := range tuples {
		key, err := keyOfRelationship(r)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r, err)
		}
		keys[i] = key
	}
	return keys, nil
}

// namedTuples is one transaction in a store. It is a replacement with a filter for each tuple,
// because OpenFGA's Write can neither change a condition, nor plan, nor count what it deletes.
type namedTuples struct {
	*changeRun
	op            v1.RelationshipUpdate_Operation
	keys          []*fga.TupleKey // distinct
	skipIdentical bool            // a create accepts the tuples that are stored with the same condition

	result *pembav1.ReplaceTuplesResponse
}

func (n *namedTuples) deletes() bool { return n.op == v1.RelationshipUpdate_OPERATION_DELETE }

func (n *namedTuples) request(keys []*fga.TupleKey) *pembav1.ReplaceTuplesRequest {
	r := &pembav1.ReplaceTuplesRequest{StoreId: n.flags.storeID, AllowEmpty: n.deletes()}
	for _, key := range keys {
		r.Filters = append(r.Filters, &pembav1.TupleFilter{Object: &key.Object, Relation: &key.Relation, User: &key.User})
	}
	if !n.deletes() {
		r.Tuples = desiredTuples(keys)
	}
	return r
}

func (n *namedTuples) identity() (string, error) {
	if n.undoFlags == noUndo {
		return "", nil
	}
	return requestIdentity(n.name, n.request(n.keys))
}

// plan takes any number of tuples. Only the digest of a single call means something to the server.
func (n *namedTuples) plan(ctx context.Context) (*proposal, error) {
	var plan *pembav1.ChangePlan
	write := &pembav1.ProposedWrite{}
	for keys := range slices.Chunk(n.keys, maxNamedTuples) {
		request := n.request(keys)
		request.DryRun = true
		r, err := n.client.Stores.ReplaceTuples(ctx, request)
		if err != nil {
			return nil, err
		}
		if err := n.refuseExisting(keys, r); err != nil {
			return nil, err
		}
		plan = joinPlans(plan, r.Plan)
		if len(write.Updates) <= maxDryImport {
			write.Updates = append(write.Updates, r.Updates...)
		}
	}
	p := &proposal{plan: plan, judge: judgeWrite}
	p.access = func() (*pembav1.CompareAccessRequest, error) {
		if len(write.Updates) > maxDryImport {
			return nil, errTooLargeToCompare
		}
		return comparedWrite(plan, write), nil
	}
	if n.deletes() {
		p.deletes = p.access
	}
	return p, nil
}

// joinPlans adds the plan of a write to those before it, which may be nil. It keeps their examples.
func joinPlans(all, next *pembav1.ChangePlan) *pembav1.ChangePlan {
	if all == nil {
		return next
	}
	all.Added += next.Added
	all.Changed += next.Changed
	all.Unchanged += next.Unchanged
	all.Digest = fmt.Sprintf("%x", sha256.Sum256([]byte(all.Digest+next.Digest)))[:min(len(next.Digest), 2*sha256.Size)]
	return all
}

// refuseExisting applies the rule of a create to the dry run of some tuples.
func (n *namedTuples) refuseExisting(keys []*fga.TupleKey, r *pembav1.ReplaceTuplesResponse) error {
	if n.op != v1.RelationshipUpdate_OPERATION_CREATE {
		return nil
	}
	planned := map[string]v1.RelationshipUpdate_Operation{}
	for _, u := range r.Updates {
		planned[cli.RelationshipFrom(u.Relationship).Key().String()] = u.Operation
	}
	for _, key := range keys {
		text := fgamodel.KeyText(key)
		op, differs := planned[text]
		if op == v1.RelationshipUpdate_OPERATION_CREATE || (!differs && n.skipIdentical) {
			continue
		}
		conflict := &cli.CodedError{Code: cli.ExitConflict, Err: fmt.Errorf("%s already exists, so nothing was written: touch it instead", text)}
		if n.flags.enabled {
			return judgeWrite(nil, conflict)
		}
		return conflict
	}
	return nil
}

func (n *namedTuples) write(ctx context.Context, digest string, w *written) (err error) {
	creates := n.op == v1.RelationshipUpdate_OPERATION_CREATE
	request := n.request(n.keys)
	if creates || n.flags.reviewed() { // otherwise a concurrent write must not stop it
		request.ExpectedDigest = digest
	}
	n.result, err = n.client.Stores.ReplaceTuples(ctx, request)
	if err != nil {
		return err
	}
	if creates && !n.skipIdentical && n.result.Unchanged > 0 { // an empty difference has every digest
		return &cli.CodedError{Code: cli.ExitConflict, Err: errors.New("another client has just created the same tuples, so nothing was written")}
	}
	w.add(n.result.Revision)
	w.linked = false // it is one transaction
	if n.deletes() {
		noteDeleted(n.app, int(n.result.Deleted), len(n.keys))
	}
	return nil
}

func (n *namedTuples) finish(ctx context.Context, w *written) error {
	token := n.result.ReplacedAt.GetToken()
	return revisionJSON{Revision: n.client.Number(ctx, token), Token: token, Warning: *w.gains}.print(n.app)
}
