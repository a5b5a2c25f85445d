package gain

import (
	"context"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const optOut = "--allow-gain (the header Pemba-Allow-Gain: true)"

// AllowRemaining is how a caller accepts that a subject keeps access.
const AllowRemaining = "--allow-remaining (the header Pemba-Allow-Remaining: true)"

// maxExamples is the number of kept bans that a response lists.
const maxExamples = 100

// Verdict is the outcome for a delete that cannot simply be written. Exactly one of gain, kept and
// uncompared is set. The methods accept nil, which lets all of a delete proceed.
type Verdict struct {
	Kept []engine.Relationship // sorted, with their traits

	gain       *Gain
	kept       map[engine.Relationship]keptBan
	retained   *Gain  // only with kept: see findRetained
	lifted     *Gain  // only with kept, which may then be empty: see findGranting
	undeclared *Gain  // only with kept: see findUndeclared
	uncompared *Rules // all restrictions stay, except for revoked

	revoked   map[engine.Relationship]bool // only with uncompared: the keys of those that give a deleted person access
	postponed *comparison                  // only with uncompared: see Complete
}

// Names returns the name by which the caller knows a stored type, or "" if it may not read that type.
type Names func(storedType string) string

// Refuses reports whether nothing may be written.
func (v *Verdict) Refuses() bool { return v != nil && v.gain != nil }

// Limits reports whether only a part may be written.
func (v *Verdict) Limits() bool { return v != nil && v.gain == nil }

// IsPersonal reports whether the delete of a person keeps or lifts a ban.
func (v *Verdict) IsPersonal() bool { return v != nil && v.kept != nil }

// Lifts reports whether a person gains access, because a relationship that grants her something also holds a ban.
func (v *Verdict) Lifts() bool { return v != nil && v.lifted != nil }

// MayLift is Lifts, or else reports whether such a relationship is deleted without a comparison.
func (v *Verdict) MayLift() bool { return v.Lifts() || (v != nil && len(v.revoked) > 0) }

// DescribeLifted requires Lifts.
func (v *Verdict) DescribeLifted(names Names) string {
	return fmt.Sprintf("a revoked relationship also holds a ban, whose loss gives %s. "+
		"Ban the subject directly; if that access is intended, pass %s", v.lifted.describeGain(names), optOut)
}

// Uncompared reports whether the comparison was too large.
func (v *Verdict) Uncompared() bool { return v != nil && v.uncompared != nil }

// Postponed reports whether the comparison is still to be made, once the rest has been deleted.
func (v *Verdict) Postponed() bool { return v != nil && v.postponed != nil }

// Bans returns Kept.
func (v *Verdict) Bans() []engine.Relationship {
	if v == nil {
		return nil
	}
	return v.Kept
}

// Keeps reports whether a relationship of the delete must stay.
func (v *Verdict) Keeps(r *engine.Relationship) bool {
	switch {
	case v == nil:
		return false
	case v.uncompared != nil:
		return v.uncompared.Restricts(r) && !v.revoked[r.Key()]
	}
	_, kept := v.kept[r.Key()]
	return kept
}

// Refusal returns the error with which a delete fails before it writes, or nil.
func (v *Verdict) Refusal(names Names) error {
	if !v.Refuses() {
		return nil
	}
	message := fmt.Sprintf("nothing was deleted, because the delete lifts a ban, and would give %s. "+
		"Delete that grant first, or add its object's relation to the cascade; if the access is intended, pass %s", v.gain.describeGain(names), optOut)
	return v.gain.asError(reason.WouldGrant, "lifted_ban", message, names)
}

// Incomplete returns the error with which a delete fails after it has written its part, or nil.
func (v *Verdict) Incomplete(names Names) error {
	switch {
	case v.Uncompared() && len(v.revoked) > 0:
		return reason.NotCompared.Errorf(codes.FailedPrecondition, "the subject's grants and memberships are deleted, but the delete is too large to find out which bans it needs, "+
			"so it keeps them all. A ban that came through a deleted membership has ended. Repeat the delete, or delete the bans too with %s", optOut)
	case v.Uncompared():
		return reason.NotCompared.Errorf(codes.FailedPrecondition, "the delete is too large to find out whether it gives access, so it keeps what can restrict access, "+
			"such as bans and memberships of groups that can be banned. Repeat it, or delete those too with %s", optOut)
	case v.Lifts():
		return v.lifted.asError(reason.Incomplete, "lifted_ban", v.DescribeLifted(names), names)
	case v != nil && v.retained != nil:
		message := fmt.Sprintf("a relationship is kept, because it holds a ban, but it also gives %s. "+
			"Ban the subject directly and repeat the delete, or lift the ban with %s", v.retained.describe(names), optOut)
		return v.retained.asError(reason.Incomplete, "kept_grant", message, names)
	case v != nil && v.undeclared != nil:
		return v.undeclared.asError(reason.Incomplete, "undeclared_ban", v.describeUndeclared(names), names)
	}
	return nil
}

// Indivisible is Incomplete for a transaction, which has no effect if it fails.
func (v *Verdict) Indivisible(names Names) error {
	switch {
	case v.Incomplete(names) == nil:
		return nil
	case v.undeclared != nil && v.lifted == nil && v.retained == nil: // optOut would lift that ban
		return v.undeclared.asError(reason.WouldGrant, "undeclared_ban", "nothing was written, because "+v.describeUndeclared(names), names)
	}
	return reason.WouldGrant.Errorf(codes.FailedPrecondition, "nothing was written, because the deletes of the transaction may lift a ban: "+
		"call DeleteObject or DeleteMatching, which delete what they safely can, or pass %s", optOut)
}

func (v *Verdict) describeUndeclared(names Names) string {
	advice := DescribeUndeclared(v.undeclared.describe(names), v.undeclared.model != "")
	return fmt.Sprintf("%s; if it is meant to stay, pass %s", advice, AllowRemaining)
}

// named returns the objects as the caller knows them, and reports whether it may read both.
func (g *Gain) named(names Names) (subject, resource engine.Object, isVisible bool) {
	subject = engine.Object{Type: names(g.Subject.Type), ID: g.Subject.ID}
	resource = engine.Object{Type: names(g.Resource.Type), ID: g.Resource.ID}
	return subject, resource, subject.Type != "" && resource.Type != ""
}

// asError returns an error whose metadata has what its message says. docs/reference/writes.md lists the causes.
func (g *Gain) asError(why reason.Reason, cause, message string, names Names) error {
	details := map[string]string{"cause": cause}
	if subject, resource, isVisible := g.named(names); isVisible {
		details["subject"] = subject.String()
		details["permission"] = g.Permission
		details["resource"] = resource.String()
	}
	return why.StatusWith(codes.FailedPrecondition, message, details).Err()
}

func (g *Gain) describe(names Names) string {
	subject, resource, isVisible := g.named(names)
	if !isVisible {
		return "access in types outside the scope of this key"
	}
	return fmt.Sprintf("%s the permission %s on %s%s", subject, g.Permission, resource, g.model)
}

// describeGain adds how the main schema can exempt a permission that is only subtracted.
func (g *Gain) describeGain(names Names) string {
	_, _, isVisible := g.named(names)
	if g.model != "" || !isVisible || !UndeclaredBans(g.schema)[g.schema.Relation(g.Resource.Type, g.Permission)] {
		return g.describe(names)
	}
	return g.describe(names) + ". That permission is only subtracted. " + declareAdvice
}

// nameModels says which model of a store causes a verdict, because the newest may not show its gain.
func (s *State) nameModels(ctx context.Context, v *Verdict) {
	if v == nil || s.Namespace == "" {
		return
	}
	for _, g := range []*Gain{v.gain, v.retained, v.lifted, v.undeclared} {
		if g == nil {
			continue
		}
		id, _ := s.ModelID(ctx, s.Snap, s.Namespace, g.schema) // the verdict holds without it
		if id != "" {
			id = " " + id
		}
		g.model = " under the model" + id
		if g.schema != s.Rules.Schemas[0] {
			g.model = " under the earlier model" + id + ", which an application may still use"
		}
	}
}

// KeptBans describes the keys of kept relationships, or returns nil. plain, unless it is nil, replaces
// the stored names of a store.
func KeptBans(kept []engine.Relationship, plain func(engine.Relationship) engine.Relationship) *pembav1.KeptBans {
	if len(kept) == 0 {
		return nil
	}
	bans := &pembav1.KeptBans{Count: uint64(len(kept))}
	for _, r := range kept[:min(len(kept), maxExamples)] {
		if plain != nil {
			r = plain(r)
		}
		bans.Examples = append(bans.Examples, &v1.Relationship{Resource: relproto.Object(r.Resource), Relation: r.Relation, Subject: relproto.Subject(r.Subject)})
	}
	return bans
}
