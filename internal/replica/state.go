package replica

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	"github.com/pemba-authz/pemba/internal/store"
)

// The first byte of an encoded state is its format. It is the format of the
// commands that can lead to such a state.
const (
	minStateFormat = minFormat
	maxStateFormat = maxFormat
)

// state is what the machine keeps in memory, besides the store's state. It depends
// only on the log.
type state struct {
	timeline timeline.Timeline
	time     int64 // of the latest entry, in milliseconds since 1970
	retries  *retries
	stages   *stages

	version  int // of the cluster: the newest format of commands that may be proposed
	settings settings
	sessions sessions
	secret   clusterSecret

	derivedSetsSince  store.Revision // the entry that reached formatDerivedSets; 0 if none has
	stableGuardsSince store.Revision // likewise for formatStableGuards
}

func newState() *state {
	return &state{retries: newRetries(), stages: newStages(), version: minFormat, sessions: sessions{}}
}

// format returns the oldest format that can express the state.
func (s *state) format() byte {
	switch {
	case s.version >= formatStoreSources: // an older program would write tuples that a source owns
		return formatStoreSources
	case s.version >= formatStableGuards: // an older program would send other rows of permission sets
		return formatStableGuards
	case s.version >= formatAging: // an older program would keep state that the others free
		return formatAging
	case s.version >= formatRetries: // an older program would refuse writes that the others apply
		return formatRetries
	case s.version >= formatExtended: // an older program would apply other rules
		return formatExtended
	case s.version >= formatRedactions: // an older program would take redacted records for damage
		return formatRedactions
	case s.version >= formatTuples: // an older program would take tuples for other relationships
		return formatTuples
	case s.version >= formatRules: // an older program must not read it, because it would validate differently
		return formatRules
	case s.version >= formatChains:
		return formatChains
	case s.version >= formatSessions || len(s.sessions) > 0 || !s.settings.zero():
		return formatSessions
	}
	return minStateFormat
}

// encode returns the state together with that of the store, for a snapshot of the
// log. Equal states have equal encodings.
func (s *state) encode(stored []byte) ([]byte, error) {
	e := newEncoder(make([]byte, 0, 1024+len(stored)+64*len(s.retries.byKey)))
	format := s.format()
	e.Byte(format)
	e.timeline(s.timeline)
	e.Varint(s.time)
	e.Bytes(stored)
	e.queue(&s.retries.own, format)
	e.Count(len(s.stages.byID))
	byID := func(a, b *stage) int { return cmp.Compare(a.id, b.id) }
	for _, st := range slices.SortedFunc(maps.Values(s.stages.byID), byID) {
		e.stage(st)
	}
	if format >= formatSessions {
		e.Count(s.version)
		e.settings(&s.settings)
		e.sessions(s.sessions, format)
	}
	if format >= formatRetries {
		e.queue(&s.retries.automatic, format)
		e.Buf = append(e.Buf, s.secret.key[:]...)
		e.Uvarint(uint64(s.secret.since))
	}
	if format >= formatDerivedSets {
		e.Uvarint(uint64(s.derivedSetsSince))
	}
	if format >= formatStableGuards {
		e.Uvarint(uint64(s.stableGuardsSince))
	}
	return e.Buf, e.Err
}

// decodeState reads what encode wrote.
func decodeState(data []byte) (s *state, stored []byte, err error) {
	d := newDecoder(data)
	format := d.Byte()
	if d.Err == nil && (format < minStateFormat || format > maxStateFormat) {
		return nil, nil, fmt.Errorf("the raft snapshot has format %d, but this version supports formats %d to %d: run the newer version", format, minStateFormat, maxStateFormat)
	}
	s = newState()
	s.timeline = d.timeline(format)
	s.time = d.Varint()
	stored = slices.Clone(d.Bytes()) // so that it does not keep the whole snapshot alive
	d.queue(s.retries, false, format)
	for _, st := range list(d, d.stage) {
		s.stages.byID[st.id] = st
		s.stages.total += st.size()
	}
	if format >= formatSessions {
		s.version = d.number()
		s.settings = d.settings()
		s.sessions = d.sessions(format)
	}
	if format >= formatRetries {
		d.queue(s.retries, true, format)
		copy(s.secret.key[:], d.Take(uint64(len(s.secret.key))))
		s.secret.since = store.Revision(d.Uvarint())
	}
	if format >= formatDerivedSets {
		s.derivedSetsSince = store.Revision(d.Uvarint())
	}
	if format >= formatStableGuards {
		s.stableGuardsSince = store.Revision(d.Uvarint())
	}
	if d.Err == nil && len(d.Rest) > 0 {
		d.Fail("%d trailing bytes", len(d.Rest))
	}
	if d.Err != nil {
		return nil, nil, fmt.Errorf("the raft snapshot is malformed: %w", d.Err)
	}
	return s, stored, nil
}

func (e *encoder) queue(q *retryQueue, format byte) {
	e.Count(len(q.entries))
	for _, m := range q.entries {
		e.Buf = append(e.Buf, m.key[:]...)
		e.Buf = append(e.Buf, m.digest[:]...)
		e.Uvarint(m.stage)
		e.Varint(m.time)
		e.storedResult(&m.result, format)
	}
}

// result encodes the result of a command: an outcome or a refusal.
func (e *encoder) result(o *store.Outcome, refusal error) {
	e.Bool(refusal != nil)
	if refusal != nil {
		text, err := encodeRefusal(refusal)
		if err != nil && e.Err == nil {
			e.Err = err
		}
		e.Bytes(text)
		return
	}
	e.outcome(o)
}

func (e *encoder) outcome(o *store.Outcome) {
	e.Uvarint(uint64(o.Revision))
	e.Moment(o.Time)
	for _, n := range []int{o.Created, o.Touched, o.Deleted, o.Unchanged} {
		e.Count(n)
	}
	// Records only exist if the version of the cluster allows them.
	more := byte(0)
	if o.More {
		more |= outcomeMore
	}
	if len(o.Records) > 0 {
		more |= outcomeRecords
	}
	e.Byte(more)
	if len(o.Records) > 0 {
		e.Count(len(o.Records))
		for _, n := range o.Records {
			e.Uvarint(n)
		}
	}
}

// The bits of the last byte of an outcome.
const (
	outcomeMore    byte = 1 << iota // there is more to delete
	outcomeRecords                  // the numbers of records follow
)

// queue adds each entry before it reads the next, so that the large refusals of an earlier
// release are never all decoded at once.
func (d *decoder) queue(table *retries, automatic bool, format byte) {
	for n := d.Count(); n > 0 && d.Err == nil; n-- {
		m := &retryEntry{}
		copy(m.key[:], d.Take(uint64(len(m.key))))
		copy(m.digest[:], d.Take(uint64(len(m.digest))))
		m.stage = d.Uvarint()
		m.time = d.Varint()
		m.result = d.storedResult(format)
		table.add(m, automatic)
	}
}

func (d *decoder) result() (outcome store.Outcome, refusal error) {
	if d.Bool() {
		refusal, err := decodeRefusal(d.Bytes())
		if err != nil {
			d.Fail("a refusal is malformed: %w", err)
			return outcome, nil
		}
		return outcome, refusal
	}
	return d.outcome(), nil
}

func (d *decoder) outcome() store.Outcome {
	outcome := store.Outcome{
		Revision: store.Revision(d.Uvarint()), Time: d.Moment(),
		Created: d.number(), Touched: d.number(), Deleted: d.number(), Unchanged: d.number(),
	}
	more := d.Byte()
	if more > outcomeMore|outcomeRecords {
		d.Fail("an outcome ends with %d", more)
	}
	outcome.More = more&outcomeMore != 0
	if more&outcomeRecords != 0 {
		outcome.Records = list(d, d.Uvarint)
	}
	return outcome
}

func (e *encoder) sessions(s sessions, format byte) {
	e.Count(len(s))
	for _, id := range slices.Sorted(maps.Keys(s)) {
		known := s[id]
		e.Uvarint(id)
		e.Varint(known.time)
		e.Uvarint(known.watermark)
		e.Count(len(known.outcomes))
		for _, sequence := range slices.Sorted(maps.Keys(known.outcomes)) {
			m := known.outcomes[sequence]
			e.Uvarint(sequence)
			e.Bool(m.repeated)
			e.storedResult(&m.result, format)
		}
	}
}

func (d *decoder) sessions(format byte) sessions {
	all := sessions{}
	for n := d.Count(); n > 0 && d.Err == nil; n-- {
		s := &session{id: d.Uvarint(), time: d.Varint(), watermark: d.Uvarint(), outcomes: map[uint64]*sessionResult{}}
		for k := d.Count(); k > 0 && d.Err == nil; k-- {
			sequence := d.Uvarint()
			s.add(sequence, &sessionResult{repeated: d.Bool(), result: d.storedResult(format)})
		}
		all[s.id] = s
	}
	return all
}

func (e *encoder) stage(st *stage) {
	e.Uvarint(st.id)
	e.Varint(st.time)
	e.Count(st.parts)
	e.Count(st.size())
	for _, part := range st.updates {
		for i := range part {
			e.relationship(&part[i])
		}
	}
}

func (d *decoder) stage() *stage {
	return &stage{id: d.Uvarint(), time: d.Varint(), parts: d.number(), updates: [][]engine.Relationship{d.relationships()}}
}

// resetTime sets the log's time, and limits the times by which remembered state ages.
func (s *state) resetTime(ms int64) {
	s.time = ms
	s.retries.clampTimes(ms, s.version)
	for _, known := range s.sessions {
		known.time = min(known.time, ms)
	}
	for _, st := range s.stages.byID {
		st.time = min(st.time, ms)
	}
}
