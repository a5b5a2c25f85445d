package spicedb

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// ErrObstacles ends a copy before it has written anything.
var ErrObstacles = errors.New("the source has relationships that Pemba cannot store")

// findings collects what one read of the source could not take as it is.
type findings struct {
	note      func(format string, args ...any)
	obstacles int
	held      map[string]*v1.Relationship // their placeholders, by key
}

func (m *Import) newFindings(report bool) *findings {
	f := &findings{note: func(string, ...any) {}, held: map[string]*v1.Relationship{}}
	if report {
		f.note = m.Reporter.Note
	}
	return f
}

// admit returns what the target stores for a relationship of the source: the relationship,
// a placeholder, or nil if it has expired or no check can reach it.
func (m *Import) admit(r *v1.Relationship, found *findings) *v1.Relationship {
	plainSubject(r)
	switch {
	case expired(r):
		return nil
	case m.Back:
		forSpiceDB(r)
		if mayExceedIndex(r) {
			m.warnOnce(r, "some contexts are large, and %s", indexLimit)
		}
		return r
	}
	err := m.adapt(r)
	if err == nil {
		return r
	}
	k := key(r)
	if found.held[k] == nil {
		found.obstacles++
		found.note("%s is refused: %s", k, strings.TrimPrefix(err.Error(), k+": "))
	}
	if !hasNames(m.schema, r) || checkIDs(r) != nil {
		return nil
	}
	placeholder := proto.CloneOf(remove(r).Relationship)
	placeholder.OptionalCaveat = &v1.ContextualizedCaveat{CaveatName: quarantineCaveat, Context: &structpb.Struct{
		Fields: map[string]*structpb.Value{"pemba_quarantined": structpb.NewStringValue("not imported")},
	}}
	if r.OptionalExpiresAt.IsValid() && mayExpire(m.schema.Relation(r.Resource.ObjectType, r.Relation)) {
		placeholder.OptionalExpiresAt = r.OptionalExpiresAt
	}
	found.held[k] = placeholder
	return placeholder
}

func plainSubject(r *v1.Relationship) {
	if r.GetSubject().GetOptionalRelation() == "..." {
		r.Subject.OptionalRelation = ""
	}
}

// hasNames reports whether a schema defines the relation and the subject of a relationship.
func hasNames(s *schema.Schema, r *v1.Relationship) bool {
	relation := s.Relation(r.GetResource().GetObjectType(), r.GetRelation())
	subject := r.GetSubject().GetObject().GetObjectType()
	set := r.GetSubject().GetOptionalRelation()
	return relation != nil && !relation.IsPermission() && s.Type(subject) != nil && (set == "" || s.Relation(subject, set) != nil)
}

func checkIDs(r *v1.Relationship) error {
	err := engine.CheckObjectID(r.GetResource().GetObjectId())
	subject := r.GetSubject().GetObject().GetObjectId()
	if err != nil || (subject == engine.Wildcard && r.Subject.OptionalRelation == "") {
		return err
	}
	return engine.CheckObjectID(subject)
}

// adapt rewrites a relationship into a form with the same meaning that Pemba accepts, or
// says why there is none.
func (m *Import) adapt(r *v1.Relationship) error {
	if err := checkIDs(r); err != nil {
		return err
	}
	trait := &engine.Trait{Caveat: r.GetOptionalCaveat().GetCaveatName()}
	if at := r.OptionalExpiresAt; at != nil {
		if err := at.CheckValid(); err != nil {
			return err
		}
		trait.Expires = at.AsTime()
	}
	object := func(o *v1.ObjectReference) engine.Object { return engine.Object{Type: o.ObjectType, ID: o.ObjectId} }
	err := engine.Validate(m.schema, engine.Relationship{
		Resource: object(r.Resource), Relation: r.Relation, Trait: trait,
		Subject: engine.Subject{Object: object(r.Subject.Object), Relation: r.Subject.OptionalRelation},
	})
	if err != nil {
		return err
	}
	if trait.Caveat == "" {
		r.OptionalCaveat = nil
		return nil
	}
	return m.adaptContext(r, m.schema.Caveat(trait.Caveat))
}

func (m *Import) adaptContext(r *v1.Relationship, c *schema.Caveat) error {
	values, err := apiconv.ToMap(r.OptionalCaveat.Context)
	if err != nil || len(values) == 0 {
		return err
	}
	for name, v := range values {
		p := c.Param(name)
		large := false
		if p == nil {
			m.warnOnce(r, "caveat %s has no parameter %q, so its stored values have no effect and are left out", c.Name, name)
			delete(values, name)
			continue
		}
		values[name] = exactNumbers(v, &large)
		if large && strings.Contains(p.Type.String(), "int") {
			m.warnOnce(r, "parameter %s of caveat %s has integers beyond 2^53. They are imported, but writes and checks must send them to Pemba as strings", name, c.Name)
		}
		if err := c.Program.CheckContext(map[string]any{name: values[name]}, true); err != nil {
			return err
		}
	}
	if err := checkSize(values); err != nil {
		return err
	}
	r.OptionalCaveat.Context, err = apiconv.StructOf(values)
	return err
}

func (m *Import) warnOnce(example *v1.Relationship, format string, args ...any) {
	if m.warned == nil {
		m.warned = map[string]bool{}
	}
	if warning := fmt.Sprintf(format, args...); !m.warned[warning] {
		m.warned[warning] = true
		m.Reporter.Note("warning: %s (first in %s)", warning, key(example))
	}
}

func checkSize(values map[string]any) error {
	var encoded bytes.Buffer
	e := json.NewEncoder(&encoded)
	e.SetEscapeHTML(false)
	if err := e.Encode(values); err != nil {
		return err
	}
	if size := encoded.Len() - len("\n"); size > store.MaxStoredContext {
		return &store.ContextTooLargeError{Size: size, Limit: store.MaxStoredContext}
	}
	return nil
}

// listOversized reports the obstacles that can be found without a usable schema.
func (m *Import) listOversized(ctx context.Context) error {
	if m.Back {
		return nil
	}
	return m.Source.each(ctx, m.backoff(), func(r *v1.Relationship) error {
		m.Reporter.Progress("relationships examined", 1)
		if err := cmp.Or(checkIDs(r), checkSize(r.GetOptionalCaveat().GetContext().AsMap())); err != nil {
			m.Reporter.Note("%s is refused: %v", key(r), err)
		}
		return nil
	})
}
