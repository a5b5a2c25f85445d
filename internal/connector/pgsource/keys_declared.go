package pgsource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
)

// declaration is an entry of a rule's tables. It is trusted where no key is proved, and only the
// periodic comparison checks it. Without keys, it stands for the whole rule.
type declaration struct {
	Table     string `json:"table"`              // quoted and qualified
	Resource  string `json:"resource,omitempty"` // this and the next two are SQL expressions
	Subject   string `json:"subject,omitempty"`
	Key       string `json:"key,omitempty"`
	Resources string `json:"resources,omitempty"` // a query, with an array of keys as $1
}

// watchUnproved returns the watches of a table of which some use has no proved key. The proved
// ones remain, because the joins to other tables rely on their marks.
func (in *installer) watchUnproved(ctx context.Context, r *rule, table string, proved []watch) ([]watch, error) {
	declared, err := in.declaredWatches(ctx, r, table)
	if pgwriter.Transient(err) {
		return nil, err
	}
	if declared == nil { // setup says why
		return []watch{{Table: table}}, nil
	}
	return slices.Concat(proved, declared), nil
}

// declaredWatches returns nil unless every declaration of a table has usable keys.
func (in *installer) declaredWatches(ctx context.Context, r *rule, table string) (watches []watch, _ error) {
	if r.Renamed { // the names in the declarations may denote other objects now
		return nil, nil
	}
	for _, d := range r.Declared {
		if d.Table != table {
			continue
		}
		if d == (declaration{Table: table}) {
			return nil, nil
		}
		convert := in.directWatch
		if d.Key != "" {
			convert = in.indirectWatch
		}
		w, err := convert(ctx, r, d)
		if err != nil {
			return nil, err
		}
		watches = append(watches, w)
	}
	return watches, nil
}

func (in *installer) directWatch(ctx context.Context, r *rule, d declaration) (watch, error) {
	w := watch{Table: d.Table, Declared: true}
	for i, written := range [2]string{d.Resource, d.Subject} {
		if written == "" {
			continue
		}
		key, family, err := in.compileKey(ctx, d.Table, written)
		if err != nil {
			return watch{}, err
		}
		if given := r.Columns[idColumns[i]]; given != family && given != "text" {
			return watch{}, fmt.Errorf("%s has type %s, unlike the query's %s", written, family, idColumns[i])
		}
		w.Keys[i] = key
		w.Gives[i] = true
	}
	return w, nil
}

// indirectWatch has the form of a proved join, so that followers of release 0.4 read it correctly.
// The first use of $1 determines its type.
func (in *installer) indirectWatch(ctx context.Context, _ *rule, d declaration) (watch, error) {
	key, family, err := in.compileKey(ctx, d.Table, d.Key)
	if err != nil {
		return watch{}, err
	}
	w := watch{
		Table: d.Table, Keys: [2]string{key}, Gives: [2]bool{true}, Types: [2]string{family}, Joins: 1, Declared: true,
		Find: fmt.Sprintf("WITH pemba_keys AS (SELECT $1::%s[]) SELECT r, NULL FROM (%s\n) q (r) WHERE EXISTS (", family, d.Resources),
	}
	return w, in.trial(ctx, func() error {
		_, err := w.find(ctx, in.tx, nil)
		return err
	})
}

// compileKey returns a declared key in terms of rowAlias, and its type family. It analyzes a rule
// that selects only the key, so a trigger evaluates nothing that it would not for a proved key.
func (in *installer) compileKey(ctx context.Context, table, written string) (key, family string, _ error) {
	probe := &rule{}
	probe.Gives.Wildcard = true
	unrecorded := &installer{Source: in.Source, tx: in.tx}
	err := in.trial(ctx, func() error {
		if err := unrecorded.exec(ctx, createViewSQL(in.view(probe), "SELECT "+written+" AS resource FROM "+table)); err != nil {
			return err
		}
		_, err := unrecorded.analyze(ctx, probe)
		return err
	})
	if err != nil {
		return "", "", err
	}
	if len(probe.Watches) != 1 || probe.Watches[0].Keys[0] == "" || probe.Unstable != "" {
		return "", "", errors.New(written + " does not depend on the row alone")
	}
	return probe.Watches[0].Keys[0], probe.Columns["resource"], nil
}

// unkeyedWarning names the rules that a changed row makes a round compare in full.
func unkeyedWarning(rules []*rule) string {
	const mostNamed = 5 // every round stores the warning
	var named []string
	for _, r := range rules {
		var tables []string
		for _, w := range r.Watches {
			if w.Keys == [2]string{} {
				tables = append(tables, w.Table)
			}
		}
		if tables != nil {
			named = append(named, fmt.Sprintf("every change to %s compares the whole rule for %s", strings.Join(tables, " or "), r.Gives))
		}
	}
	if named == nil {
		return ""
	}
	if len(named) > mostNamed {
		named = append(named[:mostNamed], fmt.Sprintf("likewise for %d more", len(named)-mostNamed))
	}
	return strings.Join(named, "; ") + ": declare keys under tables in the rules file, and run pemba source setup"
}
