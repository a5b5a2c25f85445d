package pembaapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/replica"
)

// nodeNotes say what only the answering node knows that it lacks for production.
func (s *clusterService) nodeNotes() []string {
	var notes []string
	if s.Replica.InMemory() {
		notes = append(notes, "The data is in memory, and is lost when this node exits. To keep it, run pemba serve with --data-dir.")
	}
	if s.Unauthenticated {
		notes = append(notes, "This node requires no key, so anybody who reaches it is an administrator. Set --grpc-preshared-key.")
	}
	return notes
}

// memberNotes say what the members lack for production. A member that is silent, or too old to
// say, lacks nothing.
func memberNotes(members []replica.Member) []string {
	named := func(which func(*replica.Member) bool) []string {
		var names []string
		for i := range members {
			if m := &members[i]; which(m) {
				names = append(names, cmp.Or(m.Name, m.ID))
			}
		}
		slices.Sort(names)
		return names
	}
	var notes []string
	add := func(format string, names []string) {
		if len(names) > 0 {
			notes = append(notes, fmt.Sprintf(format, firstNames(names)))
		}
	}
	withoutBackup := named(func(m *replica.Member) bool { return m.Lacks.Backup })
	if len(withoutBackup) == len(members) {
		notes = append(notes, "There is no continuous backup. Set --backup-to on every member.")
	} else {
		add("--backup-to is not set on %s, so any continuous backup depends on the other members.", withoutBackup)
	}
	add("The portal cannot send mail on %s, so administrators must pass on invitations and reset links by hand. Set --smtp-addr.",
		named(func(m *replica.Member) bool { return m.Lacks.Mail }))
	add("A change of keys has not reached all members yet: those of %s differ. This becomes a warning if it lasts.",
		named(func(m *replica.Member) bool { return m.KeysPending }))
	return notes
}

// mostListed bounds the lists of a status.
const mostListed = 10

// firstSentences ends a long list with the number of the others.
func firstSentences(all []string, others string) []string {
	if len(all) <= mostListed {
		return all
	}
	return append(all[:mostListed:mostListed], fmt.Sprintf("%s: %d.", others, len(all)-mostListed))
}

// firstNames keeps a note short.
func firstNames(names []string) string {
	if len(names) <= mostListed {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:mostListed], ", "), len(names)-mostListed)
}
