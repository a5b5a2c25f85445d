package portal

import (
	"context"
	_ "embed"
	"errors"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/netaddr"
	"github.com/pemba-authz/pemba/internal/portal/session"
	"github.com/pemba-authz/pemba/internal/portal/sso"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Schema is the text of the portal's definitions.
//
//go:embed schema.zed
var Schema string

// Config configures a portal. Replica is required; the zero values of all other fields
// are good defaults.
type Config struct {
	Replica *replica.Replica
	Logger  *slog.Logger     // nil: slog.Default()
	Now     func() time.Time // nil: time.Now

	// PublicURL is where browsers reach this server, without a slash at the end:
	// links in mails begin with it. "": http://127.0.0.1:8080.
	PublicURL string

	Build, Node string // of the program and its member, shown to operators

	// Mailer sends one-time links; nil: they are returned to the administrator who creates them.
	Mailer Mailer

	// Resolver looks up the records that prove domains; nil: the resolver of this
	// machine.
	Resolver Resolver

	// FirstRun receives the one-time code for creating the first company, once it is
	// known that there is no company; nil: the code is logged.
	FirstRun func(code string)

	// AwaitServer delays the installation of the schema until a server calls WriteThrough.
	AwaitServer bool

	// InstallAfter, unless nil, delays the installation until it is closed, so that an
	// application's first schema can be written before.
	InstallAfter <-chan struct{}

	// Conflict receives the *ConflictError that has ended the installation; nil: it is logged.
	Conflict func(error)
}

// Portal is the Customer Portal of one node. It is safe for concurrent use.
type Portal struct {
	config    Config
	replica   *replica.Replica
	log       *slog.Logger
	listIndex listIndex
	notes     *notes
	sessions  *session.Manager
	hasher    *hasher
	mailer    *mailer
	outside   *sso.Client
	left      chan string // users who have signed out
	limits    atomic.Pointer[engine.Limits]
	proposer  atomic.Pointer[Proposer]
	attached  chan struct{} // closed by the first WriteThrough

	deletionsDue atomic.Bool // a deletion may be unfinished
	auditTimes   sync.Map    // *auditTimes by chain

	ctx     context.Context // ends with Close
	end     context.CancelFunc
	running sync.WaitGroup
}

// Open starts the portal. Its schema is written as soon as the cluster can write; until
// then calls are refused. The caller must Close the portal before the replica.
func Open(c Config) (*Portal, error) {
	if c.Replica == nil {
		return nil, errors.New("opening the portal: a replica is required")
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Conflict == nil {
		c.Conflict = func(err error) { c.Logger.Error("the portal does not work", "error", err) }
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Resolver == nil {
		c.Resolver = net.DefaultResolver
	}
	if c.PublicURL == "" {
		c.PublicURL = "http://127.0.0.1:8080"
	}
	p := &Portal{config: c, replica: c.Replica, log: c.Logger, left: make(chan string, 100), attached: make(chan struct{})}
	p.ctx, p.end = context.WithCancel(context.Background())
	p.notes = newNotes(p)
	p.hasher = newHasher()
	p.sessions = session.Open(session.Config{Replica: c.Replica, Logger: c.Logger, Now: c.Now, Beside: wasSeen})
	p.mailer = newMailer(p)
	p.outside = sso.New(sso.Config{Loopback: onLoopback(c.PublicURL), Now: c.Now})
	p.running.Go(p.notes.run)
	p.running.Go(p.mailer.run)
	p.running.Go(p.chores)
	p.running.Go(p.watchErasures)
	p.running.Go(func() {
		if p.install() {
			p.running.Go(p.keepInstalled)
			p.running.Go(p.watchDeletions)
			p.offerFirstRun()
		}
	})
	return p, nil
}

// LimitMemory sets the memory budget of each check and lookup, and the name of its setting for
// error messages. A server calls it with its own budget.
func (p *Portal) LimitMemory(bytes int64, setting string) {
	p.limits.Store(&engine.Limits{CandidateBytes: bytes, CandidateBytesSetting: setting})
}

// Proposer admits and commits a transaction.
type Proposer func(context.Context, store.Transaction) (replica.Result, error)

// WriteThrough sends all changes of the schema and of relationships through a server's admission.
func (p *Portal) WriteThrough(propose Proposer) {
	if p.proposer.Swap(&propose) == nil {
		close(p.attached)
	}
}

func (p *Portal) propose(ctx context.Context, tx store.Transaction) (replica.Result, error) {
	if p.config.AwaitServer {
		select {
		case <-p.attached:
		case <-ctx.Done():
			return replica.Result{}, ctx.Err()
		}
	}
	if propose := p.proposer.Load(); propose != nil {
		return (*propose)(ctx, tx)
	}
	return p.replica.Propose(ctx, replica.Proposal{Tx: tx})
}

// Close writes pending notes, and stops everything that Open started.
func (p *Portal) Close() {
	p.sessions.Close()
	p.end()
	p.running.Wait()
}

// Register adds the services of the portal to a gRPC server.
func (p *Portal) Register(g grpc.ServiceRegistrar) {
	portalv1.RegisterOperatorServiceServer(g, &operatorService{Portal: p})
	portalv1.RegisterPeopleServiceServer(g, &peopleService{Portal: p})
	portalv1.RegisterWorkspaceServiceServer(g, &workspaceService{Portal: p})
	portalv1.RegisterDiagramServiceServer(g, &diagramService{Portal: p})
	portalv1.RegisterGroupServiceServer(g, &groupService{Portal: p})
	portalv1.RegisterAuditServiceServer(g, &auditService{Portal: p})
	portalv1.RegisterSettingsServiceServer(g, &settingsService{Portal: p})
	portalv1.RegisterSubscriptionServiceServer(g, &subscriptionService{Portal: p})
	portalv1.RegisterScimServiceServer(g, &scimService{Portal: p})
	portalv1.RegisterMailServiceServer(g, &mailService{Portal: p})
}

// Background runs f until it returns. When the portal closes, it ends f's context and
// waits for it.
func (p *Portal) Background(f func(ctx context.Context)) { p.running.Go(func() { f(p.ctx) }) }

// Leads reports whether this member does the work that only one member does for all.
func (p *Portal) Leads() bool { return p.replica.Status().Leader }

// SignedOut returns a channel of the users who sign out at this member. It is only a
// hint: sessions end in other ways too.
func (p *Portal) SignedOut() <-chan string { return p.left }

// Tell posts a form to the portal of a service, and returns an error unless it takes it.
func (p *Portal) Tell(ctx context.Context, address string, form url.Values) error {
	return p.outside.Tell(ctx, address, form)
}

// onLoopback reports whether an address can be reached only from this machine.
func onLoopback(address string) bool {
	u, err := url.Parse(address)
	return err == nil && netaddr.URLLoopback(u.Hostname())
}

// publicURL is where browsers reach this server, without a slash at the end.
func (p *Portal) publicURL() string { return strings.TrimSuffix(p.config.PublicURL, "/") }

// now returns the time, as exactly as documents keep it.
func (p *Portal) now() time.Time { return p.config.Now().UTC().Truncate(time.Millisecond) }
