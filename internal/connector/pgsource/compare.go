package pgsource

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"hash/maphash"
	"io"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

const (
	scanAbove   = 1_000    // keys, above which one scan of a rule may be cheaper than a call for each
	scanPerKey  = 50       // relationships that a scan reads in the time of one call
	bucketBytes = 16 << 20 // of stored relationships in memory
	entryBytes  = 64       // overhead of each
)

var errLongScan = errors.New("the scan exceeds its budget")

// difference is a relationship as it is stored and as it should be. One may be nil.
type difference struct {
	stored, wanted *engine.Relationship
	line           string // the text of relationship()

	bad *badRow // if set, wanted is its stand-in, and both sides may be nil until settleBadRow
}

// badRowMark separates the ids of a spooled bad row from the rest. No caveat's name begins like this.
const badRowMark = "[!"

func (d difference) relationship() engine.Relationship {
	if d.wanted != nil {
		return *d.wanted
	}
	return *d.stored
}

// update returns the line that updateOf parses.
func (d difference) update() string {
	if d.wanted == nil {
		return "-" + keyOf(d.line)
	}
	return d.line
}

func updatedKey(update string) string { return keyOf(strings.TrimPrefix(update, "-")) }

// explains reports whether a mark or the passage of time accounts for a difference.
func (rd *round) explains(d difference) bool {
	r := d.relationship()
	_, marked := rd.marked[sourcestate.KindOf(&r)].match(r)
	return marked || !r.Trait.Alive(time.Now())
}

// export visits the stored relationships of a rule at a key.
func (s *Source) export(ctx context.Context, at string, g sourcestate.Kind, k key, visit func(engine.Relationship) error) error {
	return s.watched(ctx, "Pemba", func(ctx context.Context) error {
		if s.feedsStore() {
			return s.exportTuples(ctx, at, g, k, visit)
		}
		stream, err := s.Client.Permissions.ExportBulkRelationships(ctx, &v1.ExportBulkRelationshipsRequest{
			Consistency: cli.ConsistencyAt(at), OptionalRelationshipFilter: k.filter(g),
		})
		for err == nil {
			s.allowExport(k)
			var page *v1.ExportBulkRelationshipsResponse
			page, err = stream.Recv()
			for _, wire := range page.GetRelationships() {
				if r := cli.RelationshipFrom(wire); err == nil && sourcestate.KindOf(&r) == g {
					err = visit(r)
				}
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	})
}

// allowExport sets the time limit for the next page of an export.
func (s *Source) allowExport(k key) {
	if k == (key{}) { // the server may have to skip many of other relations
		s.allow(longStep)
	} else {
		s.allow(1)
	}
}

// stored visits each stored relationship in a scope once. Its cost must depend on the scope
// rather than the rule's size, or each round after a backlog would cause the next backlog.
func (s *Source) stored(ctx context.Context, at string, g sourcestate.Kind, sc scope, visit func(line string) error) error {
	if sc.whole() {
		return s.export(ctx, at, g, key{}, func(r engine.Relationship) error { return visit(r.String()) })
	}
	if len(sc) > scanAbove {
		if err := s.scan(ctx, at, g, sc, visit); !errors.Is(err, errLongScan) {
			return err
		}
	}
	for k := range sc {
		if s.checkKey(g, k) != nil {
			continue
		}
		err := s.export(ctx, at, g, k, func(r engine.Relationship) error {
			if widest, _ := sc.match(r); widest != k {
				return nil
			}
			return visit(r.String())
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// scan reads a scope in one call. It visits nothing if too much lies outside the scope.
func (s *Source) scan(ctx context.Context, at string, g sourcestate.Kind, sc scope, visit func(line string) error) error {
	var found spool
	defer found.close()
	budget := scanPerKey * len(sc)
	err := s.export(ctx, at, g, key{}, func(r engine.Relationship) error {
		if _, ok := sc.match(r); ok {
			found.add(r.String())
		} else {
			budget--
			if budget < 0 {
				return errLongScan
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return found.each(visit)
}

// compare visits the differences in the round's scope, and counts what is stored there.
func (s *Source) compare(ctx context.Context, at string, rd *round, visit func(difference)) (map[sourcestate.Kind]int, error) {
	var stored spool
	defer stored.close()
	counts := map[sourcestate.Kind]int{}
	var size int64
	for _, r := range rd.rules {
		before := stored.lines
		err := s.stored(ctx, at, r.Gives, rd.scope(r), func(line string) error {
			size += int64(len(line) + entryBytes)
			stored.add(line)
			if stored.lines%sourcestate.MaxUpdates == 0 {
				s.Reporter.Progress("relationships compared", sourcestate.MaxUpdates)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		counts[r.Gives] = stored.lines - before
	}
	return counts, differences(ctx, &stored, &rd.rows, int(size/bucketBytes)+1, func(d difference) {
		if d.bad == nil {
			if s.keepSpellings(&d) {
				visit(d)
			}
			return
		}
		if rd.visitsBad != nil {
			rd.visitsBad(d)
		}
		rd.settleBadRow(d, visit)
	})
}

// keyOf removes the caveat and expiration from the text of a relationship.
func keyOf(line string) string {
	k, _, _ := strings.Cut(line, "[")
	return k
}

// parse reads a spooled relationship, which needs no second validation.
func parse(line string) (r engine.Relationship, err error) {
	if strings.HasSuffix(line, "Z]") && strings.Contains(line, "[expiration:") {
		return engine.ParseRelationship(line)
	}
	line, caveat, hasCaveat := strings.Cut(line, "[") // the engine's parser would refuse the names of a store
	if hasCaveat {
		name, context, hasContext := strings.Cut(strings.TrimSuffix(caveat, "]"), ":")
		r.Trait = &engine.Trait{Caveat: name}
		if hasContext {
			r.Trait.Context, err = engine.ParseContext(context)
		}
	}
	r.Resource.Type, line, _ = strings.Cut(line, ":")
	r.Resource.ID, line, _ = strings.Cut(line, "#")
	r.Relation, line, _ = strings.Cut(line, "@")
	r.Subject.Type, line, _ = strings.Cut(line, ":")
	r.Subject.ID, r.Subject.Relation, _ = strings.Cut(line, "#")
	return r, err
}

// differences is a hash join that holds one bucket in memory at a time.
func differences(ctx context.Context, stored, wanted *spool, buckets int, visit func(difference)) error {
	if buckets == 1 {
		return bucketDifferences(stored, wanted, visit)
	}
	seed := maphash.MakeSeed()
	pairs := make([][2]spool, buckets)
	for side, all := range []*spool{stored, wanted} {
		for i := range pairs {
			pairs[i][side].memory = 32 << 10
			defer pairs[i][side].close()
		}
		err := all.each(func(line string) error {
			pairs[maphash.String(seed, keyOf(line))%uint64(buckets)][side].add(line)
			return ctx.Err()
		})
		if err != nil {
			return err
		}
	}
	for i := range pairs {
		if err := cmp.Or(bucketDifferences(&pairs[i][0], &pairs[i][1], visit), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

func bucketDifferences(stored, wanted *spool, visit func(difference)) error {
	report := func(before, after string) error {
		if before == after {
			return nil
		}
		var d difference
		ids := keyOf(after)
		if text, isBad := strings.CutPrefix(after[len(ids):], badRowMark); isBad {
			if err := json.Unmarshal([]byte(text), &d.bad); err != nil {
				return err
			}
			after = d.bad.StandIn
		}
		var sides [2]*engine.Relationship
		for i, line := range [...]string{before, after} {
			if line != "" {
				r, err := parse(line)
				if err != nil {
					return err
				}
				sides[i] = &r
			}
		}
		d.stored = sides[0]
		d.wanted = sides[1]
		d.line = cmp.Or(after, before, ids)
		visit(d)
		return nil
	}
	left := make(map[string]string, stored.lines)
	err := stored.each(func(line string) error {
		left[keyOf(line)] = line
		return nil
	})
	if err != nil {
		return err
	}
	err = wanted.each(func(line string) error {
		k := keyOf(line)
		before := left[k]
		delete(left, k)
		return report(before, line)
	})
	if err != nil || len(left) == 0 {
		return err
	}
	return stored.each(func(line string) error { return report(left[keyOf(line)], "") })
}
