package engine

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/pemba-authz/pemba/internal/graph"
)

// query is a check or a lookup. The id that a lookup asks for is empty.
type query struct {
	kind     queryKind
	op       operation
	resource string
	subject  Subject
}

type queryKind uint8

const (
	checksOne queryKind = iota
	findsResources
	findsSubjects
	findsOperand // the subjects of a sharedOperand
)

func (q *query) resultType() string {
	if q.kind == findsSubjects {
		return q.subject.Type
	}
	return q.op.of.Type.Name
}

// resultKey has all that a result depends on, except for the revision, which the cache adds, and
// the time. The schema is that of the query's relation.
type resultKey struct {
	query
	context               string
	limits                Limits
	openFGA, rejectCycles bool
}

// cachedResult is valid from the time of its evaluation until the next expiration that matters.
type cachedResult struct {
	result any
	from   time.Time
	until  int64 // Unix microseconds
}

func (e *Engine) resultKey(q *query) (key resultKey, ok bool) {
	key = resultKey{query: *q, limits: e.Limits, openFGA: e.OpenFGA, rejectCycles: e.RejectCycles}
	if len(e.Context) == 0 {
		return key, true
	}
	text, err := json.Marshal(e.Context)
	key.context = string(text)
	return key, err == nil && !bytes.Contains(text, []byte(`\ufffd`)) // JSON conflates invalid UTF-8
}

// cached returns the result of an earlier request, or nil.
func (e *Engine) cached(source graph.Source, q *query) any {
	key, ok := e.resultKey(q)
	if !ok {
		return nil
	}
	c, _ := source.Cached(key).(*cachedResult)
	if c != nil && (e.Now.Equal(c.from) || e.Now.After(c.from) && e.Now.UnixMicro() < c.until) {
		return c.result
	}
	return nil
}

func (e *Engine) cache(source graph.Source, q *query, result any, until, size int64) {
	if key, ok := e.resultKey(q); ok {
		source.Cache(key, &cachedResult{result, e.Now, until}, size+int64(len(key.context)+len(q.resource)+len(q.subject.ID)))
	}
}
