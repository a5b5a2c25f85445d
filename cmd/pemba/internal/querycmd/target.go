package querycmd

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// target answers questions from the main schema or from a store.
type target interface {
	check(ctx context.Context, q Question) (result, error)
	explain(ctx context.Context, q Question) (result, error)
	// lookupResources takes a question without the id of its resource. where may be nil.
	lookupResources(ctx context.Context, q Question, where *pembav1.ResourceFilter, from listing) (nextResult, error)
	// lookupSubjects takes a question without the id of its subject.
	lookupSubjects(ctx context.Context, q Question, from listing) (nextResult, error)
	expand(ctx context.Context, resource engine.Object, permission string, recursive bool) (*pembav1.ExpandResponse, error)
}

// listing selects a part of a lookup. A target may return ids without the prefix.
type listing struct {
	prefix string
	cursor *v1.Cursor // nil for the beginning
}

// nextResult returns the results of a lookup, and then io.EOF.
type nextResult func() (lookupResult, error)

// Given is what a question is answered with, besides the stored data.
type Given struct {
	Values     *structpb.Struct
	Contextual []*v1.Relationship
}

// targetFlags select the data of a question. They ignore FGA_STORE_ID, which would silently
// redirect a question about the main schema.
type targetFlags struct {
	at, store, modelID string
	alwaysStore        bool // without a name, it is the only store
}

func (f *targetFlags) inStore() bool { return f.store != "" || f.alwaysStore }

func (f *targetFlags) declare(c *cobra.Command) {
	cli.AtFlag(c, &f.at)
	c.Flags().StringVar(&f.store, "store", "", "id or name of an OpenFGA store to use instead of the main schema")
	c.Flags().StringVar(&f.modelID, "model-id", "", "with --store, the id of the model (default: the newest)")
}

func (f *targetFlags) syntax() argSyntax {
	if !f.inStore() {
		return schemaSyntax
	}
	return storeSyntax
}

func (f *targetFlags) withTarget(ctx context.Context, a *cli.App, given Given, ask func(target) error) error {
	if !f.inStore() && f.modelID != "" {
		return cli.Usagef("--model-id needs --store: the main schema has no models")
	}
	return a.WithClientAt(ctx, f.at, func(cl *cli.Client, at string) error {
		if !f.inStore() {
			return ask(schemaTarget{given, cl, at})
		}
		id, err := cl.FindStore(ctx, f.store)
		if err != nil {
			return err
		}
		return ask(storeTarget{Given: given, Client: cl, ID: id, ModelID: f.modelID, At: at})
	})
}
