// Package decisionlog writes the decision log: who asked what, at which revision, and what
// the answer was. It writes JSON lines or OpenTelemetry logs.
//
// A check never waits for the log. Records go through a bounded queue (log.go) to one
// goroutine, which encodes them (line.go, json.go) and writes them to a sink (file.go, otlp.go).
// Records that do not fit into the queue, or cannot be written, are counted.
package decisionlog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

// Record is one decision.
type Record struct {
	Time         time.Time
	Call         string // one of check, bulk_check, explain, lookup_resources, lookup_subjects
	Request      string // id of the request
	Caller       string // "" if callers do not authenticate
	Store, Model string // their ids, for a call of OpenFGA's API
	Resource     engine.Object
	Permission   string
	Subject      engine.Subject
	Revision     uint64
	Took         time.Duration

	State   engine.State
	Missing []string // if State is Conditional: the caveat parameters without a value
	Fault   string   // error code if there is no answer, else ""; it never has names from the request
	Results int      // number of results of a lookup, which has no State

	Where *engine.ResourceFilter // of a lookup of resources; usually nil

	// ContextualCount is the number of relationships that came with the request. Contextual lists
	// them, unless an earlier record of the request does. They must not be modified afterwards.
	ContextualCount int
	Contextual      []engine.Relationship

	// Path returns the relationships that grant the permission. It is called later, on
	// the goroutine of the log. It is nil if the log does not record paths.
	Path func() []engine.Relationship
}

// lookup reports whether the record is about a lookup. A lookup has a type without an id
// on one side.
func (r *Record) lookup() bool { return r.Resource.ID == "" || r.Subject.ID == "" }

// Config says what is logged, and where.
type Config struct {
	To     Sink
	Node   string   // name of the node that writes the log; can be ""
	Denied bool     // log only decisions that do not allow access, including those without an answer
	Sample float64  // share of the decisions that are logged, above 0 and at most 1
	Paths  bool     // log the relationships that grant the permission
	Hide   []string // types whose ids are replaced by a hash; if there are any, callers are hashed too
	Key    []byte   // key of the hash
	Queue  int      // size of the queue in records; 0: DefaultQueue

	// Failing, if not nil, is called with the reason when writes begin to fail.
	Failing func(error)
	// ReopenFailed, if not nil, is called when Reopen fails. The old file stays in use.
	ReopenFailed func(error)
	// Dropped, if not nil, is called with the number of records that were lost since its last
	// call, at most once a minute.
	Dropped func(n uint64)
}

// DefaultQueue is the default size of the queue in records. A full queue takes about four
// megabytes.
const DefaultQueue = 16_384

// leastKey is the minimum length of the hash key in bytes. With a short key, ids could be
// found by guessing.
const leastKey = 16

// Check returns all faults of the configuration.
func (c *Config) Check() error {
	var faults []error
	if c.To == nil {
		faults = append(faults, errors.New("the decision log has no destination"))
	}
	if !(c.Sample > 0 && c.Sample <= 1) {
		faults = append(faults, fmt.Errorf("the sampling ratio is %v; it must be above 0 and at most 1", c.Sample))
	}
	for _, name := range c.Hide {
		if err := engine.CheckTypeName(name); err != nil {
			faults = append(faults, fmt.Errorf("hiding the ids of %q: %w", name, err))
		}
	}
	if len(c.Hide) > 0 && len(c.Key) < leastKey {
		faults = append(faults, fmt.Errorf("the hash key has %d bytes; at least %d are required to prevent guessing of ids", len(c.Key), leastKey))
	}
	return errors.Join(faults...)
}

// Wants reports whether a decision should be added. It takes the sample into account, so
// it must be called once for each decision. It returns false for a nil Log, and is very
// cheap.
func (l *Log) Wants(allowed bool) bool {
	return l != nil && !(l.config.Denied && allowed) && (l.config.Sample == 1 || rand.Float64() < l.config.Sample)
}

// Paths reports whether records should have a Path.
func (l *Log) Paths() bool { return l.config.Paths }

// Begin returns the current time, or the zero time for a nil Log, which does not need it.
func (l *Log) Begin() time.Time {
	if l == nil {
		return time.Time{}
	}
	return time.Now()
}
