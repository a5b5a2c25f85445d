package replica

import (
	"encoding/binary"

	"github.com/pemba-authz/pemba/internal/store"
)

// From formatOptions on, a byte of options follows the proposal id of a command.
const (
	optionExtension    byte = 1 << iota // the extension of formatExtended follows
	optionAutomaticKey                  // command.automaticKey
	optionSecret                        // the secret follows, before the extension
	optionMatches                       // the filters of UnchangedMatches follow, before the extension
	optionLabel                         // the label follows, before all others
	optionChangeID                      // the change ID follows, after the rest of the label
)

const (
	labelSize    = 10 // an ID and two booleans
	changeIDSize = 8
)

func (c *command) isLabeled() bool { return c.tx.Label.ID != 0 || c.tx.Label.ChangeID != 0 }

func (c *command) options() (options byte) {
	if c.isExtended() {
		options |= optionExtension
	}
	if c.automaticKey && c.kind == kindTransaction { // a large transaction may become an import
		options |= optionAutomaticKey
	}
	if c.secret != (secret{}) {
		options |= optionSecret
	}
	if len(c.tx.UnchangedMatches) > 0 {
		options |= optionMatches
	}
	if c.tx.Label.ID != 0 {
		options |= optionLabel
	}
	if c.tx.Label.ChangeID != 0 {
		options |= optionChangeID
	}
	return options
}

// needsOptions reports whether the command has an option that an older format cannot express, and
// that applies to its kind.
func (c *command) needsOptions() bool {
	labeled := c.isLabeled()
	switch c.kind {
	case kindTransaction:
		return (labeled || c.automaticKey || len(c.tx.UnchangedMatches) > 0) && c.secret == secret{}
	case kindImport:
		return labeled && !c.automaticKey && c.secret == secret{}
	case kindFound, kindVersion:
		return !labeled && !c.automaticKey && c.secret != secret{}
	case kindExpire: // its format has the byte, but no option applies
		return !labeled && !c.automaticKey && c.secret == secret{}
	}
	return false
}

func (e *encoder) options(c *command) {
	options := c.options()
	e.Byte(options)
	if options&optionLabel != 0 {
		e.Buf = binary.BigEndian.AppendUint64(e.Buf, c.tx.Label.ID)
		e.Bool(c.tx.Label.First)
		e.Bool(c.tx.Label.More)
	}
	if options&optionChangeID != 0 {
		e.Buf = binary.BigEndian.AppendUint64(e.Buf, c.tx.Label.ChangeID)
	}
	if options&optionSecret != 0 {
		e.Buf = append(e.Buf, c.secret[:]...)
	}
	if options&optionMatches != 0 {
		e.Count(len(c.tx.UnchangedMatches))
		for i := range c.tx.UnchangedMatches {
			e.filter(&c.tx.UnchangedMatches[i])
		}
	}
}

func (d *decoder) options(c *command) byte {
	options := d.Byte()
	c.automaticKey = options&optionAutomaticKey != 0
	if options&optionLabel != 0 {
		c.tx.Label = store.Label{ID: d.Uint64(), First: d.Bool(), More: d.Bool()}
		if c.tx.Label.ID == 0 {
			d.Fail("its label has no id")
		}
	}
	if options&optionChangeID != 0 {
		c.tx.Label.ChangeID = d.Uint64()
		if c.tx.Label.ChangeID == 0 {
			d.Fail("its change ID is 0")
		}
	}
	if options&optionSecret != 0 {
		copy(c.secret[:], d.Take(uint64(len(c.secret))))
	}
	if options&optionMatches != 0 {
		c.tx.UnchangedMatches = list(d, d.filter)
		if len(c.tx.UnchangedMatches) == 0 {
			d.Fail("its options %#x are invalid without filters", options)
		}
	}
	if options >= optionChangeID<<1 || (options&optionSecret != 0 && c.secret == (secret{})) {
		d.Fail("its options %#x are invalid", options)
	}
	return options
}
