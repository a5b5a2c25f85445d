package replica

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// ether is a network for members in one process. It can be cut between two members,
// separately in each direction, and it can be slow.
type ether struct {
	mu    sync.Mutex
	nodes map[string]*memory
	cuts  map[[2]string]bool // from, to
	mute  map[[2]string]bool // like cuts, but only for calls and not for the log
	delay time.Duration      // of each call
	last  time.Time          // when the last answer to entries of the log arrives

	// intercept, if set, may fail or delay a call or the log's entries, before and after delivery.
	intercept atomic.Pointer[func(from, to string, message any) error]
}

func (e *ether) pass(from, to string, message any) error {
	if f := e.intercept.Load(); f != nil {
		return (*f)(from, to, message)
	}
	return nil
}

func newEther() *ether {
	return &ether{nodes: map[string]*memory{}, cuts: map[[2]string]bool{}, mute: map[[2]string]bool{}}
}

// silence is the time after which a call over a cut connection fails.
const silence = 2 * time.Second

// memory is the network of one member.
type memory struct {
	ether     *ether
	address   string
	transport *raft.InmemTransport
	server    peerv1.PeerServiceServer
}

var _ Network = (*memory)(nil)

// join returns a network for a member at an address.
func (e *ether) join(address string) *memory {
	_, t := raft.NewInmemTransportWithTimeout(raft.ServerAddress(address), 400*time.Millisecond)
	m := &memory{ether: e, address: address, transport: t}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.nodes[address] = m
	for other := range e.nodes {
		e.connect(address, other)
		e.connect(other, address)
	}
	return m
}

// connect allows or blocks messages of the log, depending on the state of the
// network. mu must be held.
func (e *ether) connect(from, to string) {
	a, b := e.nodes[from], e.nodes[to]
	if a == nil || b == nil || from == to {
		return
	}
	if e.cuts[[2]string{from, to}] {
		a.transport.Disconnect(raft.ServerAddress(to))
	} else {
		a.transport.Connect(raft.ServerAddress(to), b.transport)
	}
}

// cut cuts or restores the direction from one member to another.
func (e *ether) cut(from, to string, closed bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.cuts[[2]string{from, to}] = closed
	e.connect(from, to)
}

// cutCalls does the same for calls only.
func (e *ether) cutCalls(from, to string, closed bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mute[[2]string{from, to}] = closed
}

// isolate cuts or restores all connections of a member.
func (e *ether) isolate(address string, closed bool) {
	e.mu.Lock()
	var others []string
	for other := range e.nodes {
		others = append(others, other)
	}
	e.mu.Unlock()
	for _, other := range others {
		if other != address {
			e.cut(address, other, closed)
			e.cut(other, address, closed)
		}
	}
}

// slow makes each call take longer.
func (e *ether) slow(delay time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.delay = delay
}

// heal opens all ways.
func (e *ether) heal() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for way := range e.cuts {
		delete(e.cuts, way)
		e.connect(way[0], way[1])
	}
	e.delay = 0
}

// way returns the server of the other member, or nil if the connection is cut.
func (e *ether) way(from, to string) (peerv1.PeerServiceServer, time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	m := e.nodes[to]
	if m == nil || e.cuts[[2]string{from, to}] || e.mute[[2]string{from, to}] {
		return nil, e.delay
	}
	return m.server, e.delay
}

// answers reports whether an answer arrives. The caller need not serve calls itself yet.
func (e *ether) answers(from, to string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.nodes[to] != nil && !e.cuts[[2]string{from, to}] && !e.mute[[2]string{from, to}]
}

func (m *memory) Address() string           { return m.address }
func (m *memory) Transport() raft.Transport { return delayed{m.transport, m.ether} }

func (m *memory) Serve(s peerv1.PeerServiceServer) {
	m.ether.mu.Lock()
	defer m.ether.mu.Unlock()
	m.server = s
}

func (m *memory) Peer(address string) (peerv1.PeerServiceClient, error) {
	return peerv1.NewPeerServiceClient(&memoryConn{from: m, to: address}), nil
}

func (m *memory) Close() error {
	m.ether.mu.Lock()
	if m.ether.nodes[m.address] == m {
		delete(m.ether.nodes, m.address)
	}
	m.ether.mu.Unlock()
	return m.transport.Close()
}

// arrive waits until an answer to entries of the log arrives: a moment later, and
// each at a moment of its own. The fake clock moves only when every goroutine waits,
// so raft's main loop is always done with a change of members before somebody
// answers to it. Otherwise raft reads the id of a member while it writes the same id
// with a new address (hashicorp/raft#681): no real network is quick enough for that,
// and the id is the same in both.
func (e *ether) arrive() {
	e.mu.Lock()
	now := time.Now()
	e.last = e.last.Add(1013 * time.Nanosecond)
	if first := now.Add(37 * time.Microsecond); e.last.Before(first) {
		e.last = first
	}
	wait := e.last.Sub(now)
	e.mu.Unlock()
	time.Sleep(wait)
}

// delayed is a transport of raft whose answers to entries take a while to arrive.
type delayed struct {
	*raft.InmemTransport
	ether *ether
}

func (d delayed) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if err := d.ether.pass(string(d.LocalAddr()), string(to), args); err != nil {
		return err
	}
	err := d.InmemTransport.AppendEntries(id, to, args, resp)
	d.ether.arrive()
	return errors.Join(err, d.ether.pass(string(to), string(d.LocalAddr()), resp))
}

func (d delayed) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	if d.ether.intercept.Load() != nil {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	p, err := d.InmemTransport.AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	out := delayedPipeline{
		AppendPipeline: p, ether: d.ether, sent: make(chan *raft.AppendEntriesRequest, 64),
		answers: make(chan raft.AppendFuture), stop: make(chan struct{}),
	}
	go out.carry()
	return out, nil
}

type delayedPipeline struct {
	raft.AppendPipeline
	ether   *ether
	sent    chan *raft.AppendEntriesRequest // has more room than raft's pipeline
	answers chan raft.AppendFuture
	stop    chan struct{}
}

func (p delayedPipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	future, err := p.AppendPipeline.AppendEntries(args, resp)
	if err == nil {
		p.sent <- args
	}
	return future, err
}

// carry answers every request, as a real connection does. Raft's pipeline in memory forgets those
// that are pending when it is cut.
func (p delayedPipeline) carry() {
	for {
		var answer raft.AppendFuture
		select {
		case request := <-p.sent:
			answer = failedAppend{request: request}
		case <-p.stop:
			return
		}
		select {
		case answer = <-p.AppendPipeline.Consumer():
		case <-time.After(silence):
		case <-p.stop:
			return
		}
		p.ether.arrive()
		select {
		case p.answers <- answer:
		case <-p.stop:
			return
		}
	}
}

type failedAppend struct{ request *raft.AppendEntriesRequest }

func (failedAppend) Error() error                          { return raft.ErrPipelineShutdown }
func (failedAppend) Start() time.Time                      { return time.Time{} }
func (f failedAppend) Request() *raft.AppendEntriesRequest { return f.request }
func (failedAppend) Response() *raft.AppendEntriesResponse { return &raft.AppendEntriesResponse{} }

func (p delayedPipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

func (p delayedPipeline) Close() error {
	close(p.stop)
	return p.AppendPipeline.Close()
}

// memoryConn makes calls to a member. It copies the messages.
type memoryConn struct {
	from *memory
	to   string
}

func (c *memoryConn) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errors.New("members stream nothing")
}

func (c *memoryConn) Invoke(ctx context.Context, method string, args, reply any, _ ...grpc.CallOption) error {
	if _, ok := ctx.Deadline(); !ok { // as package peer does
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
	}
	server, delay := c.from.ether.way(c.from.address, c.to)
	if server == nil || c.from.ether.pass(c.from.address, c.to, args) != nil {
		return lost(ctx)
	}
	if delay > 0 {
		pause(ctx, delay)
	}
	desc := peerv1.PeerService_ServiceDesc
	for _, m := range desc.Methods {
		if method != "/"+desc.ServiceName+"/"+m.MethodName {
			continue
		}
		answer, err := m.Handler(server, ctx, func(to any) error {
			proto.Merge(to.(proto.Message), args.(proto.Message))
			return nil
		}, nil)
		if !c.from.ether.answers(c.to, c.from.address) {
			return lost(ctx)
		}
		if errors.Is(ctx.Err(), context.DeadlineExceeded) { // the caller has not waited for the answer
			return status.FromContextError(ctx.Err()).Err()
		}
		if err == nil {
			proto.Merge(reply.(proto.Message), answer.(proto.Message))
		}
		return err
	}
	return status.Error(codes.Unimplemented, method)
}

// lost returns the error of a call whose answer never arrives.
func lost(ctx context.Context) error {
	pause(ctx, silence)
	if ctx.Err() != nil {
		return status.FromContextError(ctx.Err()).Err()
	}
	return status.Error(codes.Unavailable, "no answer")
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
