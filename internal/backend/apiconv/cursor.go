package apiconv

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// PagedRequest is a request whose results can be read in pages.
type PagedRequest interface {
	proto.Message
	GetOptionalCursor() *v1.Cursor
}

// PrefixedRequest is a lookup whose cursors are also bound to its id prefix and its filter.
type PrefixedRequest struct {
	PagedRequest
	Prefix objectid.Prefix
	Where  *engine.ResourceFilter // may be nil
}

// EncodedRequest is a read whose filter includes encoded ids. Its cursors do not continue a
// literal read, nor the reverse.
type EncodedRequest struct{ PagedRequest }

// Cursors makes the cursors for one request. A cursor holds a digest of the
// request, the time and revision at which the first page was read, optionally a
// signature of these, and the place after which the next page starts.
type Cursors struct {
	digest [digestSize]byte
	Now    time.Time // whole microseconds
	Token  string
	Head   []byte // everything before the place

	request   PagedRequest
	signature []byte // nil if the cursor has none

	raw, text []byte // buffers of At, which a list calls for each result
}

const (
	cursorFormat  = 1
	signedFormat  = 2
	signatureSize = 12
	digestSize    = 12
	checksumSize  = 4
	maxCursor     = 100 << 10 // bytes of the encoded form
)

func NewCursors(r PagedRequest, now time.Time, token string) *Cursors {
	return newCursors(r, digest(r, cursorFormat), now, token)
}

func newCursors(r PagedRequest, sum [digestSize]byte, now time.Time, token string) *Cursors {
	c := &Cursors{digest: sum, request: r, Now: now, Token: token}
	c.Head = append([]byte{cursorFormat}, c.digest[:]...)
	c.Head = binary.AppendVarint(c.Head, c.Now.UnixMicro())
	c.Head = append(binary.AppendUvarint(c.Head, uint64(len(token))), token...)
	return c
}

// Signer returns the message authentication code of data, or nil if it has no key.
type Signer func(data []byte) []byte

// Sign keeps the holder of the cursors from changing their request, time or revision.
func (c *Cursors) Sign(sign Signer) {
	signed := c
	if contextHolder(c.request).GetContext() != nil {
		signed = newCursors(c.request, digest(c.request, signedFormat), c.Now, c.Token)
	}
	if mac := sign(signed.Head); mac != nil {
		*c = *signed
		c.attach(mac[:signatureSize])
	}
}

func (c *Cursors) attach(signature []byte) {
	c.signature = signature
	c.Head = append(c.Head, signature...)
	c.Head[0] = signedFormat
}

// Verify reports whether parsed cursors are authentic. It fails unless they are, if there is a key.
func (c *Cursors) Verify(sign Signer) (authentic bool, _ error) {
	unsigned := append([]byte{cursorFormat}, c.Head[1:len(c.Head)-len(c.signature)]...)
	mac := sign(unsigned)
	if mac == nil {
		return false, nil
	}
	if !hmac.Equal(mac[:signatureSize], c.signature) {
		return false, ErrMalformedCursor
	}
	return true, nil
}

// withContext is a message with a caveat context.
type withContext interface {
	proto.Message
	GetContext() *structpb.Struct
}

// contextHolder returns the part of a request that has its caveat context, or one without any.
func contextHolder(r proto.Message) withContext {
	switch m := r.ProtoReflect().Interface().(type) {
	case withContext:
		return m
	case *pembav1.SearchRequest:
		if m.Query != nil {
			return m.Query
		}
	}
	return &pembav1.StoreQuery{}
}

// digest returns a hash of the parts of a request that must stay the same from page to page:
// everything except the consistency, the cursor and the caveat context, which may hold the time.
// Unsigned cursors, which revisions before cluster version 8 have, do include the context.
func digest(r PagedRequest, format byte) [digestSize]byte {
	m := proto.Clone(r).ProtoReflect()
	if format == signedFormat {
		holder := contextHolder(m.Interface()).ProtoReflect()
		holder.Clear(holder.Descriptor().Fields().ByName("context"))
	}
	for _, name := range []string{"consistency", "optional_cursor", "with_debug"} {
		for i := range m.Descriptor().Fields().Len() {
			if f := m.Descriptor().Fields().Get(i); string(f.Name()) == name {
				m.Clear(f)
			}
		}
	}
	text, err := proto.MarshalOptions{Deterministic: true}.Marshal(m.Interface())
	if err != nil {
		text = []byte(err.Error()) // cannot happen: the message was received over the wire
	}
	name := string(m.Descriptor().Name())
	if p, ok := r.(PrefixedRequest); ok && p.Prefix != "" {
		name += " " + string(p.Prefix)
	}
	if p, ok := r.(PrefixedRequest); ok && p.Where != nil {
		name += " where " + p.Where.String()
	}
	if _, ok := r.(EncodedRequest); ok {
		name += " with encoded ids"
	}
	sum := sha256.Sum256(append([]byte(name+"\x00"), text...))
	return [digestSize]byte(sum[:digestSize])
}

// Listing returns the value of engine.Engine.Listing for the pages that these cursors continue.
func (c *Cursors) Listing() string { return string(c.Head) }

// At returns the cursor for the page that starts after a place. It is not safe for concurrent use.
func (c *Cursors) At(place string) *v1.Cursor {
	c.raw = append(append(c.raw[:0], c.Head...), place...)
	c.raw = binary.BigEndian.AppendUint32(c.raw, crc32.ChecksumIEEE(c.raw))
	c.text = base64.RawURLEncoding.AppendEncode(c.text[:0], c.raw)
	return &v1.Cursor{Token: string(c.text)}
}

// ParseCursor parses a cursor. It returns an error if the cursor was made for
// another request.
func ParseCursor(r PagedRequest, text string) (*Cursors, string, error) {
	if len(text) > maxCursor {
		return nil, "", InvalidCursor("the cursor is too long to come from this server")
	}
	buf, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(buf) < 1+digestSize+checksumSize || (buf[0] != cursorFormat && buf[0] != signedFormat) {
		return nil, "", ErrMalformedCursor
	}
	buf, sum := buf[:len(buf)-checksumSize], buf[len(buf)-checksumSize:]
	if crc32.ChecksumIEEE(buf) != binary.BigEndian.Uint32(sum) {
		return nil, "", ErrMalformedCursor
	}
	requested := digest(r, buf[0])
	if [digestSize]byte(buf[1:1+digestSize]) != requested {
		return nil, "", ErrOtherCursor
	}
	rest := buf[1+digestSize:]
	micros, n := binary.Varint(rest)
	if n <= 0 {
		return nil, "", ErrMalformedCursor
	}
	size, m := binary.Uvarint(rest[n:])
	if m <= 0 || size > uint64(len(rest)-n-m) {
		return nil, "", ErrMalformedCursor
	}
	token := rest[n+m : n+m+int(size)]
	place := rest[n+m+int(size):]
	c := newCursors(r, requested, time.UnixMicro(micros).UTC(), string(token))
	if buf[0] == signedFormat {
		if len(place) < signatureSize {
			return nil, "", ErrMalformedCursor
		}
		c.attach(place[:signatureSize])
		place = place[signatureSize:]
	}
	return c, string(place), nil
}

// ErrOtherCursor refuses a valid cursor that belongs to another request.
var ErrOtherCursor = errors.New("the cursor was issued for another request; all fields, including the limit, must stay the same between pages, except the consistency and, if the cursor is signed, the context")

var ErrMalformedCursor = InvalidCursor("the cursor is malformed; pass it exactly as received")

func InvalidCursor(msg string) error {
	return &RequestError{Reason: v1.ErrorReason_ERROR_REASON_INVALID_CURSOR, Err: errors.New(msg)}
}
