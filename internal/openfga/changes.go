package openfga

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

	"github.com/pemba-authz/pemba/internal/store"
)

// position is the place of a change in the log of a store.
type position struct {
	page  uint64 // from 1
	index int    // from 0
}

// changesQuery asks for the changes of one type, or of all, from a position on.
type changesQuery struct {
	space    space
	typeName string
	from     position
}

// ReadChanges lists the changes to the tuples of a store, the oldest first.
func (s *Service) ReadChanges(ctx context.Context, r *fga.ReadChangesRequest) (*fga.ReadChangesResponse, error) {
	if n := int(r.GetPageSize().GetValue()); n < 0 || n > s.limits.ChangesPage {
		return nil, refuse(codes.InvalidArgument, "invalid ReadChangesRequest.PageSize: value must be inside range [1, %d] (--openfga-max-changes-page-size)", s.limits.ChangesPage)
	}
	v, err := s.readStore(ctx, r.GetStoreId())
	if err != nil {
		return nil, err
	}
	defer v.close(ctx)
	from, err := v.firstChange(ctx, r)
	if err != nil {
		return nil, err
	}
	// A poll that finds nothing gets its own token back. Without the cache, each poll for a
	// type that rarely changes would read the changes of all other types again.
	q := changesQuery{v.Space, r.GetType(), from}
	if later, ok := s.quiet.Get(q); ok {
		from = later
	}
	done, err := s.host.Work(ctx, false)
	if err != nil {
		return nil, err
	}
	defer done()
	changes, next, err := v.changes(ctx, q.typeName, from, min(pageSize(r.GetPageSize()), s.limits.ChangesPage))
	if len(changes) == 0 {
		s.quiet.Set(q, next)
		return &fga.ReadChangesResponse{ContinuationToken: r.GetContinuationToken()}, err
	}
	if err != nil {
		return nil, err
	}
	token, err := v.changesToken(q.typeName, next)
	return &fga.ReadChangesResponse{Changes: changes, ContinuationToken: token}, err
}

func (v *view) changesToken(typeName string, at position) (string, error) {
	index := strconv.Itoa(at.index)
	seal, err := v.seal(at)
	if err != nil {
		return "", err
	}
	index += "." + seal
	return newToken("changes", string(v.Space), typeName, strconv.FormatUint(at.page, 10), index), nil
}

// seal identifies the page of the last change before a position. After a restore, other
// changes take the positions of those that were lost; their tokens must not skip them.
// Tokens from before the backup stay valid.
func (v *view) seal(at position) (string, error) {
	if at.index == 0 {
		at.page--
	}
	page, _, err := v.snap.TuplePage(v.Space.changes(), at.page)
	var text []byte
	for i := range page.Updates {
		u := &page.Updates[i]
		text = fmt.Appendln(text, u.Time.UnixNano(), u.Op == store.Delete, u.Relationship.Resource.ID, u.Relationship.Subject.ID)
	}
	return strconv.FormatUint(uint64(crc32.ChecksumIEEE(text)), 36), err
}

// firstChange returns where a request begins.
func (v *view) firstChange(ctx context.Context, r *fga.ReadChangesRequest) (position, error) {
	pages, err := v.snap.TuplePages(v.Space.changes())
	switch {
	case err != nil, r.GetContinuationToken() == "" && r.GetStartTime() == nil:
		return position{page: 1}, err
	case r.GetContinuationToken() == "":
		return v.changeAt(ctx, r.GetStartTime().AsTime(), pages)
	}
	if start, ok := sourceTokenTime(r.GetContinuationToken(), r.GetType()); ok {
		return v.changeAt(ctx, start, pages)
	}
	parts, err := parseToken(r.GetContinuationToken(), "changes", 4)
	if err != nil {
		return position{}, err
	}
	page, badPage := strconv.ParseUint(parts[2], 10, 64)
	number, seal, sealed := strings.Cut(parts[3], ".")
	index, badIndex := strconv.ParseUint(number, 10, 16)
	switch {
	case badPage != nil || badIndex != nil || page == 0 || page > pages+1 || space(parts[0]) != v.Space:
		return position{}, errToken
	case parts[1] != r.GetType():
		return position{}, refuse(fga.ErrorCode_query_string_type_continuation_token_mismatch, "the continuation token is for type %q, but the request asks for %q", parts[1], r.GetType())
	}
	at := position{page, int(index)}
	if !sealed {
		return at, nil
	}
	want, err := v.seal(at)
	if err == nil && seal != want {
		err = refuse(fga.ErrorCode_invalid_continuation_token, "the continuation token follows changes that this store does not have, for example after a restore: read the changes again without a token")
	}
	return at, err
}

// changeAt returns the position of the first change at or after a time.
func (v *view) changeAt(ctx context.Context, start time.Time, pages uint64) (position, error) {
	if start.Unix() < 0 && !start.IsZero() {
		return position{}, refuse(fga.ErrorCode_invalid_start_time, "start_time is before 1970")
	}
	start = start.Truncate(time.Millisecond) // as the times of transactions are
	first := position{page: pages + 1}
	for low := uint64(1); low < first.page; {
		middle := (low + first.page) / 2
		page, _, err := v.snap.TuplePage(v.Space.changes(), middle)
		if err != nil {
			return position{}, err
		}
		if page.Latest.Before(start) {
			low = middle + 1
		} else {
			first = position{middle, max(0, slices.IndexFunc(page.Updates, func(u store.TupleUpdate) bool { return !u.Time.Before(start) }))}
		}
	}
	return v.skipMisdated(ctx, first, start, pages)
}

// skipMisdated corrects the result of a search by time that ended at a change dated in the
// future. A wrong clock wrote that, and TuplePage.Latest says nothing about later pages. So
// it searches backward for the last change before start.
func (v *view) skipMisdated(ctx context.Context, found position, start time.Time, pages uint64) (position, error) {
	page, ok, err := v.snap.TuplePage(v.Space.changes(), found.page)
	if !ok || len(page.Updates) == 0 || page.Updates[found.index].Time.Sub(v.service.config.Now()) < time.Minute {
		return found, err
	}
	for n := pages; n >= found.page; n-- {
		page, _, err := v.snap.TuplePage(v.Space.changes(), n)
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
func (v *view) changes(ctx context.Context, typeName string, at position, most int) (found []*fga.TupleChange, next position, err error) {
	for ; ; at = (position{page: at.page + 1}) {
		if err := v.service.config.Engine.Pause(ctx); err != nil {
			return found, at, err
		}
		page, ok, err := v.snap.TuplePage(v.Space.changes(), at.page)
		if !ok {
			return found, at, err
		}
		for ; at.index < len(page.Updates) && len(found) < most; at.index++ {
			u := &page.Updates[at.index]
			if typeName != "" && typeName != v.prefix.Type(u.Relationship.Resource.Type) {
				continue
			}
			change := &fga.TupleChange{Timestamp: timestamppb.New(u.Time)}
			if change.TupleKey, err = v.prefix.TupleKey(u.Relationship); err != nil {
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
