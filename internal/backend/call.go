package backend

import (
	"context"
	"log/slog"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/authzed/authzed-go/pkg/responsemeta"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/fairqueue"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	"github.com/pemba-authz/pemba/internal/request/scope"
)

// Call holds the data that the interceptors and handlers of one call share.
type Call struct {
	ID     string // request ID
	Method string
	Start  time.Time
	From   netip.Addr // see Backend.From
	Caller string     // set by authentication
	Role   uint8      // the server.Role of the caller
	Trace  string     // of the check's walk through the graph, for the log of slow checks

	Key   any          // the caller's *server.Key, if it is from the key file
	Scope *scope.Scope // of the caller's key; nil if it has none

	// OnlyDryRun means that the caller's role allows no write, so Backend proposes nothing for the call.
	OnlyDryRun bool

	// NeedsWholeData means that Backend.Snapshot refuses the data of an incomplete restore.
	NeedsWholeData bool

	// ClockAware means that the method evaluates expirations only through a view's Engine,
	// ReadView.Relationships, permission sets or Propose, which refuse what depends on a disputed
	// clock. Any other method is then refused if the schema allows an expiration anywhere.
	ClockAware bool
	usesClock  atomic.Bool // see UseClock
	copies     copyGate    // see CheckCurrent

	Stream    bool          // the call has more than one message each way
	Timeout   time.Duration // of a stream, which its context does not have; 0 for none
	Staleness atomic.Int64  // age in milliseconds of the state that was read, plus 1; 0 if no state was read, or one at a revision of the caller's choice

	by     fairqueue.Caller                   // the caller as the scheduler knows it; set by CallerOf
	Turn   fairqueue.Turn                     // the place of the call in the queue for the processors
	Waited atomic.Int64                       // nanoseconds that a stream has waited for its client
	Lookup atomic.Pointer[slog.Attr]          // the cost of the lookup, if it was slow
	Found  atomic.Pointer[decisionlog.Record] // of a lookup, for the decision log

	// WritesData means that a success must be visible to later reads on every member.
	WritesData bool
	receipt    replica.Receipt

	Committed atomic.Pointer[Written] // what an import has written so far
	Deletions atomic.Pointer[Deletions]
	Prepaid   atomic.Int64 // units of rate that its messages cost, less the relationships that it changed
	Deferred  atomic.Int64 // units of that cost that are only due when the call ends

	reads, recalls atomic.Int64 // see AddCost
}

// Answered records the cost of the answer to a check.
func (c *Call) Answered(a engine.Answer) { c.AddCost(a.Reads-a.Recalls, a.Recalls) }

// AddCost counts reads of the store and answers from the cache, for the trailer.
func (c *Call) AddCost(reads, recalls int) {
	if c != nil {
		c.reads.Add(int64(reads))
		c.recalls.Add(int64(recalls))
	}
}

// Busy returns how long the server has worked for the call. It leaves out the time
// that a stream waits for its client, because a stream lasts as long as its client
// wants.
func (c *Call) Busy() time.Duration {
	return time.Since(c.Start) - time.Duration(c.Waited.Load())
}

// Trailer returns the metadata that every response has. It is built in one step,
// because gRPC copies the metadata with every addition. Pemba does not dispatch to
// other nodes, so the number of dispatched operations is that of reads, and the
// number of cached operations is that of answers from the cache. SpiceDB's clients
// expect both after every call of its APIs.
func (c *Call) Trailer() metadata.MD {
	values := []string{c.ID, "", "", ""} // one allocation for all values
	id := values[:1:1]
	md := make(metadata.MD, 5)
	md[string(responsemeta.RequestID)] = id
	md[string(responsemeta.RequestIDLegacy)] = id
	if reads := c.reads.Load(); reads > 0 || strings.HasPrefix(c.Method, "/authzed.") {
		values[1] = strconv.FormatInt(reads, 10)
		values[2] = strconv.FormatInt(c.recalls.Load(), 10)
		md[string(responsemeta.DispatchedOperationsCount)] = values[1:2:2]
		md[string(responsemeta.CachedOperationsCount)] = values[2:3:3]
	}
	if age := c.Staleness.Load(); age != 0 && !c.Stream { // a stream has it in its header
		values[3] = strconv.FormatInt(age-1, 10)
		md[headers.Staleness] = values[3:]
	}
	return md
}

type CallKey struct{}

// CallContext is the context of a call. It holds the call, to save an allocation.
type CallContext struct {
	context.Context
	Call Call
}

// Value implements context.Context.
func (c *CallContext) Value(key any) any {
	if key == (CallKey{}) || key == (replica.ReaderKey{}) {
		return &c.Call
	}
	if key == (replica.ArrivalKey{}) {
		return &c.Call.Start
	}
	if key == (replica.StreamKey{}) {
		return c.Call.Stream
	}
	if key == (replica.ReceiptKey{}) {
		return &c.Call.receipt
	}
	if key == (turnKey{}) {
		return &c.Call.Turn
	}
	if key == (scope.ContextKey{}) {
		return c.Call.Scope
	}
	return c.Context.Value(key)
}

// CallOf returns the call that ctx belongs to, or nil.
func CallOf(ctx context.Context) *Call {
	c, _ := ctx.Value(CallKey{}).(*Call)
	return c
}

// RequestID returns the request ID of ctx, or "".
func RequestID(ctx context.Context) string {
	if c := CallOf(ctx); c != nil {
		return c.ID
	}
	return ""
}

// CallerName returns the name of the caller, or "" if it is unknown.
func CallerName(ctx context.Context) string {
	if c := CallOf(ctx); c != nil {
		return c.Caller
	}
	return ""
}
