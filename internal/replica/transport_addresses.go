package replica

import (
	"fmt"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

// places are the addresses at which members last answered. Only a leader can update
// the addresses in the membership. If all members came back at new addresses, they
// could not find each other by the membership to elect a leader.
type places struct {
	mu    sync.Mutex
	known map[raft.ServerID]place
}

type place struct {
	now    raft.ServerAddress // where the member answered
	listed raft.ServerAddress // the address in the membership that now replaces; "" until of is called
}

// heard records the address of a member.
func (p *places) heard(id raft.ServerID, at raft.ServerAddress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if at == "" || p.known[id].now == at {
		return
	}
	if p.known == nil {
		p.known = map[raft.ServerID]place{}
	}
	p.known[id] = place{now: at}
}

// of returns the address of a member, given that in the membership. The recorded
// address is used until the membership gets a different one.
func (p *places) of(id raft.ServerID, listed raft.ServerAddress) raft.ServerAddress {
	p.mu.Lock()
	defer p.mu.Unlock()
	at, ok := p.known[id]
	switch {
	case !ok:
		return listed
	case at.now == listed, at.listed != "" && at.listed != listed && !nowhere(listed):
		delete(p.known, id)
		return listed
	case at.listed == "":
		at.listed = listed
		p.known[id] = at
	}
	return at.now
}

// nowhereSuffix marks the address of a member whose own address now belongs to
// another member, and that has not reported a new one yet. Such a name cannot
// exist.
const nowhereSuffix = ".moved.invalid:1"

func nowhereOf(id raft.ServerID) raft.ServerAddress {
	return raft.ServerAddress(fmt.Sprintf("%s%s", id, nowhereSuffix))
}

func nowhere(address raft.ServerAddress) bool {
	return strings.HasSuffix(string(address), nowhereSuffix)
}
