package clocks

import (
	"cmp"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// SampleEvery is the interval between two comparisons with the voters.
	SampleEvery = time.Second

	// SampleAge is the time after which a silent voter no longer counts.
	SampleAge = 10 * time.Second

	samplePause = 100 * time.Millisecond // between comparisons that requests ask for
	usualVoters = 9                      // so many offsets need no allocation
)

// sample bounds the base of a voter's clock. The voter read it between the request and
// the response, so a delay widens the interval but never moves it off the true value.
type sample struct {
	id               raft.ServerID
	earliest, latest time.Time
	taken            time.Duration
}

// offset returns the least amount by which a base is ahead of the sample.
func (s *sample) offset(base time.Time) time.Duration {
	return max(base.Sub(s.latest), 0) + min(base.Sub(s.earliest), 0)
}

// voterClocks is an immutable view of the other voters' clocks.
type voterClocks struct {
	voter   bool // this node votes
	alone   bool // no other does
	voters  int
	samples []sample
	agreed  time.Time // base of the cluster's time when a majority last supported this clock; zero after a start
}

type verdict struct {
	skew      time.Duration // from the median; if the clock is disputed, from the furthest voter
	supported bool          // a majority of all voters is within the limit
	unanimous bool          // no voter is beyond it
	disputed  bool          // neither
	outvoted  bool          // it is disputed, and the other voters have a majority for another time
}

// compare compares a base with the voters' clocks.
func (p *voterClocks) compare(base time.Time, limit time.Duration) verdict {
	if len(p.samples) == 0 {
		return verdict{}
	}
	offsets := make([]time.Duration, 0, usualVoters)
	for i := range p.samples {
		offsets = append(offsets, p.samples[i].offset(base))
	}
	if p.voter {
		offsets = append(offsets, 0)
	}
	n := len(offsets)
	others := offsets[:len(p.samples)]
	near := countNear(offsets, 0, limit)
	v := verdict{supported: near > p.voters/2, unanimous: near == n}
	v.disputed = !v.supported && !v.unanimous
	if v.disputed {
		v.skew = slices.MaxFunc(others, func(a, b time.Duration) int { return cmp.Compare(a.Abs(), b.Abs()) })
		v.outvoted = slices.ContainsFunc(others, func(o time.Duration) bool { return countNear(others, o, limit) > p.voters/2 })
		return v
	}
	slices.Sort(offsets)
	v.skew = max(offsets[(n-1)/2], 0) + min(offsets[n/2], 0)
	return v
}

func countNear(offsets []time.Duration, to, limit time.Duration) (n int) {
	for _, o := range offsets {
		if (o - to).Abs() <= limit {
			n++
		}
	}
	return n
}

// fallbackTime dates the entries of a disputed leader. It decides no expiration, but must not
// move the log's time into the future: it continues the last agreed time, or else is the
// earliest of the clocks.
func (p *voterClocks) fallbackTime(at Reading) time.Time {
	if !p.agreed.IsZero() {
		return p.agreed.Add(at.Uptime)
	}
	var ahead time.Duration
	for i := range p.samples {
		ahead = max(ahead, p.samples[i].offset(at.base()))
	}
	return at.Wall.Add(-ahead)
}
