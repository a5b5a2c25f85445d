package graph

import (
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// compareRows compares two bases of the same scan, whose nodes and kinds have the same numbers.
func (t trial) compareRows(got, want *Base) {
	t.Helper()
	if !slices.Equal(got.Types, want.Types) || !slices.Equal(got.Kinds, want.Kinds) {
		t.Fatalf("%v, %v; want %v, %v", got.Types, got.Kinds, want.Types, want.Kinds)
	}
	a, b := got.View(), want.View()
	for d := Down; d <= Up; d++ {
		for n := range want.Nodes {
			kinds := b.kindsOf(nil, d, n)
			if have := a.kindsOf(nil, d, n); !slices.Equal(have, kinds) {
				t.Fatalf("node %d has rows %v in direction %d, want %v", n, have, d, kinds)
			}
			for _, kind := range kinds {
				var x, y Row
				x.Open(a, d, n, kind)
				y.Open(b, d, n, kind)
				if !slices.Equal(edgesOf(a, x), edgesOf(b, y)) {
					t.Fatalf("row %d of node %d in direction %d: %v, want %v", kind, n, d, edgesOf(a, x), edgesOf(b, y))
				}
			}
		}
	}
}

// countedScan returns a scan of the model, which counts its calls.
func countedScan(m model, calls *int) Scan {
	sorted := [...][]Change{m.sorted(Down), m.sorted(Up)}
	return func(d Direction) iter.Seq2[*Change, error] {
		*calls++
		return func(yield func(*Change, error) bool) {
			for _, c := range sorted[d] {
				if !yield(&c, nil) {
					return
				}
			}
		}
	}
}

func TestTransposeMatchesScan(t *testing.T) {
	r := trial{t, rand.New(rand.NewPCG(testenv.Seed(t), 0)), shape{types: 2, relations: 2, resources: 20_000, subjects: 30_000}}
	const edges = 50_000
	var scans int
	scan := countedScan(model{}.with(r.changes(nil, edges)), &scans)
	want := builtWithin(t, scan, 0).base
	if scans != 4 || len(want.Blocks) < 3 {
		t.Fatalf("without memory: %d scans, %d blocks", scans, len(want.Blocks))
	}
	for _, band := range []int64{edges / 2, 2 * edges} {
		scans = 0
		r.compareRows(builtWithin(t, scan, band*bandBytesPerEdge).base, want)
		if scans != 3 {
			t.Errorf("bands of %d edges: %d scans", band, scans)
		}
	}
}

func TestBandsFitIntoMemory(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	planned := 0
	for range 1000 {
		arriving := make([]int, 1+random.IntN(500))
		for i := range arriving {
			arriving[i] = random.IntN(2) * random.IntN(1<<random.IntN(20))
		}
		nodes := Node(len(arriving)*blockNodes - random.IntN(blockNodes))
		most := blockNodes << random.IntN(10)
		bands, ok := planBands(arriving, nodes, int64(most)*bandBytesPerEdge)
		if !ok {
			continue
		}
		planned++
		rest := slices.Clone(arriving)
		for _, b := range bands {
			edges := 0
			for i := b.First / blockNodes; i <= (b.End-1)/blockNodes; i++ {
				edges += rest[i]
				rest[i] = 0
			}
			if edges != b.edges || edges > most || int(b.End-b.First) > most || b.End > nodes {
				t.Fatalf("%+v has %d edges; the limit is %d", b, edges, most)
			}
		}
		if slices.Max(rest) > 0 || len(bands) > maxBands {
			t.Fatalf("%d bands leave out %v", len(bands), rest)
		}
	}
	if planned < 100 {
		t.Errorf("only %d plans", planned)
	}
}

// failingOutput fails from one of its calls on.
type failingOutput struct {
	buffer
	calls int // that still succeed
}

var errOutput = errors.New("the output has failed")

func (o *failingOutput) step() error {
	o.calls--
	if o.calls < 0 {
		return errOutput
	}
	return nil
}

func (o *failingOutput) Write(p []byte) (int, error) {
	if err := o.step(); err != nil {
		return 0, err
	}
	return o.buffer.Write(p)
}

func (o *failingOutput) Bytes() ([]byte, error) { return o.Buffer.Bytes(), o.step() }

func TestBuildReportsEachFailure(t *testing.T) {
	scan := countedScan(model{}.with(members(3000, "u", "x", false)), new(int))
	for _, memory := range []int64{0, 1 << 30} {
		t.Run(fmt.Sprint(memory), func(t *testing.T) {
			for calls := 0; ; calls++ {
				out := &failingOutput{calls: calls}
				err := Build(out, Stamp{}, scan, memory)
				if out.calls >= 0 && err == nil {
					return
				}
				if !errors.Is(err, errOutput) {
					t.Fatalf("after %d calls: %v", calls, err)
				}
			}
		})
	}
}
