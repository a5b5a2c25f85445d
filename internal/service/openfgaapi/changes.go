package openfgaapi

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// position is the place of a change in the log of a store.
type position struct {
	page  uint64 // from 1
	index int    // from 0
}

// changesQuery asks for the changes of one type, or of all, from a position on.
type changesQuery struct {
	space    string
	typeName string
	from     position
}

// changeLog is the log of a store's tuples at a revision.
type changeLog struct {
	backend *backend.Backend
	snap    *replica.Snapshot
	key     string
	space   string // tokens name it, so that no other store accepts them
	prefix  fgamodel.Prefix
}

// ReadChanges lists the changes to the tuples of a store, the oldest first.
func (a *API) ReadChanges(ctx context.Context, r *fga.ReadChangesRequest) (*fga.ReadChangesResponse, error) {
	if n := int(r.GetPageSize().GetValue()); n < 0 || n > a.limits.ChangesPage {
		return nil, openfga.Refuse(codes.InvalidArgument, "invalid ReadChangesRequest.PageSize: value must be inside range [1, %d] (--openfga-max-changes-page-size)", a.limits.ChangesPage)
	}
	v, err := a.stores.ReadStore(ctx, r.GetStoreId())
	if err != nil {
		return nil, err
	}
	defer v.Close(ctx)
	l := changeLog{backend: a.backend, snap: v.Snapshot(), key: v.ChangesKey(), space: string(v.Space), prefix: v.Prefix()}
	from, err := l.firstChange(ctx, r)
	if err != nil {
		return nil, err
	}
	// A poll that finds nothing gets its own token back. Without the cache, each poll for a
	// type that rarely changes would read the changes of all other types again.
	q := changesQuery{l.space, r.GetType(), from}
	if later, ok := a.quiet.Get(q); ok {
		from = later
	}
	done, err := a.backend.Work(ctx, false)
	if err != nil {
		return nil, err
	}
	defer done()
	changes, next, err := l.changes(ctx, q.typeName, from, min(pageSize(r.GetPageSize()), a.limits.ChangesPage))
	if len(changes) == 0 {
		a.quiet.Set(q, next)
		return &fga.ReadChangesResponse{ContinuationToken: r.GetContinuationToken()}, err
	}
	if err != nil {
		return nil, err
	}
	token, err := l.changesToken(q.typeName, next)
	return &fga.ReadChangesResponse{Changes: changes, ContinuationToken: token}, err
}

func (l changeLog) changesToken(typeName string, at position) (string, error) {
	index := strconv.Itoa(at.index)
	seal, err := l.seal(at)
	if err != nil {
		return "", err
	}
	index += "." + seal
	return newToken("changes", l.space, typeName, strconv.FormatUint(at.page, 10), index), nil
}

// seal identifies the page of the last change before a position. After a restore, other
// changes take the positions of those that were lost; their tokens must not skip them.
// Tokens from before the backup stay valid.
func (l changeLog) seal(at position) (string, error) {
	if at.index == 0 {
		at.page--
	}
	page, _, err := l.snap.TuplePage(l.key, at.page)
	var text []byte
	for i := range page.Updates {
		u := &page.Updates[i]
		text = fmt.Appendln(text, u.Time.UnixNano(), u.Op == store.Delete, u.Relationship.Resource.ID, u.Relationship.Subject.ID)
	}
	return strconv.FormatUint(uint64(crc32.ChecksumIEEE(text)), 36), err
}

// firstChange returns where a request begins.
func (l changeLog) firstChange(ctx context.Context, r *fga.ReadChangesRequest) (position, error) {
	pages, err := l.snap.TuplePages(l.key)
	switch {
	case err != nil, r.GetContinuationToken() == "" && r.GetStartTime() == nil:
		return position{page: 1}, err
	case r.GetContinuationToken() == "":
		return l.changeAt(ctx, r.GetStartTime().AsTime(), pages)
	}
	if start, ok := sourceTokenTime(r.GetContinuationToken(), r.GetType()); ok {
		return l.changeAt(ctx, start, pages)
	}
	parts, err := parseToken(r.GetContinuationToken(), "changes", 4)
	if err != nil {
		return position{}, err
	}
	page, badPage := strconv.ParseUint(parts[2], 10, 64)
	number, seal, sealed := strings.Cut(parts[3], ".")
	index, badIndex := strconv.ParseUint(number, 10, 16)
	switch {
	case badPage != nil || badIndex != nil || page == 0 || page > pages+1 || parts[0] != l.space:
		return position{}, errToken
	case parts[1] != r.GetType():
		return position{}, openfga.Refuse(fga.ErrorCode_query_string_type_continuation_token_mismatch, "the continuation token is for type %q, but the request asks for %q", parts[1], r.GetType())
	}
	at := position{page, int(index)}
	if !sealed {
		return at, nil
	}
	want, err := l.seal(at)
	if err == nil && seal != want {
		err = openfga.Refuse(fga.ErrorCode_invalid_continuation_token, "the continuation token follows changes that this store does not have, for example after a restore: read the changes again without a token")
	}
	return at, err
}

// changeAt returns the position of the first change at or after a time.
func (l changeLog) changeAt(ctx context.Context, start time.Time, pages uint64) (position, error) {
	if start.Unix() < 0 && !start.IsZero() {
		return position{}, openfga.Refuse(fga.ErrorCode_invalid_start_time, "start_time is before 1970")
	}
	start = start.Truncate(time.Millisecond) // as the times of transactions are
	first := position{page: pages + 1}
	for low := uint64(1); low < first.page; {
		middle := (low + first.page) / 2
		page, _, err := l.snap.TuplePage(l.key, middle)
		if err != nil {
			return position{}, err
		}
		if page.Latest.Before(start) {
			low = middle + 1
		} else {
			first = position{middle, max(0, slices.IndexFunc(page.Updates, func(u store.TupleUpdate) bool { return !u.Time.Before(start) }))}
		}
	}
	return l.skipMisdated(ctx, first, start, pages)
}

// skipMisdated corrects the result of a search by time that ended at a change dated in the
// future. A wrong clock wrote that, and TuplePage.Latest says nothing about later pages. So
// it searches backward for the last change before start.
func (l changeLog) skipMisdated(ctx context.Context, found position, start time.Time, pages uint64) (position, error) {
	page, ok, err := l.snap.TuplePage(l.key, found.page)
	if !ok || len(page.Updates) == 0 || page.Updates[found.index].Time.Sub(l.backend.Clock()) < time.Minute {
		return found, err
	}
	for n := pages; n >= found.page; n-- {
		page, _, err := l.snap.TuplePage(l.key, n)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return found, err
		}
		for i, u := range slices.Backward(page.Updates) {
			if u.Time.Before(start) {
				return position{n, i + 1}, nil
			}
		}
	}
	return found, nil
}

// changes returns up to most changes of a type, and the position up to which it has read.
func (l changeLog) changes(ctx context.Context, typeName string, at position, most int) (found []*fga.TupleChange, next position, err error) {
	for ; ; at = (position{page: at.page + 1}) {
		if err := l.backend.Engine.Pause(ctx); err != nil {
			return found, at, err
		}
		page, ok, err := l.snap.TuplePage(l.key, at.page)
		if !ok {
			return found, at, err
		}
		for ; at.index < len(page.Updates) && len(found) < most; at.index++ {
			u := &page.Updates[at.index]
			if typeName != "" && typeName != l.prefix.Type(u.Relationship.Resource.Type) {
				continue
			}
			change := &fga.TupleChange{Timestamp: timestamppb.New(u.Time)}
			if change.TupleKey, err = l.prefix.TupleKey(u.Relationship); err != nil {
				return found, at, err
			}
			if u.Op == store.Delete {
				change.Operation = fga.TupleOperation_TUPLE_OPERATION_DELETE
			}
			found = append(found, change)
		}
		switch {
		case at.index < len(page.Updates):
			return found, at, nil
		case len(found) == most:
			return found, position{page: at.page + 1}, nil
		}
	}
}
