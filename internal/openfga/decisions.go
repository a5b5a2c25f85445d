package openfga

import (
	"context"
	"errors"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
)

// Decided completes the record of an answer and adds it to the decision log, if that wants it.
func (v *View) Decided(ctx context.Context, q *Question, r decisionlog.Record, err error) {
	log := v.service.config.Decisions
	if !log.Wants(err == nil && (r.State == engine.Yes || r.Results > 0)) || (errors.Is(err, context.Canceled) && r.Results == 0) {
		return
	}
	plain := SharedPrefix.Plain(engine.Relationship{Resource: q.Object, Subject: q.User})
	r.Resource = plain.Resource
	r.Permission = q.Relation
	r.Subject = plain.Subject
	if q.Where != nil {
		r.Where = new(*q.Where)
		r.Where.Subject.Type = SharedPrefix.Type(q.Where.Subject.Type)
	}
	r.Store = v.id
	r.Model = v.model.ID
	r.Revision = uint64(v.snap.Revision())
	r.Took = time.Since(r.Time)
	r.ContextualCount = len(q.contextual)
	for _, tuple := range q.contextual {
		r.Contextual = append(r.Contextual, SharedPrefix.Plain(tuple))
	}
	r.Request, r.Caller = v.service.host.Call(ctx)
	if err != nil {
		r.Fault = CodeOf(err).Name()
	}
	if r.State == engine.Yes && log.Paths() {
		r.Path = pathLater(*v, *q)
	}
	log.Add(r)
}

// pathReads limits the check that is repeated to find a path.
const pathReads = 10_000

// pathLater returns a function that finds the tuples which granted a check. The decision log
// calls it after the call has ended.
func pathLater(v View, q Question) func() []engine.Relationship {
	return func() []engine.Relationship {
		var err error
		if v.snap, err = v.service.config.Replica.AnyClock().SnapshotAt(v.snap.Revision()); err != nil {
			return nil
		}
		defer v.snap.Close()
		e := v.Engine(&q)
		e.Limits.Reads = pathReads
		_, root, err := e.Explain(context.Background(), q.Object, q.Relation, q.User)
		if err != nil {
			return nil
		}
		v.model.Retell(root, q.contextual)
		return root.Granting()
	}
}
