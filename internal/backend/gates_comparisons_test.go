package backend

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// slotTest has a gate on a fake clock.
type slotTest struct {
	*testing.T
	gate comparisonGate
}

func (t *slotTest) enter(who slotHolder, want error) *ComparisonSlot {
	t.Helper()
	slot, err := t.gate.enter(t.Context(), who, comparisonWait)
	if !errors.Is(err, want) {
		t.Fatalf("%+v: got %v, want %v", who, err, want)
	}
	return slot
}

// stall sends to a client that reads when the test ends. It returns the result of that send.
func (t *slotTest) stall(slot *ComparisonSlot, unwinding time.Duration) <-chan error {
	result := make(chan error, 1)
	go func() {
		defer slot.Leave()
		err := slot.send(func() error {
			<-t.Context().Done()
			return nil
		})
		if err != nil {
			time.Sleep(unwinding)
		}
		result <- err
	}()
	synctest.Wait()
	return result
}

func onGate(t *testing.T, test func(*slotTest)) {
	faketime.Test(t, func(t *testing.T) { test(&slotTest{T: t}) })
}

func TestComparisonSlots(t *testing.T) {
	for listing, full := range map[bool]error{false: errComparisons, true: errListings} {
		onGate(t, func(t *slotTest) {
			a := t.enter(slotHolder{"a", true, listing}, nil)
			t.enter(slotHolder{"a", true, listing}, full)
			b := t.enter(slotHolder{"b", true, listing}, nil)
			t.enter(slotHolder{"c", true, listing}, nil)
			t.enter(slotHolder{"d", true, listing}, full)
			root := t.enter(slotHolder{"root", false, listing}, nil)
			t.enter(slotHolder{"other", false, listing}, full)
			a.Leave()
			b.Leave()
			t.enter(slotHolder{"root", false, listing}, nil)
			t.enter(slotHolder{"root", false, listing}, full)
			time.AfterFunc(time.Second, root.Leave)
			t.enter(slotHolder{"root", false, listing}, nil)
		})
	}
}

func TestComparisonSlotsOfBothKinds(t *testing.T) {
	onGate(t, func(t *slotTest) {
		for _, key := range []string{"a", "b", "c"} {
			t.enter(slotHolder{key, true, true}, nil)
		}
		t.enter(slotHolder{"a", true, false}, nil)
		t.enter(slotHolder{"b", true, false}, errAllComparisons)
		t.enter(slotHolder{key: "root"}, nil)
		t.enter(slotHolder{key: "root"}, errAllComparisons)
	})
}

func TestPreviewTakesUnreadSlot(t *testing.T) {
	onGate(t, func(t *slotTest) {
		const unwinding = time.Second
		own := slotHolder{key: "own"}
		other := t.stall(t.enter(slotHolder{key: "other"}, nil), 0) // its slot would not help
		began := time.Now()
		older := t.stall(t.enter(own, nil), unwinding)
		time.Sleep(time.Millisecond)
		newer := t.stall(t.enter(own, nil), 0)
		t.enter(own, nil)
		if waited := time.Since(began); waited < unreadAfter+unwinding {
			t.Errorf("the preview began after %v", waited)
		}
		if len(older) != 1 || len(newer)+len(other) != 0 {
			t.Fatalf("ended: %d older, %d newer, %d of another key; want only the older", len(older), len(newer), len(other))
		}
		if err := <-older; !errors.Is(err, errUnread) {
			t.Errorf("the unread comparison ended with %v", err)
		}
	})
}

func TestSlotsThatAreKept(t *testing.T) {
	onGate(t, func(t *slotTest) {
		listing, preview := slotHolder{"a", true, true}, slotHolder{"a", true, false}
		unread := t.stall(t.enter(listing, nil), 0)
		t.enter(listing, errListings)
		slow := t.enter(preview, nil)
		read := make(chan error, 1)
		go func() {
			var err error
			for range 3 {
				err = errors.Join(err, slow.send(func() error {
					time.Sleep(unreadAfter - time.Millisecond)
					return nil
				}))
			}
			read <- err
		}()
		t.enter(preview, errComparisons)
		if err := <-read; err != nil || len(unread) > 0 {
			t.Errorf("the slow reader got %v, and %d listings were ended", err, len(unread))
		}
		t.enter(preview, errComparisons) // nor is a slot lost between sends
	})
}
