package client_test

import (
	"errors"
	"reflect"
	"testing"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/pembatest"
)

func TestDeleteWithin(t *testing.T) {
	pemba := pembatest.New(t)
	pemba.Load(`definition user {}
		definition org { relation member: user }
		definition team { relation member: user }
		definition doc {
			relation org: org
			relation viewer: user | user:*
			relation banned: user
			permission view = viewer - banned
		}`,
		"org:acme#member@user:bo", "team:all#member@user:bo",
		"doc:own#org@org:acme", "doc:own#viewer@user:bo", "doc:own#banned@user:bo",
		"doc:public#org@org:acme", "doc:public#viewer@user:*",
		"doc:joint#org@org:acme", "doc:joint#org@org:globex", "doc:joint#viewer@user:bo")
	got, err := pemba.Connect().DeleteWithin(t.Context(), client.Object{Type: "user", ID: "bo"}, client.Object{Type: "org", ID: "acme"}, "doc#org")
	want := client.WithinResult{
		Deleted: 2, Bans: map[string]uint64{"doc#banned": 1}, Shared: map[string]uint64{"doc#viewer": 1},
		Unreached: map[string]uint64{"team": 1}, Unfollowed: map[string]uint64{}, Remaining: map[string]uint64{"doc#view": 1}, Token: got.Token,
		Unlinked: map[string]uint64{}, Lifted: map[string]uint64{}, Ownership: client.Ownership{Unowned: map[string]uint64{}},
	}
	if !errors.Is(err, client.ErrIncomplete) || got.Token == "" || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestTenantOwnsBindings(t *testing.T) {
	pemba := pembatest.New(t)
	pemba.Load(`definition user {}
		definition org {}
		definition binding { relation member: user }
		definition project {
			relation org: org
			relation granted: binding#member
			relation banned: binding#member
			permission view = granted - banned
		}`,
		"project:own#org@org:acme", "project:own#granted@binding:own#member", "project:own#granted@binding:joint#member",
		"project:other#org@org:globex", "project:other#granted@binding:joint#member",
		"binding:own#member@user:bo", "binding:own#member@user:cy", "binding:joint#member@user:eve", "binding:lost#member@user:bo")
	c := pemba.Connect()
	acme := client.Tenant{Object: client.Object{Type: "org", ID: "acme"}, Parents: []string{"project#org"}, Owns: []string{"project#granted"}}
	one := map[string]uint64{"binding": 1}
	ownership := client.Ownership{Owned: one, Shared: one, Unowned: map[string]uint64{}}

	removed, err := c.DeleteMember(t.Context(), client.Object{Type: "user", ID: "bo"}, acme)
	if err != nil || removed.Deleted != 1 || len(removed.Remaining) != 0 || !reflect.DeepEqual(removed.Ownership, ownership) {
		t.Errorf("the removal returned %+v, %v", removed, err)
	}
	if removed.Lifted["binding#member"] != 1 || removed.Unlinked["binding#member"] != 1 {
		t.Errorf("lifted %v and unlinked %v; want one membership each", removed.Lifted, removed.Unlinked)
	}
	deleted, err := c.DeleteTenant(t.Context(), acme)
	if err != nil || deleted.Deleted != 4 || !reflect.DeepEqual(deleted.Ownership, ownership) {
		t.Errorf("the deletion returned %+v, %v", deleted, err)
	}
}
