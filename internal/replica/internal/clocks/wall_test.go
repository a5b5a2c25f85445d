package clocks

import (
	"testing"
	"time"
)

const (
	week  = 7 * 24 * time.Hour
	month = 30 * 24 * time.Hour
)

func TestClockProbation(t *testing.T) {
	start := time.Unix(1e9, 0)
	c := confirmedClock{base: start}
	for _, s := range []struct{ uptime, skew, confirmed time.Duration }{
		{0, time.Hour, 0},
		{59 * time.Minute, month, 0},
		{time.Hour, month, time.Hour},
		{week, month, time.Hour},
		{week + time.Hour, month, month},
		{2 * week, 0, 0},
		{2 * week, HarmlessStep, HarmlessStep},
	} {
		c.advance(Reading{start.Add(s.uptime + s.skew), s.uptime})
		if got := c.base.Sub(start); got != s.confirmed {
			t.Errorf("%+v: %v is confirmed", s, got)
		}
	}
}

func TestClockVerdicts(t *testing.T) {
	base := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		voters             int
		others             []time.Duration
		disputed, outvoted bool
	}{
		"majority":       {3, []time.Duration{0, month}, false, false},
		"uncontradicted": {5, []time.Duration{0}, false, false},
		"minority":       {3, []time.Duration{month, month}, true, true},
		"tie":            {3, []time.Duration{8 * time.Second}, true, false},
		"all differ":     {3, []time.Duration{week, month}, true, false},
		"two of five":    {5, []time.Duration{0, month}, true, false},
	} {
		p := voterClocks{voter: true, voters: c.voters}
		for _, d := range c.others {
			p.samples = append(p.samples, sample{earliest: base.Add(d), latest: base.Add(d)})
		}
		if v := p.compare(base, DefaultMaxSkew); v.disputed != c.disputed || v.outvoted != c.outvoted {
			t.Errorf("%s: %+v", name, v)
		}
	}
}
