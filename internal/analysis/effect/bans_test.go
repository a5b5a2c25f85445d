package effect

import (
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/schema"
)

func TestBans(t *testing.T) {
	s, err := schema.Compile(`definition user {}
		definition team { relation member: user }
		definition blocklist { relation entry: user }
		definition doc {
			relation parent: doc
			relation author: user
			relation reader: user | team#member
			relation banned: user | team#member | blocklist#entry
			relation pardoned: user
			relation unused: user
			permission blocked = (banned + parent->blocked) - pardoned
			permission edit = author
			permission view = (reader + edit + parent->view) - blocked
			permission approve = view - edit
		}`, schema.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for r := range Bans(s) {
		got = append(got, r.String())
	}
	slices.Sort(got)
	if want := []string{"blocklist#entry", "doc#banned", "doc#blocked"}; !slices.Equal(got, want) {
		t.Errorf("the bans are %s, want %s", got, want)
	}
}
