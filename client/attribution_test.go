package client_test

import (
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/client"
)

func TestEveryWriteNamesThePerson(t *testing.T) {
	ctx := t.Context()
	plain := openWithBans(t).Client()
	start, err := plain.Touch(ctx, eveViewsOwn)
	must(t, err)
	const person, reason = "user:jürgen", "承認\n100%41"
	c := plain.OnBehalfOf(person, reason)

	_, err = c.DeleteCascade(ctx, objectEve, "doc#viewer")
	must(t, err)
	_, err = c.Replace(ctx, client.Replacement{
		Filters:       []client.Filter{{ResourceType: "doc"}},
		Relationships: func(yield func(client.Relationship, error) bool) { yield(eveViewsOwn, nil) },
	})
	must(t, err)
	for range 2 { // the second is a retry
		_, err = c.WithIdempotencyKey("once").Delete(ctx, eveViewsOwn)
		must(t, err)
	}
	_, err = plain.Touch(ctx, eveViewsOwn)
	must(t, err)

	claim := [2]string{person, reason}
	want := [][2]string{claim, claim, claim, {}}
	var got [][2]string
	for change, err := range plain.Watch(ctx, start) {
		must(t, err)
		got = append(got, [2]string{change.OnBehalfOf, change.Reason})
		if len(got) == len(want) {
			break
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the watch has %q, want %q", got, want)
	}
}
