package reads

import (
	"context"
	"errors"
	"testing"

	"github.com/pemba-authz/pemba/internal/store"
)

func TestBatchesAreShared(t *testing.T) {
	asked := make(chan struct{})
	answer := make(chan store.Revision)
	r := &Batches{Question: func() (store.Revision, error) {
		asked <- struct{}{}
		if rev := <-answer; rev > 0 {
			return rev, nil
		}
		return 0, errors.New("no leader")
	}}
	first := r.Join()
	<-asked
	second, third := r.Join(), r.Join()
	if second == first || second != third {
		t.Error("who comes after a question was put must wait for the next one, together")
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := r.Ask(gone); !errors.Is(err, context.Canceled) {
		t.Errorf("who is gone got %v", err)
	}
	answer <- 7
	<-first.done
	<-asked
	last := r.Join()
	answer <- 9
	<-second.done
	<-asked
	answer <- 0
	<-last.done
	r.Wait()
	if first.rev != 7 || second.rev != 9 || last.err == nil {
		t.Errorf("answers %d, %d, %v", first.rev, second.rev, last.err)
	}
	go func() {
		<-asked
		answer <- 11
	}()
	if rev, err := r.Ask(t.Context()); rev != 11 || err != nil {
		t.Errorf("after a rest: %d, %v", rev, err)
	}
}
