package largechange

import (
	"context"
	"errors"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/store"
)

// A fully consistent read waits until every committed transaction is applied. Large parts are cheaper
// to write, but make such reads wait for longer. So parts are small while reads wait. That changes only
// where parts end: what must be written together still is, and so is a change that fits into one part.

// smallPartSize is the size of a part while consistent reads wait.
const smallPartSize = 1_000

// nextPartSize returns the size of the parts that are cut from now on, given the usual one. q may be
// nil, and none of its proposals may be in progress.
func (s *Runner) nextPartSize(ctx context.Context, q *sequence, usual int) (int, error) {
	if usual <= smallPartSize {
		return usual, nil
	}
	small := s.readsWait()
	var err error
	if q.hasKeys(ctx) {
		small, err = q.useSmallParts(ctx, small)
	}
	if small {
		return smallPartSize, err
	}
	return usual, err
}

// useSmallParts decides for a call that may be repeated, and must then cut the same parts. So its parts
// become small only once, and an empty transaction records at which step. If two such calls overlap and
// decide differently, they propose different parts under one key, and the log refuses the second.
func (q *sequence) useSmallParts(ctx context.Context, wanted bool) (bool, error) {
	if q.smallSince != nil {
		return true, nil
	}
	key := q.key(ctx) + smallPartsSuffix
	if !q.Replica.HasResult(backend.CallerName(ctx), key) {
		if !wanted || q.earlierStep(ctx) != noStep {
			return false, nil
		}
		_, err := q.ProposeKeyed(ctx, store.Transaction{Metadata: map[string]any{"pemba-begins": "small parts"}}, key)
		if _, full := errors.AsType[*store.DiskFullError](err); full { // a delete must still proceed
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	q.smallSince = new(q.proposed)
	return true, nil
}

const smallPartsSuffix = "\x00small"
