// Package backendtest gives tests a backend.Backend on a replica in memory, without a server.
package backendtest

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/metrics"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// Schema has a grant and a ban.
const Schema = `definition user {}
definition doc {
	relation viewer: user
	relation banned: user
	permission view = viewer - banned
}`

// Fixture is a backend whose callers are all administrators.
type Fixture struct {
	*backend.Backend
	T *testing.T

	// Overtake, unless it is nil, is called once, between the admission and the commit of a transaction.
	Overtake func()
}

// New returns a fixture with a schema. It is closed when the test ends.
func New(t *testing.T, config replica.Config, schema string) *Fixture {
	s := &Fixture{T: t}
	log := slog.New(slog.DiscardHandler)
	config.InMemory = true
	config.Logger = log
	r, err := replica.Open(t.Context(), config)
	s.Must(err)
	t.Cleanup(func() { s.Must(r.Close()) })
	s.Backend = backend.New(backend.Config{Replica: r, Log: log, Clock: time.Now, Access: backend.Access{
		IsAdmin:   func(context.Context) bool { return true },
		Recheck:   func(context.Context) error { return nil },
		AwaitRate: func(context.Context) error { return nil },
		Charge:    func(context.Context, int) {},
		RecheckIfOld: func(context.Context) error {
			if f := s.Overtake; f != nil {
				s.Overtake = nil
				f()
			}
			return nil
		},
	}}, metrics.New(func(string) bool { return true }))
	s.Write(store.Transaction{Schema: &schema})
	return s
}

// Write commits a transaction as a client.
func (s *Fixture) Write(tx store.Transaction) {
	s.T.Helper()
	_, err := s.Propose(s.T.Context(), tx)
	s.Must(err)
}

// Must ends the test if there is an error.
func (s *Fixture) Must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}

// Touching returns the touch of doc:a#relation@user:ana.
func Touching(relation string) []store.Update {
	return []store.Update{{Op: store.Touch, Relationship: engine.Relationship{
		Resource: engine.Object{Type: "doc", ID: "a"}, Relation: relation, Subject: engine.Subject{Object: engine.Object{Type: "user", ID: "ana"}},
	}}}
}
