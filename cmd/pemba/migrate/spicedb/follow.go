package spicedb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/cmd/pemba/migrate"
)

// idleSave is how often the revision of a source without changes is saved. It must be
// saved at all, or it would leave the source's garbage collection window.
const idleSave = time.Minute

// change is updates of the source, and the revision to resume from once they are written.
type change struct {
	updates  []*v1.RelationshipUpdate
	revision string
}

// Follow applies the changes of a running source after a complete copy, those of each
// interval together, until ctx ends.
func (m *Import) Follow(ctx context.Context, interval time.Duration) error {
	changes, from := make(chan change, 64), m.state.revision
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return m.watch(ctx, from, changes) })
	group.Go(func() error {
		applied, told, saved := 0, -1, time.Now()
		for revision := from; ; {
			c := gather(ctx, changes, revision, interval)
			if revision = c.revision; len(c.updates) == 0 && applied == told && time.Since(saved) < idleSave {
				c.revision = m.state.revision
			} else {
				saved = time.Now()
			}
			if err := m.apply(ctx, c); err != nil {
				return err
			}
			if applied += len(c.updates); len(c.updates) > 0 {
				m.Reporter.Progress("changes applied", len(c.updates))
			} else if told != applied {
				told = applied
				m.Reporter.Note("waiting for changes; %d applied so far", applied)
			}
		}
	})
	return group.Wait()
}

// gather joins the changes that arrive within an interval, up to a batch.
func gather(ctx context.Context, changes <-chan change, revision string, interval time.Duration) change {
	ctx, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	all := change{revision: revision}
	for len(all.updates) < batchUpdates && ctx.Err() == nil {
		select {
		case c := <-changes:
			all = change{append(all.updates, c.updates...), c.revision}
		case <-ctx.Done():
		}
	}
	return all
}

// watch sends the changes after a revision. A revision may take several responses, so it
// is complete only at a checkpoint, or when the next one begins. To repeat it does no harm.
func (m *Import) watch(ctx context.Context, complete string, changes chan<- change) error {
	b := m.backoff()
	err := b.Do(ctx, func() error {
		stream, err := v1.NewWatchServiceClient(m.Source.conn).Watch(ctx, &v1.WatchRequest{
			OptionalStartCursor: &v1.ZedToken{Token: complete},
			OptionalUpdateKinds: []v1.WatchKind{v1.WatchKind_WATCH_KIND_INCLUDE_RELATIONSHIP_UPDATES, v1.WatchKind_WATCH_KIND_INCLUDE_CHECKPOINTS},
		})
		if err != nil {
			return err
		}
		for last := complete; ; {
			r, err := stream.Recv()
			if errors.Is(err, io.EOF) || status.Code(err) == codes.Canceled {
				return status.Error(codes.Unavailable, "the source has ended the watch")
			} else if err != nil {
				return err
			}
			b.Reset()
			if token := r.GetChangesThrough().GetToken(); r.GetIsCheckpoint() {
				complete, last = token, token
			} else if token != last {
				complete, last = last, token
			}
			select {
			case changes <- change{r.GetUpdates(), complete}:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	})
	if ctx.Err() != nil || migrate.Transient(err) {
		return err
	}
	return fmt.Errorf("the source cannot be watched from where the copy stands: %w; --replace catches up without a watch", err)
}

// apply writes changes under the source's newest schema, the only one that can be read.
// That schema is at least as new as the changes. If it does not allow a relationship, a
// later change deletes or replaces that relationship.
func (m *Import) apply(ctx context.Context, c change) error {
	err := m.backoff().Do(ctx, func() error {
		now, err := Server(ctx, m.Source.Name, m.Source.conn)
		if err != nil {
			return err
		}
		return m.compile(now.Schema)
	})
	if err != nil {
		return err
	}
	next := m.state
	if next.revision, next.schema = c.revision, digest(m.schema.Source()); next.schema != m.state.schema {
		if _, err := m.writeSchema(ctx); err != nil {
			return err
		}
		m.Reporter.Note("the source has a new schema, and so has Pemba")
	}
	w := m.newWriter(ctx)
	for _, u := range c.updates {
		r := u.GetRelationship()
		if err := normalize(r); err != nil {
			return fmt.Errorf("%s: %w", key(r), err)
		}
		if asItIs, byKey := fits(m.schema, r); asItIs && u.GetOperation() != v1.RelationshipUpdate_OPERATION_DELETE {
			err = w.touch(r)
		} else if byKey {
			err = w.delete(r)
		}
		if err != nil {
			break
		}
	}
	if err := w.close(err); err != nil || next == m.state {
		return err
	}
	return m.saveState(ctx, next)
}
