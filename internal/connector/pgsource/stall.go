package pgsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	defaultPatience = 30 * time.Second
	longStep        = 20 // times the patience, for a step that may process a whole table
)

var errStalled = errors.New("did not respond in time")

// watched cancels f when it makes no progress. A slow query looks like a dead connection,
// so the limit doubles with each stall until a round completes. Calls must not nest.
func (s *Source) watched(ctx context.Context, peer string, f func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s.watchdog = time.AfterFunc(s.patience(), func() { cancel(errStalled) })
	defer s.watchdog.Stop()
	err := f(ctx)
	if err != nil && errors.Is(context.Cause(ctx), errStalled) {
		s.stalls++
		return fmt.Errorf("%s %w", peer, errStalled)
	}
	return err
}

func (s *Source) patience() time.Duration {
	return cmp.Or(s.Patience, defaultPatience) << min(s.stalls, 10)
}

// allow restarts the limit of the current call of watched, at a multiple of the patience.
func (s *Source) allow(times int) { s.watchdog.Reset(time.Duration(times) * s.patience()) }

// query runs a statement in a watched transaction, and scans its only row.
func (s *Source) query(ctx context.Context, statement string, into ...any) error {
	return s.watched(ctx, "PostgreSQL", func(ctx context.Context) error {
		return s.db.Read(ctx, func(tx pgx.Tx) error {
			b := &pgx.Batch{}
			b.Queue(indexesOnly)
			b.Queue(statement).QueryRow(func(r pgx.Row) error { return r.Scan(into...) })
			return tx.SendBatch(ctx, b).Close()
		})
	})
}
