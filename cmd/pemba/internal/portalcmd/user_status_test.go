package portalcmd

import (
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestRefuseStatusColumn(t *testing.T) {
	for _, c := range []struct {
		name, sample       string
		hasActive, refused bool
	}{
		{"Inactive", "yes", false, true},
		{"is_deactivated", "1", false, true},
		{"Suspended", "true", true, true},
		{"Status [READ ONLY]", "Staged", false, true},
		{"State", "Suspended", false, true},
		{"State", "Texas", false, false},
		{"Marital status", "single", false, false},
		{"Status", "Active", true, false},
		{"Disabled", "", false, false},
	} {
		if err := refuseStatusColumn(&portalv1.UserFileColumn{Name: c.name, Sample: c.sample}, c.hasActive); (err != nil) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
