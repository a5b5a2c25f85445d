package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
)

// plainTuple is a tuple whose only possible condition is same(bound, current).
type plainTuple struct {
	object, relation, user string
	conditional            bool
	bound                  string // stored in the condition's context, unless it is ""
}

func (p plainTuple) key() string { return p.object + "#" + p.relation + "@" + p.user }

// String is in the form that tuple reads.
func (p plainTuple) String() string {
	switch {
	case p.bound != "":
		return fmt.Sprintf(`%s?same{"bound":%q}`, p.key(), p.bound)
	case p.conditional:
		return p.key() + "?same"
	}
	return p.key()
}

// kind is what a model must list to allow the tuple, such as "team#member with same".
func (p plainTuple) kind() string {
	kind, id, _ := strings.Cut(p.user, ":")
	if id == "*" {
		kind += ":*"
	}
	if _, relation, ok := strings.Cut(id, "#"); ok {
		kind += "#" + relation
	}
	if p.conditional {
		kind += " with same"
	}
	return kind
}

// plainModel is an authorization model. Only the kinds of users and the type of the numbers vary.
type plainModel struct {
	id      string
	kinds   map[string][]string // by relation; no two types share the name of one
	numbers string              // "int" or "uint"
}

func (m plainModel) text() string {
	list := func(relation string) string { return "[" + strings.Join(m.kinds[relation], ", ") + "]" }
	return fmt.Sprintf(`type user
type team
  relations
    define left: %s
    define member: %s but not left
type doc
  relations
    define viewer: %s
    define banned: %s
    define view: viewer but not banned
condition same(bound: %[5]s, current: %[5]s) {
  bound == current
}`, list("left"), list("member"), list("viewer"), list("banned"), m.numbers)
}

func (m plainModel) fits(number string) bool {
	_, err := strconv.ParseInt(number, 10, 64)
	if m.numbers == "uint" {
		_, err = strconv.ParseUint(number, 10, 64)
	}
	return err == nil
}

func (m plainModel) allows(p plainTuple) bool {
	return slices.Contains(m.kinds[p.relation], p.kind()) && (p.bound == "" || m.fits(p.bound))
}

// plainStore says what OpenFGA does with the tuples of a store, by their keys. It shares no code with Pemba.
type plainStore map[string]plainTuple

// plainWrite is a request of Write.
type plainWrite struct {
	deletes, writes        []plainTuple
	onMissing, onDuplicate string
}

// write applies all of a request or nothing, and returns its status.
func (s plainStore) write(m plainModel, w plainWrite) codes.Code {
	if len(w.deletes)+len(w.writes) == 0 {
		return codes.Code(fga.ErrorCode_invalid_write_input)
	}
	for _, p := range w.writes { // a delete may name what no model allows
		if !m.allows(p) {
			return codes.Code(fga.ErrorCode_validation_error)
		}
	}
	named := map[string]bool{}
	for _, p := range slices.Concat(w.deletes, w.writes) {
		if named[p.key()] {
			return codes.Code(fga.ErrorCode_cannot_allow_duplicate_tuples_in_one_request)
		}
		named[p.key()] = true
	}
	if code := s.conflict(w); code != codes.OK {
		return code
	}
	for _, p := range w.deletes {
		delete(s, p.key())
	}
	for _, p := range w.writes {
		s[p.key()] = p
	}
	return codes.OK
}

func (s plainStore) conflict(w plainWrite) codes.Code {
	for _, p := range w.deletes {
		if _, exists := s[p.key()]; !exists && w.onMissing != "ignore" {
			return codes.Code(fga.ErrorCode_write_failed_due_to_invalid_input)
		}
	}
	for _, p := range w.writes {
		stored, exists := s[p.key()]
		if exists && w.onDuplicate != "ignore" {
			return codes.Code(fga.ErrorCode_write_failed_due_to_invalid_input)
		}
		if exists && stored != p {
			return codes.Aborted
		}
	}
	return codes.OK
}

// read returns the tuples that match a filter, sorted, whether or not a model allows them.
func (s plainStore) read(f *fga.ReadRequestTupleKey) (found []plainTuple) {
	matches := func(value, want string) bool {
		return want == "" || value == want || (strings.HasSuffix(want, ":") && strings.HasPrefix(value, want))
	}
	for _, p := range s {
		if matches(p.object, f.GetObject()) && matches(p.relation, f.GetRelation()) && matches(p.user, f.GetUser()) {
			found = append(found, p)
		}
	}
	slices.SortFunc(found, func(a, b plainTuple) int { return strings.Compare(a.String(), b.String()) })
	return found
}

// plainCheck is a check whose context has the same number for both parameters.
type plainCheck struct {
	model        plainModel
	user, number string
}

func (s plainStore) has(c plainCheck, object, relation string) bool {
	switch relation {
	case "view":
		return s.names(c, object, "viewer") && !s.names(c, object, "banned")
	case "member":
		return s.names(c, object, "member") && !s.names(c, object, "left")
	}
	return s.names(c, object, relation)
}

// names reports whether a tuple that counts leads to the user.
func (s plainStore) names(c plainCheck, object, relation string) bool {
	for _, p := range s.read(&fga.ReadRequestTupleKey{Object: object, Relation: relation}) {
		if !c.model.allows(p) || (p.bound != "" && p.bound != c.number) {
			continue
		}
		team, isSet := strings.CutSuffix(p.user, "#member")
		if p.user == c.user || p.user == "user:*" || (isSet && s.has(c, team, "member")) {
			return true
		}
	}
	return false
}
