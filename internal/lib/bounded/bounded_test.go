package bounded

import (
	"errors"
	"net/netip"
	"testing"
)

func TestWeightIsBounded(t *testing.T) {
	c := Weighted[int](100, func(weight uint32) uint32 { return weight })
	for key := range 1000 {
		c.Set(key, 10)
	}
	c.held.(otterCache).CleanUp()
	held := 0
	for key := range 1000 {
		if _, ok := c.Get(key); ok {
			held++
		}
	}
	if held == 0 || held > 10 {
		t.Errorf("it has %d values of weight 10, want 1 to 10", held)
	}
}

func TestCallersShareOneValue(t *testing.T) {
	c := New[netip.Addr, *int](10)
	key, first := netip.MustParseAddr("fe80::1%eth0"), new(int)
	got := c.GetOrMake(key, func() *int {
		c.GetOrMake(key, func() *int { return first }) // another caller is faster
		return new(int)
	})
	if kept, _ := c.Get(key); got != first || kept != first {
		t.Error("the slower caller's value was returned or kept")
	}
	if _, ok := c.Get(netip.MustParseAddr("fe80::1%eth1")); ok {
		t.Error("it has a value for another key")
	}
}

func TestErrorsAreNotKept(t *testing.T) {
	c, broken := New[string, int](10), errors.New("broken")
	if _, err := c.Load(t.Context(), "key", func() (int, error) { return 0, broken }); !errors.Is(err, broken) {
		t.Errorf("the first call: %v", err)
	}
	if got, err := c.Load(t.Context(), "key", func() (int, error) { return 7, nil }); got != 7 || err != nil {
		t.Errorf("the second call: %d, %v", got, err)
	}
}

func TestDeleteFunc(t *testing.T) {
	c := New[int, bool](100)
	for i := range 10 {
		c.Set(i, i%2 == 0)
	}
	c.DeleteFunc(func(_ int, even bool) bool { return even })
	for i := range 10 {
		if _, kept := c.Get(i); kept != (i%2 == 1) {
			t.Errorf("%d is kept: %t", i, kept)
		}
	}
}
