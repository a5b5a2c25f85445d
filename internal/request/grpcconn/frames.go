package grpcconn

import (
	"encoding/binary"
	"strings"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const frameHeaderSize = 9

// goAwayFrame has the maximum stream ID and NO_ERROR (RFC 9113, section 6.8). It cancels no stream,
// so the server need not know of it. The client closes the connection after its last stream.
var goAwayFrame = []byte{0, 0, 8, byte(http2.FrameGoAway), 0, 0, 0, 0, 0, 0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0}

// resetFrames returns RST_STREAM for each stream. gRPC's clients report its code as RESOURCE_EXHAUSTED.
func resetFrames(streams []*Stream) []byte {
	var frames []byte
	for _, s := range streams {
		frames = append(frames, 0, 0, 4, byte(http2.FrameRSTStream), 0)
		frames = binary.BigEndian.AppendUint32(frames, s.id)
		frames = binary.BigEndian.AppendUint32(frames, uint32(http2.ErrCodeEnhanceYourCalm))
	}
	return frames
}

// IsReset reports whether err is what a client of grpc-go receives after Stream.Reset.
func IsReset(err error) bool {
	s := status.Convert(err)
	return s.Code() == codes.ResourceExhausted && strings.HasSuffix(s.Message(), http2.ErrCodeEnhanceYourCalm.String())
}

// scanner follows the frames in one direction of a connection.
type scanner struct {
	header  [frameHeaderSize]byte // of the current frame
	filled  int                   // bytes of header that have passed
	left    int                   // bytes of the payload that remain
	between bool                  // a frame may be inserted here
}

// advance consumes the first n bytes of p, which belong to one frame and end with payload.
// complete says that the frame ends there.
func (s *scanner) advance(p []byte) (n int, payload []byte, complete bool) {
	s.between = false
	if s.filled < frameHeaderSize {
		n = copy(s.header[s.filled:], p)
		s.filled += n
		if s.filled < frameHeaderSize {
			return n, nil, false
		}
		s.left = int(s.header[0])<<16 | int(s.header[1])<<8 | int(s.header[2])
	}
	payload = p[n:min(n+s.left, len(p))]
	s.left -= len(payload)
	if s.left == 0 {
		s.filled = 0
		inHeaderBlock := s.kind() == http2.FrameHeaders || s.kind() == http2.FrameContinuation
		s.between = !inHeaderBlock || s.has(http2.FlagHeadersEndHeaders)
	}
	return n + len(payload), payload, s.left == 0
}

// needs returns a number of bytes that does not reach beyond the current frame.
func (s *scanner) needs() int {
	if s.filled < frameHeaderSize {
		return frameHeaderSize - s.filled
	}
	return s.left
}

func (s *scanner) kind() http2.FrameType     { return http2.FrameType(s.header[3]) }
func (s *scanner) has(flag http2.Flags) bool { return http2.Flags(s.header[4]).Has(flag) }
func (s *scanner) streamID() uint32          { return binary.BigEndian.Uint32(s.header[5:]) &^ (1 << 31) }
