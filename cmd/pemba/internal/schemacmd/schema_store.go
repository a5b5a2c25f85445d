package schemacmd

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/relationshipcmd"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// storeFlag is --store. It ignores FGA_STORE_ID, which would silently redirect a command.
type storeFlag struct {
	name   string
	always bool // without a name, it is the only store
}

func (f *storeFlag) declare(c *cobra.Command) {
	c.Flags().StringVar(&f.name, "store", "", "id or name of an OpenFGA store to use instead of the main schema")
}

func (f *storeFlag) given() bool { return f.name != "" || f.always }

// id returns "" for the main schema.
func (f *storeFlag) id(ctx context.Context, cl *cli.Client) (string, error) {
	if !f.given() {
		return "", nil
	}
	return cl.FindStore(ctx, f.name)
}

// mainFlags are those of plan and write that cannot work in a store.
var mainFlags = []struct{ name, reason string }{
	{"part", "a model is written whole; teams can keep their parts as the modules of an fga.mod"},
	{"rename", "its tuples cannot be moved; write a model with both relations, then the new tuples, and then delete the old ones"},
	{"force", "its assertions belong to one model, and never stop another, so omit the flag"},
	{"allow-empty", "a model needs at least one type"},
	{"end-suspension", "a model ends no suspension; use `pemba schema end-suspension --store`"},
}

// modelToWrite reads the model that a command names, and prints its warnings.
func modelToWrite(c *cobra.Command, a *cli.App, name string) (*fga.AuthorizationModel, error) {
	for _, flag := range mainFlags {
		if c.Flags().Changed(flag.name) {
			return nil, cli.Usagef("--%s does not work in a store: %s", flag.name, flag.reason)
		}
	}
	return readModelFile(c.Context(), a, name, "use `pemba schema "+c.Name()+"` without --store")
}

// readModelFile refuses a main schema with the remedy.
func readModelFile(ctx context.Context, a *cli.App, name, remedy string) (*fga.AuthorizationModel, error) {
	text, err := cli.UntilDone(ctx, func() (string, error) { return a.ReadInput(name) })
	if err != nil {
		return nil, err
	}
	file := cli.DisplayName(name)
	if !fgafile.HasModel(name, text) {
		return nil, cli.Refusedf("%s is not an OpenFGA model, which begins with \"model\", is JSON with type_definitions, or is a file fga.mod; "+
			"for a main schema, %s", file, remedy)
	}
	m, err := readModel(file, text)
	if err != nil {
		return nil, cli.Refusedf("%w", err)
	}
	if err := m.properties().Check(ctx); err != nil { // the server gets no comments
		return nil, cmp.Or(ctx.Err(), cli.Refusedf("%w", err))
	}
	if fgafile.IsStore(name) {
		a.Note("only the model of %s is used; `pemba import openfga` also imports its tuples", file)
	}
	warnings, err := m.warnings()
	for _, w := range warnings {
		a.Note("warning: %s", w)
	}
	return m.parsed, err
}

// planModel is plan for a store.
func (s *schemaChange) planModel(c *cobra.Command, a *cli.App, name string, compare relationshipcmd.CompareFunc) error {
	m, err := modelToWrite(c, a, name)
	if err != nil {
		return err
	}
	text, err := protojson.Marshal(m)
	if err != nil {
		return err
	}
	ctx := c.Context()
	return a.WithClient(ctx, func(cl *cli.Client) error {
		storeID, err := s.store.id(ctx, cl)
		if err != nil {
			return err
		}
		summary, err := compare(ctx, a, cl, &pembav1.CompareAccessRequest{StoreId: storeID, After: &pembav1.CompareAccessRequest_Model{Model: string(text)}})
		plan := summary.GetModelPlan()
		if plan.GetRefusal() != "" {
			return cli.Refusedf("the store would refuse this model: %s", plan.GetRefusal())
		}
		if plan != nil && !c.Flags().Changed("model-id") {
			a.Note("to write only if the model is still the one compared, pass --if-version %s", cmp.Or(plan.GetModelId(), headers.NoModel))
		}
		return err
	})
}

// writtenModelJSON is the result of writing a model.
type writtenModelJSON struct {
	Revision string `json:"revision"`
	Token    string `json:"token"`
	ModelID  string `json:"model_id"`
}

// writeModel is write for a store.
func (s *schemaChange) writeModel(c *cobra.Command, a *cli.App, name string) error {
	m, err := modelToWrite(c, a, name)
	if err != nil {
		return err
	}
	ctx := c.Context()
	return a.WithClient(ctx, func(cl *cli.Client) error {
		storeID, err := s.store.id(ctx, cl)
		if err != nil {
			return err
		}
		var header metadata.MD
		newest, err := storedModel(ctx, cl, storeID, "", grpc.Header(&header))
		if err != nil {
			return err
		}
		// As on the main schema, a repeated deployment adds no version, but an outdated one is refused.
		m.Id = newest.GetId()
		if proto.Equal(m, newest) && (s.ifVersion == "" || s.ifVersion == m.Id) {
			a.Note("the model is unchanged, so it keeps its id")
		} else if m.Id, err = s.sendModel(ctx, cl, storeID, m, grpc.Header(&header)); err != nil {
			return err
		}
		token := strings.Join(header.Get(headers.ZedToken), "")
		d := writtenModelJSON{cl.Number(ctx, token), token, m.Id}
		return a.One([]string{"revision", "token", "model_id"}, cli.Item{
			Text: "revision " + d.Revision + "\nmodel " + d.ModelID, Cells: []string{d.Revision, d.Token, d.ModelID}, Value: d,
		})
	})
}

// sendModel returns the id of the new model. A server that does not know IfVersion refuses the call.
func (s *schemaChange) sendModel(ctx context.Context, cl *cli.Client, storeID string, m *fga.AuthorizationModel, options ...grpc.CallOption) (string, error) {
	if s.ifVersion != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, headers.IfVersion, attribution.Encode(s.ifVersion)) // metadata is ASCII
	}
	if s.reason != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, headers.Reason, attribution.Encode(s.reason))
	}
	r, err := cl.OpenFGA.WriteAuthorizationModel(ctx, &fga.WriteAuthorizationModelRequest{
		StoreId: storeID, SchemaVersion: m.SchemaVersion, TypeDefinitions: m.TypeDefinitions, Conditions: m.Conditions,
	}, options...)
	return r.GetAuthorizationModelId(), err
}

// storedModel returns the model with an id, or the newest for "". That is nil if the store has none.
func storedModel(ctx context.Context, cl *cli.Client, storeID, modelID string, options ...grpc.CallOption) (*fga.AuthorizationModel, error) {
	if modelID != "" {
		r, err := cl.OpenFGA.ReadAuthorizationModel(ctx, &fga.ReadAuthorizationModelRequest{StoreId: storeID, Id: modelID}, options...)
		return r.GetAuthorizationModel(), err
	}
	r, err := cl.OpenFGA.ReadAuthorizationModels(ctx, &fga.ReadAuthorizationModelsRequest{StoreId: storeID, PageSize: wrapperspb.Int32(1)}, options...)
	if len(r.GetAuthorizationModels()) == 0 {
		return nil, err
	}
	return r.AuthorizationModels[0], nil
}

// modelJSON is a model as data.
type modelJSON struct {
	ModelID string `json:"model_id"`
	Schema  string `json:"schema"`
}

// printModel is read for a store. at is a ZedToken, or "" for the newest revision.
func (f *storeFlag) printModel(ctx context.Context, a *cli.App, cl *cli.Client, at, modelID string, asJSON bool) error {
	storeID, err := f.id(ctx, cl)
	if err != nil {
		return err
	}
	if at != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, headers.At, at)
	}
	m, err := storedModel(ctx, cl, storeID, modelID)
	if err != nil {
		return err
	}
	if m == nil {
		return cli.Refusedf("the store has no model: `pemba schema write FILE --store %s` writes one", storeID)
	}
	text := fgamodel.Text(m)
	if asJSON {
		data, err := protojson.Marshal(m)
		if err := cmp.Or(err, (*jsontext.Value)(&data).Indent(jsontext.WithIndent("  "))); err != nil { // protojson varies its spaces
			return err
		}
		text = string(data) + "\n"
	}
	return a.One([]string{"model_id", "schema"}, cli.Item{Text: strings.TrimSuffix(text, "\n"), Cells: []string{m.Id, text}, Value: modelJSON{m.Id, text}})
}
