package searchsync

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"time"
)

// shard identifies a sequence of writes. Recreating or restoring an index begins a new history.
type shard struct{ index, number, history string }

const (
	rescanEvery = time.Minute      // without shard statistics
	retryEvery  = 10 * time.Second // for documents that rejected a grant
)

// readCheckpoints returns, for each available shard, the sequence number up to which all its
// copies have all writes. It returns nil if there are no statistics.
func (x *Indexes) readCheckpoints(ctx context.Context, c *collection) (map[shard]int64, error) {
	var stats struct {
		Shards  *struct{} `json:"_shards"`
		Indices map[string]struct {
			Shards map[string][]struct {
				Routing struct{ Primary bool }
				Commit  struct {
					UserData map[string]string `json:"user_data"`
				}
				SeqNo struct {
					Checkpoint int64 `json:"global_checkpoint"`
				} `json:"seq_no"`
			}
		}
	}
	err := x.call(ctx, http.MethodGet, pathOf(c.name, "_stats", "docs")+"?level=shards", nil, &stats)
	if statusOf(err) == http.StatusForbidden || isMissingIndex(err) {
		return nil, nil
	}
	if err != nil || stats.Shards == nil {
		return nil, err
	}
	checkpoints := map[shard]int64{}
	for index, of := range stats.Indices {
		for number, copies := range of.Shards {
			for _, s := range copies {
				if s.Routing.Primary {
					checkpoints[shard{index, number, s.Commit.UserData["history_uuid"]}] = s.SeqNo.Checkpoint
				}
			}
		}
	}
	return checkpoints, nil
}

// compare marks the documents that differ from the rows. After the first time it reads only
// those that were written since, by the application or by a request that arrived late.
func (x *Indexes) compare(ctx context.Context, c *collection) error {
	retry := time.Since(c.retried) > retryEvery
	if retry {
		maps.Copy(c.dirty, c.refused)
		c.retried = time.Now()
	}
	now, err := x.readCheckpoints(ctx, c)
	if err != nil {
		return err
	}
	for s, checkpoint := range now {
		if before, known := c.checkpoints[s]; !known || checkpoint < before {
			c.compared = time.Time{}
		}
	}
	if x.checked.IsZero() || c.compared.IsZero() || now == nil || len(now) != len(c.checkpoints) || (retry && c.denied && !c.own && !x.AllowFieldLoss) {
		err = x.prepare(ctx, c, false)
	}
	switch {
	case len(c.indexes) == 0:
		return err
	case c.compared.IsZero(), now == nil && time.Since(c.compared) > rescanEvery:
		if now == nil && c.compared.IsZero() && !c.own {
			x.log("%s has no readable shard statistics (indices:monitor/stats), so all its documents are compared every %v", c.name, rescanEvery)
		}
		return cmp.Or(err, x.compareAll(ctx, c, now))
	case now == nil || maps.Equal(now, c.checkpoints):
		return err
	case len(now) < len(c.checkpoints):
		c.refreshErr = fmt.Errorf("%w: only %d of %d shards of %s are available", errIncomplete, len(now), len(c.checkpoints), c.name)
		return c.refreshErr
	}
	return cmp.Or(err, x.compareWritten(ctx, c, now))
}

func (x *Indexes) compareAll(ctx context.Context, c *collection, now map[shard]int64) error {
	seen := make(map[string]bool, len(c.rows))
	err := cmp.Or(x.refresh(ctx, c), x.scan(ctx, c, search{query: object{"match_all": object{}}}, func(h *hit) {
		c.inspect(h)
		if c.rows[h.ID] != nil {
			seen[h.ID] = true
		}
	}))
	for id := range c.rows {
		if !seen[id] && len(id) <= maxID && (c.own || c.create[id]) {
			c.dirty[id] = true
		}
	}
	if err == nil {
		c.checkpoints = now
		c.compared = time.Now()
	}
	return err
}

func (x *Indexes) compareWritten(ctx context.Context, c *collection, now map[shard]int64) error {
	if err := x.refresh(ctx, c); err != nil {
		return err
	}
	written := map[string][]any{} // by shard number
	indexes := map[string][]string{}
	for s, checkpoint := range now {
		if before := c.checkpoints[s]; checkpoint > before {
			indexes[s.number] = append(indexes[s.number], s.index)
			written[s.number] = append(written[s.number], object{"bool": object{"filter": []any{
				object{"term": object{"_index": s.index}}, object{"range": object{"_seq_no": object{"gt": before}}},
			}}})
		}
	}
	for number, ranges := range written {
		if err := x.scanIndexes(ctx, c, indexes[number], search{query: object{"bool": object{"should": ranges}}, shard: number}, c.inspect); err != nil {
			return err
		}
	}
	c.checkpoints = now
	return nil
}

func (c *collection) inspect(h *hit) {
	c.routed = c.routed || (!c.own && h.Routing != "")
	delete(c.create, h.ID)
	if !maps.Equal(c.decode(h.Source), c.want(h.ID)) {
		c.dirty[h.ID] = true
	}
}
