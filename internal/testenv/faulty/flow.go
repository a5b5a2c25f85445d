package faulty

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"
)

const (
	pieceSize = 16 << 10               // bytes that are read, delayed and written together
	inFlight  = 64                     // pieces that may be delayed at the same time, like a TCP window
	resent    = 200 * time.Millisecond // delay of a lost piece
)

// flow forwards bytes in one direction.
type flow struct {
	link     *link
	from, to *net.TCPConn
	way      func(Rules) Way
}

// piece is a chunk of data with the time at which it was read.
type piece struct {
	data []byte // nil if the sender has closed its side
	read time.Time
}

// run returns when the sender has closed its side and the receiver has been told,
// or the link has ended.
func (f *flow) run() {
	pieces := make(chan piece, inFlight)
	var reader sync.WaitGroup
	reader.Go(func() { f.read(pieces) })
	f.write(pieces)
	reader.Wait()
}

// read reads what the sender sends.
func (f *flow) read(pieces chan<- piece) {
	defer close(pieces)
	for {
		buf := make([]byte, pieceSize)
		n, err := f.from.Read(buf)
		if n > 0 && !f.hand(pieces, piece{buf[:n], time.Now()}) {
			return
		}
		switch {
		case errors.Is(err, io.EOF):
			f.hand(pieces, piece{nil, time.Now()})
			return
		case err != nil:
			f.fail()
			return
		}
	}
}

// hand passes a piece to the writer; false if the link has ended.
func (f *flow) hand(pieces chan<- piece, p piece) bool {
	select {
	case pieces <- p:
		return true
	case <-f.link.ended.Done():
		return false
	}
}

// write writes each piece when it is due.
func (f *flow) write(pieces <-chan piece) {
	var last time.Time // when the previous piece was written
	for p := range pieces {
		if !f.await(p, last) {
			return
		}
		last = time.Now()
		switch {
		case f.link.swallow(f.way):
		case p.data == nil:
			_ = f.to.CloseWrite()
		default:
			if _, err := f.to.Write(p.data); err != nil {
				f.fail()
				return
			}
		}
	}
	// A link that lost bytes, perhaps the last ones, stays open until the hole is
	// gone.
	if f.link.swallow(f.way) {
		<-f.link.ended.Done()
	}
}

// await waits until a piece is due by the current rules; false if the link has
// ended.
func (f *flow) await(p piece, last time.Time) bool {
	luck, lost := rand.Float64(), rand.Float64()
	// Time in which there was nothing to send does not count toward the rate.
	start := last
	if p.read.After(last) {
		start = p.read
	}
	for {
		r, change := f.link.current()
		w := f.way(r)
		delay := w.Delay + time.Duration(luck*float64(w.Jitter))
		if lost < w.Loss {
			delay += resent
		}
		due := p.read.Add(delay)
		if w.Rate > 0 {
			if paced := start.Add(time.Duration(len(p.data)) * time.Second / time.Duration(w.Rate)); paced.After(due) {
				due = paced
			}
		}
		wait := time.Until(due)
		if w.MTU > 0 && len(p.data) > w.MTU {
			wait = time.Hour // until the rules change
		}
		if wait <= 0 {
			return f.link.ended.Err() == nil
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-change:
		case <-f.link.ended.Done():
		}
		timer.Stop()
		if f.link.ended.Err() != nil {
			return false
		}
	}
}

// fail ends the link after an error on one side, unless a hole hides the error from
// the other side.
func (f *flow) fail() {
	if f.link.swallow(f.way) {
		<-f.link.ended.Done()
		return
	}
	f.link.reset()
}
