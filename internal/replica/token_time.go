package replica

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// futureTolerance is how far a client's clock may be ahead when it asks for its "now".
const futureTolerance = 5 * time.Second

// TokenAt returns a token for the state at a time. It carries the time, because
// relationships also expire between revisions. The errors are a *store.TimeRangeError and
// those of Snapshot.
func (r *Replica) TokenAt(ctx context.Context, at, now time.Time) (string, error) {
	if at.Sub(now) > futureTolerance {
		return "", &store.TimeRangeError{Time: at, Limit: now}
	}
	// A lagging member would miss a revocation made before that time.
	snap, err := r.Snapshot(ctx, Consistency{Mode: FullyConsistent})
	if err != nil {
		return "", err
	}
	defer snap.Close()
	rev, err := snap.RevisionAt(ctx, at)
	if err != nil {
		return "", err
	}
	return withTime(r.Token(rev), at), nil
}

// TokenTime returns the time of a token from TokenAt; ok is false for other tokens.
func TokenTime(token string) (at time.Time, ok bool) {
	plain, at := cutTime(token)
	return at, plain != token
}

// withTime appends a dot, the time in milliseconds, and a checksum of token and time.
func withTime(token string, at time.Time) string {
	buf := binary.BigEndian.AppendUint64([]byte(token), uint64(at.UnixMilli()))
	buf = binary.BigEndian.AppendUint32(buf, crc32.Checksum(buf, checksums))
	return token + "." + base64.RawURLEncoding.EncodeToString(buf[len(token):])
}

// cutTime reverses withTime. It returns any other text unchanged.
func cutTime(token string) (string, time.Time) {
	plain, suffix, ok := strings.Cut(token, ".")
	if !ok {
		return token, time.Time{}
	}
	if buf, err := base64.RawURLEncoding.DecodeString(suffix); err == nil && len(buf) >= 8 {
		if at := time.UnixMilli(int64(binary.BigEndian.Uint64(buf))).UTC(); withTime(plain, at) == token {
			return plain, at
		}
	}
	return token, time.Time{}
}
