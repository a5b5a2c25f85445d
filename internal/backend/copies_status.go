package backend

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/request/upstream"
)

// notableLag is well above the time between the rounds of a connector that works.
const notableLag = time.Minute

// CopyStatus describes the sources and followed imports that need attention, in sentences.
type CopyStatus struct {
	Stale  []string // they make checks fail
	Behind []string // they lag or are blocked, but checks still use them
}

// CopyStatus returns the status at this node's newest revision.
func (s *Backend) CopyStatus(ctx context.Context) (status CopyStatus, _ error) {
	copies, err := s.headCopies()
	if err != nil {
		return status, err
	}
	imports, err := s.Stores.FollowedImports(ctx)
	if err != nil {
		return status, err
	}
	if status.Behind, err = s.blockedSources(); err != nil {
		return status, err
	}
	now := s.Clock()
	for _, id := range slices.Sorted(maps.Keys(copies.All)) {
		for _, c := range copies.All[id] {
			status.add(id, c, now)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(imports)) {
		status.add(id, imports[id], now)
	}
	return status, nil
}

func (status *CopyStatus) add(storeID string, c *upstream.Copy, now time.Time) {
	name := c.Name
	if storeID != "" {
		name += fmt.Sprintf(" in store '%s'", storeID)
	}
	format := func(t time.Time) string { return t.UTC().Format(time.RFC3339) }
	switch {
	case c.Stale(now):
		status.Stale = append(status.Stale, fmt.Sprintf("Checks that depend on %s fail, because it has been stale since %s: %s.", name, format(c.StaleAt), c.Remedy))
	case c.AsOf.IsZero() || now.Sub(c.AsOf) < notableLag:
	case c.Limited():
		status.Behind = append(status.Behind, fmt.Sprintf("Changes since %s may be missing from %s. Checks that depend on it fail from %s.", format(c.AsOf), name, format(c.StaleAt)))
	default:
		status.Behind = append(status.Behind, fmt.Sprintf("Changes since %s may be missing from %s. It has no staleness limit, so checks still use it.", format(c.AsOf), name))
	}
}

// blockedSources describes the sources that complete no round. They may still apply revocations,
// and then do not become stale.
func (s *Backend) blockedSources() (sentences []string, _ error) {
	all, err := s.Sources()
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(all.byName)) {
		at, err := s.sourceState(name)
		if err != nil {
			return nil, err
		}
		if at.State != nil && at.Problem != "" {
			sentences = append(sentences, fmt.Sprintf("Source %q is blocked, so it grants no new access. `pemba source status` says why.", name))
		}
	}
	return sentences, nil
}
