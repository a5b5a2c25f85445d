package metrics

import (
	"strconv"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/replica"
)

func TestApplyLag(t *testing.T) {
	var lag ApplyLag
	start := time.Now()
	for _, step := range []struct {
		what            string
		second          time.Duration
		commit, applied uint64
		want            time.Duration
	}{
		{"idle", 0, 5, 5, 0},
		{"many cheap entries", 5, 9000, 100, 0},
		{"always some pending, but never for long", 10, 20000, 19000, 0},
		{"two expensive entries", 15, 20002, 20000, 0},
		{"one is applied, and another committed", 20, 20003, 20001, 5},
		{"no progress", 25, 20003, 20001, 10},
		{"the older one is applied", 30, 20003, 20002, 10},
		{"a snapshot overtakes the commit index", 35, 20003, 30000, 0},
	} {
		status := &replica.Status{Applied: step.applied, Raft: map[string]string{"commit_index": strconv.FormatUint(step.commit, 10)}}
		if got := lag.observe(status, start.Add(step.second*time.Second)); got != step.want*time.Second {
			t.Errorf("%s: the lag is %v, want %d s", step.what, got, step.want)
		}
	}
}
