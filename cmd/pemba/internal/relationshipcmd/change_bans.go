package relationshipcmd

import (
	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// keptBansJSON are the relationships that the delete of a subject keeps.
type keptBansJSON struct {
	Count    uint64   `json:"count"`
	Examples []string `json:"examples"`
}

// keptBansData returns nil if there are none.
func keptBansData(kept *pembav1.KeptBans) *keptBansJSON {
	if kept.GetCount() == 0 {
		return nil
	}
	j := &keptBansJSON{Count: kept.Count}
	for _, r := range kept.Examples {
		j.Examples = append(j.Examples, cli.RelationshipFrom(r).String())
	}
	return j
}

// note lists the bans, unless k is nil.
func (k *keptBansJSON) note(a *cli.App) {
	if k == nil {
		return
	}
	a.Note("kept, because deleting them would give access; --allow-gain deletes them too:")
	for _, example := range k.Examples {
		a.Note("  %s", example)
	}
	if more := k.Count - uint64(len(k.Examples)); more > 0 {
		a.Note("  and %d more", more)
	}
}
