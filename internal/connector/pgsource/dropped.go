package pgsource

import (
	"context"
	"errors"
	"fmt"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

// No row revokes the relationships of a dropped rule. So the source owns them until setup has
// deleted them, or was told to release them.

var errDropped = errors.New("a rule was dropped, but its relationships are still stored")

// Drops says what happens to the relationships of dropped rules. It names kinds as the rules do.
// It is installed with the rules, because the follower is the first to see those of a script.
type Drops struct {
	Delete  []string `json:"delete,omitempty"`
	Release []string `json:"release,omitempty"`
}

func (d Drops) deletes(g sourcestate.Kind) bool  { return slices.Contains(d.Delete, g.String()) }
func (d Drops) releases(g sourcestate.Kind) bool { return slices.Contains(d.Release, g.String()) }

// given returns the kinds that the rules give.
func (s *Source) given() (kinds []sourcestate.Kind) {
	for _, r := range s.Rules {
		kinds = append(kinds, r.Gives)
	}
	return kinds
}

// dropped returns the kinds that the source owns without a rule.
func (s *Source) dropped() []sourcestate.Kind {
	given := s.given()
	return slices.DeleteFunc(slices.Clone(s.doc.Owns), func(g sourcestate.Kind) bool { return slices.Contains(given, g) })
}

// refuseIfStored returns a refusal if Pemba has a relationship of a kind.
func (s *Source) refuseIfStored(ctx context.Context, g sourcestate.Kind, refusal error) error {
	ctx, cancel := context.WithCancel(ctx) // ends the export
	defer cancel()
	return s.export(ctx, "", g, key{}, func(engine.Relationship) error { return refusal })
}

func errUndecided(g sourcestate.Kind) error {
	return cli.Refusedf("%w: run pemba source setup with --delete '%s', or with --release '%[2]s' to keep them for another writer", errDropped, g)
}

// checkChoices refuses a setup that leaves relationships of a dropped rule undecided, or whose
// deletes may lift a ban. The document and the schema must have been read.
func (s *Source) checkChoices(ctx context.Context) error {
	for _, g := range s.given() {
		if s.Choices.deletes(g) || s.Choices.releases(g) {
			return cli.Usagef("--delete and --release are for dropped rules, but a rule still gives %s", g)
		}
	}
	if s.doc.Store != s.storeID { // the claim is refused
		return nil
	}
	for _, g := range s.dropped() {
		var err error
		switch {
		case s.Choices.deletes(g) && s.Choices.releases(g):
			err = cli.Usagef("--delete and --release both name %s; choose one", g)
		case s.Choices.releases(g):
		case !s.Choices.deletes(g):
			err = s.refuseIfStored(ctx, g, errUndecided(g))
		case s.excluding[effect.Kind(g)] && !s.AllowGain:
			err = s.refuseIfStored(ctx, g, cli.Refusedf("deleting the relationships %s may lift a ban: add --allow-gain, or keep them with --release", g))
		}
		if err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
	}
	return nil
}

// tryChoices is checkChoices for a setup, and says which choices it does not carry out.
func (s *Source) tryChoices(ctx context.Context, forScript bool) error {
	if _, err := s.readDocument(ctx); err != nil {
		return err
	}
	if err := s.checkChoices(ctx); err != nil {
		return err
	}
	for _, name := range slices.Concat(s.Choices.Delete, s.Choices.Release) {
		owned := slices.ContainsFunc(s.doc.Owns, func(g sourcestate.Kind) bool { return g.String() == name })
		if !owned {
			s.Reporter.Note("warning: the source does not own %s in this Pemba, so nothing is deleted or released here", name)
		}
	}
	if forScript && len(s.Choices.Delete) > 0 {
		s.Reporter.Note("the script deletes no relationships: after it, repeat this command without --print-sql; until then, the source applies only revocations")
	}
	return nil
}

// checkDropped keeps a follower from releasing relationships unasked.
func (f *Follower) checkDropped(ctx context.Context) error {
	if _, err := f.readDocument(ctx); err != nil {
		return err
	}
	if err := f.checkID(); err != nil {
		return err
	}
	if err := f.findStore(ctx); err != nil {
		return err
	}
	for _, g := range f.dropped() {
		// A claim without a round is that of a setup which has not installed its new rules.
		neverGiven := f.doc.Done == 0 && !f.Drops.deletes(g)
		if neverGiven || f.Drops.releases(g) {
			continue
		}
		err := f.refuseIfStored(ctx, g, errUndecided(g))
		if errors.Is(err, errDropped) {
			return errors.Join(err, f.prepareRevoking(ctx))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// prepareRevoking lets the other rules revoke while no round runs. A script leaves them unbound.
func (f *Follower) prepareRevoking(ctx context.Context) error {
	if err := f.adopt(ctx); err != nil {
		return err
	}
	if err := f.readSchema(ctx); err != nil {
		return err
	}
	return f.bind(ctx)
}

// deleteDropped deletes the chosen kinds. Those that may exclude come last, so that no step
// grants more than the result.
func (s *Source) deleteDropped(ctx context.Context, kinds []sourcestate.Kind) error {
	for _, excluding := range []bool{false, true} {
		for _, g := range kinds {
			if !s.Choices.deletes(g) || s.excluding[effect.Kind(g)] != excluding {
				continue
			}
			if err := s.deleteKind(ctx, g); err != nil {
				return fmt.Errorf("the rules are installed, but relationships %s remain; repeat the command: %w", g, err)
			}
		}
	}
	return nil
}

// deleteKind names each relationship, because a filter for a type would match its wildcard too.
func (s *Source) deleteKind(ctx context.Context, g sourcestate.Kind) error {
	var lines spool
	defer lines.close()
	err := s.export(ctx, "", g, key{}, func(r engine.Relationship) error {
		lines.add("-" + keyOf(r.String()))
		return nil
	})
	if err != nil {
		return err
	}
	var updates []*v1.RelationshipUpdate
	left := lines.lines
	err = lines.each(func(line string) error {
		u, err := s.updateOf(line)
		updates = append(updates, u)
		left--
		if err != nil || (left > 0 && len(updates) < sourcestate.MaxUpdates) {
			return err
		}
		err = s.amend(ctx, func() error { return s.write(ctx, s.doc, nil, updates) })
		updates = nil
		return err
	})
	if err == nil {
		s.Reporter.Note("deleted %d relationships %s", lines.lines, g)
	}
	return err
}
