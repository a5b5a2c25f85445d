package consoleapi

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pemba-authz/pemba/internal/analysis/property"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// modelTools is pemba.console.v1.ModelToolsService.
type modelTools struct {
	consolev1.UnimplementedModelToolsServiceServer
	*API
}

// Limits in bytes.
const (
	maxModelText = 1 << 20
	maxStoreFile = 2 << 20
	maxFileName  = 1 << 10
)

// DiagnoseModel returns the declarations of a model, and its first error or its JSON.
func (t *modelTools) DiagnoseModel(ctx context.Context, r *consolev1.DiagnoseModelRequest) (*consolev1.DiagnoseModelResponse, error) {
	if len(r.ModelText) > maxModelText {
		return nil, apiconv.Oversized("the model text has %d bytes; at most %d are allowed", len(r.ModelText), maxModelText)
	}
	done, err := t.Work(ctx, true)
	if err != nil {
		return nil, err
	}
	defer done()
	in := newRanges(unmarked(r.ModelText))
	symbols := fgafile.Outline(in.text)
	resp := &consolev1.DiagnoseModelResponse{}
	resp.Symbols, _, _ = in.symbols(symbols)
	m, err := fgafile.ParseModel("model", in.text)
	if err != nil {
		resp.Problems = append(resp.Problems, in.syntaxProblem(err))
		return resp, nil
	}
	m.Id = ""
	if err := t.Stores.ValidateModel(m); err != nil {
		resp.Problems = append(resp.Problems, in.modelProblem(err.Error(), symbols))
		return resp, nil
	}
	resp.Problems, err = in.unprovedInModel(ctx, m)
	if err != nil || len(resp.Problems) > 0 {
		return resp, err
	}
	body, err := protojson.Marshal(m)
	if err != nil {
		return nil, err
	}
	resp.ModelJson = string(body)
	return resp, nil
}

// unprovedInModel is the last chance to prove a model's properties: its JSON has no comments.
func (r *ranges) unprovedInModel(ctx context.Context, m *fga.AuthorizationModel) ([]*consolev1.Problem, error) {
	statements := fgafile.StatementsIn(r.text)
	if len(statements) == 0 {
		return nil, nil
	}
	model, err := property.OfOpenFGA(m, statements)
	if err != nil {
		return nil, err
	}
	model.Pause = backend.Pause
	failed, err := model.Failures(ctx)
	var faults syntax.ErrorList
	for _, result := range failed {
		faults = append(faults, result.Error())
	}
	return r.problems(consolev1.Problem_SEVERITY_ERROR, faults), err
}

func (r *ranges) syntaxProblem(err error) *consolev1.Problem {
	p := &consolev1.Problem{Severity: consolev1.Problem_SEVERITY_ERROR, Code: "syntax", Message: cmp.Or(errors.Unwrap(err), err).Error()}
	if e, ok := errors.AsType[*fgafile.SyntaxError](err); ok {
		p.Message = e.Msg
		at := syntax.Pos{Line: 1, Column: 1}
		for line := range strings.Lines(r.text) {
			if at.Line == e.Line {
				p.Source = strings.TrimRight(line, "\r\n")
				characters := []rune(p.Source)
				p.Range = r.word(at.After(string(characters[:min(e.Column-1, len(characters))])))
			}
			at = at.After(line)
		}
	}
	return p
}

// A model is validated without its text, so errors are located by the names that they quote.
var (
	faultyDeclaration = regexp.MustCompile(`^(?:relation '([^']+)' of )?(type|condition) ['"]([^'"]+)`)
	unknownName       = regexp.MustCompile(`'(?:[^'#]+#)?([^']+)' not found(?:; did you mean '([^']+)')?`)
	modelName         = regexp.MustCompile(`[\w./-]+`)
)

func (r *ranges) modelProblem(message string, symbols []schema.Symbol) *consolev1.Problem {
	p := &consolev1.Problem{Severity: consolev1.Problem_SEVERITY_ERROR, Code: "meaning", Message: message}
	s := symbolOf(message, symbols)
	if s == nil {
		return p
	}
	start := s.NamePos.After(s.Name)
	p.Range = r.between(s.NamePos, start)
	if m := unknownName.FindStringSubmatch(message); m != nil {
		p.Code = "unknown-name"
		name := m[1]
		body := r.text[start.Offset:s.End.Offset]
		var found []int
		for _, word := range modelName.FindAllStringIndex(body, -1) {
			if body[word[0]:word[1]] == name {
				found = append(found, word[0])
			}
		}
		if len(found) == 1 { // of several, some may be correct
			at := start.After(body[:found[0]])
			p.Range = r.between(at, at.After(name))
			p.Suggestion = m[2]
		}
	}
	return p
}

// symbolOf returns the declaration that an error names: of duplicates, the last.
func symbolOf(message string, symbols []schema.Symbol) (found *schema.Symbol) {
	m := faultyDeclaration.FindStringSubmatch(message)
	if m == nil {
		return nil
	}
	for i, s := range symbols {
		head := s
		relation := ""
		if s.Parent >= 0 {
			head = symbols[s.Parent]
			relation = s.Name
		}
		if relation == m[1] && head.Name == m[3] && (head.Kind == schema.SymbolCaveat) == (m[2] == "condition") {
			found = &symbols[i]
		}
	}
	return found
}

// ParseStoreFile returns the model and the tuples of a file.
func (t *modelTools) ParseStoreFile(ctx context.Context, r *consolev1.ParseStoreFileRequest) (*consolev1.ParseStoreFileResponse, error) {
	if r.Name == "" || len(r.Name) > maxFileName {
		return nil, apiconv.Invalid("name must have 1 to %d bytes, such as store.fga.yaml", maxFileName)
	}
	if len(r.Content) > maxStoreFile {
		return nil, apiconv.Oversized("the file has %d bytes; at most %d are allowed: use pemba import openfga", len(r.Content), maxStoreFile)
	}
	done, err := t.Work(ctx, true)
	if err != nil {
		return nil, err
	}
	defer done()
	file, err := fgafile.ParseUpload(r.Name, r.Content)
	if err != nil {
		return nil, apiconv.Invalid("%.2000s", err.Error())
	}
	resp := &consolev1.ParseStoreFileResponse{ModelText: file.Model, Tests: uint32(file.Tests)}
	for _, k := range file.Tuples {
		resp.Tuples = append(resp.Tuples, &pembav1.Tuple{
			User: k.User, Relation: k.Relation, Object: k.Object, Condition: k.Condition.GetName(), Context: k.Condition.GetContext(),
		})
	}
	return resp, nil
}
