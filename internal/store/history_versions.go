package store

import (
	"bytes"
	"cmp"
	"context"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
)

// Version is a write or a removal of a relationship.
type Version struct {
	Relationship engine.Relationship // without its trait
	Revision     Revision
	Removed      bool
}

// EachVersion visits the history of the relationships that have an object as their resource, or as
// their subject. The versions of one relationship come together, the newest first. They include the
// one that was current when the retained history began.
func (sn *Snapshot) EachVersion(ctx context.Context, o engine.Object, asSubject bool, visit func(Version)) (err error) {
	defer recoverRead(&err)
	if err := sn.usable(); err != nil {
		return err
	}
	prefix := resourcePrefix(nil, o)
	splitKey := splitForward
	if asSubject {
		prefix = planIn(graph.Up, &Filter{Subject: &SubjectFilter{Type: o.Type, ID: o.ID}}).prefix
		splitKey = splitReverse
	}
	s, err := sn.view.scanVersions(prefix)
	if err != nil {
		return err
	}
	defer s.close()
	floor := sn.db.readers.oldest()
	var key []byte
	var v Version
	for s.seek(nil); s.valid() && s.err == nil && ctx.Err() == nil; s.next() {
		if !bytes.Equal(key, s.key()) {
			key = append(key[:0], s.key()...)
			v.Relationship, err = splitKey(key)
			if err != nil {
				return err
			}
		} else if v.Revision <= floor { // older versions may be removed at any time
			continue
		}
		v.Revision = s.version()
		v.Removed = s.removed()
		visit(v)
	}
	return cmp.Or(s.err, sn.view.fault(), ctx.Err())
}
