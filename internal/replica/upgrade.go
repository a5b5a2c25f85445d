package replica

import (
	"github.com/pemba-authz/pemba/internal/store"
)

// A directory of an earlier release has log entries and history of earlier cluster versions. The
// decoders in command*.go and state.go read every format, because the encoders still choose the
// oldest that suffices.

// setRules selects the rules of a cluster version.
func setRules(tx *store.Transaction, version int) {
	tx.OldRules = version < formatRules
	tx.OldGuards = version < formatGuards
	tx.SmallContexts = version < formatContexts
	tx.DeleteExpired = version >= formatClocks
	tx.KeepRevocations = version >= formatExtended
}

// AllowsDerivedSets reports whether every member that can serve the revision supports derived
// permission sets. The answer for a revision never changes, and is the same on all members.
func (s *Snapshot) AllowsDerivedSets() bool {
	since := store.Revision(s.replica.machine.derivedSetsSince.Load())
	return since != 0 && s.Revision() >= since
}

// AllowsStableRestrictions is AllowsDerivedSets for the layout of engine.SetPlan.WithStableRestrictions.
func (s *Snapshot) AllowsStableRestrictions() bool {
	since := store.Revision(s.replica.machine.stableGuardsSince.Load())
	return since != 0 && s.Revision() >= since
}

// LastUnlabeled returns the newest revision, up to the snapshot's, that could not have a store.Label.
func (s *Snapshot) LastUnlabeled() store.Revision {
	if !s.AllowsStableRestrictions() { // both came with the same version
		return s.Revision()
	}
	return store.Revision(s.replica.machine.stableGuardsSince.Load()) - 1
}

// possibleDrill reports whether a version before 0.3.0 restored the directory, and it has
// known no other node since.
func (i *Inspection) possibleDrill() bool {
	return i.Epoch > 1 && i.Ancestry.ID == 0 && i.Newest == 0 && len(i.Others()) == 0
}
