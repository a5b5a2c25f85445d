package backend

import (
	"strings"
	"testing"
)

func TestRemedyNamesTheCommandOfASource(t *testing.T) {
	for name, want := range map[string]string{
		"import for pemba-source/app": "`pemba source follow app --once --suspend`",
		"import":                      "with the same input",
	} {
		p := &SuspensionState{}
		p.Name = name
		if got := p.remedy(); !strings.Contains(got, want) {
			t.Errorf("%s: %s", name, got)
		}
	}
}
