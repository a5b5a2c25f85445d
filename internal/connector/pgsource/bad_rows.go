package pgsource

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

// badRow is what a round spools, as JSON, after the ids of a row that gives no valid relationship.
// bad_rows_decision.go says what stands in for it.
type badRow struct {
	Reason   string
	Decision decision
	StandIn  string // the text of the relationship to store; "" for none
}

// badRowTally counts some bad rows of a rule.
type badRowTally struct {
	count   int
	example string // the least reason, which is the same in every attempt
}

type badRowTallies map[sourcestate.Kind]badRowTally

func (all *badRowTallies) add(g sourcestate.Kind, reason string) {
	if *all == nil {
		*all = badRowTallies{}
	}
	tally := (*all)[g]
	if tally.count == 0 || reason < tally.example {
		tally.example = reason
	}
	tally.count++
	(*all)[g] = tally
}

// addBadRow decides a row, and spools it for compare.
func (s *Source) addBadRow(rd *round, v *row, ids engine.Relationship, cause error) {
	ids.Trait = nil
	g := sourcestate.KindOf(&ids)
	decided, standIn := s.standIn(v, ids)
	bad := badRow{Decision: decided}
	bad.Reason = strings.ToValidUTF8(fmt.Sprintf("(%.80q, %.80q): %.300v", v.resource, v.subject, cause), "?")
	if standIn != nil {
		bad.StandIn = standIn.String()
	} else if decided == quarantined {
		rd.unsafe.add(g, bad.Reason)
	}
	text, _ := json.Marshal(bad) // it has only texts
	rd.rows.add(ids.String() + badRowMark + string(text))

	count := &rd.standIns
	if decided == omitted {
		count = &rd.omitted
	}
	*count++
	if *count <= maxBadRows {
		rd.bad = append(rd.bad, badRowRecord{g.String(), v.resource, v.subject, bad.Reason, decided})
	}
}

// settleBadRow visits the difference between a bad row's stand-in and what Pemba has, if there is one.
func (rd *round) settleBadRow(d difference, visit func(difference)) {
	if d.stored == nil && d.wanted == nil {
		return
	}
	if d.stored != nil {
		if d.stored.String() == d.bad.StandIn {
			return
		}
		rd.spoiled.add(sourcestate.KindOf(d.stored), d.bad.Reason)
	}
	visit(d)
}

// checkSafe fails if a rule has a bad row that must be quarantined, and cannot be.
func (rd *round) checkSafe(r *rule) error {
	if unsafe := rd.unsafe[r.Gives]; unsafe.count > 0 {
		return &ruleError{r, fmt.Errorf("a bad row, whose omission could grant access, and which no caveat can quarantine: %s; correct or delete it", unsafe.example)}
	}
	return nil
}

var errMinority = errors.New("most relationships of the rule are not affected")

// spoilsMost reports whether bad rows would take the place of as many relationships as make a mass
// deletion. The round's scope may hold only the spoiled ones, so it counts those of the whole rule.
func (s *Source) spoilsMost(ctx context.Context, rd *round, r *rule) (bool, error) {
	spoiled := rd.spoiled[r.Gives].count
	if spoiled <= freeDeletes {
		return false, nil
	}
	stored := 0
	err := s.export(ctx, "", r.Gives, key{}, func(engine.Relationship) error {
		stored++
		if !deletesMost(spoiled, stored) {
			return errMinority
		}
		return nil
	})
	if errors.Is(err, errMinority) {
		return false, nil
	}
	return err == nil, err
}

// checkSpoiled stops a round after a migration that has made most rows of a rule bad.
func (f *Follower) checkSpoiled(ctx context.Context, rd *round, r *rule) error {
	if f.AllowDeletes {
		return nil
	}
	most, err := f.spoilsMost(ctx, rd, r)
	if !most {
		return err
	}
	spoiled := rd.spoiled[r.Gives]
	return cli.Refusedf("the round would delete or replace %d relationships %s whose rows are bad, such as %s; correct the rows or the rule, "+
		"or run pemba source follow %s --once --allow-deletes", spoiled.count, r.Gives, spoiled.example, f.Name)
}
