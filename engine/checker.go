package engine

import (
	"context"

	"github.com/pemba-authz/pemba/schema"
)

// Checker answers many questions about one subject, and reuses what it found for
// earlier ones. It must not be used concurrently.
type Checker struct {
	walk     *walk
	relation *schema.Relation // of the last valid question; nil before the first
}

// Checker returns a Checker for a subject. The caller must call Release.
func (e *Engine) Checker(ctx context.Context, subject Subject) *Checker {
	w := e.cachingWalk(ctx, subject)
	w.independent = true
	return &Checker{walk: w}
}

// Check answers like Engine.Check, with the same errors. The limits apply to each
// question, and Reads counts the reads for this one.
func (c *Checker) Check(resource Object, relation string) (Answer, error) {
	w := c.walk
	r := c.relation
	if r == nil || r.Name != relation || r.Type.Name != resource.Type || resource.ID == Wildcard || w.ctx.Err() != nil {
		var err error
		if r, err = w.engine.question(w.ctx, resource, relation, w.subject); err != nil {
			return Answer{}, err
		}
		if err := w.engine.checkSubject(w.subject); err != nil {
			return Answer{}, err
		}
		c.relation = r
	}
	return w.next(r, resource.ID)
}

// Release frees the Checker, which must not be used afterwards.
func (c *Checker) Release() { c.walk.release() }
