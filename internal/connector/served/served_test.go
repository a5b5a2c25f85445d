package served

import (
	"errors"
	"testing"
)

func TestAdmit(t *testing.T) {
	original := Cluster{ID: 1, Epoch: 1}
	restored := Cluster{ID: 1, Epoch: 2, History: 7}
	rival := Cluster{ID: 1, Epoch: 2, History: 8}
	unrelated := Cluster{ID: 2, Epoch: 3}
	for name, c := range map[string]struct {
		before, now, recorded Cluster
		admitted              bool
	}{
		"a new database":                    {now: original, admitted: true},
		"a standby":                         {now: original, recorded: original, admitted: true},
		"a new process of a restore":        {now: restored, recorded: original},
		"a database of an earlier release":  {now: original, recorded: Unknown},
		"a restore at the same address":     {original, restored, original, true},
		"a new cluster at the same address": {before: original, now: unrelated, recorded: original},
		"a superseded member":               {before: restored, now: original, recorded: restored},
		"a rival restore":                   {before: restored, now: rival, recorded: restored},
		"a displaced process":               {before: original, now: original, recorded: restored},
		"another restore has taken over":    {before: original, now: restored, recorded: rival},
	} {
		claim := &Claim{Cluster: c.before}
		claim.Recorded()
		claim.Cluster = c.now
		for range 2 { // the first attempt may not get the lease
			err := claim.Admit(c.recorded)
			if (err == nil) != c.admitted || errors.Is(err, ErrOther) == c.admitted {
				t.Errorf("%s: got %v, want admitted: %t", name, err, c.admitted)
			}
		}
	}
}
