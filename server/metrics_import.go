package server

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"
)

func (s *Server) registerImportMetrics() {
	add := func(name, help string, value func(*importAt) float64) {
		s.metrics.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			at, err := s.importState()
			if err != nil {
				return math.NaN()
			}
			return value(at)
		}))
	}
	add("pemba_import_spicedb_age_seconds", "Time since the copy of SpiceDB was last known to be current; 0 without an unfinished import.",
		func(at *importAt) float64 { return at.Age(s.config.Now()) })
	add("pemba_import_spicedb_follower_expected", "1 from an import with --follow until --finish, whether or not it is running.",
		func(at *importAt) float64 { return flag(at.Following) })
	add("pemba_import_spicedb_max_staleness_seconds", "Age of the copy above which checks and lookups fail; 0 for no limit.",
		func(at *importAt) float64 { return at.MaxStaleness })
}
