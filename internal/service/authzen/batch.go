package authzen

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
)

// semantics maps each value of options.evaluations_semantic to the decision after
// which the list of answers ends, or to nil if all evaluations are answered.
var semantics = map[string]*bool{
	"":                       nil,
	"execute_all":            nil,
	"deny_on_first_deny":     new(false),
	"permit_on_first_permit": new(true),
}

// longBatch is the number of evaluations from which converting them waits for a turn at the processors.
const longBatch = 200

// evaluations answers several evaluations at one revision.
func (z *API) evaluations(ctx context.Context, r *authZENRequest) (any, error) {
	if len(r.Evaluations) == 0 {
		return z.evaluation(ctx, r)
	}
	last, ok := semantics[r.Options.Semantic]
	if !ok {
		return nil, status.Errorf(codes.InvalidArgument,
			"evaluations_semantic is %.80q; it must be execute_all, deny_on_first_deny or permit_on_first_permit", r.Options.Semantic)
	}
	b := &batch{api: z, request: r}
	decisions, err := z.decideBatch(ctx, b.convert)
	if err != nil {
		return nil, err
	}
	answers := b.answers
	for n, i := range b.places {
		answers[i] = decisions[n]
	}
	if last != nil {
		end := slices.IndexFunc(answers, func(a decision) bool { return a.Decision == *last })
		if end >= 0 {
			answers = answers[:end+1]
		}
	}
	return map[string]any{"evaluations": answers}, nil
}

// batch converts the evaluations of a request. What they take from the request around them is
// converted and counted once.
type batch struct {
	api     *API
	request *authZENRequest

	answers []decision // complete for the evaluations that cannot be converted
	places  []int      // index in answers of each check
	size    int        // of the checks so far, in bytes

	shared   [partCount]*convertedPart
	contexts [1 << partCount]*structpb.Struct // of evaluations without values of their own, by the set of their parts
}

type convertedPart struct {
	fields map[string]*structpb.Value // with the prefix
	err    error
}

// convert returns the checks. It stops at the size limit of a message.
func (b *batch) convert(ctx context.Context) ([]*v1.CheckBulkPermissionsRequestItem, error) {
	limits := &b.api.backend.Limits
	count := len(b.request.Evaluations)
	if count > limits.Checks {
		return nil, apiconv.TooMany(v1.ErrorReason_ERROR_REASON_TOO_MANY_CHECKS_IN_REQUEST, "check", count, limits.Checks)
	}
	if count >= longBatch {
		done, err := b.api.backend.Work(ctx, backend.LongWork)
		if err != nil {
			return nil, err
		}
		defer done()
	}
	b.answers = make([]decision, count)
	b.places = make([]int, 0, count)
	items := make([]*v1.CheckBulkPermissionsRequestItem, 0, count)
	for i, raw := range b.request.Evaluations {
		item, err := b.itemOf(raw)
		if err == nil {
			items = append(items, item)
			b.places = append(b.places, i)
		} else {
			b.fail(i, err)
		}
		if b.size > limits.Message {
			return nil, &apiconv.TooLargeError{
				What: fmt.Sprintf("the request is too large: its first %d evaluations exceed %d bytes as a gRPC message; send smaller batches", i+1, limits.Message),
				Flag: " (--max-message-bytes)",
			}
		}
	}
	return items, nil
}

// fail answers an evaluation that cannot be converted.
func (b *batch) fail(i int, err error) {
	code := http.StatusBadRequest
	if _, unknown := errors.AsType[*unknownNameError](err); unknown {
		code = http.StatusNotFound
	}
	b.answers[i] = errorDecision(code, err.Error())
	b.size += len(err.Error()) // it may quote what the evaluations share
}

// itemOf converts an evaluation. Fields that it does not have are taken from the request.
func (b *batch) itemOf(raw json.RawMessage) (*v1.CheckBulkPermissionsRequestItem, error) {
	own, err := decode("the evaluation", raw)
	if err != nil {
		return nil, err
	}
	subject := cmp.Or(own.Subject, b.request.Subject)
	act := cmp.Or(own.Action, b.request.Action)
	resource := cmp.Or(own.Resource, b.request.Resource)
	if subject != nil && act != nil && resource != nil { // each check has its own copy of the names
		b.size += len(subject.Type) + len(subject.ID) + len(act.Name) + len(resource.Type) + len(resource.ID)
	}
	item, err := b.api.toBareCheck(subject, act, resource)
	if err != nil {
		return nil, err
	}
	item.Context, err = b.contextOf(own)
	return item, err
}

// entryOverhead is the least that a field of a context needs in a message besides its name, in bytes.
const entryOverhead = 8

// contextOf is toCaveatContext for one of several evaluations.
func (b *batch) contextOf(own *authZENRequest) (*structpb.Struct, error) {
	given := [partCount]bool{own.Subject != nil, own.Action != nil, own.Resource != nil, own.Context != nil}
	ownParts := partsOf(own.Subject, own.Action, own.Resource, own.Context)
	defaults := partsOf(b.request.Subject, b.request.Action, b.request.Resource, b.request.Context)
	var parts [partCount]*convertedPart
	inherited := 0 // a bit for each part
	hasOwn := false
	for p := range partCount {
		switch {
		case len(ownParts[p]) > 0:
			hasOwn = true
			parts[p] = b.convertPart(p, ownParts[p])
		case !given[p] && len(defaults[p]) > 0:
			inherited |= 1 << p
			if b.shared[p] == nil {
				b.shared[p] = b.convertPart(p, defaults[p])
			}
			parts[p] = b.shared[p]
		default:
			continue
		}
		if parts[p].err != nil {
			return nil, parts[p].err
		}
	}
	if !hasOwn && (inherited == 0 || b.contexts[inherited] != nil) {
		return b.contexts[inherited], nil
	}
	context := &structpb.Struct{Fields: map[string]*structpb.Value{}}
	for p, part := range parts {
		if part == nil {
			continue
		}
		maps.Copy(context.Fields, part.fields)
		if hasOwn && part == b.shared[p] { // the values are shared, but their entries are not
			for name := range part.fields {
				b.size += len(name) + entryOverhead
			}
		}
	}
	if !hasOwn {
		b.contexts[inherited] = context
	}
	return context, nil
}

func (b *batch) convertPart(p int, values map[string]any) *convertedPart {
	var only [partCount]map[string]any
	only[p] = values
	converted, err := mergeParts(only)
	b.size += proto.Size(converted)
	return &convertedPart{converted.GetFields(), err}
}
