package replica

import (
	"github.com/hashicorp/raft"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// Network is how members reach each other. peer.Network implements it.
type Network interface {
	Address() string                                       // of this member, for the others
	Transport() raft.Transport                             // for raft
	Serve(peerv1.PeerServiceServer)                        // call it once, before Peer
	Peer(address string) (peerv1.PeerServiceClient, error) // cheap; connections are reused
	Close() error
}

// noNetwork is the network of a node that is alone.
type noNetwork struct{ transport *raft.InmemTransport }

func newNoNetwork(address string) *noNetwork {
	_, t := raft.NewInmemTransport(raft.ServerAddress(address))
	return &noNetwork{transport: t}
}

func (n *noNetwork) Address() string                { return string(n.transport.LocalAddr()) }
func (n *noNetwork) Transport() raft.Transport      { return n.transport }
func (n *noNetwork) Serve(peerv1.PeerServiceServer) {}
func (n *noNetwork) Close() error                   { return nil }
func (n *noNetwork) Peer(string) (peerv1.PeerServiceClient, error) {
	return nil, errNoNetwork
}
