package timeparse

import (
	"strings"
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	now := time.Date(2026, 3, 3, 0, 0, 0, 0, time.UTC)
	for text := range strings.SplitSeq("48h,2d,1d24h, 2026-03-01 ,2026-03-01t00:00z,2026-03-01 00:00:00 UTC,2026-02-28 23:00:00 -0100,2026-03-01 01:00:00+01:00,2026-03-01T00:00:00.000Z", ",") {
		m, err := Parse(text)
		if at, ok := m.At(now); err != nil || !ok || Format(at) != "2026-03-01T00:00:00.000Z" {
			t.Errorf("%q: %v, %v", text, at, err)
		}
	}
	for text, want := range map[string]Moment{"12": {Revision: 12}, "AQ-d_0123456789.AAAB": {Token: "AQ-d_0123456789.AAAB"}} {
		if got, err := Parse(text); err != nil || got != want {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	for text := range strings.SplitSeq(",0,-1,0s,0d,d,-20m,+20m,1d-1h,1.5d,99999d,65535d2000000h,Yesterday,2026-02-30,2026-03-01T12:00:00,0001-01-01,03/01/2026", ",") {
		if got, err := Parse(text); err == nil {
			t.Errorf("%q is read as %v", text, got)
		}
	}
}
