package bootstrap

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/lib/durable"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// Pledge is a node's agreement to found one cluster, or to join one.
type Pledge struct {
	path string

	mu      sync.Mutex // held while a pledge is being made
	current atomic.Pointer[peerv1.Founding]
}

// NewPledge returns a pledge that is yet to be made or loaded. With an empty path, it is not durable.
func NewPledge(path string) *Pledge { return &Pledge{path: path} }

// Current returns what the node has agreed to, or nil.
func (p *Pledge) Current() *peerv1.Founding { return p.current.Load() }

// Store makes a pledge durable, and refuses a different one.
func (p *Pledge) Store(set *peerv1.Founding) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if old := p.current.Load(); old != nil {
		if proto.Equal(old, set) {
			return nil
		}
		return errors.New(pledgeText(old))
	}
	if p.path != "" {
		text, err := protojson.Marshal(set)
		if err != nil {
			return err
		}
		if err := durable.WriteFile(p.path, text); err != nil {
			return fmt.Errorf("could not save the bootstrap or join agreement: %w", err)
		}
	}
	p.current.Store(set)
	return nil
}

// Load reads the stored pledge.
func (p *Pledge) Load() error {
	if p.path == "" {
		return nil
	}
	text, err := os.ReadFile(p.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	set := &peerv1.Founding{}
	if err == nil {
		err = protojson.Unmarshal(text, set)
	}
	if err != nil {
		return fmt.Errorf("reading %s: %w", p.path, err)
	}
	p.current.Store(set)
	return nil
}

// pledgeText says what a pledge commits this node to.
func pledgeText(p *peerv1.Founding) string {
	if p.GetCluster() != 0 {
		return fmt.Sprintf("the node has asked to join cluster %016x and is waiting for it; it has no data yet, so if that cluster is permanently lost, start it with a new data directory", p.GetCluster())
	}
	at := slices.IndexFunc(p.GetServers(), func(s *peerv1.Server) bool { return s.GetId() == p.GetFounder() })
	where := p.GetFounder()
	if at >= 0 {
		where = p.GetServers()[at].GetAddress()
	}
	return fmt.Sprintf("the node is waiting for %s to bootstrap the cluster, as agreed; it has no data yet, so if that node is permanently lost, start it with a new data directory", where)
}
