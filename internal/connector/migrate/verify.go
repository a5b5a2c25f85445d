package migrate

import (
	"context"
	"hash/maphash"
	"math/rand/v2"
	"slices"

	"golang.org/x/sync/errgroup"
)

// mostExamples bounds the differences in the data, and those in answers, that are shown.
const mostExamples = 10

// Verdict is the result of comparing Pemba with a source.
type Verdict struct {
	Missing    int      `json:"missing"`    // relationships or tuples that only the source has
	Surplus    int      `json:"surplus"`    // those that only Pemba has
	Checks     int      `json:"checks"`     // answers that were compared
	Allowed    int      `json:"allowed"`    // those of them that the source allows
	Different  int      `json:"different"`  // those of them that differ
	Unanswered int      `json:"unanswered"` // checks that the source could not answer
	Examples   []string `json:"examples,omitempty"`
}

// Same reports whether no difference was found.
func (v *Verdict) Same() bool { return v.Missing+v.Surplus+v.Different == 0 }

// AddMissing counts something that only the source has.
func (v *Verdict) AddMissing(text string) {
	v.Missing++
	if v.Missing <= mostExamples {
		v.Examples = append(v.Examples, "only at the source: "+text)
	}
}

// AddSurplus counts something that only Pemba has.
func (v *Verdict) AddSurplus(text string) {
	v.Surplus++
	if v.Surplus <= mostExamples {
		v.Examples = append(v.Examples, "only in Pemba: "+text)
	}
}

// Allow and Deny are the usual answers of a Check.
const (
	Allow = "allow"
	Deny  = "deny"
)

// Check is a question for both sides.
type Check struct {
	Text string
	// Ask returns both answers. That of the source is "" if it has none.
	Ask func(context.Context) (source, pemba string, err error)
	// Explain says how Pemba comes to its answer. It may be nil.
	Explain func(context.Context) string
}

// checksAtOnce is low, because the source is in production.
const checksAtOnce = 4

// rounds is how often a check is asked before it counts as different: something may have
// changed or expired between the two answers.
const rounds = 3

// Ask asks all checks and adds their results. Before it repeats those that differ, it calls
// catchUp, unless that is nil.
func (v *Verdict) Ask(ctx context.Context, r Reporter, checks []Check, catchUp func() error) error {
	answers := make([]answer, len(checks))
	for round := 0; round < rounds && slices.ContainsFunc(answers, answer.open); round++ {
		if round > 0 && catchUp != nil {
			if err := catchUp(); err != nil {
				return err
			}
		}
		group, asking := errgroup.WithContext(ctx)
		group.SetLimit(checksAtOnce)
		for i, c := range checks {
			if a := &answers[i]; a.open() {
				group.Go(func() (err error) {
					a.asked = true
					a.source, a.pemba, err = c.Ask(asking)
					r.Progress("checks compared", 1)
					return err
				})
			}
		}
		if err := group.Wait(); err != nil {
			return err
		}
	}
	v.add(ctx, checks, answers)
	return nil
}

type answer struct {
	asked         bool
	source, pemba string
}

func (a answer) open() bool { return !a.asked || (a.source != "" && a.source != a.pemba) }

func (v *Verdict) add(ctx context.Context, checks []Check, answers []answer) {
	for i, a := range answers {
		switch a.source {
		case "":
			v.Unanswered++
			continue
		case Allow:
			v.Allowed++
		}
		v.Checks++
		if a.source == a.pemba {
			continue
		}
		v.Different++
		if v.Different <= mostExamples {
			example := checks[i].Text + ": the source says " + a.source + ", Pemba says " + a.pemba
			if explain := checks[i].Explain; explain != nil {
				example += "\n" + explain(ctx)
			}
			v.Examples = append(v.Examples, example)
		}
	}
}

// Sample keeps up to Size items of a stream, each with the same probability, in random order.
type Sample[T any] struct {
	Size  int
	Items []T

	seen int
}

// Add offers an item.
func (s *Sample[T]) Add(item T) {
	s.seen++
	if len(s.Items) < s.Size {
		s.Items = append(s.Items, item)
		i := rand.IntN(s.seen)
		last := s.seen - 1
		s.Items[i], s.Items[last] = item, s.Items[i]
	} else if i := rand.IntN(s.seen); i < s.Size {
		s.Items[i] = item
	}
}

// Draw returns up to n different checks about the items of a sample, each of which leads to
// one of subjects. Half of the checks are for that subject, the others for any.
func Draw[S any](n int, subjects []S, check func(item int, subject S) Check) (checks []Check) {
	drawn := map[string]bool{}
	for try := 0; try < 4*n && len(checks) < n && len(subjects) > 0; try++ {
		item := try / 2 % len(subjects)
		subject := subjects[item]
		if try%2 == 1 {
			subject = Pick(subjects)
		}
		if c := check(item, subject); !drawn[c.Text] {
			drawn[c.Text] = true
			checks = append(checks, c)
		}
	}
	return checks
}

// Pick returns a random item of a list that is not empty.
func Pick[T any](items []T) T { return items[rand.IntN(len(items))] }

// Inventory compares two streams of texts that come in any order, in nine bytes for each
// text: Add all of one stream, Seal, then Tick all of the other.
type Inventory struct {
	seed   maphash.Seed
	hashes []uint64
	ticked []bool
}

// NewInventory returns an empty inventory.
func NewInventory() *Inventory { return &Inventory{seed: maphash.MakeSeed()} }

// Add adds a text.
func (v *Inventory) Add(text string) { v.hashes = append(v.hashes, maphash.String(v.seed, text)) }

// Seal ends adding, and returns the number of texts.
func (v *Inventory) Seal() int {
	slices.Sort(v.hashes)
	v.ticked = make([]bool, len(v.hashes))
	return len(v.hashes)
}

// Tick ticks a text off, and reports whether it was added.
func (v *Inventory) Tick(text string) bool {
	i, found := slices.BinarySearch(v.hashes, maphash.String(v.seed, text))
	if found {
		v.ticked[i] = true
	}
	return found
}

// Left reports whether a text was added and not ticked off.
func (v *Inventory) Left(text string) bool {
	i, found := slices.BinarySearch(v.hashes, maphash.String(v.seed, text))
	return found && !v.ticked[i]
}

// AnyLeft reports whether some text may be left.
func (v *Inventory) AnyLeft() bool { return slices.Contains(v.ticked, false) }
