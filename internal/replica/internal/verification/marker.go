package verification

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/durable"
	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	"github.com/pemba-authz/pemba/internal/store"
)

// result is the content of the marker's file.
type result struct {
	Finished      time.Time      `json:"finished"` // of the last successful verification; zero for none
	Took          time.Duration  `json:"took"`
	Revision      store.Revision `json:"revision"`
	Hash          store.Hash     `json:"hash"`
	Relationships int64          `json:"relationships"`

	Damage   string `json:"damage,omitempty"`   // the faults that were found; "" for none
	Outvoted bool   `json:"outvoted,omitempty"` // the data is consistent, but most members have a different state
}

// Marker holds the result of the last verification, and any damage that was found since.
type Marker struct {
	path   string
	logger *slog.Logger

	mu      sync.Mutex // held while current is replaced
	current atomic.Pointer[result]
}

// NewMarker returns a marker without damage. With an empty path, it is not durable.
func NewMarker(path string, logger *slog.Logger) *Marker {
	m := &Marker{path: path, logger: logger}
	m.current.Store(&result{})
	return m
}

// Load reads the marker's file.
func (m *Marker) Load() error {
	if m.path == "" {
		return nil
	}
	text, err := os.ReadFile(m.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var stored result
	if json.Unmarshal(text, &stored) != nil {
		stored = result{Damage: fmt.Sprintf("%s cannot be read", m.path)}
	}
	m.current.Store(&stored)
	return nil
}

// update changes the result and makes it durable. If that fails, the node still acts on it.
func (m *Marker) update(change func(*result)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := *m.current.Load()
	change(&next)
	m.current.Store(&next)
	if m.path == "" {
		return
	}
	text, err := json.Marshal(&next)
	if err == nil {
		err = durable.WriteFile(m.path, append(text, '\n'))
	}
	if err != nil {
		m.logger.Error("the result of the verification could not be written", "error", err)
	}
}

// Err returns the error for all requests to a node with damaged data, or nil. It does not
// name the damage, because any caller may see it.
func (m *Marker) Err() error {
	current := m.current.Load()
	if current.Damage == "" {
		return nil
	}
	msg := "this node's data is damaged: use another node; for details, see this node's log or run `pemba node verify`"
	if !current.Outvoted {
		msg += "; the node repeats the verification at startup"
	}
	return &replicaerr.UnavailableError{Msg: msg, RetryAfter: time.Second}
}

const damagedMessage = "this node's data is damaged; it no longer serves requests: keep its data directory, and replace the node"

// Mark records damage that other work than a verification has found. It may be called before raft
// starts, and by raft's goroutines, so it leaves the transfer of leadership to the autopilot.
func (m *Marker) Mark(damage string) {
	if m.Err() != nil {
		return
	}
	m.logger.Error(damagedMessage, "fault", damage)
	m.update(func(r *result) { r.Damage = damage })
}

// Clear forgets all results, because all data was loaded from another member.
func (m *Marker) Clear() {
	m.update(func(r *result) { *r = result{} })
}
