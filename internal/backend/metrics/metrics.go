// Package metrics defines the Prometheus metrics of a server, and the series of recent
// activity that the console shows.
package metrics

import (
	"regexp"
	"strings"
	"sync"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
)

// Set holds the metrics of a server, in their own registry. Labels have few
// distinct values, such as methods, codes, roles and reasons, and never a value
// that callers choose.
type Set struct {
	Registry *prometheus.Registry
	counted  func(method string) bool

	started, handled *prometheus.CounterVec
	seconds          *prometheus.HistogramVec
	methods          sync.Map // full method → *Method

	checks   [3]prometheus.Counter               // by engine.State
	answers  [checkMethods][3]prometheus.Counter // by method and engine.State
	failed   prometheus.Counter
	batches  [batchMethods]batchItems
	reads    prometheus.Histogram
	depth    prometheus.Histogram
	Denials  *prometheus.CounterVec
	Refused  *prometheus.CounterVec
	Waited   prometheus.Histogram
	LookedUp prometheus.Counter

	LookupCandidates, LookupChecks prometheus.Counter
	LookupReads                    prometheus.Histogram

	Watchers   prometheus.Gauge
	WatchSends prometheus.Counter

	UnansweredSets prometheus.Counter

	scheduling prometheus.Histogram
}

// latencies are the buckets for histograms of durations, from 50 µs to 30 s.
var latencies = []float64{.00005, .0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30}

// runQueueLatency selects go_sched_latencies_seconds, the part of the scheduling delay that is Go's own.
var runQueueLatency = collectors.GoRuntimeMetricsRule{Matcher: regexp.MustCompile(`^/sched/latencies:seconds$`)}

// New returns the metrics of a server. counted reports whether a method's calls belong in the Series.
func New(counted func(method string) bool) *Set {
	m := &Set{
		counted:  counted,
		Registry: prometheus.NewRegistry(),
		started: counters("grpc_server_started_total", "Requests started.",
			"grpc_type", "grpc_service", "grpc_method"),
		handled: counters("grpc_server_handled_total", "Requests completed, by status code.",
			"grpc_type", "grpc_service", "grpc_method", "grpc_code"),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "grpc_server_handling_seconds", Help: "Request latency.", Buckets: latencies,
		}, []string{"grpc_type", "grpc_service", "grpc_method"}),
		reads: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "pemba_check_reads", Help: "Store reads per check.",
			Buckets: prometheus.ExponentialBuckets(1, 4, 10),
		}),
		depth: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "pemba_check_depth", Help: "Depth per check, in object hops.",
			Buckets: []float64{0, 1, 2, 3, 4, 6, 8, 12, 16, 24, 32, 50},
		}),
		failed:  counter("pemba_check_errors_total", "Checks that returned an error."),
		Denials: counters("pemba_auth_failures_total", "Requests rejected by authentication or authorization.", "reason"),
		Refused: counters("pemba_overload_refused_total", "Requests rejected because of overload.", "kind"),
		Waited: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "pemba_snapshot_wait_seconds", Help: "Time that reads waited for a sufficiently fresh revision.", Buckets: latencies,
		}),
		scheduling: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "pemba_scheduling_delay_seconds", Buckets: latencies,
			Help: "Time that a periodic probe waited for a CPU. A request waits as long before and after its handler, which request latency does not include.",
		}),
		LookedUp:         counter("pemba_lookup_results_total", "Lookup results sent."),
		LookupCandidates: counter("pemba_lookup_candidates_total", "Lookup candidates considered."),
		LookupChecks:     counter("pemba_lookup_checks_total", "Lookup candidates that required a check."),
		LookupReads: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "pemba_lookup_reads", Help: "Store reads per lookup.",
			Buckets: prometheus.ExponentialBuckets(1, 8, 9),
		}),
		Watchers:   prometheus.NewGauge(prometheus.GaugeOpts{Name: "pemba_watch_readers", Help: "Open watches."}),
		WatchSends: counter("pemba_watch_responses_total", "Watch responses sent."),

		UnansweredSets: counter("pemba_permission_sets_unanswered_total", "Permission set evaluations that failed because of the data, such as a cycle through an exclusion. Affected subjects are omitted from the rows."),
	}
	results := counters("pemba_check_results_total", "Completed checks, by result.", "result")
	for state := range m.checks {
		m.checks[state] = results.WithLabelValues(engine.State(state).String())
	}
	answers := counters("pemba_check_permissionship_total", "Completed checks, by method and permissionship.",
		"method", "permissionship")
	for method := range m.answers {
		for state := range m.answers[method] {
			permissionship := strings.TrimPrefix(apiconv.FromState(engine.State(state)).String(), "PERMISSIONSHIP_")
			m.answers[method][state] = answers.WithLabelValues(CheckMethod(method).String(), permissionship)
		}
	}
	m.registerBatches()
	m.Registry.MustRegister(
		m.started, m.handled, m.seconds, results, answers, m.failed, m.reads, m.depth, m.Denials, m.Refused, m.Waited,
		m.LookedUp, m.LookupCandidates, m.LookupChecks, m.LookupReads, m.Watchers, m.WatchSends, m.UnansweredSets,
		m.scheduling, collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(runQueueLatency)),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	return m
}

func counter(name, help string) prometheus.Counter {
	return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
}

func counters(name, help string, labels ...string) *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
}

// Method holds the metrics of one method, so that each call does not have to
// look them up.
type Method struct {
	Started prometheus.Counter
	handled [codes.Unauthenticated + 1]prometheus.Counter
	seconds prometheus.Observer

	counted bool // the series counts its calls; false for health checks
	check   bool // the method is CheckPermission or OpenFGA's Check
}

// Method returns the metrics of a registered method. kind is unary, client_stream,
// server_stream or bidi_stream.
func (m *Set) Method(full, kind string) *Method {
	if found, ok := m.methods.Load(full); ok {
		return found.(*Method)
	}
	service, method, _ := strings.Cut(strings.TrimPrefix(full, "/"), "/")
	made := &Method{
		Started: m.started.WithLabelValues(kind, service, method),
		seconds: m.seconds.WithLabelValues(kind, service, method),
		counted: m.counted(full),
		check:   full == v1.PermissionsService_CheckPermission_FullMethodName || full == fga.OpenFGAService_Check_FullMethodName,
	}
	for code := range made.handled {
		made.handled[code] = m.handled.WithLabelValues(kind, service, method, codes.Code(code).String())
	}
	found, _ := m.methods.LoadOrStore(full, made)
	return found.(*Method)
}

// Ended counts a finished call.
func (m *Method) Ended(code codes.Code, took time.Duration) {
	if int(code) >= len(m.handled) { // not a code of gRPC
		code = codes.Unknown
	}
	m.handled[code].Inc()
	m.seconds.Observe(took.Seconds())
}

// CheckMethod is the method that a check was part of.
type CheckMethod uint8

const (
	SingleCheck CheckMethod = iota
	BulkCheck
	StoreCheck      // in an OpenFGA store
	StoreBatchCheck // likewise, including AuthZEN's evaluations
	checkMethods    = iota
)

// String returns the name of the method, as in the corresponding metric of SpiceDB, or in OpenFGA's API.
func (m CheckMethod) String() string {
	return [...]string{"CheckPermission", "CheckBulkPermissions", "Check", "BatchCheck"}[m]
}

// Checked counts a check.
func (m *Set) Checked(method CheckMethod, a engine.Answer, err error) {
	if err != nil {
		m.failed.Inc()
		return
	}
	m.checks[a.State].Inc()
	m.answers[method][a.State].Inc()
	m.reads.Observe(float64(a.Reads))
	m.depth.Observe(float64(a.Depth))
}
