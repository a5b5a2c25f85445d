// Package fgaexport writes one revision of an OpenFGA store as a store file.
package fgaexport

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
	"go.yaml.in/yaml/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

const pageSize = 100 // the maximum of Read

// ErrNoModel is the result for a store before its first model.
var ErrNoModel = errors.New("the store has no model at this revision")

// Export is one export. Write sets the counts, and ModelID if it is empty.
type Export struct {
	Client                 fga.OpenFGAServiceClient
	StoreID, Name, ModelID string
	Token                  string // of the revision

	Tuples, Ignored int
}

// Write writes the file, one page of tuples at a time.
func (e *Export) Write(ctx context.Context, to io.Writer) error {
	source, err := e.readModel(ctx)
	if err != nil {
		return err
	}
	e.ModelID = source.Id
	source.Id = ""
	compiled, err := compile(source)
	if err != nil {
		return fmt.Errorf("model %s: %w", e.ModelID, err)
	}
	assertions, err := pinned(ctx, e.Token, e.Client.ReadAssertions, &fga.ReadAssertionsRequest{StoreId: e.StoreID, AuthorizationModelId: e.ModelID})
	if err != nil {
		return err
	}
	w := bufio.NewWriter(to)
	if _, err := w.WriteString("tuples:\n"); err != nil {
		return err
	}
	if err := e.writeTuples(ctx, w, compiled); err != nil {
		return err
	}
	// The model comes last, so that an interrupted export, which may lack a ban, cannot be imported.
	text, err := modelText(source)
	if err != nil {
		return err
	}
	data, err := yaml.Marshal(struct {
		Name, Model string
		Tests       []test `yaml:",omitempty"`
	}{e.Name, text, testsOf(assertions.GetAssertions())})
	if err != nil {
		return err
	}
	_, err = w.Write(data)
	return cmp.Or(err, w.Flush())
}

// pinned makes a call, and fails if the server has ignored the revision.
func pinned[Q, R any](ctx context.Context, token string, call func(context.Context, Q, ...grpc.CallOption) (R, error), request Q) (R, error) {
	var header metadata.MD
	response, err := call(metadata.AppendToOutgoingContext(ctx, headers.At, token), request, grpc.Header(&header))
	if err == nil && len(header.Get(headers.At)) == 0 {
		err = errors.New("the server cannot read a store at a fixed revision: upgrade it")
	}
	return response, err
}

func (e *Export) readModel(ctx context.Context) (*fga.AuthorizationModel, error) {
	if e.ModelID != "" {
		r, err := pinned(ctx, e.Token, e.Client.ReadAuthorizationModel, &fga.ReadAuthorizationModelRequest{StoreId: e.StoreID, Id: e.ModelID})
		return r.GetAuthorizationModel(), err
	}
	r, err := pinned(ctx, e.Token, e.Client.ReadAuthorizationModels, &fga.ReadAuthorizationModelsRequest{StoreId: e.StoreID, PageSize: wrapperspb.Int32(1)})
	if err != nil || len(r.GetAuthorizationModels()) == 0 {
		return nil, cmp.Or(err, ErrNoModel)
	}
	return r.AuthorizationModels[0], nil
}

func compile(source *fga.AuthorizationModel) (*fgamodel.Model, error) {
	return fgamodel.Compile(source, "~:", caveat.NewOpenFGA(uint64(openfga.Limits{}.WithDefaults().ConditionCost)))
}

// Model returns the model of the export, which decides the tuples that an import accepts.
func (e *Export) Model(ctx context.Context) (*fgamodel.Model, error) {
	source, err := e.readModel(ctx)
	if err != nil {
		return nil, err
	}
	return compile(source)
}

// Read yields the tuples of the revision that match a filter, or all for nil.
func (e *Export) Read(ctx context.Context, filter *fga.ReadRequestTupleKey) iter.Seq2[*fga.TupleKey, error] {
	return func(yield func(*fga.TupleKey, error) bool) {
		r := &fga.ReadRequest{StoreId: e.StoreID, TupleKey: filter, PageSize: wrapperspb.Int32(pageSize)}
		for {
			page, err := pinned(ctx, e.Token, e.Client.Read, r)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, t := range page.GetTuples() {
				if !yield(t.GetKey(), nil) {
					return
				}
			}
			r.ContinuationToken = page.GetContinuationToken()
			if r.ContinuationToken == "" {
				return
			}
		}
	}
}

func (e *Export) writeTuples(ctx context.Context, w io.Writer, m *fgamodel.Model) error {
	for key, err := range e.Read(ctx, nil) {
		if err != nil {
			return err
		}
		if err := e.writeTuple(w, m, key); err != nil {
			return err
		}
	}
	return nil
}

func (e *Export) writeTuple(w io.Writer, m *fgamodel.Model, key *fga.TupleKey) error {
	if _, refused := m.Tuple(key); refused != nil {
		e.Ignored++
		_, err := fmt.Fprintf(w, "# not allowed by the model: %q\n", strings.TrimSpace(fgamodel.KeyText(key)+" "+key.GetCondition().GetName()))
		return err
	}
	e.Tuples++
	data, err := yaml.Marshal(tuplesOf(key))
	if err == nil {
		_, err = w.Write(data)
	}
	return err
}

// modelText falls back to JSON for a model that the modelling language cannot express.
func modelText(m *fga.AuthorizationModel) (string, error) {
	if text := fgamodel.Text(m); readsBack(text) {
		return text, nil
	}
	data, err := protojson.Marshal(m)
	return string(data), err
}

func readsBack(text string) bool {
	defer func() { _ = recover() }() // the parser panics on some syntax errors
	m, err := transformer.TransformDSLToProto(text)
	return err == nil && fgamodel.Text(m) == text
}

type tuple struct {
	User, Relation, Object string
	Condition              condition `yaml:",omitempty"`
}

type condition struct {
	Name    string
	Context map[string]any `yaml:",omitempty"`
}

func tuplesOf(keys ...*fga.TupleKey) (tuples []tuple) {
	for _, k := range keys {
		c := k.GetCondition()
		tuples = append(tuples, tuple{k.GetUser(), k.GetRelation(), k.GetObject(), condition{c.GetName(), fgamodel.Values(c.GetContext())}})
	}
	return tuples
}

type test struct {
	Name   string
	Tuples []tuple `yaml:",omitempty"`
	Check  []check
}

type check struct {
	User, Object string
	Context      map[string]any `yaml:",omitempty"`
	Assertions   map[string]bool
}

func testsOf(assertions []*fga.Assertion) (tests []test) {
	for _, a := range assertions {
		k := a.GetTupleKey()
		c := check{k.GetUser(), k.GetObject(), fgamodel.Values(a.GetContext()), map[string]bool{k.GetRelation(): a.GetExpectation()}}
		tests = append(tests, test{fgamodel.KeyText(k), tuplesOf(a.GetContextualTuples()...), []check{c}})
	}
	return tests
}
