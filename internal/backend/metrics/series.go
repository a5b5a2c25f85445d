package metrics

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/replica"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// The recent activity of the node: one point every SeriesInterval, and the newest
// seriesPoints of them.
const (
	SeriesInterval = 5 * time.Second
	seriesPoints   = 180
)

// The times of checks are counted in classes. The upper bound of each class is 10 %
// above the one before.
const (
	shortestCheck = 10e-6 // upper bound of the first class, in seconds
	longerClass   = 1.1
	timeClasses   = 170 // up to 98 s
)

// Series counts the activity of the node, and keeps the results of each interval.
type Series struct {
	Checks, calls, failures atomic.Uint64
	times                   [timeClasses]atomic.Uint64 // single checks in each class of time

	ApplyLag ApplyLag // observed at every sample, so that it does not depend on the scrape interval

	mu     sync.Mutex
	points []*consolev1.SeriesPoint // the oldest first; points are never changed
	last   sample
}

// sample holds the counters at one time.
type sample struct {
	at                      time.Time
	checks, calls, failures uint64
	times                   [timeClasses]uint64
	hits, misses            uint64
	head                    uint64
}

// Call counts a finished call.
func (s *Series) Call(m *Method, code codes.Code, took time.Duration) {
	if !m.counted {
		return
	}
	s.calls.Add(1)
	switch code {
	case codes.Internal, codes.Unknown, codes.DataLoss, codes.Unavailable, codes.DeadlineExceeded, codes.ResourceExhausted:
		s.failures.Add(1)
	}
	if m.check && code == codes.OK {
		s.times[timeClass(took)].Add(1)
	}
}

func timeClass(took time.Duration) int {
	class := math.Ceil(math.Log(took.Seconds()/shortestCheck) / math.Log(longerClass))
	return int(min(max(class, 0), timeClasses-1))
}

// Sample adds a point to the series at every tick until ctx ends. It also reports
// the response times of the last minute to the cluster.
func (s *Series) Sample(ctx context.Context, r *replica.Replica, start time.Time, ticks <-chan time.Time) {
	s.begin(start, r.Status())
	var minute [time.Minute / SeriesInterval][timeClasses]uint64 // a ring of earlier counts
	for i := 0; ; i = (i + 1) % len(minute) {
		select {
		case at := <-ticks:
			times := s.checkTimes()
			r.ReportChecks(quantile(&minute[i], &times, 0.50).AsDuration(), quantile(&minute[i], &times, 0.99).AsDuration())
			minute[i] = times
			status := r.Status()
			s.ApplyLag.observe(&status, time.Now())
			s.add(at, status)
		case <-ctx.Done():
			return
		}
	}
}

func (s *Series) now(at time.Time, status *replica.Status) sample {
	cache := &status.Store.Cache
	return sample{
		at: at, checks: s.Checks.Load(), calls: s.calls.Load(), failures: s.failures.Load(), head: uint64(status.Head),
		hits: cache.Hits, misses: cache.Misses, times: s.checkTimes(),
	}
}

func (s *Series) checkTimes() (times [timeClasses]uint64) {
	for class := range times {
		times[class] = s.times[class].Load()
	}
	return times
}

func (s *Series) begin(at time.Time, status replica.Status) {
	n := s.now(at, &status)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = n
}

// add appends the point for the time since the last sample.
func (s *Series) add(at time.Time, status replica.Status) {
	n := s.now(at, &status)
	s.mu.Lock()
	defer s.mu.Unlock()
	b := &s.last
	seconds := max(n.at.Sub(b.at).Seconds(), time.Millisecond.Seconds())
	p := &consolev1.SeriesPoint{
		Time:            timestamppb.New(at),
		ChecksPerSecond: float64(n.checks-b.checks) / seconds, CallsPerSecond: float64(n.calls-b.calls) / seconds,
		FailuresPerSecond: float64(n.failures-b.failures) / seconds, WritesPerSecond: float64(n.head-min(b.head, n.head)) / seconds,
		Head: n.head, Lag: status.LastIndex - min(status.Applied, status.LastIndex),
	}
	p.CheckP50 = quantile(&b.times, &n.times, 0.50)
	p.CheckP99 = quantile(&b.times, &n.times, 0.99)
	if all := n.hits + n.misses - b.hits - b.misses; all > 0 {
		p.CacheHitRatio = proto.Float64(float64(n.hits-b.hits) / float64(all))
	}
	s.last = n
	if len(s.points) == seriesPoints {
		copy(s.points, s.points[1:])
		s.points = s.points[:seriesPoints-1]
	}
	s.points = append(s.points, p)
}

// quantile returns the time within which a share of the checks between two samples
// was answered, or nil if there were none.
func quantile(before, after *[timeClasses]uint64, share float64) *durationpb.Duration {
	var all uint64
	for class := range after {
		all += after[class] - before[class]
	}
	if all == 0 {
		return nil
	}
	want := uint64(math.Ceil(share * float64(all)))
	var seen uint64
	for class := range after {
		seen += after[class] - before[class]
		if seen >= want {
			bound := shortestCheck * math.Pow(longerClass, float64(class))
			return durationpb.New(time.Duration(bound * float64(time.Second)))
		}
	}
	return nil
}

// Read returns all points.
func (s *Series) Read() []*consolev1.SeriesPoint {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]*consolev1.SeriesPoint(nil), s.points...)
}
