package releases

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// observation is what a bystander saw beside one operation.
type observation struct {
	requests []request
	timedOut int // abandoned grants that did not succeed in time
	rows     int // that the reader received after its first list, other than its own
	faults   []fault
}

type request struct {
	kind         requestKind
	number       int
	began, ended time.Time
	err          error
}

// fault is something that no operation may do to a kind of a bystander's work.
type fault struct{ kind, text string }

func (o *observation) ofKind(name string) []request {
	return slices.DeleteFunc(slices.Clone(o.requests), func(r request) bool { return r.kind.name != name })
}

// judgeRequests adds a fault for each kind and way in which requests went wrong. stored has the
// bystander's grants at the end.
func (o *observation) judgeRequests(stored map[string]bool) {
	for _, kind := range requestKinds() {
		requests := o.ofKind(kind.name)
		examples := map[string][]string{}
		for _, r := range requests {
			if problem, example := r.problem(stored); problem != "" {
				examples[problem] = append(examples[problem], example)
			}
		}
		for problem, list := range examples {
			o.faults = append(o.faults, fault{kind.name, fmt.Sprintf("%s: %d of %d, such as %s", problem, len(list), len(requests), list[0])})
		}
	}
}

func (r request) problem(stored map[string]bool) (problem, example string) {
	if _, wrong := errors.AsType[wrongAnswer](r.err); wrong {
		return "wrong answer", r.err.Error()
	}
	if r.err != nil {
		return "refused", r.err.Error()
	}
	if r.kind.grant == "" {
		return "", ""
	}
	grant := r.kind.relationship(r.number).String()
	switch {
	case r.kind.revokes && stored[grant]:
		return "granted after its revocation", grant
	case !r.kind.revokes && !stored[grant]:
		return "lost", grant
	}
	return "", ""
}

// maxRounds is the number of successive plain writes that may begin and end while another cheap
// write is pending. In arrival order there would be none. Unlike a latency, this count does not
// grow if the whole cluster is slow.
const maxRounds = 5

// starved returns a fault for each kind of write of which more than a tenth waited longer.
func (o *observation) starved() []fault {
	plain := o.ofKind(plainWrite)
	slices.SortFunc(plain, func(a, b request) int { return a.ended.Compare(b.ended) })
	var faults []fault
	for _, kind := range requestKinds() {
		if kind.grant == "" || kind.name == abandonedGrant { // the latter is two requests
			continue
		}
		requests := o.ofKind(kind.name)
		overtaken := 0
		for _, r := range requests {
			if r.rounds(plain) > maxRounds {
				overtaken++
			}
		}
		if overtaken > len(requests)/10 {
			text := fmt.Sprintf("starved: %d of %d were overtaken by more than %d successive plain writes", overtaken, len(requests), maxRounds)
			faults = append(faults, fault{kind.name, text})
		}
	}
	return faults
}

// rounds returns the length of the longest sequence of others within r, in which each began after
// the previous one had ended. others are sorted by their end.
func (r request) rounds(others []request) int {
	n := 0
	previous := r.began
	for _, other := range others {
		if other.began.After(previous) && other.ended.Before(r.ended) {
			n++
			previous = other.ended
		}
	}
	return n
}

// latencies are sorted.
func (o *observation) latencies(kind string) []time.Duration {
	var list []time.Duration
	for _, r := range o.ofKind(kind) {
		list = append(list, r.ended.Sub(r.began))
	}
	slices.Sort(list)
	return list
}

const bystanderHeader = "beside\tkind\tmedian\trelease\tgrowth\tp90\trelease\tgrowth"

// bystanderReport returns a line for each kind, and one for the reader. old may be nil.
func bystanderReport(operation string, old, new *observation) []string {
	compared := func(measure func(*observation) float64) string {
		if old == nil {
			return fmt.Sprintf("%.0f\t-\t-", measure(new))
		}
		return fmt.Sprintf("%.0f\t%.0f\t%.2f", measure(new), measure(old), max(measure(new), 1)/max(measure(old), 1))
	}
	var lines []string
	for _, kind := range requestKinds() {
		cells := []string{operation, kind.name}
		for _, percent := range []int{50, 90} {
			cells = append(cells, compared(func(o *observation) float64 {
				list := o.latencies(kind.name)
				return 1000 * list[len(list)*percent/100].Seconds()
			}))
		}
		lines = append(lines, strings.Join(cells, "\t"))
	}
	rows := compared(func(o *observation) float64 { return float64(o.rows) })
	return append(lines, operation+"\trows of the reader\t"+rows+"\t\t\t")
}

func TestObservation(t *testing.T) {
	kinds := map[string]requestKind{}
	for _, kind := range requestKinds() {
		kinds[kind.name] = kind
	}
	made := func(kind string, number, began, ended int, err error) request {
		return request{kinds[kind], number, time.UnixMilli(int64(began)), time.UnixMilli(int64(ended)), err}
	}
	o := &observation{requests: []request{
		made("check", 0, 0, 1, wrongAnswer("allowed")),
		made("lookup", 0, 0, 1, errors.New("overloaded")),
		made("delete", 0, 0, 1, nil),
		made("delete", 1, 0, 1, nil),
		made("guarded write", 0, 0, 100, nil),
		made("DeleteObject", 0, 0, 50, nil),
	}}
	stored := map[string]bool{kinds["delete"].relationship(1).String(): true}
	for i := range 9 {
		o.requests = append(o.requests, made(plainWrite, i, 10*i+1, 10*i+9, nil))
		stored[kinds[plainWrite].relationship(i).String()] = true
	}
	o.judgeRequests(stored)
	var got []string
	for _, f := range append(o.faults, o.starved()...) {
		problem, _, _ := strings.Cut(f.text, ":")
		got = append(got, f.kind+": "+problem)
	}
	want := []string{"check: wrong answer", "lookup: refused", "guarded write: lost", "delete: granted after its revocation", "guarded write: starved"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
