package gain_test

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// eveInTeams has a membership that grants, one that only bans, a needed ban and a needless one.
var eveInTeams = struct{ others, grants, needed, needless []string }{
	others:   []string{"folder:rota#viewer@team:staff#member", "folder:public#viewer@user:*", "folder:forum#viewer@user:*", "folder:forum#banned@team:spam#member"},
	grants:   []string{"team:staff#member@user:eve", "folder:own#viewer@user:eve"},
	needed:   []string{"team:spam#member@user:eve", "folder:public#banned@user:eve"},
	needless: []string{"folder:private#banned@user:eve"},
}

func TestGrantsGoBeforeASlowComparison(t *testing.T) {
	e := eveInTeams
	s := newMain(startPostponing(t), slices.Concat(e.others, e.grants, e.needed, e.needless)...)
	before := s.Replica.Head()
	request := &pembav1.DeleteObjectRequest{Object: servertest.Object(t, "user:eve"), IdempotencyKey: "first"}
	deleted, err := s.client.DeleteObject(t.Context(), request)
	must(t, err)
	if deleted.Deleted != 3 || deleted.KeptBans.GetCount() != 2 {
		t.Errorf("the response is %v", deleted)
	}
	s.expect(slices.Concat(e.others, e.needed)...)
	if first, want := s.storedAt(before+1), slices.Concat(e.others, e.needed, e.needless); !slices.Equal(first, slices.Sorted(slices.Values(want))) {
		t.Errorf("the first transaction leaves %q, want %q", first, want)
	}

	s.Write("folder:new#viewer@user:eve")
	repeated, err := s.client.DeleteObject(t.Context(), request)
	must(t, err)
	if repeated.Deleted != deleted.Deleted {
		t.Errorf("the repetition returns %v", repeated)
	}
	s.expect(slices.Concat(e.others, e.needed, []string{"folder:new#viewer@user:eve"})...)
}

// The second run no longer finds the membership, whose loss has lifted a ban.
func TestRepetitionReportsAnEarlyGain(t *testing.T) {
	for header, value := range map[string]string{headers.IdempotencyKey: "leaver-7", headers.ChangeID: "0123456789abcdef"} {
		e := eveInTeams
		s := newMain(startPostponing(t), slices.Concat(e.others, e.grants, e.needless, []string{"folder:public#banned@team:staff#member"})...)
		ctx := metadata.AppendToOutgoingContext(t.Context(), header, value)
		for range 2 {
			_, err := s.deleteObject(ctx, "user:eve")
			fails(t, err, "INCOMPLETE", "user:eve the permission view on folder:public")
		}
	}
}

func TestMembershipGoesWithoutAComparison(t *testing.T) {
	e := eveInTeams
	for i := range 50 {
		e.others = append(e.others, fmt.Sprintf("team:spam#member@team:%d#member", i), fmt.Sprintf("team:%d#member@user:%[1]d", i))
	}
	s := startMain(t, func(c *server.Config) { c.Limits.Engine.Reads = 1 }, slices.Concat(e.others, e.grants, e.needed, e.needless)...)
	_, err := s.deleteObject(t.Context(), "user:eve")
	fails(t, err, "NOT_COMPARED", "memberships are deleted")
	s.expect(slices.Concat(e.others, e.needed, e.needless)...)
}

// Her own restriction on another user must not keep the membership that gives her access.
func TestMembershipGoesBesideRestrictionsOfOthers(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(`definition user { relation blocked: user }
		definition team { relation member: user }
		definition post {
			relation author: user
			relation reader: user:* | team#member
			relation banned: team#member
			permission read = reader - (banned + author->blocked)
		}`)
	stays := []string{"post:open#reader@user:*", "post:open#banned@team:temps#member", "post:rota#reader@team:temps#member", "post:hers#reader@user:*"}
	needed := []string{"user:eve#blocked@user:bo", "post:hers#author@user:eve"}
	h.Write(slices.Concat(stays, needed, []string{"team:temps#member@user:eve"})...)
	s := &mainSchema{h, pembav1.NewTransactionServiceClient(h.Conn)}
	_, err := s.deleteObject(t.Context(), "user:eve")
	fails(t, err, "INCOMPLETE", "user:eve the permission read on post:open")
	s.expect(slices.Concat(stays, needed)...)
}
