package openfga

import (
	"context"
	"fmt"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
)

// Expectation is the result of one assertion of a store file.
type Expectation struct {
	Test        *fgafile.Test
	Question    string
	Want, Got   string
	Explanation string // if Got differs from Want
}

// Test loads a store file into new stores and evaluates every assertion. It leaves the
// stores behind, so it is for a temporary server.
func (m *Import) Test(ctx context.Context, file *fgafile.Store) ([]Expectation, error) {
	shared, sharedModel, err := m.scratchStore(ctx, file.Model, file.Tuples)
	if err != nil {
		return nil, err
	}
	var all []Expectation
	for _, test := range file.Tests {
		s := shared
		model := sharedModel
		questions := test
		if len(test.Tuples) > maxContextual {
			if s, model, err = m.scratchStore(ctx, file.Model, slices.Concat(file.Tuples, test.Tuples)); err != nil {
				return nil, fmt.Errorf("test %q: %w", test.Name, err)
			}
			questions = withoutContextualTuples(test)
		}
		for _, c := range s.checksOf(model, questions) {
			e := Expectation{Test: test, Question: c.Text}
			if e.Want, e.Got, err = c.Ask(ctx); err != nil {
				return nil, fmt.Errorf("test %q: %s: %w", test.Name, c.Text, err)
			}
			if e.Want != e.Got && c.Explain != nil {
				e.Explanation = c.Explain(ctx)
			}
			all = append(all, e)
		}
	}
	return all, nil
}

func (m *Import) scratchStore(ctx context.Context, source *fga.AuthorizationModel, tuples []*fga.TupleKey) (s *store, model string, err error) {
	created, err := m.to.CreateStore(ctx, &fga.CreateStoreRequest{Name: "test"})
	if err != nil {
		return nil, "", err
	}
	s = &store{Import: m, Result: Result{ID: created.GetId()}}
	model, err = s.writeFile(ctx, &fgafile.Store{Model: source, Tuples: tuples}, false)
	return s, model, err
}

func (s *store) checksOf(model string, test *fgafile.Test) (checks []migrate.Check) {
	for _, a := range test.Checks {
		checks = append(checks, s.check(model, a))
	}
	for _, l := range test.Lists {
		checks = append(checks, s.listCheck(model, fgafile.List(l)))
	}
	return checks
}

func withoutContextualTuples(test *fgafile.Test) *fgafile.Test {
	bare := &fgafile.Test{}
	for _, a := range test.Checks {
		bare.Checks = append(bare.Checks, &fga.Assertion{TupleKey: a.TupleKey, Expectation: a.Expectation, Context: a.Context})
	}
	for _, l := range test.Lists {
		if l.Objects != nil {
			l.Objects = proto.CloneOf(l.Objects)
			l.Objects.ContextualTuples = nil
		} else {
			l.Users = proto.CloneOf(l.Users)
			l.Users.ContextualTuples = nil
		}
		bare.Lists = append(bare.Lists, l)
	}
	return bare
}
