package backend

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pemba-authz/pemba/internal/backend/metrics"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
)

func (s *Backend) registerImportMetrics() {
	add := func(name, help string, value func(importstate.State) float64) {
		s.Metrics.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			at, err := s.headCopies()
			if err != nil {
				return math.NaN()
			}
			return value(at.imported)
		}))
	}
	add("pemba_import_spicedb_age_seconds", "Time since the copy of SpiceDB was last known to be current; 0 without an unfinished import.",
		func(at importstate.State) float64 { return at.Age(s.Clock()) })
	add("pemba_import_spicedb_follower_expected", "1 from an import with --follow until --finish, whether or not it is running.",
		func(at importstate.State) float64 { return metrics.Bool(at.Following) })
	add("pemba_import_spicedb_max_staleness_seconds", "Age of the copy above which checks and lookups fail; 0 for no limit.",
		func(at importstate.State) float64 { return at.MaxStaleness })
}
