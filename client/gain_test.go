package client_test

import (
	"errors"
	"reflect"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/embedded"
)

const bansSchema = `definition user {}
definition org { relation member: user }
definition team { relation member: user }
definition doc {
	relation org: org
	relation viewer: user | user:* | team#member
	relation banned: user | team#member
	permission view = viewer - banned
}`

var (
	objectEve     = client.Object{Type: "user", ID: "eve"}
	objectAcme    = client.Object{Type: "org", ID: "acme"}
	objectOutcast = client.Object{Type: "team", ID: "outcasts"}
	eveViewsOwn   = client.Relationship{Resource: client.Object{Type: "doc", ID: "own"}, Relation: "viewer", Subject: client.Subject{Type: "user", ID: "eve"}}

	// In bannedTeam, only eve's team keeps her from a public document.
	bannedTeam = []string{"doc:public#viewer@user:*", "doc:public#banned@team:outcasts#member", "team:outcasts#member@user:eve"}
)

func openWithBans(t *testing.T, relationships ...string) *embedded.DB {
	t.Helper()
	db := open(t, "")
	must(t, db.WriteSchema(t.Context(), bansSchema))
	must(t, db.Write(t.Context(), relationships...))
	return db
}

func TestDeletedUserKeepsABan(t *testing.T) {
	ctx := t.Context()
	c := openWithBans(t, "doc:public#viewer@user:*", "doc:public#banned@user:eve", "doc:own#viewer@user:eve", "doc:own#banned@user:eve").Client()
	ban := client.Relationship{Resource: client.Object{Type: "doc", ID: "public"}, Relation: "banned", Subject: eveViewsOwn.Subject}
	want := client.KeptBans{Count: 1, Examples: []client.Relationship{ban}}
	result, err := c.DeleteSubject(ctx, objectEve)
	if err != nil || result.Deleted != 2 || !reflect.DeepEqual(result.KeptBans, want) {
		t.Errorf("the delete returned %+v, %v", result, err)
	}
	cascade, err := c.DeleteCascade(ctx, objectEve, "team#member")
	if err != nil || !reflect.DeepEqual(cascade.KeptBans, want) {
		t.Errorf("the cascade returned %+v, %v", cascade, err)
	}
	result, err = c.AllowGain().DeleteSubject(ctx, objectEve)
	if err != nil || result.Deleted != 1 || result.KeptBans.Count != 0 {
		t.Errorf("with AllowGain, it returned %+v, %v", result, err)
	}
}

func TestDeleteThatWouldGrant(t *testing.T) {
	for name, remove := range map[string]func(*client.Client) error{
		"object": func(c *client.Client) error {
			_, _, err := c.DeleteObject(t.Context(), objectOutcast)
			return err
		},
		"filter": func(c *client.Client) error {
			_, err := c.Commit(t.Context(), client.Transaction{DeleteMatching: []client.Filter{{ResourceType: "team"}}})
			return err
		},
		"cascade": func(c *client.Client) error {
			_, err := c.DeleteCascade(t.Context(), objectOutcast, "doc#banned")
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			db := openWithBans(t, bannedTeam...)
			must(t, db.Write(t.Context(), "doc:public#banned@team:others#member")) // so that the cascade spares the document
			c := db.Client()
			_ = c.AllowGain() // it must not change c
			err := remove(c)
			if !errors.Is(err, client.ErrWouldGrant) || errors.Is(err, client.ErrUnknownOutcome) || status.Code(err) != codes.FailedPrecondition {
				t.Errorf("got %v", err)
			}
			must(t, remove(c.AllowGain()))
		})
	}
}

// The log does not record the refusal, so a delayed copy may find another state, and be applied.
func TestWouldGrantDoesNotSettle(t *testing.T) {
	db := openWithBans(t, bannedTeam...)
	_, token, err := client.New(&delaying{ClientConnInterface: db.Conn()}).DeleteObject(t.Context(), objectOutcast)
	_, err = client.Settle(token, err)
	if !errors.Is(err, client.ErrWouldGrant) || !errors.Is(err, client.ErrUnknownOutcome) {
		t.Errorf("got %v", err)
	}
}

func TestIncompleteDeleteIsAResult(t *testing.T) {
	ctx := t.Context()
	db := openWithBans(t, bannedTeam...)
	must(t, db.Write(ctx, "doc:theirs#viewer@team:outcasts#member", "doc:own#viewer@user:eve"))
	deleted, token, err := db.Client().WithIdempotencyKey("job").DeleteObject(ctx, objectEve)
	if deleted != 2 || token == "" || !errors.Is(err, client.ErrIncomplete) || errors.Is(err, client.ErrUnknownOutcome) {
		t.Errorf("got %d, %q, %v", deleted, token, err)
	}

	must(t, db.Write(ctx, "team:outcasts#member@user:eve"))
	network := &delaying{ClientConnInterface: db.Conn()}
	c := client.New(network)
	_, _ = c.Touch(ctx, eveViewsOwn) // it times out
	_, _, err = c.DeleteObject(ctx, objectEve)
	if !errors.Is(err, client.ErrIncomplete) || errors.Is(err, client.ErrUnknownOutcome) {
		t.Errorf("after an open write: %v", err)
	}
	must(t, network.deliver())
	allowed, err := c.Allowed(ctx, client.Query{Resource: eveViewsOwn.Resource, Permission: "view", Subject: eveViewsOwn.Subject})
	if allowed || err != nil {
		t.Errorf("the late grant gives %t, %v", allowed, err)
	}
}

func TestIncompleteRemovalHasItsResult(t *testing.T) {
	ctx := t.Context()
	c := openWithBans(t, "org:acme#member@user:eve", "doc:own#org@org:acme", "doc:own#viewer@team:all#member", "team:all#member@user:eve").Client()
	for _, deleted := range []int{1, 0} {
		result, err := c.DeleteWithin(ctx, objectEve, objectAcme, "doc#org")
		if !errors.Is(err, client.ErrIncomplete) || result.Deleted != deleted || result.Token == "" || result.Remaining["doc#view"] != 1 {
			t.Errorf("got %+v, %v; want %d deleted", result, err, deleted)
		}
	}
	_, err := c.AllowRemaining().DeleteWithin(ctx, objectEve, objectAcme, "doc#org")
	must(t, err)
}
