package client_test

import (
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
		Unreached: map[string]uint64{"team": 1}, Unfollowed: map[string]uint64{}, Remaining: map[string]uint64{"doc#view": 2}, Token: got.Token,
	}
	if err != nil || got.Token == "" || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
