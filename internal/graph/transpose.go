package graph

import (
	"cmp"
	"slices"
)

// The rows of Up are those of Down, sorted by the other end of their edges. Deriving them from what
// was just written needs neither the store nor a search for ids. It proceeds in bands of consecutive
// blocks, each of which costs one pass over all rows of Down.
const (
	// A band of n edges takes n times this many bytes: two arrivals, and the counter of a node.
	bandBytesPerEdge = 2*16 + 4

	// Bands are larger than minBandEdges only to keep their number near usualBands.
	minBandEdges = 1 << 20
	usualBands   = 32

	// With more bands, a scan of the store is about as fast.
	maxBands = 128
)

// band is the edges that end in a span of nodes.
type band struct {
	Span
	edges int
}

// arrival is an edge of Down.
type arrival struct {
	from, to Node
	kind     KindID
	trait    uint32 // in the data of from's block
}

// planBands divides the edges, given how many end in each block. It returns false if the bytes of
// memory do not suffice for the edges of one block, or only for too many bands.
func planBands(arriving []int, nodes Node, memory int64) (bands []band, ok bool) {
	total := 0
	for _, edges := range arriving {
		total += edges
	}
	most := int(min(memory/bandBytesPerEdge, 1<<31-1))
	size := min(max(total/usualBands, minBandEdges), most)
	for i, edges := range arriving {
		if edges > most {
			return nil, false
		}
		if edges == 0 {
			continue
		}
		first := Node(i) << blockBits
		end := min(first+blockNodes, nodes)
		if n := len(bands) - 1; n >= 0 && bands[n].edges+edges <= size && int(end-bands[n].First) <= size {
			bands[n].End = end
			bands[n].edges += edges
		} else {
			bands = append(bands, band{Span{first, end}, edges})
		}
	}
	return bands, len(bands) <= maxBands
}

// transpose writes the rows of Up, given a base with those of Down.
func (w *writer) transpose(down *Base, bands []band) {
	var edges, nodes int
	for _, b := range bands {
		edges = max(edges, b.edges)
		nodes = max(nodes, int(b.End-b.First))
	}
	found := make([]arrival, 0, edges)
	sorted := make([]arrival, edges)
	counters := make([]uint32, nodes)
	for _, b := range bands {
		found = found[:0]
		for block := range down.blocks {
			found = down.appendArrivals(found, block, b.Span)
			w.flush() // lets the output pause or cancel the build
			if w.err != nil {
				return
			}
		}
		ends := counters[:b.End-b.First]
		sortArrivals(sorted, found, b.First, ends)
		start := uint32(0)
		for _, end := range ends {
			w.upRows(down, sorted[start:end])
			start = end
		}
	}
	w.endDirection()
}

// appendArrivals appends the edges that lead from a block into a span.
func (b *Base) appendArrivals(found []arrival, block int, into Span) []arrival {
	s := &b.blocks[block].sides[Down]
	for i := range len(s.starts) - 1 {
		from := Node(block<<blockBits + i)
		rows := s.rows[s.starts[i]:s.starts[i+1]]
		for j := range rows {
			nodes, traits := s.edges(&rows[j])
			for k, to := range nodes {
				if to-into.First >= into.End-into.First { // one comparison is predictable, two are not
					continue
				}
				a := arrival{from: from, to: to, kind: rows[j].tag >> formBits}
				if traits != nil {
					a.trait = traits[k]
				}
				found = append(found, a)
			}
		}
	}
	return found
}

// edges returns the nodes of a row, and the positions of their traits; nil if none has one.
func (s *side) edges(r *rowRef) (nodes []Node, traits []uint32) {
	form := r.tag % (1 << formBits)
	if form == formInline {
		return r.at[:], nil
	}
	length := s.data[r.at[0]]
	rest := s.data[r.at[0]+1:]
	if form == formPlain {
		return rest[:length], nil
	}
	return rest[:length], rest[length:][:length]
}

// sortArrivals is a counting sort by the node at which edges end. Afterward, those of node first+i
// end at sorted[ends[i]].
func sortArrivals(sorted, found []arrival, first Node, ends []uint32) {
	clear(ends)
	for _, a := range found {
		ends[a.to-first]++
	}
	start := uint32(0)
	for i, count := range ends {
		ends[i] = start
		start += count
	}
	for _, a := range found {
		sorted[ends[a.to-first]] = a
		ends[a.to-first]++
	}
}

// upRows writes the rows of one node.
func (w *writer) upRows(down *Base, edges []arrival) {
	slices.SortFunc(edges, func(a, b arrival) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.from, b.from))
	})
	for i, a := range edges {
		w.skipTo(a.to)
		w.edge(a.from, down.blocks[a.from>>blockBits].sides[Down].trait(a.trait))
		if i == len(edges)-1 || edges[i+1].kind != a.kind {
			w.endRow(a.kind)
		}
	}
}
