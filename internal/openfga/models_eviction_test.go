package openfga

import (
	"testing"
	"time"
)

// simulatedHeap has a limit of 100 bytes. Each model takes one, and is estimated at next to nothing.
type simulatedHeap struct {
	evictor
	other                     int64 // what is not a model
	now                       time.Time
	compilations, collections int
}

func newSimulatedHeap(other int64) *simulatedHeap {
	h := &simulatedHeap{other: other, now: time.Unix(0, 0)}
	c := newCaches(0)
	h.evictor = evictor{
		caches: &c, limit: 100,
		live:    func() int64 { return h.other + int64(c.models.Len()+c.copies.Len()) },
		collect: func() { h.collections++ },
	}
	return h
}

// use asks for so many models in turn, and returns the largest heap that remained after a call.
func (h *simulatedHeap) use(models, rounds int) (peak int64) {
	for i := range models * rounds {
		sum := digest{byte(i % models)}
		h.caches.models.GetOrMake(sum, func() compiledModel {
			h.compilations++
			return compiledModel{bytes: 1}
		})
		h.relieve(h.now)
		peak = max(peak, h.live())
	}
	return peak
}

func TestModelsMakeRoomBeforeCallsAreRefused(t *testing.T) {
	for other, refusedAbove := range map[int64]int64{20: 75, 69: 75, 78: 90, 84: 90} {
		if peak := newSimulatedHeap(other).use(200, 3); peak > refusedAbove {
			t.Errorf("beside %d %% of other memory, models take the heap to %d %%", other, peak)
		}
	}
}

func TestLastingPressureKeepsHotModels(t *testing.T) {
	for other, models := range map[int64]int{20: 50, 69: 4, 72: 12, 88: 4, 120: 4} {
		h := newSimulatedHeap(other)
		h.use(models, 100)
		if h.compilations > 2*models || h.collections > 1 {
			t.Errorf("beside %d %% of other memory: %d compilations of %d models, and %d collections", other, h.compilations, models, h.collections)
		}
	}
}

func TestModelsDoNotInheritOtherPressure(t *testing.T) {
	h := newSimulatedHeap(95)
	h.use(1, 1)
	h.other = 20
	if peak := h.use(200, 1); peak > 75 {
		t.Errorf("after the pressure has ended, models take the heap to %d %%", peak)
	}

	h = newSimulatedHeap(95)
	h.use(1, 1)
	for i := range 75 { // no sample sees the heap shrink
		h.other--
		h.caches.copies.Set(copyKey{digest: digest{byte(i)}}, compiledModel{bytes: 1})
	}
	h.relieve(h.now.Add(2 * floorLifetime))
	if h.live() != h.other {
		t.Errorf("models that replaced other memory keep the heap at %d %%", h.live())
	}
}

func TestPressureWithoutModelsCollectsNothing(t *testing.T) {
	h := newSimulatedHeap(95)
	h.relieve(h.now)
	if h.collections != 0 {
		t.Errorf("%d collections", h.collections)
	}
}
