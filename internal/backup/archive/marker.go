package archive

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"path"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/backup/objstore"
	"github.com/pemba-authz/pemba/internal/store"
)

// marker says how far a member has shipped. It is not encrypted, because members may have only
// the public half of the key.
type marker struct {
	store.Point
	Node      string
	Leader    bool
	Confirmed int64 // when the cluster had no later revision, in milliseconds since 1970; 0 if unknown
	Checksum  uint32

	// Members has the names of all members. It is outside the checksum, which 0.3.0 verifies too.
	Members []string `json:",omitempty"`
}

func markerName(timeline, node string) string { return path.Join(timeline, membersDir, node+".json") }

func (m marker) sum() uint32 {
	return crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %d %s %s %t %d", m.Revision, m.Millis, m.Hash, m.Node, m.Leader, m.Confirmed))
}

// until returns the latest time at which the revision is known to have been the newest.
func (m marker) until() time.Time { return time.UnixMilli(max(m.Millis, m.Confirmed)).UTC() }

// readMarkers returns the markers of a timeline, and the names of the damaged ones.
func readMarkers(ctx context.Context, in objstore.Store, timeline string) (all []marker, damaged []string, err error) {
	entries, err := in.List(ctx, path.Join(timeline, membersDir), "")
	if err != nil {
		return nil, nil, err
	}
	for _, e := range entries {
		if path.Ext(e.Name) != ".json" || e.Name[0] == '.' {
			continue
		}
		name := path.Join(timeline, membersDir, e.Name)
		data, err := readAll(ctx, in, name)
		if err != nil {
			return nil, nil, err
		}
		var m marker
		if json.Unmarshal(data, &m) != nil || m.Checksum != m.sum() {
			damaged = append(damaged, name)
			continue
		}
		all = append(all, m)
	}
	return all, damaged, nil
}

// furthest returns the marker that reaches furthest; the zero value if there is none.
func furthest(markers ...marker) (top marker) {
	for _, m := range markers {
		if m.Revision > top.Revision || (m.Revision == top.Revision && m.Confirmed > top.Confirmed) {
			top = m
		}
	}
	return top
}

func memberNames(markers []marker) (names []string) {
	for _, m := range markers {
		names = append(names, m.Members...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
