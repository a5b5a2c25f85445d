package store

import (
	"path/filepath"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Old log entries are applied again by the rules of their cluster version, which the flags of a
// Transaction select. upgrade_overflow.go converts a database of an earlier release.

// errCaveatComments refuses what is a syntax error before cluster version 6, so that old log
// entries and older members come to the same result.
var errCaveatComments = syntax.ErrorList{{Kind: syntax.ParseError, Msg: "a block comment in a caveat needs version 6 of the cluster"}}

// updateRules selects the rules of older cluster versions; the zero value is the newest.
type updateRules struct{ oldValues, smallContexts bool }

func (tx *Transaction) updateRules() updateRules { return updateRules{tx.OldRules, tx.SmallContexts} }

// useOldGuardRules evaluates a guard as clusters before version 6 do.
func useOldGuardRules(e *engine.Engine) {
	e.TopDown = true
	e.Limits.Reads = 10_000
	e.Limits.CaveatCost = 0
}

// asideDir has links to the tables if a start of 0.6.0 or earlier was not completed.
const asideDir = "aside"

// emptyAside keeps the directory, which stands for the doubt.
func (d *directory) emptyAside() error {
	links, err := filesMatching(filepath.Join(d.path, asideDir), tablePattern)
	if err != nil {
		return describe(d.path, err)
	}
	return d.removeAll(links...)
}
