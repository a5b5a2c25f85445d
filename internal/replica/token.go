package replica

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	"github.com/pemba-authz/pemba/internal/store"
)

const (
	tokenFormat   = 1
	tokenAncestry = 2 // the format for a history with an id, which follows the revision
	tokenChecksum = 4 // bytes
	tokenHeader   = 1 + 8
)

var checksums = crc32.MakeTable(crc32.Castagnoli)

// encodeToken returns the text form of a revision: format, cluster, epoch, revision, the id of
// the timeline if it has one, and a checksum; at most 55 characters.
func encodeToken(h timeline.Timeline, rev store.Revision) string {
	buf := make([]byte, 0, 48)
	buf = append(buf, tokenFormat)
	buf = binary.BigEndian.AppendUint64(buf, h.Cluster)
	buf = binary.AppendUvarint(buf, h.Epoch)
	buf = binary.AppendUvarint(buf, uint64(rev))
	if h.ID != 0 {
		buf[0] = tokenAncestry
		buf = binary.BigEndian.AppendUint64(buf, h.ID)
	}
	buf = binary.BigEndian.AppendUint32(buf, crc32.Checksum(buf, checksums))
	return base64.RawURLEncoding.EncodeToString(buf)
}

// parseToken returns the revision of a token, or a *TokenError.
func parseToken(h timeline.Timeline, token string) (store.Revision, error) {
	rev, err := parseOwnToken(h, token)
	if fault, ok := errors.AsType[*TokenError](err); ok && fault.Fault == TokenGarbage && isSpiceDBToken(token) {
		err = &TokenError{Fault: TokenSpiceDB}
	}
	return rev, err
}

// parseOwnToken reads a token made by Pemba.
func parseOwnToken(h timeline.Timeline, token string) (store.Revision, error) {
	garbage := &TokenError{Fault: TokenGarbage}
	buf, err := base64.RawURLEncoding.Strict().DecodeString(token)
	if err != nil || len(buf) < tokenHeader+2+tokenChecksum || (buf[0] != tokenFormat && buf[0] != tokenAncestry) {
		return 0, garbage
	}
	if base64.RawURLEncoding.EncodeToString(buf) != token { // for example line ends, which decoding ignores
		return 0, garbage
	}
	body := buf[:len(buf)-tokenChecksum]
	sum := buf[len(buf)-tokenChecksum:]
	if crc32.Checksum(body, checksums) != binary.BigEndian.Uint32(sum) {
		return 0, garbage
	}
	var id uint64
	if body[0] == tokenAncestry {
		end := len(body) - 8
		id = binary.BigEndian.Uint64(body[end:])
		if id == 0 || end < tokenHeader {
			return 0, garbage
		}
		body = body[:end]
	}
	cluster := binary.BigEndian.Uint64(body[1:])
	epoch, n := binary.Uvarint(body[tokenHeader:])
	if n <= 0 {
		return 0, garbage
	}
	rev, m := binary.Uvarint(body[tokenHeader+n:])
	if m <= 0 || tokenHeader+n+m != len(body) || rev == 0 {
		return 0, garbage
	}
	switch {
	case cluster != h.Cluster:
		return 0, &TokenError{Fault: TokenOtherCluster}
	case epoch != h.Epoch || id != h.ID:
		return 0, &TokenError{Fault: TokenOtherTimeline}
	}
	return store.Revision(rev), nil
}

// seemsNewer reports whether a token seems to come from a newer or rival timeline of the
// same cluster. Anyone can make such a token, so it proves nothing.
func seemsNewer(h timeline.Timeline, token string) bool {
	buf, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(buf) <= tokenHeader || (buf[0] != tokenFormat && buf[0] != tokenAncestry) || binary.BigEndian.Uint64(buf[1:]) != h.Cluster {
		return false
	}
	epoch, n := binary.Uvarint(buf[tokenHeader:])
	return n > 0 && epoch >= h.Epoch
}
