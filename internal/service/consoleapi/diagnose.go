package consoleapi

import (
	"context"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// schemaTools is pemba.console.v1.SchemaToolsService. Its methods are in
// diagnose.go, review.go and schema_write.go.
type schemaTools struct {
	consolev1.UnimplementedSchemaToolsServiceServer
	*API
	caveats schema.CaveatCompiler
}

func newSchemaTools(s *API) *schemaTools { return &schemaTools{API: s, caveats: caveat.New()} }

// Limits of the answer for one text. Clients accept messages of up to 4 MiB by
// default.
const (
	maxProblems = 1_000
	maxSymbols  = 5_000
	maxUses     = 20_000
)

// DiagnoseSchema returns the errors, warnings and declarations of a schema text,
// and the text in standard format.
func (t *schemaTools) DiagnoseSchema(ctx context.Context, r *consolev1.DiagnoseSchemaRequest) (*consolev1.DiagnoseSchemaResponse, error) {
	resp := &consolev1.DiagnoseSchemaResponse{}
	if len(r.SchemaText) > syntax.MaxText {
		return nil, apiconv.Oversized("the schema text has %d bytes; at most %d are allowed", len(r.SchemaText), syntax.MaxText)
	}
	r.SchemaText = unmarked(r.SchemaText)
	in := newRanges(r.SchemaText)
	compiled, err := schema.Compile(r.SchemaText, schema.Options{Caveats: t.caveats})
	if err == nil {
		unproved, err := t.PropertyFaults(ctx, t.replaced(ctx), compiled)
		if err != nil {
			return nil, err
		}
		resp.Problems = append(in.problems(consolev1.Problem_SEVERITY_ERROR, unproved), in.problems(consolev1.Problem_SEVERITY_WARNING, compiled.Warnings())...)
	} else {
		faults := syntax.ErrorList(nil)
		if !errors.As(err, &faults) {
			return nil, err
		}
		resp.Problems = in.problems(consolev1.Problem_SEVERITY_ERROR, faults)
	}
	if n := len(resp.Problems); n > maxProblems {
		resp.Problems = resp.Problems[:maxProblems]
		resp.MoreProblems = uint32(n - maxProblems)
	}
	resp.Symbols, resp.MoreSymbols, resp.UsesCut = in.symbols(schema.Outline(in.text))
	if formatted, err := syntax.Format(r.SchemaText); err == nil {
		resp.Formatted = formatted
	}
	return resp, nil
}

// replaced returns this node's schema, so that the editor accepts what a write accepts. It is nil if
// there is none, or if the caller may not read all of it.
func (t *schemaTools) replaced(ctx context.Context) *schema.Schema {
	if !scope.Of(ctx).AllTypes() {
		return nil
	}
	snap, err := t.Replica.AnyClock().SnapshotAt(t.Replica.Head())
	if err != nil {
		return nil // the diagnosis is then only stricter
	}
	defer snap.Close()
	state, err := t.SuspensionAt(snap)
	if err != nil {
		return nil
	}
	return state.Original
}

// problems converts errors or warnings.
func (r *ranges) problems(severity consolev1.Problem_Severity, found syntax.ErrorList) []*consolev1.Problem {
	out := make([]*consolev1.Problem, len(found))
	for i, e := range found {
		out[i] = &consolev1.Problem{
			Severity: severity, Code: e.Code, Message: e.Msg, Suggestion: e.Fix, Source: e.Source, Range: r.word(e.Pos),
		}
		switch {
		case e.Code != "":
		case e.Kind == syntax.ParseError:
			out[i].Code = "syntax"
		default:
			out[i].Code = "meaning"
		}
	}
	return out
}

// symbols converts declarations, and reports what the limits omit.
func (r *ranges) symbols(symbols []schema.Symbol) (converted []*consolev1.Symbol, more uint32, usesCut bool) {
	if n := len(symbols); n > maxSymbols {
		symbols = symbols[:maxSymbols]
		more = uint32(n - maxSymbols)
	}
	uses := maxUses
	for _, s := range symbols {
		out := &consolev1.Symbol{
			Kind: consolev1.Symbol_Kind(s.Kind) + consolev1.Symbol_KIND_DEFINITION, Name: s.Name, Declaration: s.Declaration, Doc: s.Doc,
			NameRange: r.word(s.NamePos), Range: r.between(s.Pos, s.End),
		}
		if s.Parent >= 0 {
			out.Parent = new(uint32(s.Parent))
		}
		if len(s.Used) > uses {
			s.Used = slices.Clip(s.Used[:uses])
			usesCut = true
		}
		uses -= len(s.Used)
		for _, at := range s.Used {
			out.Used = append(out.Used, r.word(at))
		}
		converted = append(converted, out)
	}
	return converted, more, usesCut
}
