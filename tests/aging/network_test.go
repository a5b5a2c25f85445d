package aging

import (
	"context"
	"path"
	"sync"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// network connects members in memory, because a goroutine that waits for a socket would stop
// the fake clock.
type network struct {
	mu        sync.Mutex
	endpoints map[string]*endpoint
}

// endpoint implements replica.Network.
type endpoint struct {
	network   *network
	transport *raft.InmemTransport
	service   peerv1.PeerServiceServer // guarded by the network's mu
}

func (n *network) attach(address string) *endpoint {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, transport := raft.NewInmemTransport(raft.ServerAddress(address))
	for _, other := range n.endpoints {
		transport.Connect(other.transport.LocalAddr(), other.transport)
		other.transport.Connect(transport.LocalAddr(), transport)
	}
	n.endpoints[address] = &endpoint{network: n, transport: transport}
	return n.endpoints[address]
}

func (e *endpoint) Address() string           { return string(e.transport.LocalAddr()) }
func (e *endpoint) Transport() raft.Transport { return unpipelined{e.transport} }

func (e *endpoint) Serve(service peerv1.PeerServiceServer) {
	e.network.mu.Lock()
	defer e.network.mu.Unlock()
	e.service = service
}

func (e *endpoint) Peer(address string) (peerv1.PeerServiceClient, error) {
	return peerv1.NewPeerServiceClient(peerConn{from: e, to: address}), nil
}

// Close may be called repeatedly.
func (e *endpoint) Close() error {
	e.network.mu.Lock()
	defer e.network.mu.Unlock()
	delete(e.network.endpoints, e.Address())
	for _, other := range e.network.endpoints {
		other.transport.Disconnect(e.transport.LocalAddr())
	}
	return e.transport.Close()
}

// unpipelined avoids the pipelines of raft's test transport, which keeps them after they are closed.
type unpipelined struct{ *raft.InmemTransport }

func (unpipelined) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// peerConn calls another member's handlers with copies of the messages.
type peerConn struct {
	grpc.ClientConnInterface // nil: members open no streams
	from                     *endpoint
	to                       string
}

// service returns nil if either member is detached.
func (c peerConn) service() peerv1.PeerServiceServer {
	n := c.from.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.endpoints[c.from.Address()] != c.from || n.endpoints[c.to] == nil {
		return nil
	}
	return n.endpoints[c.to].service
}

func (c peerConn) Invoke(ctx context.Context, method string, request, reply any, _ ...grpc.CallOption) error {
	service := c.service()
	if service == nil {
		return status.Errorf(codes.Unavailable, "%s is unreachable", c.to)
	}
	decode := func(into any) error {
		proto.Merge(into.(proto.Message), request.(proto.Message))
		return nil
	}
	for _, m := range peerv1.PeerService_ServiceDesc.Methods {
		if m.MethodName != path.Base(method) {
			continue
		}
		response, err := m.Handler(service, ctx, decode, nil)
		if err == nil {
			proto.Merge(reply.(proto.Message), response.(proto.Message))
		}
		return err
	}
	return status.Error(codes.Unimplemented, method)
}
