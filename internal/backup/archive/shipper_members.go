package archive

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// timeline returns the directory of the replica's timeline. A copied or rolled-back data directory
// diverges under the same identity; its branch has a random suffix.
func (s *Shipper) timeline() string {
	h := s.replica.Timeline()
	return fmt.Sprintf("%016x-%d-%016x", h.Cluster, h.Epoch, h.ID)
}

func (s *Shipper) owns(timeline string) bool { return strings.HasPrefix(timeline, s.timeline()) }

// branches returns the markers of each branch of the replica's timeline.
func (s *Shipper) branches(ctx context.Context) (map[string][]marker, error) {
	names, err := Timelines(ctx, s.To)
	all := map[string][]marker{}
	for _, name := range names {
		if err == nil && s.owns(name) {
			all[name], _, err = readMarkers(ctx, s.To, name)
		}
	}
	return all, err
}

// agreement is how the markers of a branch compare with the local store. The highest wins.
type agreement int

const (
	unknown agreement = iota // there are none, or their revisions are no longer kept
	agrees
	ahead
	diverged
)

func compare(source store.Shipping, markers []marker) (result agreement, err error) {
	for _, m := range markers {
		ours, err := source.Point(m.Revision)
		_, expired := errors.AsType[*store.ExpiredRevisionError](err)
		_, future := errors.AsType[*store.FutureRevisionError](err)
		switch {
		case expired:
		case future:
			result = max(result, ahead)
		case err != nil:
			return unknown, err
		case ours != m.Point:
			return diverged, nil
		default:
			result = max(result, agrees)
		}
	}
	return result, nil
}

// resume finds the branch and the revision at which to continue. It starts no chain while this
// member may be behind the location.
func (s *Shipper) resume(ctx context.Context, source store.Shipping) error {
	branches, err := s.branches(ctx)
	if err != nil {
		return err
	}
	confirmed := s.confirm(ctx) // after reading the markers, so that none of this cluster is ahead
	timeline := ""
	after := store.Point{}
	for name, markers := range branches {
		found, err := compare(source, markers)
		if err != nil {
			return err
		}
		top := furthest(markers...)
		if (found == agrees && top.Revision > after.Revision) || (found == unknown && len(branches) == 1) {
			timeline = name
			after = top.Point
		}
	}
	switch {
	case len(branches) == 0:
		timeline = s.timeline()
	case timeline == "" && !confirmed:
		return nil
	case timeline == "":
		timeline = fmt.Sprintf("%s-%08x", s.timeline(), rand.Uint32())
		s.Logger.Warn("the backup location has revisions that this cluster does not: a data directory was copied or rolled back; continuing as a separate history", "history", timeline)
	}
	s.tail.markedAt = store.Point{}
	s.Logger.Info("continuous backup is active on this member", "history", timeline, "after_revision", after.Revision)
	return s.startChain(source, timeline, after)
}

// survey decides whether a member that does not lead ships. It does while no other member's
// marker changes: the leader may have another disk under the same path, or no access.
func (s *Shipper) survey(ctx context.Context) error {
	defer func() { s.tail.surveyed = time.Now() }()
	source, err := s.source()
	if err != nil || s.replica.Timeline().Cluster == 0 {
		return nil // it has nothing to ship
	}
	branches, err := s.branches(ctx)
	if err != nil {
		return err
	}
	seen := map[uint32]bool{}
	covered := false
	for name, markers := range branches {
		found, err := compare(source, markers)
		if err != nil {
			return err
		}
		if found == diverged && s.chain != nil && s.chain.timeline == name {
			s.update(func() { s.chain = nil })
		}
		for _, m := range markers {
			seen[m.Checksum] = true
			alive := found != diverged && m.Node != s.node && !s.tail.seen[m.Checksum]
			covered = covered || (alive && (!s.active || m.Leader || m.Node < s.node))
		}
	}
	if s.tail.seen != nil {
		s.setActive(s.replica.Leading() || !covered)
	}
	s.tail.seen = seen
	return nil
}
