package backend

import (
	"cmp"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

// MaxSandboxes is how many sandboxes may run at the same time.
const MaxSandboxes = 4

// Limits is server.Limits. The fields are documented there.
type Limits struct {
	Updates, Preconditions, Checks, PageLimit, ExportPage, Delete, Import, Context, Metadata, Contextual int

	Message, ConnectionStreams, Calls, Streams, Watches int
	Memory                                              int64

	Timeout, StreamTimeout, ConnectionAge, Slow, Sandbox, Heartbeat, SlowReader time.Duration

	Engine engine.Limits
}

// Defaults that package server exports.
const (
	DefaultContext    = 64 << 10
	DefaultCaveatCost = 10_000_000
)

const (
	requestMemoryShare = 8
	MaxRequestMemory   = 256 << 20 // the engine's default, which no setting raises
)

// WithDefaults replaces the zero fields.
func (l Limits) WithDefaults() Limits {
	for _, field := range []struct {
		limit *int
		value int
	}{
		{&l.Updates, 1_000}, {&l.Preconditions, 1_000}, {&l.Checks, 10_000},
		{&l.PageLimit, 1_000}, {&l.ExportPage, 10_000}, {&l.Delete, 100_000}, {&l.Context, DefaultContext}, {&l.Metadata, 65_000},
		{&l.Contextual, 1_000},
		{&l.Message, 4 << 20}, {&l.ConnectionStreams, 10_000}, {&l.Calls, 4_096}, {&l.Streams, 1_024}, {&l.Watches, 4_096},
	} {
		if *field.limit <= 0 {
			*field.limit = field.value
		}
	}
	for _, field := range []struct {
		limit *time.Duration
		value time.Duration
	}{
		{&l.Timeout, 60 * time.Second}, {&l.StreamTimeout, 15 * time.Minute}, {&l.Slow, 500 * time.Millisecond}, {&l.Sandbox, 5 * time.Second},
		{&l.Heartbeat, time.Second}, {&l.SlowReader, 30 * time.Second},
	} {
		if *field.limit <= 0 {
			*field.limit = field.value
		}
	}
	l.Engine.CaveatCost = cmp.Or(l.Engine.CaveatCost, DefaultCaveatCost)
	l.Engine.CaveatCostSetting = "--max-caveat-cost"
	l.Engine.DepthSetting = "--max-depth"
	l.Engine.CandidatesSetting = "--max-lookup-candidates"
	if share := l.Memory / requestMemoryShare; l.Engine.CandidateBytes <= 0 && l.Memory > 0 && share < MaxRequestMemory {
		l.Engine.CandidateBytes = max(share, 1)
		l.Engine.CandidateBytesSetting = "--memory-limit"
	}
	return l
}
