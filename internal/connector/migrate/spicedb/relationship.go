package spicedb

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/schema"
)

// key identifies a relationship, whatever its caveat and expiration.
func key(r *v1.Relationship) string {
	resource := r.GetResource()
	subject := r.GetSubject().GetObject()
	k := resource.GetObjectType() + ":" + resource.GetObjectId() + "#" + r.GetRelation() + "@" + subject.GetObjectType() + ":" + subject.GetObjectId()
	if relation := r.GetSubject().GetOptionalRelation(); relation != "" {
		k += "#" + relation
	}
	return k
}

// text returns all of a relationship. Equal relationships have equal texts.
func text(r *v1.Relationship) string {
	t := key(r)
	if c := r.GetOptionalCaveat(); c.GetCaveatName() != "" {
		t += "[" + c.GetCaveatName()
		if values, _ := apiconv.ToMap(c.GetContext()); len(values) > 0 { // admit reports the error
			encoded, _ := json.Marshal(values)
			t += ":" + string(encoded)
		}
		t += "]"
	}
	if at := r.GetOptionalExpiresAt(); at != nil {
		t += "[expiration:" + at.AsTime().Format(time.RFC3339Nano) + "]"
	}
	return t
}

func expired(r *v1.Relationship) bool {
	return r.GetOptionalExpiresAt() != nil && !r.GetOptionalExpiresAt().AsTime().After(time.Now())
}

// exactNumbers marks doubles beyond 2^53 as exact. Pemba refuses them as integers, because
// they may have been rounded on the way; but this is the value that SpiceDB decides by.
func exactNumbers(value any, found *bool) any {
	switch v := value.(type) {
	case caveat.Rounded:
		*found = true
		if math.Abs(float64(v)) < math.MaxInt64 {
			return json.Number(strconv.FormatInt(int64(v), 10))
		}
		return json.Number(strconv.FormatFloat(float64(v), 'g', -1, 64))
	case map[string]any:
		for name := range v {
			v[name] = exactNumbers(v[name], found)
		}
	case []any:
		for i := range v {
			v[i] = exactNumbers(v[i], found)
		}
	}
	return value
}

// fits reports whether a schema allows a relationship as it is, and whether it allows one
// with its key.
func fits(s *schema.Schema, r *v1.Relationship) (asItIs, byKey bool) {
	relation := s.Relation(r.GetResource().GetObjectType(), r.GetRelation())
	if relation == nil {
		return false, false
	}
	allows := func(caveat string, expiration bool) bool {
		subject := r.GetSubject().GetObject()
		return relation.Allows(subject.GetObjectType(), r.GetSubject().GetOptionalRelation(), subject.GetObjectId() == engine.Wildcard, caveat, expiration)
	}
	byKey = slices.ContainsFunc(relation.Allowed, func(a *schema.Allowed) bool {
		return allows("", a.Expiration) || (a.Caveat != nil && allows(a.Caveat.Name, a.Expiration))
	})
	return allows(r.GetOptionalCaveat().GetCaveatName(), r.GetOptionalExpiresAt() != nil), byKey
}
