package synccmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
)

// planStoredRows replaces the plan by the one with which the rows at a token were written, and
// returns their position. Which sets are requested and stored depends on the schema of that
// revision, and on the layout that the writer chose.
func (s *syncer) planStoredRows(ctx context.Context, token string) (setrows.Position, error) {
	noRows := fmt.Errorf("there are no rows of %s", strings.TrimPrefix(s.followed.Follow, derivedMark))
	if token == "" {
		return setrows.Position{}, noRows
	}
	plan, err := s.planAt(ctx, token)
	if err != nil {
		return setrows.Position{}, err
	}
	plan.head = s.head
	s.syncPlan = plan
	for range 2 {
		s.target.Keep(s.followed)
		at, ok, err := s.target.Position(ctx)
		if err != nil || ok {
			return at, err
		}
		s.toggleDerivedSets()
	}
	return setrows.Position{}, noRows
}

// verify compares the copy with what the server says at its revision.
func (s *syncer) verify(ctx context.Context, token string) error {
	at, err := s.planStoredRows(ctx, token)
	if err != nil {
		return err
	}
	s.notePermissionsWithoutRows()
	compare := s.compareRows
	one, all := "table", "tables"
	if v, ok := s.target.(rowVerifier); ok {
		compare = v.Verify
		one = "index"
		all = "indexes"
	}
	differ := 0
	err = compare(ctx, at, func(row setrows.Key, stored, want string) {
		differ++
		if differ <= 20 {
			s.app.Note("%s in %s: the %s has %s, the server %s", setrows.NameOf(row.Subject), row.Set, one, stored, want)
		}
	})
	if err != nil {
		return err
	}
	if differ > 0 {
		s.app.Note("%d rows differ as of revision %d; --rebuild reloads them", differ, at.Revision)
		return cli.ErrNegative
	}
	s.app.Note("the %s are correct as of revision %d", all, at.Revision)
	if s.head.Revision > at.Revision {
		s.app.Note("the cluster is at revision %d: later changes, including revocations, take effect when sync runs", s.head.Revision)
	}
	return nil
}

// rowVerifier is a search engine: it stores a row in several indexes, and so compares for itself.
type rowVerifier interface {
	Verify(ctx context.Context, at setrows.Position, differs func(row setrows.Key, stored, want string)) error
}

func (s *syncer) compareRows(ctx context.Context, at setrows.Position, differs func(row setrows.Key, stored, want string)) error {
	stored, err := s.target.Rows(ctx)
	if err != nil {
		return err
	}
	_, err = s.rows(ctx, at.Token, func(rows []setrows.Row) error {
		for i := range rows {
			r := &rows[i]
			if !s.target.Has(r) {
				continue
			}
			if is, ok := stored[r.Key]; !ok || is != r.State {
				differs(r.Key, orNothing(is, ok), r.State.String())
			}
			delete(stored, r.Key)
		}
		return nil
	})
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	for _, key := range slices.SortedFunc(maps.Keys(stored), setrows.Key.Compare) {
		differs(key, stored[key].String(), "nothing")
	}
	return nil
}

func orNothing(s engine.State, ok bool) string {
	if !ok {
		return "nothing"
	}
	return s.String()
}
