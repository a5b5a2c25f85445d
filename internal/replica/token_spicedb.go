package replica

import (
	"encoding/base64"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// Applications store ZedTokens with their own data. After a move from SpiceDB, they
// still have tokens of SpiceDB. These have no revision here, but they are not
// malformed either: at_least_as_fresh can treat them like tokens of another
// cluster.
//
// SpiceDB's token is a protobuf message in padded base64. It has either the number
// of a revision (field 2, from the oldest versions) or a message (field 3) with the
// revision as text, and a few characters that identify the datastore.

const (
	spiceNumber = 2
	spiceText   = 3

	spiceRevision  = 1 // in both
	spiceDatastore = 2 // in spiceText
	maxSpiceToken  = 64 << 10
	maxDatastoreID = 8
)

// isSpiceDBToken reports whether a token may come from SpiceDB, with any of its
// datastores.
func isSpiceDBToken(token string) bool {
	if len(token) > maxSpiceToken {
		return false
	}
	buf, err := base64.StdEncoding.Strict().DecodeString(token)
	if err != nil || base64.StdEncoding.EncodeToString(buf) != token { // for example line ends, which decoding ignores
		return false
	}
	fields, ok := wireFields(buf)
	if !ok {
		return false
	}
	number, hasNumber := fields[spiceNumber]
	text, hasText := fields[spiceText]
	switch {
	case hasNumber == hasText:
		return false
	case hasNumber:
		inner, ok := wireFields(number.bytes)
		revision, found := inner[spiceRevision]
		return ok && found && revision.kind == protowire.VarintType
	}
	inner, ok := wireFields(text.bytes)
	revision := inner[spiceRevision]
	datastore := inner[spiceDatastore]
	return ok && revision.kind == protowire.BytesType && isSpiceDBRevision(string(revision.bytes)) &&
		len(datastore.bytes) <= maxDatastoreID && isPrintable(datastore.bytes)
}

// isSpiceDBRevision reports whether a text looks like the revision of one of
// SpiceDB's datastores: a number (MySQL, Spanner, in memory), a time with a logical
// clock after a point (CockroachDB, older versions for Postgres), or a snapshot of
// transactions in base64 (Postgres).
func isSpiceDBRevision(text string) bool {
	whole, fraction, split := strings.Cut(text, ".")
	if isDigits(whole) && (!split || isDigits(fraction)) {
		return true
	}
	snapshot, err := base64.StdEncoding.Strict().DecodeString(text)
	if err != nil || len(snapshot) == 0 {
		return false
	}
	fields, ok := wireFields(snapshot)
	oldest, found := fields[1]
	return ok && found && oldest.kind == protowire.VarintType
}

// wireField is the last value of a field in a message.
type wireField struct {
	kind  protowire.Type
	bytes []byte // for BytesType
}

// wireFields returns the fields of a message; ok is false if buf is not a message.
func wireFields(buf []byte) (fields map[protowire.Number]wireField, ok bool) {
	fields = map[protowire.Number]wireField{}
	for len(buf) > 0 {
		number, kind, n := protowire.ConsumeTag(buf)
		if n < 0 {
			return nil, false
		}
		buf = buf[n:]
		f := wireField{kind: kind}
		if kind == protowire.BytesType {
			f.bytes, n = protowire.ConsumeBytes(buf)
		} else {
			n = protowire.ConsumeFieldValue(number, kind, buf)
		}
		if n < 0 {
			return nil, false
		}
		buf = buf[n:]
		fields[number] = f
	}
	return fields, true
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

func isPrintable(text []byte) bool {
	for _, c := range text {
		if c <= ' ' || c > '~' {
			return false
		}
	}
	return true
}
