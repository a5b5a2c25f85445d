package pgsource

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

// A bad row says that a relationship exists, but not under which condition. So it keeps what Pemba
// has for its ids, and the round goes on. If Pemba has nothing, a grant is omitted, and a ban is
// stored without a condition. Only if neither is safe does the round fail.
//
// Keeping would hide a revocation in two cases. A relationship that can restrict access and has a
// condition may have been extended, so it counts as new. And a grant is kept only while the row, or
// one of its conflicting duplicates, still supports it: see superseded. If it can also restrict
// access, deleting it is not safe either, so the round fails.
//
// A row is in the scope of a round whenever it changes, so keeping needs no state: the round that
// finds the row corrected or deleted replaces or deletes the relationship.

// maxBadRows is how many a round records, and likewise how many of those that keep a relationship.
const maxBadRows = 10_000

// keptSuffix ends the reason in the table bad_rows if the row keeps a relationship.
const keptSuffix = "; its relationship is kept"

type badRow struct {
	key
	gives, reason string
}

// keptRows describes the bad rows of a rule whose relationships Pemba had before the round.
type keptRows struct {
	count    int    // of those that the round keeps
	replaced int    // of those that it replaces or deletes
	example  string // the reason of one
}

// addBadRow spools the row for compare, which passes it to settleBadRow.
func (rd *round) addBadRow(r *rule, v *row, relationship engine.Relationship, cause error) {
	k := v.key
	reason := strings.ToValidUTF8(fmt.Sprintf("(%.80q, %.80q): %.300v", k.resource, k.subject, cause), "?")
	relationship.Trait = nil
	rd.rows.add(relationship.String() + badRowMark + v.describe(r, reason))
	if len(rd.bad) < maxBadRows {
		rd.bad = append(rd.bad, badRow{k, r.Gives.String(), reason})
	}
}

// describe returns what is spooled after the ids of a bad row.
func (v *row) describe(r *rule, reason string) string {
	var expires string
	var variants []string
	if r.contextFault == "" { // otherwise its times may be shifted, and no row has the stored context
		variants = v.variants(r.Gives)
		if v.expires.Valid {
			expires = strconv.FormatInt(v.expires.Int64, 10)
		}
	}
	return strings.Join(append([]string{reason, expires}, variants...), variantMark)
}

// parseBadRow reads the result of describe.
func (d *difference) parseBadRow(text string) error {
	parts := strings.Split(text, variantMark)
	d.badRow = parts[0]
	d.variants = parts[2:]
	if parts[1] == "" {
		return nil
	}
	microseconds, err := strconv.ParseInt(parts[1], 10, 64)
	if err != nil {
		return err
	}
	d.expires = time.UnixMicro(microseconds)
	return nil
}

// settleBadRow decides what Pemba stores for a bad row, and visits the difference if there is one.
func (s *Source) settleBadRow(rd *round, d difference, visit func(difference)) {
	g := sourcestate.KindOf(d.wanted)
	excluding := s.excluding[effect.Kind(g)]
	onlyBans := excluding && s.onlyBans(g)
	revoked := d.stored != nil && !onlyBans && s.superseded(d)
	banMayLapse := d.stored != nil && excluding && d.stored.Trait != nil
	switch {
	case d.stored != nil && !revoked && !banMayLapse:
		rd.countStored(g, d.badRow, true)
	case revoked && !excluding:
		rd.countStored(g, d.badRow, false)
		visit(deletionOf(d.stored))
		return
	case !excluding || s.unreachable(*d.wanted):
		return
	case onlyBans && s.validate(*d.wanted) == nil:
		if d.stored != nil {
			rd.countStored(g, d.badRow, false)
		}
		visit(difference{stored: d.stored, wanted: d.wanted, line: d.line})
	default:
		if rd.unsafe == nil {
			rd.unsafe = map[sourcestate.Kind]string{}
		}
		rd.unsafe[g] = least(rd.unsafe[g], d.badRow)
		if revoked {
			visit(deletionOf(d.stored)) // the round fails, but the revoker applies this if it lifts no ban
		}
		return
	}
	if len(rd.keeping) < maxBadRows {
		k := key{resource: d.wanted.Resource.ID}
		if !g.Wildcard {
			k.subject = d.wanted.Subject.ID
		}
		rd.keeping = append(rd.keeping, badRow{k.decoded(), g.String(), d.badRow + keptSuffix})
	}
}

func deletionOf(stored *engine.Relationship) difference {
	return difference{stored: stored, line: stored.String()}
}

// least picks an example that is the same in every attempt.
func least(example, other string) string {
	if example == "" {
		return other
	}
	return min(example, other)
}

func (rd *round) countStored(g sourcestate.Kind, reason string, kept bool) {
	if rd.kept == nil {
		rd.kept = map[sourcestate.Kind]keptRows{}
	}
	rows := rd.kept[g]
	if kept {
		rows.count++
	} else {
		rows.replaced++
	}
	rows.example = least(rows.example, reason)
	rd.kept[g] = rows
}

// superseded reports whether a bad row expires before the stored relationship, or consists of
// duplicates of which none has its caveat and context, and lasts as long.
func (s *Source) superseded(d difference) bool {
	stored, storedEnd := splitExpiration(*d.stored)
	if endsBefore(d.expires, storedEnd) {
		return true
	}
	for _, line := range d.variants {
		parsed, err := parse(line)
		if err != nil {
			return false
		}
		variant, end := splitExpiration(parsed)
		isSame := variant.String() == stored.String() || !s.keepSpellings(&difference{stored: &stored, wanted: &variant})
		if isSame && !endsBefore(end, storedEnd) {
			return false
		}
	}
	return len(d.variants) > 0
}

// splitExpiration returns a relationship without its expiration, and that time.
func splitExpiration(r engine.Relationship) (engine.Relationship, time.Time) {
	t := r.Trait
	if t == nil {
		return r, time.Time{}
	}
	r.Trait = nil
	if t.Caveat != "" {
		r.Trait = &engine.Trait{Caveat: t.Caveat, Context: t.Context}
	}
	return r, t.Expires
}

// endsBefore compares two expirations, of which zero is never.
func endsBefore(a, b time.Time) bool {
	return !a.IsZero() && (b.IsZero() || a.Before(b))
}

// onlyBans reports whether adding a relationship of a kind can grant nothing, under any model.
func (u usage) onlyBans(g sourcestate.Kind) bool {
	for _, other := range u.others {
		if !other.onlyBans(g) {
			return false
		}
	}
	if u.cautious != nil {
		u = *u.cautious
	}
	return u.roles[u.relation(g)]&grants == 0
}

// unreachable reports whether a relationship only concerns an id that no check can name.
func (s *Source) unreachable(r engine.Relationship) bool {
	// In a store, an id can be too long for a resource, but not for the subject of a link to it.
	unnamed := func(o engine.Object) bool {
		return s.checkKey(sourcestate.Kind{SubjectType: o.Type}, key{subject: o.ID}) != nil
	}
	return unnamed(r.Resource) || (!r.Subject.IsWildcard() && !s.links[effect.KindOf(&r)] && unnamed(r.Subject.Object))
}

// checkSafe fails if the comparison has found a bad row of a rule that can be neither omitted nor stored.
func (rd *round) checkSafe(r *rule) error {
	if reason := rd.unsafe[r.Gives]; reason != "" {
		return &ruleError{r, fmt.Errorf("a bad row, whose omission could grant access: %s", reason)}
	}
	return nil
}

func (s *Source) badRowsSQL() string {
	return s.sql(`SELECT count(*), count(*) FILTER (WHERE kept), coalesce(min(example) FILTER (WHERE kept), min(example), '')
		FROM (SELECT gives || ' ' || reason, right(reason, %d) = %s FROM @.bad_rows) b (example, kept)`, len(keptSuffix), literal(keptSuffix))
}

// recordBadRows replaces the bad rows in the round's scope.
func (s *Source) recordBadRows(ctx context.Context, tx pgx.Tx, rd *round) error {
	if rd.next.BadRows+len(rd.bad) == 0 {
		return nil
	}
	b := &pgx.Batch{}
	if rd.all { // including those of former rules
		b.Queue(s.sql("DELETE FROM @.bad_rows"))
	}
	for _, r := range rd.rules {
		if conditions, args := rd.scope(r).conditions("text", "text"); conditions != nil {
			b.Queue(s.sql("DELETE FROM @.bad_rows WHERE gives = %s AND (%s)", literal(r.Gives.String()), strings.Join(conditions, " OR ")), args...)
		}
	}
	return s.insertBadRows(ctx, tx, b, rd, rd.bad)
}

// recordKeeping follows the comparison, which runs outside the round's snapshot. If the round fails
// afterward, its marks remain, and the next one records these rows again.
func (s *Source) recordKeeping(ctx context.Context, rd *round) error {
	if len(rd.keeping) == 0 {
		return nil
	}
	var gives, resources, subjects []string
	for _, v := range rd.keeping {
		gives = append(gives, v.gives)
		resources = append(resources, v.resource)
		subjects = append(subjects, v.subject)
	}
	return s.watched(ctx, "PostgreSQL", func(ctx context.Context) error {
		return s.db.Write(ctx, func(tx pgx.Tx) error {
			b := &pgx.Batch{}
			b.Queue(s.sql("DELETE FROM @.bad_rows WHERE (gives, resource, subject) IN (SELECT * FROM unnest($1::text[], $2::text[], $3::text[]))"),
				gives, resources, subjects)
			return s.insertBadRows(ctx, tx, b, rd, rd.keeping)
		})
	})
}

// insertBadRows completes and sends a batch, and sets the round's counts.
func (s *Source) insertBadRows(ctx context.Context, tx pgx.Tx, b *pgx.Batch, rd *round, rows []badRow) error {
	for _, v := range rows {
		b.Queue(s.sql("INSERT INTO @.bad_rows VALUES ($1, $2, $3, $4)"), v.gives, v.resource, v.subject, v.reason)
	}
	b.Queue(s.badRowsSQL()).QueryRow(func(r pgx.Row) error { return r.Scan(&rd.next.BadRows, &rd.next.Kept, &rd.next.BadRow) })
	return tx.SendBatch(ctx, b).Close()
}
