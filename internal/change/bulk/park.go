package bulk

import (
	"iter"

	"github.com/pemba-authz/pemba/internal/store"
)

const (
	parkedBuffer = 16 << 10 // a parked plan keeps fewer bytes of updates in memory, if it has a directory

	// The memory of an object graph, besides its ids.
	nodeBytes   = 200
	edgeBytes   = 16
	digestBytes = 40
)

// Park prepares an ordered plan for long waits between its parts. It writes the parts to one file,
// and releases the buffers and the Reader. It must precede Next, and returns the bytes that the
// plan still takes in memory and in its spool.
func (p *Plan) Park() (memory, spooled int64, _ error) {
	parked := &parkedParts{updates: Spool{Scratch: p.updates.Scratch}}
	parked.updates.Memory = parkedBuffer
	var stop func()
	p.next, stop = iter.Pull2(parked.parts)
	p.stop = func() {
		stop()
		parked.updates.Close()
	}
	for part, err := range p.parts {
		if err == nil {
			err = parked.add(part)
		}
		if err != nil {
			return 0, 0, err
		}
	}
	records := &parked.updates.records
	if err := records.Shrink(); err != nil {
		return 0, 0, err
	}
	p.Reader = nil
	p.updates.Close()
	p.closeSorters()
	bytes := records.Buffered()
	if u := p.units; u != nil {
		u.sorted.close()
		bytes += digestBytes*len(u.deleted) + nodeBytes*len(u.watched)
		for i := range u.nodes {
			bytes += nodeBytes + len(u.nodes[i].object.ID) + edgeBytes*cap(u.nodes[i].out)
		}
	}
	return int64(bytes), records.Size(), nil
}

// parkedParts is a queue of parts. An empty record ends each.
type parkedParts struct {
	updates Spool
	offset  int64
}

func (q *parkedParts) add(part []store.Update) error {
	if err := q.updates.Add(part...); err != nil {
		return err
	}
	return q.updates.records.Add(nil)
}

func (q *parkedParts) parts(yield func([]store.Update, error) bool) {
	for yield(q.take()) {
	}
}

func (q *parkedParts) take() (part []store.Update, _ error) {
	for q.offset < q.updates.records.Size() {
		r, next, err := q.updates.records.At(q.offset)
		if err != nil {
			return nil, err
		}
		q.offset = next
		if len(r) == 0 {
			break
		}
		part = append(part, store.Update{})
		if err := record(r).decode(&part[len(part)-1]); err != nil {
			return nil, err
		}
	}
	return part, nil
}
