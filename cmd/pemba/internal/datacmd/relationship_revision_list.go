package datacmd

import (
	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// revisionList has the revisions of a change, without those that other clients wrote between them.
type revisionList []*pembav1.RevisionRange

// add takes revisions in ascending order, and ignores 0.
func (l *revisionList) add(revision uint64) {
	switch last := len(*l) - 1; {
	case revision == 0:
	case last >= 0 && (*l)[last].Last+1 >= revision:
		(*l)[last].Last = revision
	default:
		*l = append(*l, &pembav1.RevisionRange{First: revision, Last: revision})
	}
}

// noteUndo prints no command after a failure, because one more transaction may have committed. If
// that has deleted bans, an undo without it would restore only the grants.
func (l *revisionList) noteUndo(a *cli.App, what string, failure error) {
	switch {
	case len(*l) == 0:
	case failure == nil:
		a.Note("to revert the %s: pemba relationship undo %s", what, rangesText(*l...))
	default:
		a.Note("to revert the unfinished %s, undo all its revisions together; this lists them: pemba relationship changes --from %d --limit 0", what, (*l)[0].First)
	}
}
