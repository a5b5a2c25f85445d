package spicedb_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

func TestCursorHolderCannotChooseTheTime(t *testing.T) {
	h := &servertest.Harness{TB: t}
	h.Clock.Set(servertest.StartOfTime)
	r, err := replica.Open(t.Context(), replica.Config{
		InMemory: true, MaxClockSkew: -1, Store: servertest.SmallStore, Logger: slog.New(slog.DiscardHandler), Now: h.Clock.Now,
	})
	if err != nil {
		t.Fatal(err)
	}
	h.Serve(r, nil)
	h.WriteSchema(`use expiration
				definition user {}
				definition document {
					relation viewer: user | user with expiration
					relation banned: user with expiration
					permission view = viewer - banned
				}`)
	until := func(d time.Duration) string {
		return "[expiration:" + servertest.StartOfTime.Add(d).Format(time.RFC3339) + "]"
	}
	h.Write("document:a#viewer@user:eve", "document:z#viewer@user:eve",
		"document:banned#viewer@user:eve", "document:banned#banned@user:eve"+until(time.Hour),
		"document:expired#viewer@user:eve"+until(time.Second))
	h.Clock.Set(servertest.StartOfTime.Add(2 * time.Second))
	h.Write("document:a#viewer@user:bo")

	request := &v1.LookupResourcesRequest{ResourceObjectType: "document", Permission: "view", Subject: servertest.Subject(t, "user:eve"), OptionalLimit: 1}
	_, cursor, err := singleResources(h, request)
	if err != nil {
		t.Fatal(err)
	}
	issued, place, err := apiconv.ParseCursor(apiconv.PrefixedRequest{PagedRequest: request}, cursor.Token)
	if err != nil {
		t.Fatal(err)
	}
	onlyZ := func(page []string) bool {
		return len(page) == 1 && !slices.ContainsFunc(page, func(id string) bool { return !strings.HasPrefix(id, "z") })
	}
	request.OptionalCursor = cursor
	if page, _, err := singleResources(h, request); err != nil || !onlyZ(page) {
		t.Errorf("the unchanged cursor lists %v: %v", page, err)
	}

	for _, at := range []time.Time{servertest.StartOfTime, servertest.StartOfTime.Add(2 * time.Hour)} {
		unsigned := apiconv.NewCursors(request, at, issued.Token)
		withOldSignature := apiconv.NewCursors(request, at, issued.Token)
		withOldSignature.Sign(func([]byte) []byte { return issued.Head[len(issued.Head)-12:] })
		for _, forged := range []*apiconv.Cursors{unsigned, withOldSignature} {
			request.OptionalCursor = forged.At(place)
			page, _, err := singleResources(h, request)
			if err == nil {
				t.Errorf("a cursor dated %v lists %v", at, page)
			}
		}
	}
}
