package fgamodel

import (
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
)

// ContextualTuple is Tuple, but also allows a userset as a member of itself.
func (m *Model) ContextualTuple(key *fga.TupleKey) (engine.Relationship, error) {
	r, err := m.prefix.Relationship(key)
	if err != nil {
		return r, err
	}
	kind := r
	kind.Resource.ID = "" // only that rule looks at the id
	if err := m.allows(&kind); err != nil {
		return r, invalidTuple(key, err)
	}
	return r, nil
}
