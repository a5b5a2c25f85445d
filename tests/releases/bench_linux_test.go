package releases

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pemba-authz/pemba/internal/testenv"
)

const (
	// benchRounds includes the first, which only warms the caches.
	benchRounds = 6
	// reportedGrowth is the ratio of CPU times above which an operation is listed.
	reportedGrowth = 1.25
	// An operation with fewer samples is judged only if it is long enough for a garbage
	// collection or a timer not to decide the result.
	minSamples = 3
	longEnough = 250 * time.Millisecond
)

// BenchmarkRelease is `make bench-release`. It ignores b.N, so run it with -benchtime 1x.
func BenchmarkRelease(b *testing.B) {
	seed := testenv.Seed(b)
	both := buildBoth(b)
	m := &meter{samples: map[string][]sample{}, steps: map[string]int{}}
	for _, s := range scenarios(b) {
		if s.unmeasured {
			continue
		}
		b.Run(s.name(), func(b *testing.B) {
			r := &run{t: b, judge: m, scenario: s, rounds: benchRounds}
			if s.pooled {
				r.rounds = 1
			}
			r.start(both, seed)
			r.work()
		})
	}
	if len(m.samples) > 0 {
		fmt.Printf("\nCPU time per operation, against %.8s with PEMBA_SEED=%d\n", both.commit, seed)
		must(b, m.report(os.Stdout))
	}
	if len(m.bystanders) > 0 {
		fmt.Printf("\nA bystander's latency in ms, and the rows that its reader received, against %.8s\n", both.commit)
		must(b, printTable(os.Stdout, append([]string{bystanderHeader}, m.bystanders...)))
	}
}

// sample is the CPU time of one step on each side.
type sample struct {
	old, new time.Duration
	actions  int
}

func (s sample) growth() float64 { return float64(s.new) / float64(max(s.old, 1)) }

// meter is the judge of CPU time.
type meter struct {
	samples map[string][]sample // by row of the report
	steps   map[string]int      // by operation, so that the sides take turns to go first

	bystanders []string // the lines of their report
}

func (m *meter) perform(r *run, st step) (old, new []outcome) {
	s := sample{actions: len(st.actions)}
	turns := []func(){
		func() { old, s.old = measure(r.t, st, r.old) },
		func() { new, s.new = measure(r.t, st, r.new) },
	}
	if m.steps[st.operation]%2 == 1 {
		slices.Reverse(turns)
	}
	m.steps[st.operation]++
	for _, turn := range turns {
		turn()
	}

	repeated := r.rounds > 1 && r.round > 0
	if repeated && r.round == 1 {
		return old, new
	}
	// A short step that occurs once is a sample of its operation in all scenarios.
	row := "any: " + st.operation
	if repeated || max(s.old, s.new) >= longEnough {
		row = r.stepName(st)
	}
	// A refusal is cheap, so it compares only with another refusal.
	if slices.EqualFunc(old, new, func(a, b outcome) bool { return (a.err == nil) == (b.err == nil) }) {
		m.samples[row] = append(m.samples[row], s)
	}
	return old, new
}

// differs ignores results, which are for TestRelease to judge.
func (*meter) differs(*run, step, string, string) {}

func (m *meter) observed(r *run, old, new *observation) {
	m.bystanders = append(m.bystanders, bystanderReport(r.scenario.variant, old, new)...)
}

// measure charges a change with the background work that follows it, such as an index merge,
// which would otherwise fall on the next step.
func measure(t testing.TB, st step, s *side) ([]outcome, time.Duration) {
	before := cpuTime(t, s)
	outcomes := st.perform(s)
	after := cpuTime(t, s)
	if !st.changes {
		return outcomes, after - before
	}
	const interval = 5 * time.Millisecond
	for deadline := time.Now().Add(10 * time.Second); time.Now().Before(deadline); {
		time.Sleep(interval)
		previous := after
		after = cpuTime(t, s)
		if after-previous < interval/10 {
			break
		}
	}
	return outcomes, after - before
}

// cpuTime returns the user and system time of all processes of a side so far. It reads their
// CPU clocks, which count nanoseconds, while /proc/PID/stat counts ticks of 10 ms.
func cpuTime(t testing.TB, s *side) time.Duration {
	total := s.exitedCPU
	for _, p := range s.running() {
		clock := int32(^p.Process.Pid<<3 | 2) // as clock_getcpuclockid(3) computes it
		var used unix.Timespec
		must(t, unix.ClockGettime(clock, &used))
		total += time.Duration(used.Nano())
	}
	return total
}

// row is an operation with its median sample.
type row struct {
	name    string
	median  sample
	samples int
	grown   int // how many of them grew by more than a quarter
}

// rows returns the operations that can be judged, worst first. Both times of a sample are for
// the same input, so the median is taken of their ratios.
func (m *meter) rows() []row {
	var rows []row
	for name, samples := range m.samples {
		slices.SortFunc(samples, func(a, b sample) int { return cmp.Compare(a.growth(), b.growth()) })
		median := samples[(len(samples)-1)/2]
		if len(samples) >= minSamples || max(median.old, median.new) >= longEnough {
			grown := slices.DeleteFunc(slices.Clone(samples), func(s sample) bool { return s.growth() <= reportedGrowth })
			rows = append(rows, row{name, median, len(samples), len(grown)})
		}
	}
	slices.SortFunc(rows, func(a, b row) int {
		return cmp.Or(cmp.Compare(b.median.growth(), a.median.growth()), cmp.Compare(a.name, b.name))
	})
	return rows
}

func (m *meter) report(output io.Writer) error {
	rows := m.rows()
	lines := []string{"growth\trelease, ms\tnow, ms\tsamples that grew\toperation"}
	grown := 0
	for i, r := range rows {
		if r.median.growth() > reportedGrowth {
			grown++
		} else if i > 0 {
			break
		}
		milliseconds := func(d time.Duration) float64 { return 1000 * d.Seconds() / float64(r.median.actions) }
		lines = append(lines, fmt.Sprintf("%.2f\t%.3f\t%.3f\t%d of %d\t%s", r.median.growth(), milliseconds(r.median.old), milliseconds(r.median.new), r.grown, r.samples, r.name))
	}
	lines = append(lines, fmt.Sprintf("%d of %d operations grew by more than a quarter; %d more were too short and rare to judge.", grown, len(rows), len(m.samples)-len(rows)))
	return printTable(output, lines)
}

func printTable(output io.Writer, lines []string) error {
	table := tabwriter.NewWriter(output, 0, 0, 2, ' ', 0)
	if _, err := fmt.Fprintln(table, strings.Join(lines, "\n")); err != nil {
		return err
	}
	return table.Flush()
}

func TestReport(t *testing.T) {
	const ms = time.Millisecond
	steady := []sample{{10 * ms, 11 * ms, 1}, {10 * ms, 90 * ms, 1}, {10 * ms, 9 * ms, 1}}
	for _, c := range []struct {
		samples map[string][]sample
		want    []string // the rows
	}{
		{map[string][]sample{"steady": steady, "rare": {{ms, 9 * ms, 1}}}, []string{"1.10 10.000 11.000 1 of 3 steady"}},
		{
			map[string][]sample{"steady": steady, "long": {{1000 * ms, 1500 * ms, 1}}, "slow": slices.Repeat([]sample{{10 * ms, 30 * ms, 10}}, 3)},
			[]string{"3.00 1.000 3.000 3 of 3 slow", "1.50 1000.000 1500.000 1 of 1 long"},
		},
	} {
		var output strings.Builder
		must(t, (&meter{samples: c.samples}).report(&output))
		var lines []string
		for line := range strings.Lines(output.String()) {
			lines = append(lines, strings.Join(strings.Fields(line), " "))
		}
		if got := lines[1 : len(lines)-1]; !slices.Equal(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
