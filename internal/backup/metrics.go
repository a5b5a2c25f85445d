package backup

import (
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Status is the state of continuous or scheduled backups.
type Status struct {
	FullEvery time.Duration // 0 if no backups are configured
	LastFull  time.Time
	Failures  uint64

	Continuous  bool
	LastChanges time.Time
	Lag         time.Duration // math.MaxInt64 if it is unknown
}

func (s Status) lagSeconds() float64 {
	if s.Lag == math.MaxInt64 {
		return math.Inf(1)
	}
	return s.Lag.Seconds()
}

// ScheduleStatus returns the status of the schedule that writes into a directory.
func ScheduleStatus(dir string) Status {
	s, every, _, _ := ReadSchedule(dir) // `pemba backup list` reports a file that cannot be read
	if s.LastError == "" {
		s.LastSuccess = s.LastRun // 0.2.0 does not write it
	}
	return Status{FullEvery: every, LastFull: s.LastSuccess, Failures: s.Failures}
}

// Collector exports a status as metrics.
type Collector func() Status

// Describe describes nothing, because the metrics depend on the status.
func (Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c Collector) Collect(out chan<- prometheus.Metric) {
	s := c()
	if s.FullEvery == 0 {
		return
	}
	send := func(name, help string, kind prometheus.ValueType, value float64, labels prometheus.Labels) {
		out <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), kind, value)
	}
	success := func(kind string, at time.Time) {
		send("pemba_backup_last_success_timestamp_seconds", "Time of the last successful backup; 0 if none is known.",
			prometheus.GaugeValue, float64(max(at.Unix(), 0)), prometheus.Labels{"kind": kind})
	}
	success("full", s.LastFull)
	send("pemba_backup_full_interval_seconds", "Configured time between full backups.", prometheus.GaugeValue, s.FullEvery.Seconds(), nil)
	send("pemba_backup_failures_total", "Failed backup attempts.", prometheus.CounterValue, float64(s.Failures), nil)
	if s.Continuous {
		success("changes", s.LastChanges)
		send("pemba_backup_lag_seconds",
			"Time since the backup location could last restore the newest revision; 0 on a standby, +Inf if unknown.",
			prometheus.GaugeValue, s.lagSeconds(), nil)
	}
}
