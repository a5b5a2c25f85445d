package relationshipcmd

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/fgaexport"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/schema"
)

// A change makes the same calls in a store as in the main schema. This file has what differs.

// mainFlags are those of the writing commands that cannot work in a store.
var mainFlags = []struct{ name, reason string }{
	{"expires-at", fgamodel.ErrTupleExpires.Error()},
	{"expiration-time", fgamodel.ErrTupleExpires.Error()},
	{"must-match", "it has no preconditions; use --dry-run, and then --confirm"},
	{"must-not-match", "it has no preconditions; use --dry-run, and then --confirm"},
}

func (f *storeFlag) refuseMainFlags(c *cobra.Command) error {
	for _, flag := range mainFlags {
		if *f != "" && c.Flags().Changed(flag.name) {
			return cli.Usagef("--%s does not work in a store: %s", flag.name, flag.reason)
		}
	}
	return nil
}

// withClient is App.WithClient, and sets the id of the store that the change is for.
func (f *changeFlags) withClient(ctx context.Context, a *cli.App, in storeFlag, run func(*cli.Client) error) error {
	return a.WithClient(ctx, func(cl *cli.Client) (err error) {
		f.storeID, err = in.id(ctx, cl)
		if err != nil {
			return err
		}
		return run(cl)
	})
}

func (r *changeRun) inStore() bool { return r.flags.storeID != "" }

// noteSuspension warns of the suspension that a failed change may have left.
func (r *changeRun) noteSuspension(ctx context.Context) {
	if r.inStore() {
		r.app.NoteStoreSuspensions(ctx, r.client)
	} else {
		r.app.NoteSuspension(ctx, r.client)
	}
}

// checkChange is App.CheckChange.
func (r *changeRun) checkChange(ctx context.Context, large bool, writes func(resourceType, relation string) bool) error {
	if r.inStore() { // it is suspended as a whole
		writes = nil
	}
	return r.app.CheckChange(ctx, r.client, cli.Change{StoreID: r.flags.storeID, Large: large, Writes: writes})
}

// inputRules are what the lines of an input must fit.
type inputRules struct {
	schema  *schema.Schema
	check   func(engine.Relationship) error
	inStore bool
}

// readRules returns those of a store's newest model, or of the main schema if storeID is "".
func readRules(ctx context.Context, cl *cli.Client, storeID string) (*inputRules, error) {
	if storeID == "" {
		s, err := storedSchema(ctx, cl)
		return &inputRules{schema: s, check: func(r engine.Relationship) error { return engine.Validate(s, r) }}, err
	}
	token, err := storeRevision(ctx, cl, storeID, "")
	if err != nil {
		return nil, err
	}
	model, err := storeExport(cl, storeID, token).Model(ctx)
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
	return &inputRules{schema: model.Schema, check: check, inStore: true}, nil
}

var errValidationFileInStore = cli.Refusedf("a validation file is for the main schema: specify a file of tuples, or import a store file with pemba import openfga")

// forValidationFile returns the schema against which one is read.
func (r *inputRules) forValidationFile() (*schema.Schema, error) {
	if r.inStore {
		return nil, errValidationFileInStore
	}
	return r.schema, nil
}

// tupleArgs is relationshipArgs for the arguments of a store's write.
func tupleArgs(args []string) ([]engine.Relationship, error) {
	if len(args) == 3 && !strings.Contains(args[0], "#") {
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
