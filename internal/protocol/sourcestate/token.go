package sourcestate

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// TokenPrefix begins a source's token.
const TokenPrefix = "pg."

// Token identifies a PostgreSQL transaction. Its text is pg.NAME.START.TIME.XID.
type Token struct {
	Source string
	Start  int64  // pg_postmaster_start_time(), in Unix microseconds
	Time   int64  // clock_timestamp(), in Unix microseconds
	XID    uint64 // pg_current_xact_id()

	// Copy is a sixth field, which only a copy of the followed database adds. It names that copy.
	Copy string
}

var copyPattern = regexp.MustCompile(`^\d+-\d+$`)

// ParseToken parses the text of a token.
func ParseToken(text string) (Token, error) {
	if f := strings.SplitN(text, ".", 6); (len(f) == 5 || (len(f) == 6 && copyPattern.MatchString(f[5]))) && f[0]+"." == TokenPrefix {
		start, badStart := strconv.ParseUint(f[2], 10, 63)
		at, badTime := strconv.ParseUint(f[3], 10, 63)
		xid, badXID := strconv.ParseUint(f[4], 10, 64)
		if cmp.Or(CheckName(f[1]), badStart, badTime, badXID) == nil {
			return Token{f[1], int64(start), int64(at), xid, strings.Join(f[5:], "")}, nil
		}
	}
	return Token{}, fmt.Errorf("the token %.120q is not of the form pg.NAME.START.TIME.XID; send the result of token() unchanged", text)
}

// Position is the state of PostgreSQL that a round read.
type Position struct {
	Snapshot Snapshot  `json:"snapshot"`       // pg_current_snapshot()
	Start    time.Time `json:"start"`          // pg_postmaster_start_time()
	Time     time.Time `json:"time"`           // now()
	Copy     string    `json:"copy,omitempty"` // what Token.Copy was, if the database began as a copy

	Since time.Time `json:"since,omitzero"` // Time of the first round with this Start; zero in release 0.3
}

// Cutoff is when other server starts had ended. Their later tokens come from a second primary.
func (p *Position) Cutoff() time.Time { return cmp.Or(p.Since, p.Time) }

// Reached reports whether the token's transaction had ended at the position. Across server
// starts it compares times, because a failover reuses transaction ids. Only a prepared transaction
// outlives a start, and every later snapshot lists it as running until it ends.
func (p *Position) Reached(t Token) bool {
	_, running := slices.BinarySearch(p.Snapshot.running, t.XID)
	switch {
	case running, t.Copy != "" && t.Copy != p.Copy:
		return false
	case t.Start == p.Start.UnixMicro():
		return t.XID < p.Snapshot.xmax
	}
	return t.Time < p.Cutoff().UnixMicro()
}

// Snapshot is a value of PostgreSQL's type pg_snapshot.
type Snapshot struct {
	xmin, xmax uint64
	running    []uint64 // sorted
}

// ParseSnapshot parses xmin:xmax:xip,xip.
func ParseSnapshot(text string) (Snapshot, error) {
	malformed := fmt.Errorf("the snapshot %.100q is not of the form xmin:xmax:xip,xip", text)
	f := strings.Split(text, ":")
	if len(f) != 3 {
		return Snapshot{}, malformed
	}
	fields := f[:2:2]
	if f[2] != "" {
		fields = append(fields, strings.Split(f[2], ",")...)
	}
	ids := make([]uint64, len(fields))
	for i, field := range fields {
		var err error
		if ids[i], err = strconv.ParseUint(field, 10, 64); err != nil {
			return Snapshot{}, malformed
		}
	}
	slices.Sort(ids[2:])
	return Snapshot{ids[0], ids[1], ids[2:]}, nil
}

// MarshalText implements encoding.TextMarshaler.
func (s Snapshot) MarshalText() ([]byte, error) {
	text := fmt.Appendf(nil, "%d:%d:", s.xmin, s.xmax)
	for i, id := range s.running {
		if i > 0 {
			text = append(text, ',')
		}
		text = strconv.AppendUint(text, id, 10)
	}
	return text, nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Snapshot) UnmarshalText(text []byte) (err error) {
	*s, err = ParseSnapshot(string(text))
	return err
}
