package consoleapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/service/pembaapi"
	"github.com/pemba-authz/pemba/internal/store"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// assertionService is pemba.console.v1.AssertionService. assertion_sets.go
// validates sets. Package backend has their stored form, and runs single assertions.
type assertionService struct {
	consolev1.UnimplementedAssertionServiceServer
	*API
}

// assertionsPrefix is the start of the keys of sets; the name of the set follows.
const assertionsPrefix = backend.AssertionsPrefix

// maxRunBytes is the largest total size of the sets in one run, as they are stored.
// The answer contains all of them.
const maxRunBytes = 2 << 20

// ListAssertions lists the sets, sorted by name.
func (s *assertionService) ListAssertions(ctx context.Context, r *consolev1.ListAssertionsRequest) (*consolev1.ListAssertionsResponse, error) {
	if err := apiconv.CheckLimit(r.OptionalLimit, s.Limits.PageLimit); err != nil {
		return nil, err
	}
	a, cursors, after, err := s.ResumeReadView(ctx, r, r.Consistency, r.OptionalCursor, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	limit := cmp.Or(int(r.OptionalLimit), pembaapi.DefaultDocuments)
	resp := &consolev1.ListAssertionsResponse{ReadAt: a.Token()}
	size := 0
	last := ""
	for doc, err := range a.Snap.Documents(ctx, assertionsPrefix, after) {
		if err != nil {
			return nil, err
		}
		size += len(doc.Key) + len(doc.Value)
		if n := len(resp.Sets); n == limit || (n > 0 && size > pembaapi.MaxDocumentsBytes) {
			resp.AfterResultCursor = cursors.At(last)
			break
		}
		last = doc.Key
		resp.Sets = append(resp.Sets, s.fromSet(doc))
	}
	return resp, nil
}

// SaveAssertions writes one set.
func (s *assertionService) SaveAssertions(ctx context.Context, r *consolev1.SaveAssertionsRequest) (*consolev1.SaveAssertionsResponse, error) {
	value, err := s.toSet(r.Set)
	if err != nil {
		return nil, err
	}
	u := store.DocumentUpdate{
		Key: assertionsPrefix + r.Set.Name, Class: store.ClassOpen, Value: value, IfVersion: pembaapi.ToVersion(r.IfVersion),
	}
	result, err := s.ProposeOnce(ctx, store.Transaction{Documents: []store.DocumentUpdate{u}}, r.IdempotencyKey)
	if err != nil {
		return nil, err
	}
	return &consolev1.SaveAssertionsResponse{WrittenAt: apiconv.FromToken(result.Token), Version: uint64(result.Revision)}, nil
}

// DeleteAssertions deletes one set.
func (s *assertionService) DeleteAssertions(ctx context.Context, r *consolev1.DeleteAssertionsRequest) (*consolev1.DeleteAssertionsResponse, error) {
	if err := checkSetName(r.Name); err != nil {
		return nil, err
	}
	u := store.DocumentUpdate{Key: assertionsPrefix + r.Name, IfVersion: pembaapi.ToVersion(r.IfVersion)}
	result, err := s.ProposeOnce(ctx, store.Transaction{Documents: []store.DocumentUpdate{u}}, r.IdempotencyKey)
	if err != nil {
		return nil, err
	}
	return &consolev1.DeleteAssertionsResponse{DeletedAt: apiconv.FromToken(result.Token)}, nil
}

// RunAssertions runs all assertions of some sets at one revision.
func (s *assertionService) RunAssertions(ctx context.Context, r *consolev1.RunAssertionsRequest) (*consolev1.RunAssertionsResponse, error) {
	if len(r.Names) > s.Limits.Checks {
		return nil, apiconv.Oversized("the request has %d names; at most %d are allowed", len(r.Names), s.Limits.Checks)
	}
	seen := map[string]bool{}
	for i, name := range r.Names {
		if err := checkSetName(name); err != nil {
			return nil, fmt.Errorf("names[%d]: %w", i, err)
		}
		if seen[name] {
			return nil, apiconv.Invalid("names[%d]: %q appears twice", i, name)
		}
		seen[name] = true
	}
	a, err := s.NewReadView(ctx, r.Consistency, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	sets, err := s.named(ctx, a, r.Names)
	if err != nil {
		return nil, err
	}
	resp := &consolev1.RunAssertionsResponse{CheckedAt: a.Token()}
	for _, set := range sets {
		for i, one := range set.Assertions {
			outcome, err := backend.JudgeAssertion(ctx, a.Engine, one)
			if err != nil {
				return nil, err
			}
			resp.Results = append(resp.Results, &consolev1.AssertionResult{Set: set.Name, Index: uint32(i), Assertion: one, Outcome: outcome})
			if outcome.Passed {
				resp.Passed++
			} else {
				resp.Failed++
			}
		}
	}
	return resp, nil
}

// named returns the sets with these names, or all sets if there are no names. It
// returns an error if they have more assertions than one request may check, or more
// bytes than one answer may have.
func (s *API) named(ctx context.Context, a *backend.ReadView, names []string) ([]*consolev1.AssertionSet, error) {
	var sets []*consolev1.AssertionSet
	left := s.Limits.Checks
	bytes := maxRunBytes
	add := func(doc store.Document) error {
		set := s.fromSet(doc)
		if set.Fault != "" {
			return status.Errorf(codes.FailedPrecondition, "the assertions %q cannot be read: %s", set.Name, set.Fault)
		}
		left -= len(set.Assertions)
		if left < 0 {
			return apiconv.Invalid("the sets have more than %d assertions, the limit of one request: run fewer sets, by name", s.Limits.Checks)
		}
		bytes -= len(doc.Value)
		if bytes < 0 {
			return apiconv.Invalid("the sets have more than %d bytes, the limit of one request: run fewer sets, by name", maxRunBytes)
		}
		sets = append(sets, set)
		return nil
	}
	for _, name := range names {
		doc, ok, err := a.Snap.Document(assertionsPrefix + name)
		if err == nil && !ok {
			err = status.Errorf(codes.NotFound, "assertion set %q does not exist", name)
		}
		if err == nil {
			err = add(doc)
		}
		if err != nil {
			return nil, err
		}
	}
	if len(names) > 0 {
		return sets, nil
	}
	for doc, err := range a.Snap.Documents(ctx, assertionsPrefix, "") {
		if err == nil {
			err = add(doc)
		}
		if err != nil {
			return nil, err
		}
	}
	return sets, nil
}

// assertions runs all stored assertions with the current and the new schema. It
// lists those whose answer changes, and those that do not pass with the new schema.
func (v *review) assertions(ctx context.Context, s *API, resp *consolev1.ReviewSchemaResponse) error {
	sets, err := s.reviewedSets(ctx, v.ReadView)
	if err != nil {
		return err
	}
	under := v.Under(v.text, v.renames)
	for _, set := range sets {
		for _, one := range set.Assertions {
			resp.AssertionsRun++
			now, err := backend.JudgeAssertion(ctx, v.Engine, one)
			if err != nil {
				return err
			}
			then, err := backend.JudgeAssertion(ctx, under, one)
			if err != nil {
				return err
			}
			if !then.Passed || now.Answer != then.Answer {
				resp.Assertions = append(resp.Assertions, &consolev1.ReviewedAssertion{Set: set.Name, Assertion: one, Now: now, Then: then})
			}
		}
	}
	return nil
}

// fromSet converts a stored set. If the set cannot be read, Fault says why.
func (s *API) fromSet(doc store.Document) *consolev1.AssertionSet {
	out := &consolev1.AssertionSet{Name: strings.TrimPrefix(doc.Key, assertionsPrefix), Version: uint64(doc.Version)}
	var stored backend.StoredSet
	var err error
	switch {
	case doc.Class != store.ClassOpen:
		err = fmt.Errorf("the document is %s", doc.Class)
	case json.Unmarshal(doc.Value, &stored) != nil:
		err = errors.New("the document is not a set of assertions")
	default:
		out.Assertions, err = stored.Messages()
	}
	if err == nil {
		out.Description = stored.Description
		_, err = s.toSet(out) // the same checks as for a set from a caller
	}
	if err != nil {
		return &consolev1.AssertionSet{Name: out.Name, Version: out.Version, Fault: err.Error()}
	}
	return out
}
