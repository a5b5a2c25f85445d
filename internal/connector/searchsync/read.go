package searchsync

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

const (
	batchSize = 1000 // documents per request

	// An index name has up to 255 bytes, and a request line up to 4,096.
	indexesPerSearch = 15

	// OpenSearch waits a minute for a missing shard, which would delay revocations on the others.
	shardTimeout   = 5 * time.Second
	refreshTimeout = 15 * time.Second
)

// version identifies one write of a document.
type version struct {
	SeqNo int64 `json:"_seq_no"`
	Term  int64 `json:"_primary_term"`
}

// hit is one copy of a document. An ID can occur once per index and shard.
type hit struct {
	version
	Index   string `json:"_index"`
	ID      string `json:"_id"`
	Routing string `json:"_routing"`
	Source  object `json:"_source"`
	absent  bool
	values  entries // replace Source in a step
}

type shardCounts struct {
	Total, Successful, Failed int
	Failures                  []struct{ Reason cause }
}

func (s *shardCounts) failure(action, index string) error {
	err := fmt.Errorf("%w: the %s of %s succeeded on %d of %d shards", errIncomplete, action, index, s.Successful, s.Total)
	if len(s.Failures) > 0 {
		err = fmt.Errorf("%w: %s: %s", err, s.Failures[0].Reason.Type, s.Failures[0].Reason.Reason)
	}
	return err
}

// refresh makes all writes searchable. After a failure it is not tried again in the same step.
func (x *Indexes) refresh(ctx context.Context, c *collection) error {
	if c.refreshErr != nil {
		return c.refreshErr
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	var done struct {
		Shards shardCounts `json:"_shards"`
	}
	err := x.call(ctx, http.MethodPost, pathOf(c.name, "_refresh"), nil, &done)
	// The total includes unassigned replicas, which serve no searches.
	if s := &done.Shards; err == nil && (s.Failed > 0 || (s.Total > 0 && s.Successful == 0)) {
		err = s.failure("refresh", c.name)
	}
	c.refreshErr = err
	c.unrefreshed = c.unrefreshed && err != nil
	return err
}

type search struct {
	query object
	shard string // a shard number, or "" for all
	whole bool   // return the application's fields too
}

type page struct {
	ScrollID string      `json:"_scroll_id"`
	TimedOut bool        `json:"timed_out"`
	Shards   shardCounts `json:"_shards"`
	Hits     struct {
		Total struct{ Value int }
		Hits  []hit
	}
}

func (p *page) check(index string) error {
	if p.TimedOut {
		return fmt.Errorf("%w: the search of %s timed out", errIncomplete, index)
	}
	if p.Shards.Failed > 0 || p.Shards.Successful < p.Shards.Total { // an unassigned shard does not count as failed
		return p.Shards.failure("search", index)
	}
	return nil
}

func (s *search) request(c *collection, indexes []string) (path string, body object) {
	var preference []string
	if s.shard != "" {
		preference = append(preference, "_shards:"+s.shard)
	}
	if c.segments {
		preference = append(preference, "_primary")
	}
	path = pathOf(strings.Join(indexes, ","), "_search") + "?scroll=1m"
	if preference != nil {
		path += "&preference=" + url.QueryEscape(strings.Join(preference, "|"))
	}
	body = object{"size": batchSize, "sort": []string{"_doc"}, "seq_no_primary_term": true, "query": s.query}
	if !s.whole {
		body["_source"] = c.sourceFields()
	}
	return path, body
}

// scan calls f for each hit. If some shards fail, it reads the others and then returns an error.
// It names the concrete indexes, because an alias's filter or routing hides documents that
// have permissions.
func (x *Indexes) scan(ctx context.Context, c *collection, s search, f func(*hit)) error {
	if len(c.indexes) == 0 {
		return fmt.Errorf("%w: the indexes behind %s are unknown", errIncomplete, c.name)
	}
	return x.scanIndexes(ctx, c, c.indexes, s, f)
}

func (x *Indexes) scanIndexes(ctx context.Context, c *collection, indexes []string, s search, f func(*hit)) (partial error) {
	for part := range slices.Chunk(indexes, indexesPerSearch) {
		err := x.scroll(ctx, c, part, s, f)
		if isMissingIndex(err) { // the next attempt resolves the name again
			err = fmt.Errorf("%w: an index of %s was deleted: %w", errIncomplete, c.name, err)
		}
		partial = cmp.Or(partial, err)
	}
	return partial
}

func (x *Indexes) scroll(ctx context.Context, c *collection, indexes []string, s search, f func(*hit)) (partial error) {
	var p page
	path, body := s.request(c, indexes)
	if err := x.call(ctx, http.MethodPost, path, body, &p); err != nil {
		return err
	}
	scroll := p.ScrollID
	total := p.Hits.Total.Value
	read := 0
	defer func() { x.clearScroll(ctx, scroll) }()
	for {
		partial = cmp.Or(partial, p.check(c.name))
		scroll = cmp.Or(p.ScrollID, scroll)
		for i := range p.Hits.Hits {
			f(&p.Hits.Hits[i])
		}
		read += len(p.Hits.Hits)
		if len(p.Hits.Hits) == 0 || read == total {
			break
		}
		if err := x.keepAlive(ctx); err != nil {
			return err
		}
		p = page{}
		if err := x.call(ctx, http.MethodPost, "/_search/scroll", object{"scroll": "1m", "scroll_id": scroll}, &p); err != nil {
			return fmt.Errorf("%w: the scroll of %s ended: %w", errIncomplete, c.name, err)
		}
	}
	if read < total { // a repeated request skips a page
		return cmp.Or(partial, fmt.Errorf("%w: the scroll of %s returned %d of %d documents", errIncomplete, c.name, read, total))
	}
	return partial
}

// clearScroll reports only a refusal, which will recur. After any failure, the scroll expires.
func (x *Indexes) clearScroll(ctx context.Context, id string) {
	err := x.send(ctx, http.MethodDelete, "/_search/scroll", object{"scroll_id": []string{id}}, nil)
	if status := statusOf(err); status == http.StatusForbidden || status == http.StatusMethodNotAllowed {
		x.warnOnce("clearing a scroll was refused with status %d, so each stays open for a minute, and searches fail if they reach "+
			"search.max_open_scroll_context; allow DELETE /_search/scroll (the cluster permission indices:data/read/scroll/clear)", status)
	}
}

// fetch returns all copies of some documents. With an error, it returns those that it could read.
func (x *Indexes) fetch(ctx context.Context, c *collection, ids []string) (hits []*hit, err error) {
	if !c.direct() {
		err = cmp.Or(x.refresh(ctx, c), x.scan(ctx, c, search{query: idsQuery(ids)}, func(h *hit) { hits = append(hits, h) }))
		return hits, err
	}
	docs := make([]object, len(ids))
	fields := c.sourceFields()
	for i, id := range ids {
		docs[i] = object{"_index": c.indexes[0], "_id": id, "_source": fields}
	}
	var found struct {
		Docs []struct {
			hit
			Found *bool
			Error cause
		}
	}
	path := "/_mget"
	if c.segments {
		path += "?preference=_primary"
	}
	if err := x.call(ctx, http.MethodPost, path, object{"docs": docs}, &found); err != nil {
		return nil, err
	}
	if len(found.Docs) != len(ids) {
		return nil, fmt.Errorf("%w: %d of %d documents of %s", errIncomplete, len(found.Docs), len(ids), c.name)
	}
	for i := range found.Docs {
		d := &found.Docs[i]
		if d.Found == nil {
			err = fmt.Errorf("%w: cannot read %s in %s: %s: %s", errIncomplete, ids[i], c.name, d.Error.Type, d.Error.Reason)
			continue
		}
		d.Index = c.indexes[0]
		d.ID = ids[i]
		d.absent = !*d.Found
		hits = append(hits, &d.hit)
	}
	return hits, err
}

func idsQuery(ids []string) object { return object{"ids": object{"values": ids}} }
