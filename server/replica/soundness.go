package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/durable"
	"github.com/pemba-authz/pemba/server/store"
)

// verifiedFile holds the result of the last verification. It is stored beside the
// log, so that a restarted node knows it before it answers requests.
const verifiedFile = "verified"

// verdict is the content of verifiedFile.
type verdict struct {
	Finished      time.Time      `json:"finished"` // of the last successful verification; zero for none
	Took          time.Duration  `json:"took"`
	Revision      store.Revision `json:"revision"`
	Hash          store.Hash     `json:"hash"`
	Relationships int64          `json:"relationships"`

	Damage   string `json:"damage,omitempty"`   // the faults that were found; "" for none
	Outvoted bool   `json:"outvoted,omitempty"` // the data is consistent, but most members have a different state
}

func (c *Config) verifiedName() string { return filepath.Join(c.Dir, raftDir, verifiedFile) }

// loadVerdict reads the stored verdict. If it cannot be read, the node counts as
// damaged.
func (r *Replica) loadVerdict() error {
	v := &verdict{}
	r.verdict.Store(v)
	if r.config.InMemory {
		return nil
	}
	text, err := os.ReadFile(r.config.verifiedName())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && json.Unmarshal(text, v) != nil {
		*v = verdict{Damage: fmt.Sprintf("%s cannot be read", r.config.verifiedName())}
	}
	return err
}

// judge changes the verdict and makes it durable. If that fails, the node still
// acts on it.
func (r *Replica) judge(change func(*verdict)) {
	r.judging.Lock()
	defer r.judging.Unlock()
	v := verdict{}
	if old := r.verdict.Load(); old != nil {
		v = *old
	}
	change(&v)
	r.verdict.Store(&v)
	if r.config.InMemory {
		return
	}
	text, err := json.Marshal(&v)
	if err == nil {
		err = durable.WriteFile(r.config.verifiedName(), append(text, '\n'))
	}
	if err != nil {
		r.config.Logger.Error("the result of the verification could not be written", "error", err)
	}
}

// errDamaged is the error for all requests to a node with damaged data. It does not
// name the damage, because any caller may see it.
func errDamaged(v *verdict) *UnavailableError {
	msg := "this node's data is damaged: use another node; for details, see this node's log or run `pemba node verify`"
	if !v.Outvoted {
		msg += "; the node repeats the verification at startup"
	}
	return &UnavailableError{Msg: msg, RetryAfter: time.Second}
}

// Damaged returns an error if the stored data is damaged, and the node therefore
// serves no requests.
func (r *Replica) Damaged() error {
	if v := r.verdict.Load(); v != nil && v.Damage != "" {
		return errDamaged(v)
	}
	return nil
}

// condemn stops the node from answering requests. A leader transfers leadership
// first, and answers until then, because no other node could.
func (r *Replica) condemn(damage string, outvoted bool) {
	if v := r.verdict.Load(); v.Damage != "" && v.Outvoted == outvoted {
		return
	}
	r.config.Logger.Error(damagedMessage, "fault", damage)
	r.yield()
	r.judge(func(v *verdict) { v.Damage, v.Outvoted = damage, outvoted })
}

// foundDamage is condemn for work other than a verification. It may be called before raft starts,
// and by raft's goroutines, so it leaves the transfer of leadership to the autopilot.
func (r *Replica) foundDamage(damage string) {
	if r.Damaged() != nil {
		return
	}
	r.config.Logger.Error(damagedMessage, "fault", damage)
	r.judge(func(v *verdict) { v.Damage = damage })
}

const damagedMessage = "this node's data is damaged; it no longer serves requests: keep its data directory, and replace the node"

// damageLog marks the node as damaged when an entry of its log cannot be read.
type damageLog struct {
	raft.LogStore
	found func(damage string)
}

// GetLog implements raft.LogStore.
func (l *damageLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	if fault := logFault(err); fault != "" {
		l.found(fault)
	}
	return err
}

// logFault returns the damage that an error of the log shows, or "".
func logFault(err error) string {
	if damage, ok := errors.AsType[*DamagedLogError](err); ok {
		return fmt.Sprintf("the log %s: %s", damage.File, damage.Msg)
	}
	return ""
}

// yield transfers leadership, if another member can take it.
func (r *Replica) yield() {
	if r.node.raft.State() != raft.Leader || r.node.voters() < 2 {
		return
	}
	if err := r.handOverLeadership(r.ctx); err != nil {
		r.complain("a node with damaged data could not transfer leadership; retrying", "error", err)
	}
}

// renewed clears the verdict, because all data was loaded from another member.
func (r *Replica) renewed() {
	r.judge(func(v *verdict) { *v = verdict{} })
}
