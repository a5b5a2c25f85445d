package pgsource

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

// Values of marks.entry other than those of watches.
const (
	markToken   = 0  // only starts a round
	markAltered = -1 // the rule whose number is the key may have changed anywhere
)

// marks.round is the id of the marking transaction, so a snapshot tells which marks it covers.
const (
	currentXID          = "txid_current()"
	alwaysPending int64 = math.MaxInt64 // for triggers of release 0.3, which an old migration may restore
)

// maxMarks is the number of keys above which a round compares the marked rules in full.
const maxMarks = 100_000

// indexesOnly precedes queries of marks. The table keeps the size of its largest backlog,
// and its statistics are always out of date.
const indexesOnly = "SELECT set_config('enable_seqscan', 'off', true), set_config('jit', 'off', true)"

// after is the condition for the marks that a snapshot does not see. Its cost does not grow with
// earlier marks, even while vacuum cannot remove them.
func after(s sourcestate.Snapshot) string {
	text, _ := s.MarshalText() // it never fails
	f := strings.Split(string(text), ":")
	return fmt.Sprintf("(round >= %s OR round = ANY ('{%s}'))", f[1], f[2])
}

func (s *Source) markRuleSQL(r *rule) string {
	return s.sql("INSERT INTO @.marks (entry, key, round) VALUES (%d, '%d', %s)", markAltered, r.Number, currentXID)
}

// markRules requests full comparisons.
func (s *Source) markRules(ctx context.Context, rules []*rule) (err error) {
	for i := 0; i < len(rules) && err == nil; i++ {
		err = s.query(ctx, s.markRuleSQL(rules[i])+" RETURNING entry", new(int))
	}
	return err
}

// pendingMarks returns the keys of some rules by entry. If there are too many, those of the
// largest entries are replaced by an empty list.
func (s *Source) pendingMarks(ctx context.Context, tx pgx.Tx, rules []*rule, since sourcestate.Snapshot) (keys map[int][]key, err error) {
	entries := []int{markAltered}
	keys = map[int][]key{}
	n := 0
	for _, r := range rules {
		for _, w := range r.Watches {
			entries = append(entries, w.entry(), unkeyed(w.Table))
		}
	}
	pending := s.sql("FROM @.marks WHERE %s AND entry = ANY ($1::int[])", after(since))
	read := func() error {
		b := &pgx.Batch{}
		b.Queue(indexesOnly)
		b.Queue(fmt.Sprintf(`SELECT DISTINCT entry, coalesce(key, '') COLLATE "C", coalesce(subject, '') COLLATE "C" %s LIMIT %d`, pending, maxMarks+1), entries).Query(func(rows pgx.Rows) error {
			var entry int
			var k key
			_, err := pgx.ForEachRow(rows, []any{&entry, &k.resource, &k.subject}, func() error {
				keys[entry] = append(keys[entry], k)
				n++
				return nil
			})
			return err
		})
		b.Queue("SET LOCAL enable_seqscan TO DEFAULT")
		return tx.SendBatch(ctx, b).Close()
	}
	for err = read(); err == nil && n > maxMarks; err = read() {
		largest := slices.MaxFunc(entries, func(a, b int) int { return len(keys[a]) - len(keys[b]) })
		for _, entry := range entries {
			delete(keys, entry)
		}
		entries = slices.DeleteFunc(entries, func(e int) bool { return e == largest })
		keys[largest] = []key{}
		n = 0
	}
	return keys, err
}

// readMarks converts the marks after a snapshot to scopes.
func (s *Source) readMarks(ctx context.Context, tx pgx.Tx, rd *round, since sourcestate.Snapshot) error {
	keys, err := s.pendingMarks(ctx, tx, rd.rules, since)
	if err != nil {
		return err
	}
	rd.marked = map[sourcestate.Kind]scope{}
	rd.altered = map[sourcestate.Kind]bool{}
	for _, r := range rd.rules {
		sc := scope{}
		rd.marked[r.Gives] = sc
		rd.altered[r.Gives] = slices.Contains(keys[markAltered], key{resource: strconv.Itoa(r.Number)})
		if r.Unstable != "" {
			sc.add(key{})
		}
		for _, w := range r.Watches {
			marks, marked := keys[w.entry()]
			if (marked && len(marks) == 0) || keys[unkeyed(w.Table)] != nil {
				sc.add(key{})
			} else if err := w.resolve(ctx, tx, marks, sc); err != nil {
				return &ruleError{r, err}
			}
		}
	}
	return nil
}

// resolve adds the marks of a watch to a scope.
func (w watch) resolve(ctx context.Context, tx pgx.Tx, marks []key, sc scope) (err error) {
	if w.Joins > 0 && marks != nil {
		find := func(pgx.Tx) (err error) {
			marks, err = w.find(ctx, tx, marks)
			return err
		}
		if w.Declared { // no fingerprint covers what its query reads, so a migration may have broken it
			err = pgx.BeginFunc(ctx, tx, find)
		} else {
			err = find(tx)
		}
		if len(marks) > maxMarks || (err != nil && w.Declared && !pgwriter.Transient(err)) {
			sc.add(key{})
			return nil
		}
	}
	for _, k := range marks {
		if w.Gives == [2]bool{k.resource != "", k.subject != ""} {
			sc.add(k)
		}
	}
	return err
}

// find follows the joins from marked keys to ids.
func (w watch) find(ctx context.Context, tx pgx.Tx, marks []key) (ids []key, _ error) {
	var first, second []string
	for _, k := range marks {
		if fits(k.resource, w.Types[0]) && fits(k.subject, w.Types[1]) {
			first = append(first, k.resource)
			second = append(second, k.subject)
		}
	}
	arrays := "$1::" + w.Types[0] + "[]"
	args := []any{first}
	if w.Keys[1] != "" {
		arrays += ", $2::" + w.Types[1] + "[]"
		args = append(args, second)
	}
	found, err := collect[struct{ Resource, Subject string }](ctx, tx, fmt.Sprintf(`SELECT DISTINCT coalesce(r::text, '') COLLATE "C", coalesce(s::text, '') COLLATE "C"
		FROM (%sSELECT * FROM unnest(%s)%s) ids (r, s) LIMIT %d`, w.Find, arrays, strings.Repeat(")", w.Joins), maxMarks+1), args...)
	for _, k := range found {
		ids = append(ids, key{k.Resource, k.Subject})
	}
	return ids, err
}
