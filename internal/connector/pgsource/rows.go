package pgsource

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

// maxContext is the number of bytes of JSON above which the server would refuse the whole round.
const maxContext = 64_000

// row merges the rows of a view that have the same resource and subject.
type row struct {
	key
	expires         pgtype.Int8 // Unix microseconds
	caveat, context string

	// Those of each duplicate, if the caveats or contexts differ. Otherwise all are empty.
	caveats, contexts []string
}

// plain reports whether the rule's rows are only keys, which need no aggregation.
func (r *rule) plain() bool { return r.Columns["expires"] == "" && r.caveatColumn() == "" }

// caveatColumn returns the column that names the caveat, or "". OpenFGA calls that a condition.
func (r *rule) caveatColumn() string {
	for _, name := range []string{"caveat", "condition"} {
		if r.Columns[name] != "" {
			return name
		}
	}
	return ""
}

// rowsSQL selects the fields of row, ordered by key. Expirations beyond the API's range count as never.
func (s *Source) rowsSQL(r *rule, conditions []string) string {
	column := func(name string) string {
		if r.Columns[name] == "" {
			return "NULL"
		}
		return name
	}
	if r.plain() {
		selection := fmt.Sprintf(`SELECT coalesce(resource::text, '') COLLATE "C", coalesce(%s::text, '') COLLATE "C" FROM %s WHERE `, column("subject"), s.from(r))
		return selection + strings.Join(conditions, " UNION ALL "+selection) + " ORDER BY 1, 2"
	}
	selection := fmt.Sprintf(`SELECT coalesce(resource::text, '') COLLATE "C", coalesce(%s::text, '') COLLATE "C", coalesce(%s::timestamptz, 'infinity'),
		coalesce(%s::text, '') COLLATE "C", coalesce(nullif(nullif(%s::jsonb, 'null'), '{}')::text, '') COLLATE "C" FROM %s WHERE `,
		column("subject"), column("expires"), column(r.caveatColumn()), column("context"), s.from(r))
	return fmt.Sprintf(`SELECT r, s, CASE WHEN max(e) < '10000-01-01Z' THEN (extract(epoch FROM max(e)) * 1000000)::bigint END,
		min(c), min(x), CASE WHEN %[2]s THEN array_agg(c) END, CASE WHEN %[2]s THEN array_agg(x) END
		FROM (%[1]s) v (r, s, e, c, x) WHERE e > now() GROUP BY r, s ORDER BY r, s`,
		selection+strings.Join(conditions, " UNION ALL "+selection), conflictSQL)
}

// conflictSQL holds for duplicates that no one relationship can stand for. One without a caveat that
// lasts as long as any other applies whenever they do.
const conflictSQL = "(min(c) <> max(c) OR min(x) <> max(x)) AND max(e) FILTER (WHERE c = '' AND x = '') IS DISTINCT FROM max(e)"

// readRows reads the views in the round's scope.
func (s *Source) readRows(ctx context.Context, tx pgx.Tx, rd *round) error {
	rd.valid = map[sourcestate.Kind]int{}
	for _, r := range rd.rules {
		if err := s.readRule(ctx, tx, rd, r); err != nil {
			return &ruleError{r, err}
		}
	}
	return nil
}

func (s *Source) readRule(ctx context.Context, tx pgx.Tx, rd *round, r *rule) error {
	conditions, args := rd.scope(r).conditions(r.Columns["resource"], r.Columns["subject"])
	if conditions == nil {
		return nil
	}
	s.allow(1)
	if rd.scope(r).whole() {
		s.allow(longStep)
	}
	rows, err := tx.Query(ctx, s.rowsSQL(r, conditions), args...)
	if err != nil {
		return err
	}
	var v row
	sc := rd.scope(r)
	var last key
	var read, valid int
	fields := []any{&v.resource, &v.subject, &v.expires, &v.caveat, &v.context, &v.caveats, &v.contexts}
	if r.plain() {
		fields = fields[:2]
	}
	_, err = pgx.ForEachRow(rows, fields, func() error {
		if v.key == last || v.resource == "" || (v.subject == "" && !r.Gives.Wildcard) {
			return nil
		}
		last = v.key
		relationship, err := v.relationship(r.Gives)
		if _, ok := sc.match(relationship); !ok { // SQL may equate different texts
			return nil
		}
		if err == nil && v.context != "" && r.ContextChecked && r.contextFault != "" {
			err = errors.New(r.contextFault) // a shifted time would pass the validation
		}
		if err == nil {
			s.normalizeTimes(relationship)
			err = s.validate(relationship)
		}
		if err == nil {
			rd.rows.add(relationship.String())
			valid++
		} else {
			s.addBadRow(rd, &v, relationship, err)
		}
		read++
		if read%sourcestate.MaxUpdates == 0 {
			s.allow(1)
			s.Reporter.Progress("rows read", sourcestate.MaxUpdates)
		}
		return nil
	})
	rd.valid[r.Gives] = valid
	return err
}

// validate fails if a row cannot be stored.
func (s *Source) validate(r engine.Relationship) error {
	k := key{resource: r.Resource.ID}
	if !r.Subject.IsWildcard() {
		k.subject = r.Subject.ID
	}
	if err := s.checkKey(sourcestate.KindOf(&r), k); err != nil {
		return err
	}
	if s.feedsStore() {
		return s.validateTuple(r)
	}
	return engine.Validate(s.schema, r)
}

func (v *row) relationship(g sourcestate.Kind) (r engine.Relationship, err error) {
	k := key{encodeID(v.resource), encodeID(v.subject)}
	r.Resource = engine.Object{Type: g.Type, ID: k.resource}
	r.Relation = g.Relation
	r.Subject = engine.Subject{Object: engine.Object{Type: g.SubjectType, ID: k.subject}, Relation: g.SubjectRelation}
	if g.Wildcard {
		r.Subject.ID = engine.Wildcard
	}
	switch {
	case len(v.caveats) > 0:
		return r, errors.New("duplicate rows have different caveats or contexts")
	case v.context != "" && v.caveat == "":
		return r, errors.New("it has a context but no caveat")
	case v.caveat == "" && !v.expires.Valid:
		return r, nil
	}
	r.Trait = &engine.Trait{Caveat: v.caveat}
	if v.expires.Valid {
		r.Trait.Expires = time.UnixMicro(v.expires.Int64)
	}
	if v.context != "" {
		if r.Trait.Context, err = engine.ParseContext(v.context); err != nil {
			return r, err
		}
	}
	if text, err := json.Marshal(r.Trait.Context); err != nil || len(text) > maxContext {
		return r, cmp.Or(err, fmt.Errorf("its context has %d bytes; at most %d are allowed", len(text), maxContext))
	}
	// The round trip spells numbers as the server returns them.
	wire, err := cli.WireRelationship(r)
	if err != nil {
		return r, err
	}
	return cli.RelationshipFrom(wire), nil
}
