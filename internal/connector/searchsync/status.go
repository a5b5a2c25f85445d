package searchsync

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/connector/served"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
	"github.com/pemba-authz/pemba/internal/lib/retry"
)

// statusID is the ID of the status document in the index of subjects. No subject has this name.
const statusID = "position"

// status is the document that tells readers and other processes how current the indexes are.
type status struct {
	Kept      position  `json:"kept"`
	Heartbeat time.Time `json:"heartbeat,omitzero"`
	Indexes   []string  `json:"indexes,omitempty"` // concrete indexes that the heartbeat covers

	// Only the default filter reads these (staleness.go).
	Limit   string    `json:"limit,omitempty"`
	Loading time.Time `json:"loading,omitzero"` // the last progress of a long load
}

type position struct {
	Cluster  served.Cluster    `json:"cluster,omitzero"` // that the indexes serve; Token follows after a load
	Follow   string            `json:"follow"`
	Revision uint64            `json:"revision"`
	Token    string            `json:"token"`
	Time     time.Time         `json:"time"`
	Writer   string            `json:"writer,omitempty"`
	Epoch    string            `json:"epoch,omitempty"`  // changes between a revocation and the next grant
	Fields   map[string]string `json:"fields,omitempty"` // the index of each permission that may have been written
}

type storedStatus struct {
	version
	Found  bool
	Source status `json:"_source"`
}

// writer is this process's claim on the indexes. The process that loaded last holds it.
type writer struct {
	id        string
	touched   time.Time // last attempt to write the status; zero without a claim
	mustLoad  bool
	mayGrant  bool // the epoch has changed since the last wave with a revocation
	excused   bool // a load is under way, and its progress stands in for the heartbeat
	displaced int  // times since the last commit
}

var errDisplaced = errors.New("another process has taken over these indexes")

const (
	touchEvery = time.Second     // how often a writer changes the status
	silence    = 5 * time.Second // after which it is presumed dead
)

func (x *Indexes) readStatus(ctx context.Context) (s storedStatus, err error) {
	err = x.call(ctx, http.MethodGet, pathOf(x.subjects(), "_doc", statusID), nil, &s)
	if statusOf(err) == http.StatusNotFound {
		err = nil
	}
	return s, err
}

// ownStatus reads the status, and fails if another process has claimed it.
func (x *Indexes) ownStatus(ctx context.Context) (storedStatus, error) {
	s, err := x.readStatus(ctx)
	if err == nil && s.Found && s.Source.Kept.Writer != x.writer.id {
		if !x.writer.touched.IsZero() {
			x.writer.displaced++
		}
		x.writer.mustLoad = true
		x.writer.touched = time.Time{}
		err = errDisplaced
	}
	return s, err
}

// writeStatus fails if the document has changed since it was read.
func (x *Indexes) writeStatus(ctx context.Context, s *storedStatus, refresh bool) error {
	path := fmt.Sprintf("%s?timeout=%s&refresh=%t", pathOf(x.subjects(), "_doc", statusID), shardTimeout, refresh)
	if !s.Found {
		path += "&op_type=create"
	} else if s.Term > 0 {
		path += fmt.Sprintf("&if_seq_no=%d&if_primary_term=%d", s.SeqNo, s.Term)
	}
	s.Source.Kept.Writer = x.writer.id
	x.writer.touched = time.Now()
	return x.call(ctx, http.MethodPut, path, s.Source, nil)
}

// beginGrants changes the epoch if anything may have been revoked in it. Within one epoch, no grant
// thus follows the revocation of an earlier wave, and a search cannot join the two.
func (x *Indexes) beginGrants(ctx context.Context, s *storedStatus) error {
	if x.writer.mayGrant || !s.Found { // commit must notice a lost status
		return nil
	}
	s.Source.Kept.Epoch = rand.Text()
	err := x.writeStatus(ctx, s, false)
	x.writer.mayGrant = err == nil
	return err
}

// moved returns the followed permissions that a stored position has in another index.
func (x *Indexes) moved(stored position) []string {
	current := x.fieldsOf(x.Follow)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(stored.Fields)), func(set string) bool {
		return current[set] == "" || current[set] == stored.Fields[set]
	})
}

// awaitTurn returns the stored position once this process may take over. A new process
// does so at once, unless it would abandon a permission or an index of a running one.
func (x *Indexes) awaitTurn(ctx context.Context) (position, error) {
	s, err := x.readStatus(ctx)
	if err != nil {
		return position{}, err
	}
	if err := x.Claim.Admit(s.serves()); err != nil {
		return position{}, err
	}
	if owner, differs := setrows.OtherOwner(s.Source.Kept.Follow, x.Follow); differs {
		return position{}, fmt.Errorf("%s holds the permissions of %s; check --store, or use another --prefix and --index", x.subjects(), owner)
	}
	drops := slices.ContainsFunc(strings.Fields(s.Source.Kept.Follow), func(name string) bool { return !slices.Contains(strings.Fields(x.Follow), name) })
	if s.Source.Kept.Writer == x.writer.id {
		return s.Source.Kept, nil
	}
	moved := x.moved(s.Source.Kept)
	if !drops && len(moved) == 0 && x.writer.displaced == 0 {
		if time.Since(s.Source.Heartbeat) < silence {
			x.log("taking over from a process that wrote %s within the last %v", x.subjects(), silence)
		}
		return s.Source.Kept, nil
	}
	x.log("another process may be writing these indexes; waiting to take over")
	// The wait grows, so that two slow processes do not displace each other for ever.
	for changed := time.Now(); time.Since(changed) < silence*time.Duration(max(1, x.writer.displaced)); {
		if err := retry.Sleep(ctx, touchEvery); err != nil {
			return position{}, err
		}
		now, err := x.readStatus(ctx)
		switch {
		case err != nil:
			return position{}, err
		case now.version == s.version:
		case x.writer.displaced == 0 && len(moved) > 0:
			typ, _, _ := strings.Cut(moved[0], "#")
			index := s.Source.Kept.Fields[moved[0]]
			return position{}, fmt.Errorf("another process keeps %s in the index %s, not %s; pass --index %s=%s, stop that process, or use another --prefix",
				moved[0], index, x.indexOf(typ), typ, index)
		case x.writer.displaced == 0:
			return position{}, fmt.Errorf("another process keeps %s in %s; stop it, or use another --prefix", s.Source.Kept.Follow, x.subjects())
		default:
			s = now
			changed = time.Now()
		}
	}
	return s.Source.Kept, nil
}

// claim makes this process the writer, and records the fields that it may write.
func (x *Indexes) claim(ctx context.Context, fields map[string]string) error {
	s, err := x.readStatus(ctx)
	if err != nil {
		return err
	}
	if err := x.Claim.Admit(s.serves()); err != nil { // another cluster may have taken over since awaitTurn
		return err
	}
	x.writer.excused = s.Source.excusesLoad()
	s.Source.Kept.Cluster = x.Claim.Cluster
	s.Source.Kept.Fields = fields
	s.Source.Kept.Epoch = rand.Text()
	x.writer.mayGrant = false // revocations of the previous writer may not be searchable yet
	if err := x.writeStatus(ctx, &s, false); err != nil {
		return err
	}
	x.Claim.Recorded()
	return nil
}

// keepAlive renews the claim during long work. It reports only displacement: other
// failures must not stop revocations, and commit meets them again.
func (x *Indexes) keepAlive(ctx context.Context) error {
	if x.writer.touched.IsZero() || time.Since(x.writer.touched) < 2*touchEvery {
		return nil
	}
	s, err := x.ownStatus(ctx)
	if errors.Is(err, errDisplaced) {
		return err
	}
	x.writer.touched = time.Now()
	if err == nil && s.Found {
		x.recordLoad(&s.Source)
		_ = x.writeStatus(ctx, &s, x.writer.excused)
	}
	return nil
}

// commit stores the position and, unless it is zero, the heartbeat.
func (x *Indexes) commit(ctx context.Context, heartbeat time.Time) error {
	s, err := x.ownStatus(ctx)
	if err != nil {
		return err
	}
	if !s.Found { // the index was deleted or emptied
		x.collections.named(x.subjects()).layout = layout{}
		err := x.claim(ctx, x.fieldsOf(x.Follow))
		x.writer.excused = false // no load follows, which would end it
		if err != nil {
			return err
		}
		return fmt.Errorf("%w: %s has lost its position, and is compared again", errIncomplete, x.subjects())
	}
	x.collections = slices.DeleteFunc(x.collections, func(c *collection) bool { return len(c.fields) == 0 })
	s.Source.Kept = position{
		Cluster: s.Source.Kept.Cluster, Follow: x.Follow, Revision: x.at.Revision, Token: x.at.Token, Time: x.at.Time,
		Epoch: s.Source.Kept.Epoch, Fields: x.fieldsOf(x.Follow),
	}
	s.Source.Indexes = x.covered(s.Source.Indexes)
	for _, c := range x.collections {
		c.retired = nil
	}
	if !heartbeat.IsZero() {
		s.Source.Heartbeat = heartbeat.UTC().Truncate(time.Millisecond)
	}
	x.recordLimit(&s.Source)
	x.recordLoad(&s.Source)
	x.writer.displaced = 0
	return x.writeStatus(ctx, &s, !heartbeat.IsZero() || x.writer.excused)
}
