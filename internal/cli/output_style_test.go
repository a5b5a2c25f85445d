package cli

import (
	"strings"
	"testing"
)

func TestPalette(t *testing.T) {
	if got := (Palette{}).Good("allow"); got != "allow" {
		t.Errorf("without colours: %q", got)
	}
	if got := (Palette{on: true}).Good("allow"); !strings.Contains(got, "\x1b[") || !strings.Contains(got, "allow") {
		t.Errorf("with colours: %q", got)
	}
	var out strings.Builder
	if (&App{Stdout: &out, Format: "auto"}).Palette().on {
		t.Error("colours into something that is not a terminal")
	}
}
