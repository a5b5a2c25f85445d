package replica

import (
	"context"
)

// membership is what a node knows of the members beyond raft's configuration.
//
// The leader changes the members or their settings only between beginChange and endChange, so each
// change is validated against the result of the previous one. namesMu may be taken meanwhile.
type membership struct {
	changeLock chan struct{} // a channel, so that waiting for it can end
}

func newMembership() *membership { return &membership{changeLock: make(chan struct{}, 1)} }

// beginChange waits until no other change is in progress.
func (s *membership) beginChange(ctx context.Context, stop <-chan struct{}) error {
	select {
	case s.changeLock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-stop:
		return ErrClosed
	}
}

func (s *membership) endChange() { <-s.changeLock }
