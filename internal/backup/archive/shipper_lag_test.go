package archive

import (
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pemba-authz/pemba/internal/backup"
)

func (h *harness) lagMetric() float64 {
	registry := prometheus.NewRegistry()
	registry.MustRegister(backup.Collector(h.Status))
	families, err := registry.Gather()
	must(h.t, err)
	for _, f := range families {
		if f.GetName() == "pemba_backup_lag_seconds" {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	h.t.Fatal("the lag is not exported")
	return 0
}

func TestLagAfterTakeover(t *testing.T) {
	h := start(t)
	h.Interval = time.Hour // a slow machine must not look like a stall
	expect := func(when string, unknown bool, warning string) {
		t.Helper()
		if lag := h.lagMetric(); math.IsInf(lag, 1) != unknown {
			t.Errorf("%s, the lag is %v", when, lag)
		}
		if got := h.Warning(); !strings.Contains(got, warning) || warning == "" && got != "" {
			t.Errorf("%s, the warning is %q, want %q", when, got, warning)
		}
	}
	h.report(t.Context(), surveyTask, os.ErrPermission)
	expect("on a standby without access", false, "permission")
	h.setActive(true)
	expect("after a healthy takeover", false, "")
	h.report(t.Context(), shipTask, os.ErrPermission)
	expect("after a first failure", true, "permission")

	h.step() // takes the full backup, which the next marker relies on
	h.step()
	h.report(t.Context(), shipTask, nil)
	expect("after a success", false, "")
	h.report(t.Context(), shipTask, os.ErrPermission)
	expect("after a later failure", false, "permission")

	h.setActive(false)
	h.setActive(true)
	h.activated = h.activated.Add(-2 * h.toleratedLag())
	expect("while the first attempt hangs", true, "of any age")
}
