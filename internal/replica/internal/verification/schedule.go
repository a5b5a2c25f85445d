package verification

import (
	"context"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/cpushare"
)

const (
	checkEvery = 10 * time.Second // whether a verification is due
	firstDelay = time.Minute      // after the start, if the last verification is old
	stagger    = 5 * time.Minute  // between members that were started together
	retryDelay = 10 * time.Minute // after a verification that could not be completed
)

// isDue reports whether the member with this rank should start a verification
// now. Members take turns: each has its own time within the interval. If the last
// verification is old, a member does not wait for its turn, but starts soon after
// its own start, at a time that depends on its rank.
func isDue(now, since, last time.Time, every time.Duration, rank, members int) bool {
	if last.IsZero() || last.After(now) || now.Sub(last) >= every+every/2 {
		return now.Sub(since) >= firstDelay+time.Duration(rank)*stagger
	}
	turn := every / time.Duration(members) * time.Duration(rank)
	passed := time.Duration((now.UnixNano() - int64(turn)) % int64(every)) // since this member's turn
	return now.Sub(last) > passed+every/2
}

// pace limits the bytes that a verification reads per second, and its share of a core.
type pace struct {
	cpu  cpushare.Pacer
	rate int64
	at   time.Time     // start of the current piece of work
	owed time.Duration // the sum of rests that were too short to take
}

func newPace(rate int64) *pace {
	return &pace{cpu: cpushare.Pacer{Capped: true}, rate: rate, at: time.Now()}
}

// rest waits after a piece of work.
func (p *pace) rest(ctx context.Context, read int64) error {
	p.cpu.PauseAfter(time.Since(p.at))
	p.owed += max(time.Duration(float64(read)/float64(p.rate)*float64(time.Second))-time.Since(p.at), 0)
	if p.owed >= time.Millisecond {
		timer := time.NewTimer(p.owed)
		defer timer.Stop()
		p.owed = 0
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	p.at = time.Now()
	return ctx.Err()
}
