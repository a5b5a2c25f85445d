package consoleapi

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/internal/service/pembaapi"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// sandboxService is pemba.console.v1.SandboxService: it answers from a schema and
// relationships that are part of the request. sandbox_results.go converts
// the answers.
type sandboxService struct {
	consolev1.UnimplementedSandboxServiceServer
	*API
	caveats schema.CaveatCompiler
}

func newSandboxService(s *API) *sandboxService {
	return &sandboxService{API: s, caveats: caveat.New()}
}

// Limits of one sandbox.
const (
	maxSandboxRelationships = 20_000
	maxSandboxClaims        = 2_000 // assertions and expected relations together
	sandboxReads            = 1_000_000
	sandboxCandidates       = 100_000
)

// StartSandbox returns the current schema as the start of a sandbox.
func (s *sandboxService) StartSandbox(ctx context.Context, r *consolev1.StartSandboxRequest) (*consolev1.StartSandboxResponse, error) {
	snap, err := s.Snapshot(ctx, r.Consistency)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	live, err := snap.Schema()
	if err != nil && !errors.Is(err, store.ErrNoSchema) {
		return nil, err
	}
	files := &consolev1.SandboxFiles{}
	if err == nil {
		files.SchemaText = live.Source()
	}
	return &consolev1.StartSandboxResponse{Files: files}, nil
}

// RunSandbox proves the properties, and checks all assertions and expected relations of the files.
func (s *sandboxService) RunSandbox(ctx context.Context, r *consolev1.RunSandboxRequest) (*consolev1.RunSandboxResponse, error) {
	resp := &consolev1.RunSandboxResponse{}
	return resp, s.within(ctx, func(ctx context.Context) error {
		b, err := s.read(r.Files)
		if err != nil {
			return err
		}
		if b.Schema != nil {
			b.faults, err = s.PropertyFaults(ctx, nil, b.Schema)
			if err != nil {
				return err
			}
		}
		resp.Problems = b.problems()
		if !b.sound() {
			return nil
		}
		e := b.engine(s.API)
		room := lineRoom{maxSandboxLines, maxSandboxBytes}
		for o, err := range b.Run(ctx, e) {
			if err != nil {
				return err
			}
			result := fromOutcome(&o, &room)
			resp.Results = append(resp.Results, result)
			if result.Passed {
				resp.Passed++
			} else {
				resp.Failed++
			}
		}
		if r.Coverage && resp.Failed == 0 {
			resp.Coverage, err = b.coverage(ctx, e, s.Limits.Sandbox)
		}
		return err
	})
}

// CheckSandbox runs one check and explains its answer.
func (s *sandboxService) CheckSandbox(ctx context.Context, r *consolev1.CheckSandboxRequest) (*consolev1.CheckSandboxResponse, error) {
	q, err := backend.ParseAssertion(r.Text)
	if err != nil {
		return nil, fmt.Errorf("text: %w", err)
	}
	values, err := apiconv.ToContext(r.Context, s.Limits.Context)
	if err != nil {
		return nil, err
	}
	if r.Remedies > pembaapi.MaxRemedies {
		return nil, apiconv.Invalid("remedies is %d; at most %d are allowed", r.Remedies, pembaapi.MaxRemedies)
	}
	resp := &consolev1.CheckSandboxResponse{}
	return resp, s.within(ctx, func(ctx context.Context) error {
		b, err := s.read(r.Files)
		if err != nil {
			return err
		}
		if !b.sound() {
			resp.Problems = b.problems()
			return nil
		}
		e := b.engine(s.API)
		e.Context = values
		resp.Explanation, err = pembaapi.Explained(ctx, &e, q, int(r.Remedies))
		return err
	})
}

// within runs do with a time limit. Only a few sandboxes can run at the same time.
func (s *sandboxService) within(ctx context.Context, do func(context.Context) error) error {
	if err := s.Gates.Sandboxes.Enter(); err != nil {
		return s.Overloaded(err)
	}
	defer s.Gates.Sandboxes.Leave()
	bounded, cancel := context.WithTimeout(ctx, s.Limits.Sandbox)
	defer cancel()
	err := do(bounded)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return status.Errorf(codes.DeadlineExceeded, "the checks took longer than %v, the time limit of a sandbox: run fewer or simpler ones", s.Limits.Sandbox)
	}
	return err
}

// sandbox holds the parsed files of a request.
type sandbox struct {
	*validationfile.ValidationFile
	files            *consolev1.SandboxFiles
	faults, warnings syntax.ErrorList // of the schema
}

// sound reports whether the files have no errors, so that checks are possible.
func (b *sandbox) sound() bool { return len(b.faults) == 0 && len(b.Errors) == 0 }

// engine returns an engine that answers from the files.
func (b *sandbox) engine(s *API) engine.Engine {
	e := b.Engine(s.Now())
	e.Limits = engine.Limits{Reads: sandboxReads, Candidates: sandboxCandidates}
	e.Limits.CandidateBytes = s.Limits.Engine.CandidateBytes
	e.Limits.CandidateBytesSetting = s.Limits.Engine.CandidateBytesSetting
	return e
}

// read parses the files. Faults in them are part of the sandbox; the error reports
// an exceeded limit.
func (s *sandboxService) read(files *consolev1.SandboxFiles) (*sandbox, error) {
	if files == nil {
		return nil, apiconv.Invalid("files is missing")
	}
	if n := strings.Count(strings.TrimSuffix(files.Relationships, "\n"), "\n") + 1; n > maxSandboxRelationships {
		return nil, apiconv.Invalid("relationships has %d lines; at most %d are allowed in a sandbox", n, maxSandboxRelationships)
	}
	files.SchemaText = unmarked(files.SchemaText)
	b := &sandbox{files: files}
	b.ValidationFile = &validationfile.ValidationFile{CompileSchema: func(_, text string) (*schema.Schema, error) {
		compiled, err := schema.Compile(text, schema.Options{Caveats: s.caveats})
		if !errors.As(err, &b.faults) && compiled != nil {
			b.warnings = compiled.Warnings()
		}
		return compiled, err
	}}
	b.ReadParts(partsOf(files))
	if n := len(b.Claims) + len(b.Sets); n > maxSandboxClaims {
		return nil, apiconv.Invalid("there are %d assertions and expected relations; at most %d are allowed in a sandbox", n, maxSandboxClaims)
	}
	return b, nil
}

func partsOf(f *consolev1.SandboxFiles) validationfile.Parts {
	return validationfile.Parts{Schema: f.SchemaText, Relationships: f.Relationships, Assertions: f.Assertions, Expected: f.ExpectedRelations}
}

// ImportSandbox splits a validation file into the files of a sandbox.
func (s *sandboxService) ImportSandbox(_ context.Context, r *consolev1.ImportSandboxRequest) (*consolev1.ImportSandboxResponse, error) {
	parts, problems := validationfile.Split("file", []byte(r.File))
	if len(problems) > 0 {
		return nil, unreadable(problems)
	}
	return &consolev1.ImportSandboxResponse{Files: &consolev1.SandboxFiles{
		SchemaText: parts.Schema, Relationships: parts.Relationships, Assertions: parts.Assertions, ExpectedRelations: parts.Expected,
	}}, nil
}

// ExportSandbox joins the files of a sandbox into a validation file.
func (s *sandboxService) ExportSandbox(_ context.Context, r *consolev1.ExportSandboxRequest) (*consolev1.ExportSandboxResponse, error) {
	if r.Files == nil {
		return nil, apiconv.Invalid("files is missing")
	}
	text, problems := validationfile.Join(partsOf(r.Files))
	if len(problems) > 0 {
		return nil, unreadable(problems)
	}
	return &consolev1.ExportSandboxResponse{File: text}, nil
}

// maxUnreadable is the largest number of problems in an error.
const maxUnreadable = 10

// unreadable returns the error for a text with problems.
func unreadable(problems []validationfile.Problem) error {
	var lines []string
	for _, p := range problems[:min(len(problems), maxUnreadable)] {
		lines = append(lines, p.String())
	}
	if n := len(problems) - maxUnreadable; n > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", n))
	}
	return apiconv.Invalid("%s", strings.Join(lines, "\n"))
}
