package openfga

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Findings counts items of one kind, and describes the first ones.
type Findings struct {
	Count    int      `json:"count"`
	Examples []string `json:"examples"`
}

const mostFindings = 20

// with returns a copy with one more item, so that a Result does not change after it is taken.
func (f *Findings) with(example string) *Findings {
	next := *cmp.Or(f, &Findings{})
	next.Count++
	if next.Count <= mostFindings {
		next.Examples = append(slices.Clip(next.Examples), example)
	}
	return &next
}

// warn prints a warning once for each item, and reports whether the item is new. After the
// first ones it prints ever fewer, with their number.
func (s *store) warn(item, message string) bool {
	if s.warned[item] {
		return false
	}
	s.warned[item] = true
	if n := len(s.warned); n <= mostFindings {
		s.Reporter.Note("warning: store %s: %s", s.ID, message)
	} else if n&(n-1) == 0 {
		s.Reporter.Note("warning: store %s: %s (%d warnings so far)", s.ID, message, n)
	}
	return true
}

func (s *store) leaveOut(item, why string) {
	if s.warn(item, "left out "+item+": "+why) {
		s.LeftOut = s.LeftOut.with(item + ": " + why)
	}
}

func (s *store) leaveOutTuple(k *fga.TupleKey, why string) {
	if _, reason, ok := strings.Cut(why, key(k)+"': "); ok { // it repeats the key, with its control characters
		why = reason
	}
	if !typed(k) {
		why = "its user has no type, so it grants nothing"
	}
	s.leaveOut("the tuple "+strconv.Quote(key(k)), why)
}

// typed is false for a user of schema 1.0, whom no model that OpenFGA still evaluates counts.
func typed(k *fga.TupleKey) bool { return strings.Contains(k.GetUser(), ":") }

// inspect asks Pemba how it would treat each tuple.
func (s *store) inspect(ctx context.Context, keys []*fga.TupleKey, findStored bool) (reports []*pembav1.TupleReport, err error) {
	const most = 1000 // so that the reasons fit into an answer
	for len(keys) > 0 {
		request := &pembav1.DescribeStoreRequest{StoreId: s.ID, FindStored: findStored}
		n := fitting(keys, most)
		for _, k := range keys[:n] {
			request.Inspect = append(request.Inspect, wireTuple(k))
		}
		answer, err := s.imports.DescribeStore(ctx, request)
		if err != nil {
			return nil, err
		}
		s.mirror = answer.Mirror
		reports = append(reports, answer.Reports...)
		keys = keys[n:]
	}
	return reports, nil
}

// lostBan returns the key of a tuple that is left out although it may deny access, or "".
func (s *store) lostBan() (first string) {
	if s.scan == nil {
		return ""
	}
	for k, tuple := range s.scan.lost {
		if s.roles.mayBan(tuple) && (first == "" || k < first) {
			first = k
		}
	}
	return first
}

// roles says how the models of a store use relations. It goes by their names alone, and so
// errs towards suspending a store.
type roles struct {
	parents    map[string]bool // after "from"
	subtracted map[string]bool // reached from the right of "but not"
}

// matters reports whether a tuple that Pemba cannot store affects a check that Pemba accepts.
// It refuses checks that name a malformed object or user.
func (r *roles) matters(k *fga.TupleKey) bool {
	_, badObject := fgamodel.ParseObject(k.GetObject())
	_, badUser := fgamodel.ParseUser(k.GetUser())
	return typed(k) && badObject == nil && (badUser == nil || strings.Contains(k.GetUser(), "#") || r.parents[k.GetRelation()])
}

func (r *roles) mayBan(k *fga.TupleKey) bool { return r.subtracted[k.GetRelation()] && r.matters(k) }

func (r *roles) add(m *fga.AuthorizationModel) {
	uses := map[string][]string{}
	var subtracted []string
	for _, t := range m.GetTypeDefinitions() {
		for name, rewrite := range t.GetRelations() {
			direct := []string{name}
			for _, a := range t.GetMetadata().GetRelations()[name].GetDirectlyRelatedUserTypes() {
				direct = append(direct, a.GetRelation())
			}
			uses[name] = append(uses[name], r.walk(rewrite, direct, &subtracted)...)
		}
	}
	for i := 0; i < len(subtracted); i++ {
		name := subtracted[i]
		r.subtracted[name] = true
		subtracted = append(subtracted, uses[name]...)
		delete(uses, name)
	}
}

// walk returns the relations that a rewrite reads, and collects those that it subtracts.
func (r *roles) walk(x *fga.Userset, direct []string, subtracted *[]string) (used []string) {
	switch {
	case x.GetThis() != nil:
		return direct
	case x.GetComputedUserset() != nil:
		return []string{x.GetComputedUserset().GetRelation()}
	case x.GetTupleToUserset() != nil:
		parent := x.GetTupleToUserset().GetTupleset().GetRelation()
		r.parents[parent] = true
		return []string{parent, x.GetTupleToUserset().GetComputedUserset().GetRelation()}
	}
	for i, operand := range fgamodel.Operands(x) {
		found := r.walk(operand, direct, subtracted)
		used = append(used, found...)
		if i == 1 && x.GetDifference() != nil {
			*subtracted = append(*subtracted, found...)
		}
	}
	return used
}
