package openfga

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// comparison is a pass over the tuples of both sides. Read is not a snapshot, so the store is
// followed meanwhile, and keys that change are left to their changes.
type comparison struct {
	missing, surplus map[string]*fga.Tuple
	lost             map[string]*fga.TupleKey // the source's tuples that Pemba cannot store
	changed          map[string]bool          // true once the outcome does not rest on Pemba's earlier tuple
	repairing        bool                     // the next step removes the differences
	restEqual        bool                     // all keys that have not changed are equal now
	done             bool

	// What verify draws its checks from.
	sample, ignored migrate.Sample[*fga.TupleKey]
	largest         map[string]*fga.TupleKey // by condition; the most costly to evaluate
}

// compare compares all tuples. If only imports have written to the store, it removes the
// differences, which ends a suspension.
func (s *store) compare(ctx context.Context) (*comparison, error) {
	if err := s.advance(ctx); err != nil {
		return nil, err
	}
	c := &comparison{
		missing: map[string]*fga.Tuple{}, surplus: map[string]*fga.Tuple{}, lost: map[string]*fga.TupleKey{},
		changed: map[string]bool{}, largest: map[string]*fga.TupleKey{},
	}
	c.sample.Size = s.Checks
	c.ignored.Size = pageSize
	s.scan = c
	s.Ignored = nil
	err := s.findDifferences(ctx, c)
	c.done = err == nil
	if c.done {
		err = s.resolve(ctx, c)
	}
	for try := 0; err == nil && s.progress.Unchecked && c.differences() == 0 && s.lostBan() == ""; try++ {
		err = errBusy
		if try < mostTries*mostTries { // some key has changed at every reading
			err = s.advance(ctx)
		}
	}
	if err != nil {
		s.scan = nil
		return nil, fmt.Errorf("comparing its tuples: %w", err)
	}
	s.comparedAt = time.Now()
	const unrepaired = "%d tuples differ, and are not repaired, because Pemba's store may have writes of its own; --replace makes it a copy of the source"
	switch n := c.differences(); {
	case n > 0 && s.progress.Unchecked:
		return nil, migrate.Conflictf("it is suspended: "+unrepaired, n)
	case s.progress.Unchecked:
		return nil, &SourceError{code: codes.FailedPrecondition, msg: "it is suspended: " + s.state.GetSuspended()}
	case n > 0:
		s.Reporter.Note("warning: store %s: "+unrepaired, s.ID, n)
	}
	s.differs = c.differences() > 0
	return c, nil
}

func (c *comparison) differences() int { return len(c.missing) + len(c.surplus) }

func (s *store) findDifferences(ctx context.Context, c *comparison) error {
	stored := migrate.NewInventory()
	err := s.eachPage(ctx, s.to, "Pemba", func(page []*fga.Tuple) error {
		for _, t := range page {
			stored.Add(text(t.GetKey()))
		}
		return nil
	})
	if err != nil {
		return err
	}
	stored.Seal()
	err = s.eachPage(ctx, s.from, "the source", func(page []*fga.Tuple) error { return s.examine(ctx, c, stored, page) })
	if err != nil || !stored.AnyLeft() {
		return err
	}
	return s.eachPage(ctx, s.to, "Pemba", func(page []*fga.Tuple) error {
		for _, t := range page {
			if stored.Left(text(t.GetKey())) {
				c.surplus[key(t.GetKey())] = t
			}
		}
		return nil
	})
}

// eachPage reads all tuples of one side. Between pages it follows the source, and resolves
// differences before they outgrow a batch.
func (s *store) eachPage(ctx context.Context, api fga.OpenFGAServiceClient, side string, f func([]*fga.Tuple) error) error {
	unresolved := 0
	return pages(func(token string) (string, error) {
		page, err := api.Read(ctx, &fga.ReadRequest{StoreId: s.ID, PageSize: wrapperspb.Int32(pageSize), ContinuationToken: token, Consistency: consistent})
		if err == nil {
			err = f(page.GetTuples())
		}
		if c := s.scan; err == nil && c.differences()-unresolved >= batchChanges-10*pageSize {
			err = s.resolve(ctx, c)
			unresolved = c.differences()
		}
		if err != nil {
			return "", err
		}
		s.Reporter.Progress("tuples read from "+side, len(page.GetTuples()))
		return page.GetContinuationToken(), s.keepUp(ctx)
	})
}

// examine holds a page of the source's tuples against Pemba's tuples and its newest model.
func (s *store) examine(ctx context.Context, c *comparison, stored *migrate.Inventory, page []*fga.Tuple) error {
	keys := make([]*fga.TupleKey, len(page))
	for i, t := range page {
		keys[i] = t.GetKey()
	}
	reports, err := s.inspect(ctx, keys, false)
	if err != nil {
		return err
	}
	for i, k := range keys {
		switch name := k.GetCondition().GetName(); {
		case reports[i].Unstorable != "":
			c.lost[key(k)] = k
			s.leaveOutTuple(k, reports[i].Unstorable)
			continue
		case reports[i].Ignored != "":
			c.ignored.Add(k)
			s.Ignored = s.Ignored.with(reports[i].Ignored)
		case name != "" && proto.Size(k.GetCondition()) > proto.Size(c.largest[name].GetCondition()):
			c.largest[name] = k
		}
		c.sample.Add(k)
		if !stored.Tick(text(k)) {
			c.missing[key(k)] = page[i]
		}
	}
	return nil
}

// resolve takes a step that removes the differences found so far, if the store may be repaired.
func (s *store) resolve(ctx context.Context, c *comparison) error {
	described, err := s.imports.DescribeStore(ctx, &pembav1.DescribeStoreRequest{StoreId: s.ID})
	if err != nil {
		return err
	}
	c.repairing = described.GetMirror() || s.progress.Copying
	err = s.advance(ctx)
	c.repairing = false
	return err
}

// repair adds the part of a comparison to a step, and decides whether the store then answers.
func (s *store) repair(b *batch) {
	c := s.scan
	changed := func(k string, _ *fga.Tuple) bool { _, ok := c.changed[k]; return ok }
	maps.DeleteFunc(c.missing, changed)
	maps.DeleteFunc(c.surplus, changed)
	if c.repairing && c.differences() > 0 {
		before := len(b.changes)
		for _, k := range slices.Sorted(maps.Keys(c.missing)) {
			b.add(c.missing[k].GetKey(), false, c.missing[k].GetTimestamp())
			delete(c.surplus, k)
		}
		for _, k := range slices.Sorted(maps.Keys(c.surplus)) {
			b.add(c.surplus[k].GetKey(), true, nil)
		}
		if n := len(b.changes) - before; !s.progress.Copying {
			s.Repaired += n
			s.Reporter.Note("store %s: the source's changes are inconsistent with its tuples (out of order, pruned or shown late); repairing %d, such as %s", s.ID, n, key(b.changes[before].Tuple))
		}
		clear(c.missing)
		clear(c.surplus)
		b.after.Repaired = time.Now()
		b.after.Unchecked = b.after.Unchecked || !c.done
	}
	if !c.done {
		return
	}
	b.after.Lossy = slices.ContainsFunc(slices.Collect(maps.Values(c.lost)), typed)
	c.restEqual = c.differences() == 0
	equal := c.restEqual
	for k := range s.recheck {
		equal = equal && c.changed[k]
	}
	b.after.Unchecked = (b.after.Unchecked && !equal) || s.lostBan() != ""
	b.after.Copying = b.after.Copying && !equal
}

// verdict lists the differences that remain. A tuple that is left out is one if it affects
// a check that Pemba can be asked.
func (c *comparison) verdict(r *roles) *migrate.Verdict {
	v := &migrate.Verdict{}
	for _, k := range slices.Sorted(maps.Keys(c.missing)) {
		v.AddMissing(text(c.missing[k].GetKey()))
	}
	for _, k := range slices.Sorted(maps.Keys(c.lost)) {
		if r.matters(c.lost[k]) {
			v.AddMissing(strconv.Quote(k))
		}
	}
	for _, k := range slices.Sorted(maps.Keys(c.surplus)) {
		v.AddSurplus(text(c.surplus[k].GetKey()))
	}
	return v
}
