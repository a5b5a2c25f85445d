package spicedb_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// manySchema leads to results of every kind: certain and conditional ones, the
// wildcard with exceptions, and an error at the end for a document whose caveat
// fails.
const manySchema = `
caveat tall(height int) { height > 180 }
caveat third(of list<int>) { of[2] == 1 }
definition user {}
definition document {
	relation viewer: user | user with tall | user:* | user with third
	relation banned: user
	permission view = viewer
	permission read = viewer - banned
}`

// TestManyResults compares lookups with many results in each message to those with
// one. They must have the same results and final error, and each must be able to
// continue from a cursor of the other.
func TestManyResults(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(manySchema)
	texts := []string{
		"document:public#viewer@user:*", "document:public#banned@user:user_0003", "document:public#viewer@user:user_0002",
		"document:d0007#viewer@user:anne[tall]", "document:d0009#banned@user:anne",
	}
	for i := range 1200 {
		texts = append(texts, fmt.Sprintf("document:d%04d#viewer@user:ben", i), fmt.Sprintf("document:wide#viewer@user:user_%04d", i))
		if i < 20 && i != 7 {
			texts = append(texts, fmt.Sprintf("document:d%04d#viewer@user:anne", i))
		}
	}
	h.Write(append(texts, `document:d0001#viewer@user:carl`, `document:d0002#viewer@user:carl[third:{"of":[1]}]`, `document:d0003#viewer@user:carl`)...)
	many := pembav1.NewLookupServiceClient(h.Conn)
	for _, who := range []string{"anne", "ben", "carl", "nobody"} {
		for _, limit := range []uint32{0, 3, 700} {
			r := &v1.LookupResourcesRequest{ResourceObjectType: "document", Permission: "read", Subject: servertest.Subject(t, "user:"+who), OptionalLimit: limit, Consistency: servertest.FullyConsistent}
			agree(t, fmt.Sprintf("%s, %d a page", who, limit), func(at *v1.Cursor) ([]string, *v1.Cursor, error) {
				r := proto.CloneOf(r)
				r.OptionalCursor = at
				return singleResources(h, r)
			}, func(at *v1.Cursor) ([]string, *v1.Cursor, error) {
				r := proto.CloneOf(r)
				r.OptionalCursor = at
				return manyResources(t.Context(), many, r)
			})
		}
	}
	for _, document := range []string{"wide", "public", "d0002", "d0007"} {
		for _, limit := range []uint32{0, 1, 700} {
			r := &v1.LookupSubjectsRequest{Resource: servertest.Object(t, "document:"+document), Permission: "read", SubjectObjectType: "user", OptionalConcreteLimit: limit, Consistency: servertest.FullyConsistent}
			agree(t, fmt.Sprintf("%s, %d a page", document, limit), func(at *v1.Cursor) ([]string, *v1.Cursor, error) {
				r := proto.CloneOf(r)
				r.OptionalCursor = at
				return singleSubjects(h, r)
			}, func(at *v1.Cursor) ([]string, *v1.Cursor, error) {
				r := proto.CloneOf(r)
				r.OptionalCursor = at
				return manySubjects(t.Context(), many, r)
			})
		}
	}
	if _, _, err := manyResources(t.Context(), many, &v1.LookupResourcesRequest{ResourceObjectType: "document", Permission: "write", Subject: servertest.Subject(t, "user:anne")}); err == nil {
		t.Error("a permission that is not there is looked up")
	}
}

// agree reads all pages in two ways, and switches the way after each page. Both
// must return the same pages.
func agree(t *testing.T, what string, one, other func(at *v1.Cursor) ([]string, *v1.Cursor, error)) {
	t.Helper()
	for at := (*v1.Cursor)(nil); ; one, other = other, one {
		want, next, wantErr := one(at)
		got, nextToo, err := other(at)
		if !slices.Equal(got, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) || !proto.Equal(next, nextToo) {
			t.Fatalf("%s after %v: %d results %v and then %v; want %d %v and then %v", what, at, len(got), got, err, len(want), want, wantErr)
		}
		if at = next; next == nil || err != nil {
			return
		}
	}
}

func found(id string, p v1.LookupPermissionship, partial *v1.PartialCaveatInfo) string {
	return fmt.Sprint(id, " ", p, partial.GetMissingRequiredContext())
}

func singleResources(h *servertest.Harness, r *v1.LookupResourcesRequest) (all []string, at *v1.Cursor, err error) {
	stream, err := h.Permissions.LookupResources(context.Background(), r)
	if err != nil {
		return nil, nil, err
	}
	messages, err := servertest.Drain(stream)
	for _, m := range messages {
		all, at = append(all, found(m.ResourceObjectId, m.Permissionship, m.PartialCaveatInfo)), m.AfterResultCursor
	}
	return all, at, err
}

func manyResources(ctx context.Context, client pembav1.LookupServiceClient, r *v1.LookupResourcesRequest) (all []string, at *v1.Cursor, err error) {
	stream, err := client.LookupResources(ctx, r)
	if err != nil {
		return nil, nil, err
	}
	messages, err := servertest.Drain(stream)
	for _, m := range messages {
		for _, one := range m.Resources {
			all = append(all, found(one.Id, one.Permissionship, one.PartialCaveatInfo))
		}
		at = m.AfterResultCursor
	}
	return all, at, err
}

func singleSubjects(h *servertest.Harness, r *v1.LookupSubjectsRequest) (all []string, at *v1.Cursor, err error) {
	stream, err := h.Permissions.LookupSubjects(context.Background(), r)
	if err != nil {
		return nil, nil, err
	}
	messages, err := servertest.Drain(stream)
	for _, m := range messages {
		text := found(m.Subject.SubjectObjectId, m.Subject.Permissionship, m.Subject.PartialCaveatInfo)
		for _, x := range m.ExcludedSubjects {
			text += " but " + found(x.SubjectObjectId, x.Permissionship, x.PartialCaveatInfo)
		}
		all, at = append(all, text), m.AfterResultCursor
	}
	return all, at, err
}

func manySubjects(ctx context.Context, client pembav1.LookupServiceClient, r *v1.LookupSubjectsRequest) (all []string, at *v1.Cursor, err error) {
	stream, err := client.LookupSubjects(ctx, r)
	if err != nil {
		return nil, nil, err
	}
	messages, err := servertest.Drain(stream)
	for _, m := range messages {
		for _, one := range m.Subjects {
			text := found(one.Id, one.Permissionship, one.PartialCaveatInfo)
			for _, x := range one.Excluded {
				text += " but " + found(x.Id, x.Permissionship, x.PartialCaveatInfo)
			}
			all = append(all, text)
		}
		at = m.AfterResultCursor
	}
	return all, at, err
}
