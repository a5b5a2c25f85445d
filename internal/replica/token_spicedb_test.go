package replica

import (
	"encoding/base64"
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
)

// spiceDBToken returns a token in the current format of SpiceDB.
func spiceDBToken(revision, datastore string, more ...byte) string {
	inner := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), revision)
	if datastore != "" {
		inner = protowire.AppendString(protowire.AppendTag(inner, 2, protowire.BytesType), datastore)
	}
	inner = append(inner, more...)
	return base64.StdEncoding.EncodeToString(protowire.AppendBytes(protowire.AppendTag(nil, 3, protowire.BytesType), inner))
}

// TestSpiceDBTokens checks that tokens of SpiceDB with any datastore are
// recognized, and that other texts are not.
func TestSpiceDBTokens(t *testing.T) {
	h := timeline.Timeline{Cluster: 7, Epoch: 2}
	// A snapshot of Postgres: transactions from 1,000 on, 3 more, of which two run.
	snapshot := []byte{0x08, 0xe8, 0x07, 0x10, 0x03, 0x1a, 0x02, 0x00, 0x02}
	hash := protowire.AppendBytes(protowire.AppendTag(nil, 3, protowire.BytesType), []byte{0xff, 0, 1})
	number := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), 4711)
	zookie := protowire.AppendBytes(protowire.AppendTag(nil, 2, protowire.BytesType), number)
	for name, token := range map[string]string{
		"in memory, Spanner":       spiceDBToken("1700000000000000000", ""),
		"MySQL":                    spiceDBToken("42", "0a1b2c3d"),
		"CockroachDB":              spiceDBToken("1700000000000000000.0000000001", "0a1b2c3d"),
		"Postgres":                 spiceDBToken(base64.StdEncoding.EncodeToString(snapshot), "0a1b2c3d"),
		"Postgres, an old form":    spiceDBToken("100.99", ""),
		"with the hash of schemas": spiceDBToken("42", "0a1b2c3d", hash...),
		"the first form":           base64.StdEncoding.EncodeToString(zookie),
	} {
		if fault := faultOf(t, h, token); fault != TokenSpiceDB {
			t.Errorf("%s: %s is read with fault %d", name, token, fault)
		}
	}
	good := spiceDBToken("170000000000000000", "0a1b2c3d") // whose base64 has padding
	for name, token := range map[string]string{
		"no revision":              spiceDBToken("", "0a1b2c3d"),
		"a word":                   spiceDBToken("yesterday", ""),
		"two points":               spiceDBToken("1.2.3", ""),
		"a negative number":        spiceDBToken("-42", ""),
		"a long datastore":         spiceDBToken("42", "0a1b2c3d4"),
		"a datastore of no text":   spiceDBToken("42", "\x00"),
		"cut short":                good[:len(good)-4],
		"without padding":          strings.TrimRight(good, "="),
		"with a line end":          good + "\n",
		"with a space":             " " + good,
		"text in base64":           base64.StdEncoding.EncodeToString([]byte("document:plan")),
		"both forms":               base64.StdEncoding.EncodeToString(append(append([]byte(nil), zookie...), decoded(t, good)...)),
		"an empty message":         base64.StdEncoding.EncodeToString([]byte{0x1a, 0}),
		"too long to be a token":   spiceDBToken(strings.Repeat("1", maxSpiceToken), ""),
		"our own, damaged":         encodeToken(h, 4711)[1:],
		"our own, in other base64": base64.StdEncoding.EncodeToString([]byte(encodeToken(h, 4711))),
	} {
		if fault := faultOf(t, h, token); fault != TokenGarbage {
			t.Errorf("%s: %.80q is read with fault %d", name, token, fault)
		}
	}
}

func decoded(t *testing.T, token string) []byte {
	t.Helper()
	buf, err := base64.StdEncoding.DecodeString(token)
	if err != nil {
		t.Fatal(err)
	}
	return buf
}

func faultOf(t *testing.T, h timeline.Timeline, token string) TokenFault {
	t.Helper()
	rev, err := parseToken(h, token)
	fault, ok := errors.AsType[*TokenError](err)
	if !ok || rev != 0 {
		t.Fatalf("parse(%.80q) = %d, %v", token, rev, err)
	}
	return fault.Fault
}
