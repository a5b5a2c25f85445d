package replica

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/store"
)

// applied is the result of a command.
type applied struct {
	outcome  store.Outcome
	refusal  error // of the transaction, which changed nothing
	repeated bool
	broken   error // the machine has stopped

	took time.Duration // to apply it on this member, for the gate; 0 if unknown
}

// machine applies the log to the store. Raft calls its methods one at a time, in
// the order of the log.
type machine struct {
	store   *store.Store
	state   *state
	moved   func()                // called when the head may have moved
	stopped func(error)           // called once, when the machine cannot continue
	install func(io.Reader) error // replaces the state by that of another member
	room    func(uint64) error    // returns an error unless a snapshot of that size fits; may be nil
	broken  error

	secret            atomic.Pointer[clusterSecret] // that of the state, for readers; nil if there is none
	derivedSetsSince  atomic.Uint64                 // that of the state, for readers
	stableGuardsSince atomic.Uint64                 // likewise
	currentSettings   atomic.Pointer[settings]      // likewise, because an entry may hold mu until there is disk space

	mu    sync.Mutex    // held while entries are applied
	index atomic.Uint64 // of the newest entry that was applied
}

var _ raft.BatchingFSM = (*machine)(nil)

// Apply implements raft.FSM.
func (m *machine) Apply(l *raft.Log) any { return m.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM. Entries other than commands change nothing.
func (m *machine) ApplyBatch(logs []*raft.Log) []any {
	results := m.applyAll(logs)
	m.moved()
	return results
}

func (m *machine) applyAll(logs []*raft.Log) []any {
	return m.applyWhile(logs, func(any) bool { return true })
}

// applyWhile applies at least one entry, and further ones as long as more returns true for the
// last result. Each is validated while the one before is being written, so no result counts before
// all of them are written.
func (m *machine) applyWhile(logs []*raft.Log, more func(result any) bool) []any {
	m.mu.Lock()
	defer m.mu.Unlock()
	results := make([]any, len(logs))
	if m.broken != nil {
		for i := range results {
			results[i] = &applied{broken: m.broken}
		}
		return results
	}
	for i, l := range logs {
		results[i] = m.apply(l)
		if !more(results[i]) {
			results = results[:i+1]
			break
		}
	}
	if err := m.store.Flush(); err != nil {
		m.fail(fmt.Errorf("applying entries %d to %d of the log: %w", logs[0].Index, logs[len(results)-1].Index, err))
		for i := range results {
			results[i] = &applied{broken: m.broken}
		}
	}
	return results
}

// apply applies one entry, unless replay applied it before raft started.
func (m *machine) apply(l *raft.Log) any {
	if l.Index <= m.index.Load() {
		return &applied{}
	}
	if m.broken != nil {
		return &applied{broken: m.broken}
	}
	m.index.Store(l.Index)
	if l.Type != raft.LogCommand {
		return nil
	}
	c, err := decodeCommand(l.Data)
	var a *applied
	if err == nil {
		a, err = m.applyNew(store.Revision(l.Index), c, l.Data)
	}
	if err != nil {
		m.fail(fmt.Errorf("applying entry %d of the log: %w", l.Index, err))
		return &applied{broken: m.broken}
	}
	return a
}

// publish must be called before readers can see a revision of the state.
func (m *machine) publish(s *state) {
	if s.secret.since != 0 {
		m.secret.Store(new(s.secret))
	}
	m.derivedSetsSince.Store(uint64(s.derivedSetsSince))
	m.stableGuardsSince.Store(uint64(s.stableGuardsSince))
	m.currentSettings.Store(new(s.settings))
}

// fail stops the machine. The caller holds mu.
func (m *machine) fail(err error) {
	if m.broken == nil {
		m.broken = err
		m.stopped(err)
	}
}

// halt stops the machine.
func (m *machine) halt(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fail(err)
}

// applyNew applies a command. If it is a retry of a proposal that was already
// applied, it returns the first result. After an error the machine cannot continue.
func (m *machine) applyNew(rev store.Revision, c *command, data []byte) (*applied, error) {
	m.state.time = max(m.state.time, c.time)
	if m.state.version >= formatAging {
		m.state.retries.expire(m.state.time)
	}
	if c.proposalID.session == 0 {
		return m.applyCommand(rev, c, data)
	}
	s := m.state.sessions.use(c.proposalID, m.state.time)
	if c.proposalID.sequence <= s.watermark { // its proposer no longer waits for it
		return &applied{refusal: errAbandoned}, nil
	}
	if old := s.outcomes[c.proposalID.sequence]; old != nil {
		return old.result.replay(old.repeated), nil
	}
	a, err := m.applyCommand(rev, c, data)
	if err == nil {
		s.add(c.proposalID.sequence, &sessionResult{result: storeResult(a.outcome, a.refusal), repeated: a.repeated})
	}
	return a, err
}

// applyCommand applies a command that is not such a retry.
func (m *machine) applyCommand(rev store.Revision, c *command, data []byte) (*applied, error) {
	switch c.kind {
	case kindFound:
		return m.nameCluster(rev, c)
	case kindVersion:
		if c.version > maxFormat {
			return nil, fmt.Errorf("the cluster is upgrading to version %d, but this version supports formats %d to %d: run the newer version", c.version, minFormat, maxFormat)
		}
		m.state.raiseVersion(rev, c.version)
		m.state.retries.clampTimes(m.state.time, m.state.version) // for a clock that was corrected before formatAging
		m.state.secret.adopt(rev, c)
		m.publish(m.state)
		return &applied{}, nil
	case kindEpoch:
		m.state.beginEpoch(c)
		return m.writeToStore(rev, &store.Transaction{})
	case kindTime:
		m.state.resetTime(c.time)
		return m.writeToStore(rev, &store.Transaction{ResetTime: true})
	case kindExpire:
		m.state.retries.expireOwn(min(c.confirmed, m.state.time))
		return &applied{}, nil
	case kindSettings:
		m.state.settings = c.settings
		m.publish(m.state)
		return &applied{}, nil
	case kindStage:
		return m.state.stages.add(c, m.state.time), nil
	case kindDrop:
		m.state.stages.drop(c.drops)
		return &applied{}, nil
	}
	if c.key == (idempotencyKey{}) {
		return m.applyTransaction(rev, c)
	}
	return m.applyKeyed(rev, c, data)
}

// applyKeyed applies a command with a retry key, or returns the result of the first
// command with that key.
func (m *machine) applyKeyed(rev store.Revision, c *command, data []byte) (*applied, error) {
	sum := digest(c.asked(data))
	if c.kind == kindImport || len(c.stagedOps) > 0 {
		sum = m.state.stages.digest(c)
	}
	if old := m.state.retries.find(c.key); old != nil {
		m.state.stages.drop([]uint64{c.stage})
		if old.digest == sum || (c.stage != 0 && old.stage == c.stage) {
			return old.result.replay(true), nil
		}
		return &applied{refusal: errRetryMismatch}, nil
	}
	if m.state.version < formatAging {
		m.state.retries.expireExcess(m.state.time)
	}
	if m.state.version < formatRetries && m.state.retries.full() {
		return &applied{refusal: &UnavailableError{Msg: retriesFull, RetryAfter: time.Minute}}, nil
	}
	a, err := m.applyTransaction(rev, c)
	if err == nil && !schemaMoved(a) && !schemaReplaced(a) { // the client will retry these
		entry := &retryEntry{key: c.key, digest: sum, stage: c.stage, time: m.state.time, result: storeResult(a.outcome, a.refusal)}
		m.state.retries.add(entry, c.automaticKey)
	}
	return a, err
}

// schemaMoved reports whether a schema was only refused because it must be validated
// again.
func schemaMoved(a *applied) bool {
	var moved *store.SchemaMovedError
	return errors.As(a.refusal, &moved)
}

// schemaReplaced reports whether a schema was refused because the current one is
// newer than the one that its writer had read. The same schema may be accepted
// later.
func schemaReplaced(a *applied) bool {
	var replaced *store.SchemaVersionError
	return errors.As(a.refusal, &replaced)
}

// nameCluster sets the id of the cluster, once.
func (m *machine) nameCluster(rev store.Revision, c *command) (*applied, error) {
	if m.state.timeline.Cluster != 0 {
		return &applied{}, nil
	}
	if c.version > maxFormat {
		return nil, fmt.Errorf("the cluster was created at version %d, but this version supports formats %d to %d: "+
			"run the newer version", c.version, minFormat, maxFormat)
	}
	m.state.timeline = c.founded()
	m.state.raiseVersion(rev, c.version)
	m.state.secret.adopt(rev, c)
	m.publish(m.state)
	return m.writeToStore(rev, &store.Transaction{})
}

// applyTransaction applies a transaction or an import.
func (m *machine) applyTransaction(rev store.Revision, c *command) (*applied, error) {
	if c.kind == kindImport || len(c.stagedOps) > 0 {
		if err := m.state.stages.unstage(c); err != nil {
			return &applied{refusal: err}, nil
		}
	}
	if m.state.version >= formatMoves {
		c.tx.NamesChecked = c.validated // for a schema, ValidateSchema has covered the time before
	}
	return m.writeToStore(rev, &c.tx)
}

// writeToStore applies a transaction to the store.
func (m *machine) writeToStore(rev store.Revision, tx *store.Transaction) (*applied, error) {
	tx.Time = time.UnixMilli(m.state.time)
	setRules(tx, m.state.version)
	outcome, err := m.store.ApplyPipelined(rev, tx)
	switch {
	case err == nil:
		return &applied{outcome: *outcome}, nil
	case store.IsRefusal(err):
		return &applied{refusal: err}, nil
	}
	return nil, err
}

// settings returns the settings of the cluster.
func (m *machine) settings() settings {
	if s := m.currentSettings.Load(); s != nil {
		return *s
	}
	return settings{}
}

// knowsOutcome reports whether there is a result for a retry key.
func (m *machine) knowsOutcome(k idempotencyKey) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.retries.find(k) != nil
}

// outcomeOf returns the outcome of the successful command with a retry key.
func (m *machine) outcomeOf(k idempotencyKey) (store.Outcome, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.state.retries.find(k)
	if old == nil || old.result.refused() {
		return store.Outcome{}, false
	}
	return old.result.outcome(), true
}

// refusalUnder returns the error with which the command with a retry key was refused, or nil.
func (m *machine) refusalUnder(k idempotencyKey) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.state.retries.find(k)
	if old == nil {
		return nil
	}
	return old.result.replay(true).refusal
}

// hasExpiredKeys reports whether a kindExpire entry would free idempotency keys.
func (m *machine) hasExpiredKeys(now, confirmed time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.version >= formatAging && m.state.retries.hasExpired(now.UnixMilli(), confirmed.UnixMilli())
}

// abandoned returns the imports that have had no new part since a time.
func (m *machine) abandoned(before time.Time) []uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.stages.abandoned(before.UnixMilli())
}

// Snapshot implements raft.FSM. It copies the state in memory; the store keeps the
// rest by revision.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	if m.broken != nil {
		return nil, m.broken
	}
	data, err := m.state.encode(m.store.State())
	if err == nil && m.room != nil {
		err = m.room(uint64(len(data)))
	}
	return &snapshot{store: m.store, frame: frame{head: m.store.Head(), index: m.index.Load(), state: data}}, err
}

// Restore implements raft.FSM.
func (m *machine) Restore(rc io.ReadCloser) error {
	if m.broken != nil {
		return m.broken
	}
	return m.install(rc)
}

// snapshot is a snapshot that has not been written yet.
type snapshot struct {
	store *store.Store
	frame frame
}

// Persist implements raft.FSMSnapshot. It makes the store durable, after which the
// log before the snapshot is no longer needed.
func (s *snapshot) Persist(to raft.SnapshotSink) error {
	if k, ok := to.(*sink); ok {
		k.own = true
	}
	if err := s.store.Sync(); err != nil {
		return err
	}
	_, err := to.Write(s.frame.encode())
	return err
}

// Release implements raft.FSMSnapshot.
func (s *snapshot) Release() {}
