package pembaapi

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// accessViews are the snapshots of a comparison. For a proposed change, both are the same.
type accessViews struct {
	before, after *backend.ReadView
	proposed      *openfga.State // the store with a proposed model
	undo          *undo.Plan     // a proposed undo, which the comparison reads
	resume        engine.Object

	cascade *largechange.CascadePlan // a proposed cascade
}

// closePlans also lets go of their memory, because the views may stay open for a slow client.
func (v *accessViews) closePlans() {
	if v.undo != nil {
		v.undo.Close()
		v.undo = nil
	}
	if v.cascade != nil {
		v.cascade.Close()
		v.cascade = nil
	}
}

func (v *accessViews) close() {
	v.before.Close()
	v.after.Close()
}

// pagedComparison is a request without its cursor, as a apiconv.PagedRequest.
type pagedComparison struct{ proto.Message }

// GetOptionalCursor implements apiconv.PagedRequest.
func (pagedComparison) GetOptionalCursor() *v1.Cursor { return nil }

func withoutCursor(r *pembav1.CompareAccessRequest) pagedComparison {
	r = proto.CloneOf(r)
	r.Cursor = ""
	return pagedComparison{r}
}

// cursor pins both revisions and times, and names the last resource that was compared.
func (v *accessViews) cursor(r *pembav1.CompareAccessRequest, last engine.Object) string {
	place := fmt.Sprintf("%s %d %s %s", v.after.Snap.Token(), v.after.Engine.Now.UnixMicro(), last.Type, last.ID)
	return apiconv.NewCursors(withoutCursor(r), v.before.Engine.Now, v.before.Snap.Token()).At(place).Token
}

func (s *accessService) openViews(ctx context.Context, r *pembav1.CompareAccessRequest) (*accessViews, error) {
	if r.Cursor != "" {
		return s.resumeViews(ctx, r)
	}
	from := cmp.Or(r.Consistency, apiconv.Acknowledged)
	if r.GetRevision() == nil {
		view, err := s.ReadViewIn(ctx, r.StoreId, r.ModelId, from, r.Context)
		return &accessViews{before: view, after: view}, err
	}
	v, err := s.openPair(ctx, r, from, r.GetRevision())
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(useOwnTime(v.before, from), useOwnTime(v.after, r.GetRevision())); err != nil {
		v.close()
		return nil, err
	}
	return v, nil
}

// useOwnTime evaluates the expirations of an exact snapshot at the time that its token names, or
// else at the time of its revision. Any other view is of the present.
func useOwnTime(v *backend.ReadView, c *v1.Consistency) (err error) {
	at, named := replica.TokenTime(c.GetAtExactSnapshot().GetToken())
	if !named {
		at, err = v.Snap.Time()
	}
	if c.GetAtExactSnapshot() != nil || at.After(v.Engine.Now) { // a slow clock must not reverse the range
		v.Engine.Now = at
	}
	return err
}

func (s *accessService) openPair(ctx context.Context, r *pembav1.CompareAccessRequest, from, to *v1.Consistency) (*accessViews, error) {
	views, err := s.ReadViewsIn(ctx, r.StoreId, r.ModelId, [2]*v1.Consistency{from, to}, r.Context)
	return &accessViews{before: views[0], after: views[1]}, err
}

func (s *accessService) resumeViews(ctx context.Context, r *pembav1.CompareAccessRequest) (*accessViews, error) {
	c, place, err := apiconv.ParseCursor(withoutCursor(r), r.Cursor)
	if err != nil {
		return nil, err
	}
	parts := strings.SplitN(place, " ", 4)
	if len(parts) != 4 {
		return nil, apiconv.ErrMalformedCursor
	}
	micros, err := strconv.ParseInt(parts[1], 10, 64)
	if err != nil {
		return nil, apiconv.ErrMalformedCursor
	}
	at := func(token string) *v1.Consistency {
		return &v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: apiconv.FromToken(token)}}
	}
	v, err := s.openPair(ctx, r, at(c.Token), at(parts[0]))
	if err != nil {
		return nil, err
	}
	v.before.Engine.Now = c.Now
	v.after.Engine.Now = time.UnixMicro(micros).UTC()
	v.resume = engine.Object{Type: parts[2], ID: parts[3]}
	return v, nil
}
