package replica

import (
	"context"
	"errors"
	"time"

	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/store"
)

// Mode is how fresh a read must be.
type Mode uint8

const (
	MinimizeLatency Mode = iota // the local state
	Acknowledged                // every write that any member had acknowledged when the read began
	FullyConsistent             // also everything that any member had shown by then, so it is linearizable
	AtLeastAsFresh              // the revision of the token, or a newer one
	AtExactSnapshot             // exactly the revision of the token
)

// Consistency is what a read requires.
type Consistency struct {
	Mode  Mode
	Token string // for AtLeastAsFresh and AtExactSnapshot
}

// Snapshot is the state at one revision. The caller must call Close.
type Snapshot struct {
	*store.Snapshot
	replica *Replica
	age     time.Duration
}

// GraphSource gives the engine access to the graph index. It is of no use to other callers.
func (s *Snapshot) GraphSource(reader any) graph.Source {
	if reader != s {
		return nil
	}
	return graph.SourceOf(s.Snapshot)
}

// Age returns how old the state was at most when the snapshot was taken. That long
// before, it contained everything that any member had acknowledged. It is negative
// for a revision that the caller named.
func (s *Snapshot) Age() time.Duration { return s.age }

// Reader, if a context has one under ReaderKey, is called for every state that
// Snapshot returns.
type Reader interface {
	Reads(ctx context.Context, age time.Duration)
}

// ReaderKey is the context key of a Reader.
type ReaderKey struct{}

// Token returns the token of the snapshot's revision.
func (s *Snapshot) Token() string { return s.replica.Token(s.Revision()) }

// Counter returns a registered counter at the newest revision, which may be later
// than the snapshot's; ok is false if there is none with that name.
func (s *Snapshot) Counter(name string) (c store.Counter, ok bool) {
	return s.replica.store.Counter(name)
}

// Snapshot returns a state that is as fresh as required. It waits no longer than
// ctx and Config.MaxTokenWait allow. Unless an exact revision is required, the
// state is not older than Config.MaxStaleness.
//
// The error is a *TokenError, a *store.ExpiredRevisionError, an *UnavailableError
// or that of ctx.
func (r *Replica) Snapshot(ctx context.Context, c Consistency) (*Snapshot, error) {
	return r.withClock(r.consistentSnapshot(ctx, c))
}

func (r *Replica) consistentSnapshot(ctx context.Context, c Consistency) (*Snapshot, error) {
	if err := r.usable(); err != nil {
		return nil, err
	}
	if r.timeline.Load().Cluster == 0 {
		return nil, &UnavailableError{Msg: "this node has no cluster yet", RetryAfter: time.Second}
	}
	var named store.Revision // by the caller
	var err error
	switch c.Mode {
	case MinimizeLatency:
	case Acknowledged:
		err = r.reads.catchUp(ctx, allAcknowledged)
	case FullyConsistent:
		err = r.reads.newest(ctx)
	case AtLeastAsFresh, AtExactSnapshot:
		named, err = r.ParseToken(c.Token)
	default:
		err = errors.New("the consistency mode is unknown")
	}
	if err != nil {
		return nil, err
	}
	if err := r.reads.await(ctx, named); err != nil {
		return nil, err
	}
	var age time.Duration
	if c.Mode != AtExactSnapshot {
		if age, err = r.reads.bounded(ctx); err != nil {
			return nil, err
		}
	}
	if err := r.clock.awaitSample(ctx); err != nil {
		return nil, err
	}
	if c.Mode == AtExactSnapshot {
		return r.AnyClock().SnapshotAt(named)
	}
	if reader, ok := ctx.Value(ReaderKey{}).(Reader); ok {
		reader.Reads(ctx, age)
	}
	return r.snapshot(0, age)
}

// SnapshotAt returns the state at a revision that this node has. The error is a
// *store.ExpiredRevisionError or a *store.FutureRevisionError.
func (r *Replica) SnapshotAt(rev store.Revision) (*Snapshot, error) {
	return r.withClock(r.AnyClock().SnapshotAt(rev))
}

func (r *Replica) snapshot(rev store.Revision, age time.Duration) (*Snapshot, error) {
	if err := r.Damaged(); err != nil {
		return nil, err
	}
	sn, err := r.store.Snapshot(rev)
	if err != nil {
		if errors.Is(err, store.ErrClosed) {
			err = ErrClosed
		}
		return nil, err
	}
	return &Snapshot{Snapshot: sn, replica: r, age: age}, nil
}

// WaitFor returns the head as soon as it is at least rev. After an error it returns
// the current head: the error of ctx, ErrClosed, or an *UnavailableError if the
// node was removed from its cluster.
func (r *Replica) WaitFor(ctx context.Context, rev store.Revision) (store.Revision, error) {
	return r.reads.waitFor(ctx, rev)
}

// MaxTokenWait returns how long a read may wait for its token.
func (r *Replica) MaxTokenWait() time.Duration { return r.config.MaxTokenWait }

// Head returns the newest revision that can be read on this node.
func (r *Replica) Head() store.Revision { return r.store.Head() }

// Token returns the token of a revision: printable, shorter than 64 characters.
func (r *Replica) Token(rev store.Revision) string { return encodeToken(*r.timeline.Load(), rev) }

// ParseToken returns the revision of a token. If the token has none in this
// cluster's timeline, a *TokenError says why.
func (r *Replica) ParseToken(token string) (store.Revision, error) {
	token, _ = cutTime(token)
	ours := r.timeline.Load()
	rev, err := parseToken(*ours, token)
	if err != nil && seemsNewer(*ours, token) {
		r.fence.RequestCheck()
	}
	return rev, err
}
