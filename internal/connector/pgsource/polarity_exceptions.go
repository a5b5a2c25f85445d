package pgsource

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/schema"
)

// A permission that is only subtracted counts as a ban. If it has an exclusion or an intersection of
// its own, the schema does not tell which of these it is:
//
//	barred = banned - pardoned    read    = reader - barred
//	view   = viewer - banned      request = member - view
//
// Writing a new viewer before the ban that came with it would grant view. So such a change goes
// ahead only while the relations that narrow the permission, its exceptions, have no pending
// changes. Then the permission gains only whom it has in the database too.

// findExceptions sets cautious, in which applications also check such permissions.
func (u *usage) findExceptions(s *schema.Schema) {
	cautious := *u
	cautious.roles = map[*schema.Relation]role{}
	exceptions := map[*schema.Relation]bool{}
	add := func(r *schema.Relation) {
		exceptions[r] = true
		for _, needed := range s.Needs(r) {
			exceptions[needed] = true
		}
	}
	for _, r := range s.Relations() {
		if u.roles[r] != bans {
			continue
		}
		eachNarrowing(r.Expr, false, func(narrowing *schema.Relation) {
			cautious.roles[r] = grants
			add(narrowing)
		})
	}
	if len(exceptions) > 0 {
		cautious.assignRoles(s.Relations())
		u.cautious = &cautious
		u.exceptions = exceptions
	}
}

// eachNarrowing visits the relations and permissions that an expression subtracts or intersects.
func eachNarrowing(x schema.Expr, narrows bool, visit func(*schema.Relation)) {
	switch x := x.(type) {
	case *schema.Ref:
		if narrows {
			visit(x.Relation)
		}
	case *schema.Union:
		for _, operand := range x.Of {
			eachNarrowing(operand, narrows, visit)
		}
	case *schema.Intersection:
		for _, operand := range x.Of {
			eachNarrowing(operand, true, visit)
		}
	case *schema.Exclusion:
		eachNarrowing(x.Base, narrows, visit)
		eachNarrowing(x.Minus, true, visit)
	case *schema.ArrowExpr:
		for _, r := range append([]*schema.Relation{x.Left}, x.Targets...) {
			if r != nil && (narrows || x.All) {
				visit(r)
			}
		}
	}
}

var errPending = errors.New("a rule may have changes that are not applied")

// exceptionsAreSettled reads a later snapshot than that of the differences, so it misses no change
// that came with them. A rule that is blocked or cannot be read is not settled.
func (p *polarity) exceptionsAreSettled(ctx context.Context) bool {
	if p.settled == nil {
		p.settled = new(p.findPending(ctx) == nil)
	}
	return *p.settled
}

func (p *polarity) findPending(ctx context.Context) error {
	rd := &round{}
	for _, r := range p.Rules {
		if p.exceptions[p.relation(r.Gives)] {
			rd.rules = append(rd.rules, r)
		}
	}
	if len(rd.rules) == 0 {
		return nil
	}
	if slices.ContainsFunc(rd.rules, func(r *rule) bool { return r.Fingerprint == "" }) {
		return errPending
	}
	return p.snapshot(ctx, rd, func(ctx context.Context, tx pgx.Tx) error {
		if rd.unbound != nil || p.unmarked(rd) != "" {
			return errPending
		}
		if err := p.readMarks(ctx, tx, rd, p.doc.Position.Snapshot); err != nil {
			return err
		}
		if slices.ContainsFunc(rd.rules, func(r *rule) bool { return len(rd.scope(r)) > 0 }) {
			return errPending
		}
		return nil
	})
}
