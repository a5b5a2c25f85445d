package server

import (
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/replica/peer"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
)

// Config configures a server. Replica is required; the zero value of every other
// field is a good default.
type Config struct {
	Replica *replica.Replica
	Logger  *slog.Logger     // nil: slog.Default()
	Now     func() time.Time // nil: time.Now
	Limits  Limits
	Auth    *Auth                // nil: every caller may do everything
	Tracing trace.TracerProvider // nil: no traces
	Version string               // of the program; the default is "devel"

	// LocalOnly refuses requests that were forwarded, or are addressed to another name than this
	// machine's loopback. It is for a server without Auth that relies on listening there.
	LocalOnly bool

	// MaxStaleness is the age of the state above which the server is no longer
	// ready; 0 means 10 s, a negative value any age. It does not affect answers:
	// the replica has its own limit for them.
	MaxStaleness time.Duration

	Network *peer.Network // network of the replica, for metrics; nil if there is none
	TLS     *TLS          // of the listeners, for metrics; nil for plain text

	Portal   *portal.Portal // nil: the Customer Portal is off
	Reserved *Reserved      // names that only the portal may write; nil: those of a stored portal that has a company

	OpenFGA OpenFGAConfig

	// LocalReads answers AuthZEN requests, and OpenFGA requests without a consistency preference,
	// from this node's state, which may lack acknowledged writes.
	LocalReads bool

	// StaleReads does the same for the reads of SpiceDB's and Pemba's APIs that omit their consistency.
	StaleReads bool

	// Offline says that the node serves one command on its directory, and no application. The default
	// staleness limit of sources and imports then does not apply.
	Offline bool

	Backups Backups // where this node keeps backups

	Decisions *decisionlog.Log // nil: decisions are not logged

	DroppedLogLines func() uint64 // counts the lines that Logger has dropped, for metrics; nil if it drops none

	Log      *LogRing  // recent log lines, for the console; nil: none are kept
	Settings []Setting // settings of the program, for the console
	Surface  []Surface // APIs of the program that are not part of this server, for the console

	// TrustedProxies are the addresses of proxies whose header X-Forwarded-For is
	// trusted, and on gRPC connections also their PROXY header.
	TrustedProxies []netip.Prefix

	// MismatchedToken says how to handle at_least_as_fresh with a token from
	// another cluster, or from before a restore of this one.
	MismatchedToken MismatchedToken
}

// MismatchedToken is the way to handle a token that belongs to another history.
type MismatchedToken uint8

const (
	MismatchFullConsistency MismatchedToken = iota // answer with full consistency
	MismatchMinLatency                             // answer from the local state
	MismatchError                                  // return an error
)

// Limits are the limits of requests. A zero field means its default.
type Limits struct {
	Updates       int // of one write; default 1,000
	Preconditions int // of one write or delete; default 1,000
	Checks        int // of one bulk check; default 10,000
	PageLimit     int // the largest optional_limit of reads, deletes and lookups; default 1,000
	ExportPage    int // relationships in one message of an export; default 10,000
	Delete        int // relationships that a delete without a limit removes in one transaction; it needs several for more; default 100,000
	Import        int // relationships in one import stream; default: no limit, with several transactions if necessary
	Context       int // bytes of a request's caveat context; default DefaultContext
	Metadata      int // bytes of transaction metadata as JSON; default 65,000
	Contextual    int // contextual relationships of one request, or contextual tuples of one OpenFGA query; default 1,000

	Message           int   // bytes of one message; default 4 MiB
	ConnectionStreams int   // concurrent calls and streams of one connection; its client has to wait with more; default 10,000
	Calls             int   // single calls at the same time; default 4,096
	Streams           int   // lookups, reads, exports and imports at the same time; default 1,024
	Watches           int   // watches at the same time; default 4,096
	Memory            int64 // bytes of memory in use near which calls are refused; 0: no limit

	Timeout       time.Duration // of a request that is not a stream; default 60 s
	StreamTimeout time.Duration // of a stream that is not a watch; default 15 min
	ConnectionAge time.Duration // after which clients are asked to connect again; default: never
	Slow          time.Duration // from which on a single call is logged as slow; default 500 ms

	Sandbox time.Duration // for all checks of one sandbox together; default 5 s

	Heartbeat  time.Duration // between checkpoints of an idle watch; default 1 s
	SlowReader time.Duration // how long a stream waits for its client to read or send; default 30 s

	Engine engine.Limits // of one check or lookup; CandidateBytes defaults to Memory/8, at most 256 MiB
}

// AuthZENConfig says how requests of the OpenID AuthZEN Authorization API 1.0 are
// mapped to the schema. The zero value uses names unchanged.
type AuthZENConfig struct {
	// Actions maps names of actions to permissions, such as "GET" to "read". The
	// name of any other action is the name of its permission, encoded if necessary.
	Actions map[string]string

	// Relations makes the search for actions return relations too, not only
	// permissions.
	Relations bool

	// Capabilities are the registered capabilities that the discovery document
	// lists.
	Capabilities []string
}

func (c AuthZENConfig) validate() error {
	for action, permission := range c.Actions {
		if action == "" || permission == "" {
			return fmt.Errorf("action %q is mapped to permission %q; both need a name", action, permission)
		}
	}
	return nil
}

// Backups says where this node keeps backups. With the zero value it keeps none.
type Backups struct {
	Dir string     // must exist
	Key backup.Key // sealed documents are encrypted to it; its secret half is needed to verify them

	Encoding backup.Encoding // of the backups in Dir

	// Continuous provides the metrics of continuous backup; nil if that is off.
	Continuous interface{ Status() backup.Status }
}

func (b Backups) status() backup.Status {
	switch {
	case b.Continuous != nil:
		return b.Continuous.Status()
	case b.Dir != "":
		return backup.ScheduleStatus(b.Dir)
	}
	return backup.Status{}
}

// DefaultContext is the default limit for the caveat context of a request, in
// bytes. The evaluation of caveats has its own limit.
const DefaultContext = backend.DefaultContext

// DefaultCaveatCost is the default limit for one evaluation of a caveat, in CEL's units.
const DefaultCaveatCost = backend.DefaultCaveatCost

// Reserved is what only the Customer Portal may write. Callers of this package's
// services may read it, count it, and use it in preconditions and guards.
type Reserved struct {
	Schema    string   // whose definitions and caveats are reserved
	Documents []string // what the keys of reserved documents begin with

	// RawWrites lets all callers write these relationships and documents anyway.
	// The definitions stay reserved.
	RawWrites bool
}
