package setrows

import (
	"strings"
	"testing"
)

func TestPattern(t *testing.T) {
	hash := strings.Repeat("0f", hashDigits/2)
	if got := DerivedPattern("member__" + hash); got != "member__*" {
		t.Errorf("the pattern of a derived set is %q", got)
	}
	for _, relation := range []string{"", "member", hash, "member_" + hash, "member__0x" + hash[2:], "member__" + hash[1:]} {
		if got := DerivedPattern(relation); got != relation {
			t.Errorf("the pattern of %q is %q", relation, got)
		}
	}
}
