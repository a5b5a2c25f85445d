package staleness

import (
	"testing"
	"time"
)

func TestLimitAfterRound(t *testing.T) {
	standard := Limit{Default, ByDefault}
	for _, c := range []struct {
		name   string
		stored Limit
		flag   *time.Duration
		age    time.Duration
		want   Limit
	}{
		{"first round", Limit{}, nil, 0, standard},
		{"long first load", Limit{}, nil, Default, Limit{}},
		{"long rebuild", standard, nil, Default, standard},
		{"opt-out", standard, new(time.Duration(0)), 0, Limit{0, ByChoice}},
		{"restart after an opt-out", Limit{0, ByChoice}, nil, 0, Limit{0, ByChoice}},
		{"limit of an earlier release", Limit{Max: time.Minute}, nil, 0, Limit{Max: time.Minute}},
	} {
		if got := c.stored.With(c.flag).OrDefault(c.age); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
