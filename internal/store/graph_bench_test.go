package store

import (
	"bytes"
	"testing"

	"github.com/pemba-authz/pemba/internal/graph"
)

type graphBuffer struct{ bytes.Buffer }

func (b *graphBuffer) Bytes() ([]byte, error) { return b.Buffer.Bytes(), nil }

// BenchmarkGraphBuild compares the two ways to the reverse rows, for 500,000 relationships in tables.
func BenchmarkGraphBuild(b *testing.B) {
	s := wide(b)
	must(b, s.Compact(b.Context()))
	sn := snapshot(b, s, 0)
	for name, memory := range map[string]int64{"scanned": 0, "transposed": 1 << 30} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				scan := sn.view.checkedGraphScan(func(int) error { return nil })
				must(b, graph.Build(new(graphBuffer), graph.Stamp{}, scan, memory))
			}
		})
	}
}
