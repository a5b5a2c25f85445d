package portal

import (
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestUser_ShowsSecondFactor(t *testing.T) {
	d := newDoor(t)
	d.enrol("")
	if !d.user(d.ada).SecondFactor {
		t.Error("the factor is not shown")
	}
	_, err := d.people.ResetUserFactors(as(t, d.id, d.ada), &portalv1.ResetUserFactorsRequest{Id: d.ada})
	done(t, err)
	if d.user(d.ada).SecondFactor {
		t.Error("the factor is shown after its reset")
	}
}
