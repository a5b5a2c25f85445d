package pgsync

import (
	"context"
	"encoding/json"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/protocol/staleness"
)

// limitRecord is the comment on sync.max_staleness. A column of its own would have to wait for
// all readers, and would stop the subscribers of a published table.
type limitRecord struct {
	staleness.Limit
	Load time.Duration `json:"load,omitempty"` // how long the last load took
}

// readLimit ignores the comment's origin if something else has changed the column since.
func (t *Tables) readLimit(ctx context.Context, tx pgx.Tx) (r limitRecord, err error) {
	var stored time.Duration
	var comment []byte
	err = tx.QueryRow(ctx, `SELECT coalesce(extract(epoch FROM max_staleness) * 1e9, 0)::bigint,
		(SELECT col_description(attrelid, attnum) FROM pg_attribute WHERE attrelid = to_regclass($1) AND attname = 'max_staleness')
		FROM `+t.name("sync"), t.name("sync")).Scan(&stored, &comment)
	if json.Unmarshal(comment, &r) != nil || (r.Max-stored).Abs() > time.Millisecond {
		r.Limit = staleness.Limit{Max: stored}
	}
	return r, err
}

func (t *Tables) writeLimit(ctx context.Context, tx pgx.Tx, r limitRecord) error {
	comment, err := json.Marshal(r)
	if err != nil {
		return err
	}
	_, err = tx.Exec(ctx, "UPDATE "+t.name("sync")+" SET max_staleness = nullif(make_interval(secs => $1), '0')", r.Max.Seconds())
	if err != nil {
		return err
	}
	// The comment's lock waits for a vacuum, but for no reader.
	_, err = tx.Exec(ctx, "COMMENT ON COLUMN "+t.name("sync")+".max_staleness IS "+literal(string(comment)))
	return err
}

// installLimit stores the limit of --max-staleness, and the duration of a load unless that is 0.
func (t *Tables) installLimit(ctx context.Context, tx pgx.Tx, load time.Duration) error {
	stored, err := t.readLimit(ctx, tx)
	if err != nil {
		return err
	}
	next := stored
	next.Limit = stored.With(t.options.MaxStaleness)
	if load > 0 {
		next.Load = load.Truncate(time.Minute)
	}
	if next == stored {
		return nil
	}
	return t.writeLimit(ctx, tx, next)
}

// keepDefaultLimit accompanies a heartbeat of that age. The default leaves room for a rebuild.
func (t *Tables) keepDefaultLimit(ctx context.Context, tx pgx.Tx, age time.Duration) error {
	stored, err := t.readLimit(ctx, tx)
	if err != nil || stored.Chosen() || (t.options.Once && stored.Max == 0) {
		return err
	}
	next := stored
	next.Limit = stored.OrDefault(age)
	if next.Origin == staleness.ByDefault {
		next.Max = max(next.Max, 2*stored.Load)
	}
	if next == stored {
		return nil
	}
	return t.writeLimit(ctx, tx, next)
}
