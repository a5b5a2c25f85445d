package openfga

import (
	"fmt"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
)

// Validate checks the rules in the definition of a request. Their regular expressions cost
// more than a check, so they only run for checks that are not plainly right.
func Validate(request interface{ Validate() error }) error {
	switch r := request.(type) {
	case *fga.CheckRequest:
		if plainQuery(r) && plainKey(r.GetTupleKey()) && plainTuples(r.GetContextualTuples()) {
			return nil
		}
	case *fga.BatchCheckRequest:
		if plainBatch(r) {
			return nil
		}
	}
	if err := validateWithoutTupleLimit(request); err != nil {
		return Refuse(codes.InvalidArgument, "%v", err)
	}
	return nil
}

// generatedTupleLimit is the number of contextual tuples that the definitions of the requests allow.
const generatedTupleLimit = 100

// validateWithoutTupleLimit leaves the number of contextual tuples to CheckContextualCount. It hides
// the further tuples from the generated rules, and validates them separately.
func validateWithoutTupleLimit(request interface{ Validate() error }) error {
	for _, list := range contextualLists(request) {
		all := *list
		if len(all) <= generatedTupleLimit {
			continue
		}
		for i := generatedTupleLimit; i < len(all); i++ {
			if err := all[i].Validate(); err != nil {
				return fmt.Errorf("invalid contextual tuple %d | caused by: %w", i, err)
			}
		}
		*list = all[:generatedTupleLimit]
		defer func() { *list = all }()
	}
	return request.Validate()
}

// contextualLists returns the fields of a request that have contextual tuples.
func contextualLists(request any) (lists []*[]*fga.TupleKey) {
	switch r := request.(type) {
	case *fga.ContextualTupleKeys:
		if r != nil {
			return append(lists, &r.TupleKeys)
		}
	case *fga.ListUsersRequest:
		return append(lists, &r.ContextualTuples)
	case *fga.BatchCheckRequest:
		for _, item := range r.GetChecks() {
			lists = append(lists, contextualLists(item.GetContextualTuples())...)
		}
	case interface {
		GetContextualTuples() *fga.ContextualTupleKeys
	}:
		return contextualLists(r.GetContextualTuples())
	}
	return lists
}

// CheckContextualCount applies the limit on the contextual tuples of a query.
func (s *Service) CheckContextualCount(tuples []*fga.TupleKey) error {
	if limit := s.config.MaxContextualTuples; len(tuples) > limit {
		return reason.MarkOversize(Refuse(codes.InvalidArgument, "the query has %d contextual tuples; at most %d are allowed (--max-contextual-relationships)", len(tuples), limit))
	}
	return nil
}

func plainQuery(r Query) bool {
	return IsID(r.GetStoreId()) && (r.GetAuthorizationModelId() == "" || IsID(r.GetAuthorizationModelId())) &&
		fga.ConsistencyPreference_name[int32(r.GetConsistency())] != ""
}

func plainTuples(tuples *fga.ContextualTupleKeys) bool {
	for _, tuple := range tuples.GetTupleKeys() {
		if c := tuple.GetCondition(); !plainKey(tuple) || (c != nil && !visible(c.GetName(), 2, 256)) {
			return false
		}
	}
	return true
}

func plainKey(key fgamodel.Key) bool {
	return visible(key.GetUser(), 2, 512) && visible(key.GetObject(), 2, 256) && isWord(key.GetRelation(), 50)
}

func plainBatch(r *fga.BatchCheckRequest) bool {
	var previous *fga.ContextualTupleKeys // items may share the message
	for _, item := range r.GetChecks() {
		tuples := item.GetContextualTuples()
		if !plainKey(item.GetTupleKey()) || !isWord(item.GetCorrelationId(), 36) || (tuples != previous && !plainTuples(tuples)) {
			return false
		}
		previous = tuples
	}
	return len(r.GetChecks()) > 0 && plainQuery(r)
}

// visible reports whether a text is visible ASCII with a length in a range.
func visible(text string, least, most int) bool {
	for i := range len(text) {
		if text[i] <= ' ' || text[i] > '~' {
			return false
		}
	}
	return len(text) >= least && len(text) <= most
}

func isWord(text string, most int) bool {
	for i := range len(text) {
		if c := text[i]; (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '_' && c != '-' {
			return false
		}
	}
	return text != "" && len(text) <= most
}

var idAlphabet = func() (has [256]bool) {
	for _, c := range "0123456789ABCDEFGHJKMNPQRSTVWXYZ" {
		has[c] = true
	}
	return has
}()

// IsID reports whether a text is a ULID, as the ids of stores and models are.
func IsID(text string) bool {
	for i := range len(text) {
		if !idAlphabet[text[i]] {
			return false
		}
	}
	return len(text) == 26
}
