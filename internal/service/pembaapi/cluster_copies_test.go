package pembaapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// expectCopies compares the status with a part of a fault and of a note. "" expects none.
func expectCopies(t *testing.T, h *servertest.Harness, stale, note string) {
	t.Helper()
	s, err := pembav1.NewClusterServiceClient(h.Conn).Status(t.Context(), &pembav1.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	faults := strings.Join(s.StaleCopies, "\n")
	if !strings.Contains(faults, stale) || (stale == "") != (faults == "") {
		t.Errorf("stale copies %q, want %q", faults, stale)
	}
	notes := strings.Join(s.Notes, "\n")
	isNoted := strings.Contains(notes, "may be missing") || strings.Contains(notes, "is blocked")
	if !strings.Contains(notes, note) || (note != "") != isNoted {
		t.Errorf("notes %q, want %q", notes, note)
	}
}

func TestStatusOfSources(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema("definition user {}\ndefinition group { relation member: user }")
	ago := func(d time.Duration) string { return h.Clock.Now().Add(-d).Format(time.RFC3339) }
	var version uint64
	for _, c := range []struct {
		limit, lag  time.Duration
		more        string
		stale, note string
	}{
		{limit: time.Hour, lag: time.Second},
		{limit: time.Hour, lag: 10 * time.Minute, note: `missing from source "app". Checks that depend on it fail from`},
		{limit: time.Hour, lag: 2 * time.Hour, stale: `Checks that depend on source "app" fail`},
		{lag: 2 * time.Hour, note: "no staleness limit"},
		{limit: time.Hour, lag: 2 * time.Hour, more: `, "problem": "a bad row"`, stale: `source "app"`, note: "is blocked"},
		{limit: time.Hour, lag: 2 * time.Hour, more: fmt.Sprintf(`, "problem": "a bad row", "revoked": %q`, ago(0)), note: "is blocked"},
	} {
		state := fmt.Sprintf(`"id": "1", "owns": ["group#member@user"], "max_staleness": %d, "position": {"time": %q}%s`, c.limit, ago(c.lag), c.more)
		version = h.Transact(t.Context(), codes.OK, servertest.SourceRequest(t, "app", version, state))
		expectCopies(t, h, c.stale, c.note)
		check := codes.OK
		if c.stale != "" {
			check = codes.FailedPrecondition
		}
		h.Replies(check, "", "CheckPermission", "resource `group:a` permission: 'member' subject `user:ana`")
	}
}

func TestStatusOfFollowedSpiceDB(t *testing.T) {
	h := servertest.Start(t, nil)
	progress := servertest.SourceRequest(t, "app", 0, `"following": true, "current_as_of": "2000-01-01T00:00:00Z", "max_staleness_seconds": 3600`)
	progress.DocumentUpdates[0].Key = importstate.Key
	h.Transact(t.Context(), codes.OK, progress)
	expectCopies(t, h, "the copy of SpiceDB", "")
}

func TestStatusOfFollowedStore(t *testing.T) {
	h := servertest.Start(t, nil)
	stores := fga.NewOpenFGAServiceClient(h.Conn)
	created, err := stores.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "docs"})
	if err != nil {
		t.Fatal(err)
	}
	expectCopies(t, h, "", "")
	now := h.Clock.Now()
	state := &pembav1.ImportState{CurrentAsOf: timestamppb.New(now), StaleAt: timestamppb.New(now.Add(time.Hour))}
	if _, err := pembav1.NewStoreServiceClient(h.Conn).ImportChanges(t.Context(), &pembav1.ImportChangesRequest{StoreId: created.Id, State: state}); err != nil {
		t.Fatal(err)
	}
	expectCopies(t, h, "", "")
	h.Clock.Set(now.Add(10 * time.Minute))
	expectCopies(t, h, "", created.Id)
	h.Clock.Set(now.Add(2 * time.Hour))
	expectCopies(t, h, created.Id, "")
	if _, err := stores.DeleteStore(t.Context(), &fga.DeleteStoreRequest{StoreId: created.Id}); err != nil {
		t.Fatal(err)
	}
	expectCopies(t, h, "", "")
}
