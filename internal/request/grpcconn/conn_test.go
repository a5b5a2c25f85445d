package grpcconn

import (
	"bytes"
	"errors"
	"net"
	"slices"
	"testing"

	"golang.org/x/net/http2"
)

type recordedConn struct {
	net.Conn
	written bytes.Buffer
}

func (c *recordedConn) Write(p []byte) (int, error) { return c.written.Write(p) }

// TestGoAwayPosition asks for GOAWAY after every byte of a connection, with writes of several sizes.
func TestGoAwayPosition(t *testing.T) {
	var frames bytes.Buffer
	var gaps []int
	gap := func(errs ...error) {
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
		gaps = append(gaps, frames.Len())
	}
	f := http2.NewFramer(&frames, nil)
	gap(f.WriteSettings())
	gap(f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte("a")}), f.WriteContinuation(1, false, nil), f.WriteContinuation(1, true, []byte("b")))
	gap(f.WriteData(1, false, make([]byte, 300)))
	gap(f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte("c"), EndHeaders: true}))
	if err := errors.Join(f.WriteGoAway(1, http2.ErrCodeNo, nil), f.WriteSettingsAck()); err != nil {
		t.Fatal(err)
	}
	all := frames.Bytes()
	for _, size := range []int{1, 7, len(all)} {
		for at := range all {
			out := &recordedConn{}
			c := newConn(out)
			for _, part := range [][]byte{all[:at], all[at:]} {
				for p := range slices.Chunk(part, size) {
					if n, err := c.Write(p); n != len(p) || err != nil {
						t.Fatalf("wrote %d of %d bytes: %v", n, len(p), err)
					}
				}
				c.GoAway()
			}
			want := all
			if i, _ := slices.BinarySearch(gaps, at); i < len(gaps) {
				want = slices.Concat(all[:gaps[i]], goAwayFrame, all[gaps[i]:])
			}
			if got := out.written.Bytes(); !bytes.Equal(got, want) {
				t.Fatalf("asked after %d bytes, in writes of %d:\n got %x\nwant %x", at, size, got, want)
			}
		}
	}
}
