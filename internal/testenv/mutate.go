package testenv

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// Corpus is the seed corpus of a fuzz target. Go's fuzzer cannot repeat a run, so CI
// gives each target PEMBA_MUTATIONS seeded mutations of its corpus instead.
type Corpus struct {
	*testing.F
	inputs [][]any
}

// NewCorpus wraps a fuzz target whose arguments are strings and byte slices.
func NewCorpus(f *testing.F) *Corpus { return &Corpus{F: f} }

// Add is testing.F.Add.
func (c *Corpus) Add(args ...any) {
	c.F.Add(args...)
	c.inputs = append(c.inputs, args)
}

// Fuzz is testing.F.Fuzz. The mutations run in the subtest of the first input.
func (c *Corpus) Fuzz(target any) {
	left := number(c, "PEMBA_MUTATIONS", 0)
	fn := reflect.ValueOf(target)
	if left == 0 {
		c.F.Fuzz(target)
		return
	}
	if len(c.inputs) == 0 {
		c.Fatal("the target has no input to mutate: call Add")
	}
	r := rand.New(rand.NewPCG(Seed(c), 0))
	c.F.Fuzz(reflect.MakeFunc(fn.Type(), func(args []reflect.Value) []reflect.Value {
		fn.Call(args)
		t := args[0].Interface().(*testing.T)
		var input []any
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("last mutated input: %q", input)
			}
		})
		for ; left > 0 && !t.Failed(); left-- {
			input = mutateInput(r, c.inputs)
			for i, arg := range input {
				args[i+1] = reflect.ValueOf(arg)
			}
			fn.Call(args)
		}
		return nil
	}).Interface())
}

// mutateInput returns a copy of one of the inputs with up to four edits.
func mutateInput(r *rand.Rand, inputs [][]any) []any {
	input := slices.Clone(inputs[r.IntN(len(inputs))])
	for range 1 + r.IntN(4) {
		i := r.IntN(len(input))
		donor := inputs[r.IntN(len(inputs))][i]
		if text, ok := input[i].(string); ok {
			input[i] = string(mutate(r, []byte(text), []byte(donor.(string))))
		} else {
			input[i] = mutate(r, input[i].([]byte), donor.([]byte))
		}
	}
	return input
}

// mutate returns a copy of data with one edit, which may take bytes from donor.
func mutate(r *rand.Rand, data, donor []byte) []byte {
	const edges = "\x00\x01\x7f\x80\xff\n\r\t \"'\\#@:*,-.09[]{}()<>"
	from, to := span(r, data)
	var insert []byte
	switch r.IntN(6) {
	case 0: // delete the span
	case 1:
		to = len(data)
	case 2:
		insert = []byte{byte(r.Uint32())}
		to = min(from+1, len(data))
	case 3:
		insert = []byte{edges[r.IntN(len(edges))]}
		to = min(from+r.IntN(2), len(data))
	case 4:
		insert = slices.Repeat(data[from:to], 2+r.IntN(8))
	case 5:
		begin, end := span(r, donor)
		insert = donor[begin:end]
	}
	return slices.Concat(data[:from], insert, data[to:])
}

func span(r *rand.Rand, data []byte) (from, to int) {
	from = r.IntN(len(data) + 1)
	return from, min(len(data), from+1+r.IntN(1<<r.IntN(7)))
}
