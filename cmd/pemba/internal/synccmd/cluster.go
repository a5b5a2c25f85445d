package synccmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/pemba-authz/pemba/internal/connector/served"
)

var errClusterChanged = errors.New("the cluster was restored or replaced while this process waited")

// replan follows the wait of a standby, which ended with acquiring: nil, or a refusal. The schema may
// have changed meanwhile, and so may the cluster on which that result was based.
func (s *syncer) replan(ctx context.Context, acquiring error) error {
	if err := s.plan(ctx); err != nil {
		return err
	}
	if served.Of(s.head.Token) != s.claim.Cluster {
		return errClusterChanged
	}
	return acquiring
}

// takeOver makes the database serve this cluster. The next process loads the rows.
func (s *syncer) takeOver(ctx context.Context) error {
	if err := s.target.TakeOver(ctx, s.claim.Cluster); err != nil {
		return fmt.Errorf("the database: %w", err)
	}
	s.app.Note("the database now serves %v; run the command without --take-over to load its rows", s.claim.Cluster)
	return nil
}
