package backup

import (
	"fmt"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/internal/store"
)

// chains checks the hash chains of a backup, by name.
type chains map[string]*chain

type chain struct {
	last       store.Link
	redactions store.RedactionCheck
}

// add checks that a record of a chain agrees with those before it.
func (all chains) add(d *Document) error {
	if d.Chain == "" {
		return nil
	}
	l, err := store.ParseLink(d.Value)
	if err != nil {
		return fmt.Errorf("document %q: %w", d.Key, err)
	}
	c := all[d.Chain]
	if c == nil {
		c = &chain{}
		all[d.Chain] = c
	} else if l.Number != c.last.Number+1 || l.Previous != c.last.Hash() {
		return fmt.Errorf("document %q does not follow record %d of the chain %q", d.Key, c.last.Number, d.Chain)
	}
	c.last = l
	if number, fault := c.redactions.Add(&l); fault != "" {
		return fmt.Errorf("record %d of the chain %q: %s", number, d.Chain, fault)
	}
	return nil
}

// end checks that every redaction was attested.
func (all chains) end() error {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if number, fault := all[name].redactions.End(); fault != "" {
			return fmt.Errorf("record %d of the chain %q: %s", number, name, fault)
		}
	}
	return nil
}
