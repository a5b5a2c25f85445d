package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"math"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/idprefix"
)

const (
	pageSize      = 1000 // the minimum of --max-page-size
	unconditional = v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_HAS_PERMISSION
)

// Page returns up to limit IDs in order, and the cursor of the next page, or "" after the last.
// The first page has the cursor "". Later pages need the same lookup and limit, and are read at
// the revision of the first.
func Page[T ~string](ctx context.Context, c *Client, l Lookup[T], limit int, cursor string) (ids []T, next string, err error) {
	subject, subjectErr := l.Subject.message()
	values, valuesErr := l.Context.message()
	if err := cmp.Or(subjectErr, valuesErr); err != nil {
		return nil, "", err
	}
	if limit < 1 || limit > math.MaxInt32 {
		return nil, "", invalid("the limit is %d; specify a page size, such as 100, or use All", limit)
	}
	prefix := idprefix.Prefix(l.Prefix)
	if prefix != "" {
		if err := prefix.Check(); err != nil {
			return nil, "", invalid("invalid prefix: %v", err)
		}
		ctx = withHeader(ctx, idprefix.Header, l.Prefix)
	}
	results, err := call(ctx, c, func(conn grpc.ClientConnInterface) ([]*v1.LookupResourcesResponse, error) {
		return receiveAll(v1.NewPermissionsServiceClient(conn).LookupResources(ctx, &v1.LookupResourcesRequest{
			Consistency: c.token.consistency(), ResourceObjectType: l.Type, Permission: l.Permission, Subject: subject, Context: values,
			OptionalLimit: uint32(limit), OptionalCursor: cursorMessage(cursor),
		}))
	})
	if err != nil {
		return nil, "", err
	}
	ids = make([]T, 0, len(results))
	for _, r := range results {
		// An older server ignores the header, and a proxy may drop it.
		if !prefix.Matches(r.ResourceObjectId) {
			continue
		}
		if r.Permissionship != unconditional {
			return nil, "", missingContext(r.PartialCaveatInfo)
		}
		ids = append(ids, T(r.ResourceObjectId))
	}
	return ids, nextCursor(results, limit), nil
}

// All iterates over the results of l in order, at one revision. An error is the last element.
func All[T ~string](ctx context.Context, c *Client, l Lookup[T]) iter.Seq2[T, error] {
	return paginate(func(cursor string) ([]T, string, error) { return Page(ctx, c, l, pageSize, cursor) })
}

// Read iterates over the relationships that match f, at one revision. An error is the last element.
func (c *Client) Read(ctx context.Context, f Filter) iter.Seq2[Relationship, error] {
	return paginate(func(cursor string) ([]Relationship, string, error) {
		filter, err := f.message()
		if err != nil {
			return nil, "", err
		}
		results, err := call(ctx, c, func(conn grpc.ClientConnInterface) ([]*v1.ReadRelationshipsResponse, error) {
			return receiveAll(v1.NewPermissionsServiceClient(conn).ReadRelationships(ctx, &v1.ReadRelationshipsRequest{
				Consistency: c.token.consistency(), RelationshipFilter: filter, OptionalLimit: pageSize, OptionalCursor: cursorMessage(cursor),
			}))
		})
		page := make([]Relationship, len(results))
		for i, r := range results {
			page[i] = relationshipOf(r.Relationship)
		}
		return page, nextCursor(results, pageSize), err
	})
}

// Subjects is a set of subjects of one type. Its lists are sorted.
type Subjects struct {
	IDs      []string // subjects that have the permission individually
	Wildcard bool     // every subject of the type has it, unless it is in Excluded
	Excluded []string
}

// Subjects returns all subjects of a type ("user" or "group#member") that have permission on resource.
func (c *Client) Subjects(ctx context.Context, resource Object, permission, subjectType string, values Values) (Subjects, error) {
	object, objectErr := resource.message()
	parameters, valuesErr := values.message()
	if err := cmp.Or(objectErr, valuesErr); err != nil {
		return Subjects{}, err
	}
	name, relation, _ := strings.Cut(subjectType, "#")
	results, err := call(ctx, c, func(conn grpc.ClientConnInterface) ([]*v1.LookupSubjectsResponse, error) {
		return receiveAll(v1.NewPermissionsServiceClient(conn).LookupSubjects(ctx, &v1.LookupSubjectsRequest{
			Consistency: c.token.consistency(), Resource: object, Permission: permission,
			SubjectObjectType: name, OptionalSubjectRelation: relation, Context: parameters,
		}))
	})
	var all Subjects
	for _, r := range results {
		if err := all.add(r); err != nil {
			return Subjects{}, err
		}
	}
	slices.Sort(all.IDs)
	slices.Sort(all.Excluded)
	return all, err
}

func (s *Subjects) add(found *v1.LookupSubjectsResponse) error {
	switch subject := found.Subject; {
	case subject.GetPermissionship() != unconditional:
		return missingContext(subject.GetPartialCaveatInfo())
	case subject.SubjectObjectId == engine.Wildcard:
		s.Wildcard = true
	default:
		s.IDs = append(s.IDs, subject.SubjectObjectId)
	}
	for _, excluded := range found.ExcludedSubjects {
		if excluded.Permissionship == v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_CONDITIONAL_PERMISSION {
			return missingContext(excluded.PartialCaveatInfo)
		}
		s.Excluded = append(s.Excluded, excluded.SubjectObjectId)
	}
	return nil
}

func paginate[T any](fetch func(cursor string) ([]T, string, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		page, cursor, err := fetch("")
		for ; err == nil; page, cursor, err = fetch(cursor) {
			for _, item := range page {
				if !yield(item, nil) {
					return
				}
			}
			if cursor == "" {
				return
			}
		}
		var zero T
		yield(zero, err)
	}
}

// receiveAll returns a whole stream or nothing, so that a retry repeats no result.
func receiveAll[T any](stream grpc.ServerStreamingClient[T], err error) ([]*T, error) {
	var all []*T
	for err == nil {
		var m *T
		if m, err = stream.Recv(); errors.Is(err, io.EOF) {
			return all, nil
		}
		all = append(all, m)
	}
	return nil, err
}

func cursorMessage(cursor string) *v1.Cursor {
	if cursor == "" {
		return nil
	}
	return &v1.Cursor{Token: cursor}
}

func nextCursor[T interface{ GetAfterResultCursor() *v1.Cursor }](results []T, limit int) string {
	if len(results) < limit {
		return ""
	}
	return results[len(results)-1].GetAfterResultCursor().GetToken()
}
