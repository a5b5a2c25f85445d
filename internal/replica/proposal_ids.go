package replica

import (
	"encoding/binary"
	"sync"
	"time"
)

// proposalID identifies a proposal, so that it can be retried safely when its result is
// unknown.
type proposalID struct {
	session   uint64 // random number of the proposer's process; 0 if the proposal has no id
	sequence  uint64 // number of the proposal, from 1
	watermark uint64 // the proposer no longer waits for proposals up to this number
}

const proposalIDSize = 3 * 8

func (o *proposalID) append(buf []byte) []byte {
	for _, n := range []uint64{o.session, o.sequence, o.watermark} {
		buf = binary.BigEndian.AppendUint64(buf, n)
	}
	return buf
}

func (d *decoder) proposalID() (o proposalID) {
	if b := d.Take(proposalIDSize); len(b) == proposalIDSize {
		o = proposalID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:])}
	}
	return o
}

// proposalIDs numbers the proposals of this node.
type proposalIDs struct {
	session uint64

	mu        sync.Mutex
	last      uint64
	watermark uint64
	waiting   map[uint64]bool // proposals above the watermark without a result
}

func newProposalIDs() *proposalIDs {
	return &proposalIDs{session: randomID(), waiting: map[uint64]bool{}}
}

// next returns the id of a new proposal.
func (o *proposalIDs) next() proposalID {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.last++
	o.waiting[o.last] = true
	return proposalID{session: o.session, sequence: o.last, watermark: o.watermark}
}

// done records that nobody waits for a proposal any more. Once all earlier ones are done too,
// the machine forgets its result, and refuses a copy that arrives after a later proposal.
func (o *proposalIDs) done(sequence uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.waiting, sequence)
	for o.watermark < o.last && !o.waiting[o.watermark+1] {
		o.watermark++
	}
}

const (
	// sessionAge is how long the machine remembers a session without proposals, by
	// the log's time. Proposals are retried for a shorter time.
	sessionAge = 10 * time.Minute
	// fewSessions are remembered whatever their age. If the clock of a leader is
	// ahead, the log's time jumps, and a retry must still not be applied twice.
	fewSessions = 32
)

// session is what the machine remembers of a proposing process.
type session struct {
	id        uint64
	time      int64 // of its last entry, in milliseconds
	watermark uint64
	outcomes  map[uint64]*sessionResult // by sequence, for those above the watermark
	peak      int                       // the largest size of outcomes since it was allocated
}

// sessionResult is the result of a proposal that its proposer may still wait for.
type sessionResult struct {
	result   storedResult
	repeated bool // it came from an earlier command with the same retry key
}

func (s *session) add(sequence uint64, r *sessionResult) {
	s.outcomes[sequence] = r
	s.peak = max(s.peak, len(s.outcomes))
}

// shrink releases the memory of the results that accumulated behind a slow proposal.
func (s *session) shrink() {
	const negligible = 1024 // results
	if s.peak > negligible && len(s.outcomes) < s.peak/2 {
		s.outcomes = reallocated(s.outcomes)
		s.peak = len(s.outcomes)
	}
}

// sessions are the remembered sessions by id.
type sessions map[uint64]*session

// use returns the session of a proposal id, which may be new. now is the log's time.
func (s sessions) use(o proposalID, now int64) *session {
	known := s[o.session]
	if known == nil {
		if len(s) >= fewSessions {
			s.forget(now - sessionAge.Milliseconds())
		}
		known = &session{id: o.session, outcomes: map[uint64]*sessionResult{}}
		s[o.session] = known
	}
	known.time = now
	for ; known.watermark < o.watermark; known.watermark++ {
		if len(known.outcomes) == 0 {
			known.watermark = o.watermark
			break
		}
		delete(known.outcomes, known.watermark+1)
	}
	known.shrink()
	return known
}

// forget drops sessions without proposals after a time.
func (s sessions) forget(since int64) {
	for id, old := range s {
		if old.time <= since {
			delete(s, id)
		}
	}
}
