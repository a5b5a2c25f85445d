package archive

import (
	"context"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/backup/objstore"
)

// Predecessor is a timeline whose data an empty node may have lost.
type Predecessor struct {
	Timeline string
	Named    bool // its cluster had a member of the node's name; otherwise it records no names
	end      marker
}

// PredecessorSearch looks for the histories of a node, by its name.
type PredecessorSearch struct {
	In   objstore.Store
	Name string

	first map[string]marker // the end of each history when it was first seen
}

// Find returns the predecessors, the last written first. 0.3.0 recorded no names, so its clusters
// count until a later call sees that they are still writing.
func (s *PredecessorSearch) Find(ctx context.Context) (found []Predecessor, err error) {
	timelines, err := Timelines(ctx, s.In)
	if err != nil {
		return nil, err
	}
	if s.first == nil {
		s.first = map[string]marker{}
	}
	var all []Predecessor
	names := map[string][]string{} // by cluster
	running := map[string]bool{}   // likewise
	for _, timeline := range timelines {
		markers, _, err := readMarkers(ctx, s.In, timeline)
		if err != nil {
			return nil, err
		}
		if len(markers) == 0 {
			if fulls, err := listObjects(ctx, s.In, timeline, fullDir, 0); err != nil {
				return nil, err
			} else if len(fulls) == 0 {
				continue
			}
		}
		cluster := clusterOf(timeline)
		end := furthest(markers...)
		if first, seen := s.first[timeline]; seen {
			running[cluster] = running[cluster] || end.until().After(first.until())
		} else if len(markers) > 0 {
			s.first[timeline] = end
		}
		names[cluster] = append(names[cluster], memberNames(markers)...)
		all = append(all, Predecessor{Timeline: timeline, end: end})
	}
	for _, p := range all {
		cluster := clusterOf(p.Timeline)
		p.Named = slices.Contains(names[cluster], s.Name)
		if p.Named || (len(names[cluster]) == 0 && !running[cluster]) {
			found = append(found, p)
		}
	}
	slices.SortStableFunc(found, func(a, b Predecessor) int { return b.end.until().Compare(a.end.until()) })
	return found, nil
}

func clusterOf(timeline string) string {
	cluster, _, _ := strings.Cut(timeline, "-")
	return cluster
}
