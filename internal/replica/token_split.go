package replica

import (
	"encoding/base64"
	"encoding/binary"
)

// SplitToken returns the revision of a token that a server issued, and a value that is
// equal for all tokens of one timeline. Both are zero if the token is malformed.
func SplitToken(token string) (timeline string, revision uint64) {
	token, _ = cutTime(token)
	buf, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(buf) < tokenHeader+2+tokenChecksum {
		return "", 0
	}
	body := buf[:len(buf)-tokenChecksum]
	_, n := binary.Uvarint(body[tokenHeader:])
	if n <= 0 {
		return "", 0
	}
	revision, m := binary.Uvarint(body[tokenHeader+n:])
	if m <= 0 {
		return "", 0
	}
	return string(body[:tokenHeader+n]) + string(body[tokenHeader+n+m:]), revision
}

// TokenTimeline returns the ids of the timeline that issued a token. All are zero if it is malformed.
func TokenTimeline(token string) (cluster, epoch, history uint64) {
	timeline, _ := SplitToken(token)
	if timeline == "" {
		return 0, 0, 0
	}
	buf := []byte(timeline)
	epoch, n := binary.Uvarint(buf[tokenHeader:])
	if id := buf[tokenHeader+n:]; len(id) == 8 {
		history = binary.BigEndian.Uint64(id)
	}
	return binary.BigEndian.Uint64(buf[1:]), epoch, history
}
