// Package server answers the gRPC APIs authzed.api.v1 and pemba.v1, and both
// over HTTP as well.
//
// It converts requests to calls of the engine and transactions for the replica, and
// their results to responses. It has no authorization rules of its own, does not access
// the files or keys of the store, and takes all settings from its Config.
//
// # Reading order
//
// A file's prefix says which part it belongs to:
//
//   - call_*.go has the steps that every call passes: limits, logs, metrics, and reading
//     messages. Start with call_interceptors.go. work.go schedules calls fairly, and
//     postponed.go does what they leave to the background.
//   - auth_*.go identifies callers and checks their roles.
//   - permissions_*.go, relationships_*.go, schema*.go, watch.go and experimental*.go
//     answer authzed.api.v1; transactions.go, documents.go, explain.go, backup.go and
//     cluster.go answer pemba.v1. read_view.go picks the snapshot and creates the engine.
//   - console_*.go answers pemba.console.v1, for the web console.
//   - portal_*.go connects the Customer Portal. portal_reserved.go protects the
//     names that only the portal may write.
//   - openfga.go connects OpenFGA's API, which package openfga answers.
//   - http_*.go is the HTTP side. It calls the interceptors and handlers of the gRPC
//     side. authzen*.go is OpenID AuthZEN.
//   - errors*.go is the only place that knows gRPC codes, and convert*.go the only one
//     that knows both the messages and the engine's types.
package server

import (
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection"

	"github.com/pemba-authz/pemba/engine"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/backup"
	"github.com/pemba-authz/pemba/server/decisions"
	"github.com/pemba-authz/pemba/server/openfga"
	"github.com/pemba-authz/pemba/server/permsets"
	"github.com/pemba-authz/pemba/server/portal"
	"github.com/pemba-authz/pemba/server/portal/idp"
	"github.com/pemba-authz/pemba/server/portal/session"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/replica/peer"
	"github.com/pemba-authz/pemba/server/turns"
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

	// MaxStaleness is the age of the state above which the server is no longer
	// ready; 0 means 10 s, a negative value any age. It does not affect answers:
	// the replica has its own limit for them.
	MaxStaleness time.Duration

	Network *peer.Network // network of the replica, for metrics; nil if there is none
	TLS     *TLS          // of the listeners, for metrics; nil for plain text

	Portal   *portal.Portal // nil: the Customer Portal is off
	Reserved *Reserved      // names that only the portal may write; nil if there are none

	OpenFGA OpenFGAConfig

	Backups Backups // where this node keeps backups

	Decisions *decisions.Log // nil: decisions are not logged

	Log      *LogRing  // recent log lines, for the console; nil: none are kept
	Settings []Setting // settings of the program, for the console
	Surface  []Surface // APIs of the program that are not part of this server, for the console

	// TrustedProxies are the addresses of proxies whose header X-Forwarded-For is
	// trusted.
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

	Engine engine.Limits // of one check or lookup
}

func (l Limits) withDefaults() Limits {
	for _, field := range []struct {
		limit *int
		value int
	}{
		{&l.Updates, 1_000}, {&l.Preconditions, 1_000}, {&l.Checks, 10_000},
		{&l.PageLimit, 1_000}, {&l.ExportPage, 10_000}, {&l.Delete, 100_000}, {&l.Context, DefaultContext}, {&l.Metadata, 65_000},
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
	l.Engine.CaveatCost, l.Engine.CaveatCostSetting = cmp.Or(l.Engine.CaveatCost, DefaultCaveatCost), "--max-caveat-cost"
	l.Engine.DepthSetting, l.Engine.CandidatesSetting = "--max-depth", "--max-lookup-candidates"
	return l
}

// Server serves authzed.api.v1 from one replica. It is safe for concurrent use.
type Server struct {
	config     Config
	replica    *replica.Replica
	reserved   *reserved // nil: nothing is reserved
	log        *slog.Logger
	limits     Limits
	candidates *candidateCache
	metrics    *metrics
	series     series
	taking     sync.Mutex // held while a backup is made
	gates      *gates
	turns      *turns.Queue
	postponed  *postponed
	engine     engine.Engine // what the engines of all calls have in common
	seed       maphash.Seed  // for the hashes of keys in turns
	provider   *idp.Provider // nil without the portal
	visitors   *anonymousLimits
	sessions   *session.Keeper
	repeats    failedImports
	tracer     trace.Tracer
	held       *permsets.Held   // answers checks of permissions that the cluster follows
	openFGA    *openfga.Service // nil if that API is off
	handlers   streamHandlers
	leases     leases
	unknown    *unknownFields
	inside     inside
	retired    atomic.Bool // set by Retire
	drained    atomic.Bool // set by the command Drain
	drain      sync.Once
	draining   chan struct{} // closed by Drain

	imported atomic.Pointer[importAt] // see importState
}

// New returns a server for a replica. The caller must close the replica itself,
// after the gRPC server has stopped.
func New(c Config) (*Server, error) {
	if c.Replica == nil {
		return nil, errors.New("making the server: no replica is given")
	}
	if c.MismatchedToken > MismatchError {
		return nil, fmt.Errorf("making the server: mismatched-token behaviour %d is unknown", c.MismatchedToken)
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.MaxStaleness == 0 {
		c.MaxStaleness = replica.DefaultMaxStaleness
	}
	if c.Version == "" {
		c.Version = "devel"
	}
	held, err := newReserved(c.Reserved)
	if err != nil {
		return nil, fmt.Errorf("making the server: %w", err)
	}
	s := &Server{
		config: c, replica: c.Replica, reserved: held, log: c.Logger, limits: c.Limits.withDefaults(),
		candidates: newCandidateCache(), metrics: newMetrics(), visitors: newAnonymousLimits(),
		draining: make(chan struct{}), seed: maphash.MakeSeed(),
	}
	if c.Portal != nil {
		if s.provider, err = s.newProvider(); err != nil {
			return nil, fmt.Errorf("making the server: %w", err)
		}
	}
	s.gates, s.turns = newGates(s.limits), turns.New(turns.Config{})
	s.leases.open = map[leaseKey]*lease{}
	s.unknown = newUnknownFields(s.log, s.metrics.registry)
	if c.Auth != nil && c.Auth.file != nil {
		s.metrics.registry.MustRegister(newKeyCollector(c.Auth))
	}
	s.tracer = tracerOf(c.Tracing)
	s.registerImportMetrics()
	s.metrics.registry.MustRegister(backup.Collector(c.Backups.status))
	s.metrics.registry.MustRegister(newReplicaCollector(c.Replica.Status), newClusterCollector(s))
	if c.Decisions != nil {
		s.metrics.registry.MustRegister(newDecisionCollector(c.Decisions.Counts))
	}
	s.metrics.registry.MustRegister(newCertificateCollector(Certificates{c.TLS, c.Network}))
	if c.Network != nil {
		s.metrics.registry.MustRegister(newPeerCollector(c.Network.Stats))
	}
	if c.Portal != nil {
		s.sessions = c.Portal.Sessions()
	} else {
		s.sessions = session.Open(session.Config{Replica: c.Replica, Logger: c.Logger, Now: c.Now})
	}
	s.postponed = startPostponed(c.Replica, s.turns)
	s.engine = engine.Engine{Limits: s.limits.Engine, Pause: pause, Postpone: s.postponed.take}
	s.openFGA = s.newOpenFGA()
	s.held = permsets.Hold(s.permissionSets(), c.Logger)
	s.metrics.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pemba_permission_set_rows", Help: "Rows of followed permissions in memory, from which checks are answered; 0 if nothing is followed, or while they are being read.",
	}, func() float64 { return float64(s.held.Len()) }))
	return s, nil
}

// Options returns the options for a gRPC server on which Register is called: the
// limits and the interceptors.
func (s *Server) Options() []grpc.ServerOption {
	options := append(s.limitOptions(),
		grpc.ForceServerCodecV2(envelopeCodec{encoding.GetCodecV2(proto.Name)}),
		grpc.ChainUnaryInterceptor(s.unaryInterceptors()...),
		grpc.ChainStreamInterceptor(s.streamInterceptors()...),
	)
	if s.config.Tracing != nil {
		options = append(options, grpc.StatsHandler(traceCalls(s.config.Tracing)))
	}
	return options
}

// Register adds all services to a gRPC server that was made with Options.
func (s *Server) Register(g *grpc.Server) { s.register(g, g) }

// register adds the services to g by way of a registrar.
func (s *Server) register(g *grpc.Server, through grpc.ServiceRegistrar) {
	r := registrar{through, s}
	permissions, schemas := &permissionsService{Server: s}, newSchemaService(s)
	v1.RegisterPermissionsServiceServer(r, permissions)
	v1.RegisterSchemaServiceServer(r, schemas)
	v1.RegisterWatchServiceServer(r, &watchService{Server: s})
	materialize.RegisterWatchPermissionSetsServiceServer(r, &materializeService{Server: s})
	materialize.RegisterWatchPermissionsServiceServer(r, &answersService{Server: s})
	materialize.RegisterRoaringLookupResourcesServiceServer(r, &bitmapService{permissions: permissions})
	materialize.RegisterRelationshipsServiceServer(r, &countService{Server: s})
	v1.RegisterExperimentalServiceServer(r, &experimentalService{Server: s, permissions: permissions, schemas: schemas})
	pembav1.RegisterClusterServiceServer(r, &clusterService{Server: s})
	pembav1.RegisterExplainServiceServer(r, &explainService{Server: s})
	pembav1.RegisterLookupServiceServer(r, &lookupService{permissions: permissions})
	pembav1.RegisterPermissionSetsServiceServer(r, &permissionSetsService{Server: s})
	pembav1.RegisterRevisionServiceServer(r, &revisionService{Server: s})
	pembav1.RegisterTransactionServiceServer(r, &transactionService{Server: s})
	pembav1.RegisterDocumentServiceServer(r, &documentService{Server: s})
	pembav1.RegisterBackupServiceServer(r, &backupService{Server: s})
	pembav1.RegisterSchemaServiceServer(r, &schemaTextService{Server: s})
	consolev1.RegisterSchemaToolsServiceServer(r, newSchemaTools(s))
	consolev1.RegisterAssertionServiceServer(r, &assertionService{Server: s})
	consolev1.RegisterHistoryServiceServer(r, &historyService{Server: s})
	portalv1.RegisterSessionServiceServer(r, newSessionService(s))
	consolev1.RegisterSandboxServiceServer(r, newSandboxService(s))
	consolev1.RegisterNodeServiceServer(r, &nodeService{Server: s})
	consolev1.RegisterBackupServiceServer(r, &backupDirectory{Server: s})
	if s.config.Portal != nil {
		s.config.Portal.Register(r)
		portalv1.RegisterFactorServiceServer(r, s.config.Portal.FactorService())
	}
	s.registerOpenFGA(r)
	reflection.Register(g)
	healthv1.RegisterHealthServer(r, newHealthService(s, g))
}
