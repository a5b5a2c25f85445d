package replica

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// Each member has its own copy of the keys, so a revocation can miss one. Members therefore tell
// each other a digest of their keys:
//
//   - The digest is keyed with the cluster's secret, so it cannot confirm a guess of a key. It is
//     sent only to peers.
//   - A member without a digest is unknown, and differs from none.
//   - Each member times the difference in its own group, and reports only its own measurement. A
//     report takes the longest, so a member that has just restarted does not start from zero.
//   - A further change of keys does not restart the time. Only agreement does.

// keysMayDiffer is the time that a change of keys has to reach all members.
const keysMayDiffer = 30 * time.Second

// memberKeys is what a member says about its keys.
type memberKeys struct {
	group     string
	digest    string // "" if unknown
	differFor time.Duration
}

// differsFrom reports whether both are known, and should be equal but are not.
func (k memberKeys) differsFrom(other memberKeys) bool {
	return k.digest != "" && other.digest != "" && k.group == other.group && k.digest != other.digest
}

// keysDigest returns nil until this node knows the cluster's secret.
func (r *Replica) keysDigest() []byte {
	known := r.machine.secret.Load()
	if known == nil || r.config.Keys == nil {
		return nil
	}
	// A derived key, so that no result of Snapshot.Sign equals a digest.
	key := sha256.Sum256(append([]byte("digest of keys "), known.key[:]...))
	mac := hmac.New(sha256.New, key[:])
	mac.Write(r.config.Keys())
	return mac.Sum(nil)
}

// keyComparison times a difference between this node's keys and those of another member.
type keyComparison struct {
	mu    sync.Mutex
	last  map[string]memberKeys // by id; silence is no evidence that a member's keys were corrected
	since time.Time             // zero while they agree
}

func (c *keyComparison) observe(members []Member, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var own memberKeys
	known := make(map[string]memberKeys, len(members))
	for i := range members {
		m := &members[i]
		known[m.ID] = m.keys
		if !m.Reachable {
			known[m.ID] = c.last[m.ID]
		}
		if m.Self {
			own = m.keys
		}
	}
	c.last = known
	for _, other := range known {
		if own.differsFrom(other) {
			c.since = cmp.Or(c.since, now)
			return
		}
	}
	c.since = time.Time{}
}

func (c *keyComparison) differFor() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.since.IsZero() {
		return 0
	}
	return time.Since(c.since)
}

// markDifferentKeys marks each member whose keys are not those of most of its group. The majority
// may be the one that missed a change, so the warning names both sides.
func markDifferentKeys(members []Member) {
	for i := range members {
		m := &members[i]
		var others []string
		var longest time.Duration
		same := 0
		for j := range members {
			other := &members[j]
			if other.keys.digest == "" || other.keys.group != m.keys.group {
				continue
			}
			longest = max(longest, other.keys.differFor)
			if m.keys.differsFrom(other.keys) {
				others = append(others, cmp.Or(other.Name, other.ID))
			} else {
				same++
			}
		}
		if len(others) == 0 || same > len(others) {
			continue
		}
		if longest < keysMayDiffer {
			m.KeysPending = true
			continue
		}
		slices.Sort(others)
		m.KeysWarning = fmt.Sprintf("its keys differ from those of %s, so a revoked key may still be valid; compare `pemba key list` and "+
			"the authentication flags on each, or set --key-group if this is intended", strings.Join(others, ", "))
	}
}
