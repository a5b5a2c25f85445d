package aging

import (
	"cmp"
	"os"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

const (
	day   = 24 * time.Hour
	month = 30 * day
	year  = 12 * month

	// By then, the longer retention has filled again after the wrong clock emptied it.
	warmUpMonths = 4

	// idleTime follows each round, and includes a run of the leader's background tasks.
	idleTime = 16 * time.Second
)

func TestAging(t *testing.T) {
	seed := testenv.Seed(t)
	rounds := roundsPerMonth(t)
	run := func(name string, retention time.Duration) (measured series) {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				measured = liveOneYear(newClients(startCluster(t, retention), seed), rounds)
			})
			measured.requireNoGrowth(t)
		})
		return measured
	}
	short := run("retention=24h", day)
	long := run("retention=90d", 90*day)
	if short != nil && long != nil {
		requireIndependentOfRetention(t, short, long)
	}
}

// roundsPerMonth is even, because some work runs in every other round. In `make soak`, each round
// per month stands for a minute of SOAKTIME.
func roundsPerMonth(t *testing.T) int {
	soak, err := time.ParseDuration(cmp.Or(os.Getenv("PEMBA_SOAK"), "0"))
	if err != nil {
		t.Fatalf("PEMBA_SOAK: %v", err)
	}
	return 2 * max(int(soak/(2*time.Minute)), 1)
}

// liveOneYear takes one sample in each month after the warm-up.
func liveOneYear(c *clients, roundsPerMonth int) series {
	c.skip(10 * year) // all clocks are wrong for one round
	c.round()
	c.skip(-10 * year)

	// The same member crashes at the start of each month, so that all samples find its caches equally full.
	victim := c.members[len(c.members)-1]
	measured := series{}
	for months := range int(year / month) {
		measuring := months >= warmUpMonths
		for round := range roundsPerMonth {
			c.round()
			if measuring && round == 0 {
				c.measureRestart(measured, victim)
			}
			c.idle(month / time.Duration(roundsPerMonth))
		}
		if measuring {
			c.measureSizes(measured)
			c.measureCompacted(measured, victim)
		}
	}
	return measured
}

// idle lets an interval pass without requests.
func (c *cluster) idle(interval time.Duration) {
	c.skip(interval)
	// The portal's timer for these takes an hour, which would cost seconds of heartbeats.
	p := c.members[0].portal
	c.check(p.Sweep(c.t.Context()))
	c.check(p.Sessions().Sweep(c.t.Context()))
	time.Sleep(idleTime)
}
