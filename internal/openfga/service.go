// Package openfga keeps OpenFGA's stores. Package openfgaapi has the handlers of their API, and package
// largechange plans their changes.
//
// A store is a namespace of tuples and a few documents, which documents.go lists. Package
// fgamodel turns each of its models into a schema for the engine.
//
// Start with view.go, which finds the revision, the store and the model of a call, and with
// models_shared.go, which says how stores share a model but never an answer. questions.go, queries*.go and
// explain.go evaluate. errors.go has OpenFGA's codes. import*.go keep a copy of an OpenFGA server. state*.go
// open a store to the reads that it shares with the main schema, writer*.go to the changes, and source_*.go
// to PostgreSQL sources.
package openfga

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
)

// Limits are those of OpenFGA that can be set. A zero field means OpenFGA's default.
type Limits struct {
	TuplesPerWrite int
	ChecksPerBatch int
	TypesPerModel  int
	ModelBytes     int
	ConditionCost  int // of one evaluation, in CEL's units
	ChangesPage    int // largest page_size of ReadChanges
}

// WithDefaults returns the limits with a value in every field.
func (l Limits) WithDefaults() Limits {
	return Limits{
		TuplesPerWrite: cmp.Or(l.TuplesPerWrite, 100), ChecksPerBatch: cmp.Or(l.ChecksPerBatch, 50),
		TypesPerModel: cmp.Or(l.TypesPerModel, 100), ModelBytes: cmp.Or(l.ModelBytes, 256<<10), ConditionCost: cmp.Or(l.ConditionCost, 100),
		ChangesPage: cmp.Or(l.ChangesPage, 100),
	}
}

// Config configures a Service. Only Limits, Decisions, Metrics, LocalReads, MaxContextualTuples and
// MemoryLimit may be zero.
type Config struct {
	Host      Host
	Replica   *replica.Replica // for work that no caller waits for
	Logger    *slog.Logger
	Now       func() time.Time
	Limits    Limits
	Engine    engine.Engine // the Limits and Pause of every question
	Decisions *decisionlog.Log
	Metrics   prometheus.Registerer

	LocalReads bool // the default consistency is MINIMIZE_LATENCY
	Offline    bool // the default staleness limit of an import does not apply

	MaxContextualTuples int // of one query; 0 means OpenFGA's 100

	MemoryLimit int64 // of the process, in bytes, which bounds the caches; 0 means none
}

// Service has the stores of a node. It is safe for concurrent use.
type Service struct {
	config     Config
	host       Host
	limits     Limits
	conditions caveat.Compiler

	caches
	suspended suspendedStores
	byName    storeNames

	deleted    chan space // stores for keepPurging
	stop       context.CancelFunc
	background sync.WaitGroup
}

// New returns a service, which the caller must Close.
func New(c Config) *Service {
	c.MaxContextualTuples = cmp.Or(c.MaxContextualTuples, generatedTupleLimit)
	limits := c.Limits.WithDefaults()
	ctx, stop := context.WithCancel(context.Background())
	s := &Service{
		config: c, host: c.Host, limits: limits, conditions: caveat.NewOpenFGA(uint64(limits.ConditionCost)),
		caches:  newCaches(c.MemoryLimit),
		deleted: make(chan space, maxQueuedPurges), stop: stop,
	}
	if c.Metrics != nil {
		s.registerMetrics(c.Metrics)
	}
	s.background.Go(func() { s.keepPurging(ctx) })
	if c.MemoryLimit > 0 {
		s.background.Go(func() { s.keepEvicting(ctx, c.MemoryLimit) })
	}
	return s
}

// Limits returns the limits, with a value in every field.
func (s *Service) Limits() Limits { return s.limits }

// Close ends the work in the background.
func (s *Service) Close() {
	s.stop()
	s.background.Wait()
}

// Serves reports whether a full method name belongs to OpenFGA's API.
func Serves(method string) bool { return strings.HasPrefix(method, "/openfga.v1.") }
