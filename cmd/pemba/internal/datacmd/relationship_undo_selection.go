package datacmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/changeid"
	"github.com/pemba-authz/pemba/internal/moment"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// selectRevisions resolves the arguments and --change-id.
func (u *undoRun) selectRevisions(ctx context.Context, args []string) error {
	for _, arg := range args {
		for text := range strings.SplitSeq(arg, ",") {
			r, err := revisionRange(ctx, u.client, text)
			if err != nil {
				return err
			}
			u.selection.Revisions = append(u.selection.Revisions, r)
		}
	}
	var missing []string
	for _, text := range u.changeIDs {
		first, err := u.firstRevisionOf(ctx, text)
		if err != nil {
			return err
		}
		u.selection.Whole = true
		if first == 0 {
			missing = append(missing, text)
		} else {
			u.selection.Revisions = append(u.selection.Revisions, &pembav1.RevisionRange{First: first, Last: first})
		}
	}
	if len(missing) == 0 {
		return nil
	}
	absence := "no retained revision with the change ID " + strings.Join(missing, " or ") + " has changed anything"
	if len(u.selection.Revisions) == 0 {
		return cli.Refusedf("%s, so nothing was undone; %s", absence, listRevisionsHint)
	}
	u.app.Note("warning: %s", absence) // the command that printed it could not know
	return nil
}

const listRevisionsHint = `"pemba relationship changes" lists the revisions`

func (u *undoRun) firstRevisionOf(ctx context.Context, changeID string) (uint64, error) {
	id, err := changeid.Parse(changeID)
	if err != nil {
		return 0, cli.Usagef("--change-id: %w", err)
	}
	found, err := u.findChange(ctx, id)
	if cli.IsCode(err, codes.Unimplemented) || err == nil && !found.Linked {
		return 0, cli.Refusedf("--change-id requires cluster version 10, so select the change by number; %s", listRevisionsHint)
	}
	return found.GetFirstRevision(), err
}

// revisionRange resolves REVISION or FIRST..LAST.
func revisionRange(ctx context.Context, cl *cli.Client, text string) (*pembav1.RevisionRange, error) {
	from, to, isRange := strings.Cut(text, "..")
	if from == "" || isRange && to == "" {
		return nil, cli.Usagef("%q: specify a revision such as 1234, or a range such as 1234..1240", text)
	}
	if m, err := moment.Parse(from); err == nil && !isRange && m.Revision == 0 && m.Token == "" {
		return nil, cli.Usagef("%q is a time: specify a range such as 30m..20m, or a revision from \"pemba relationship changes\"", text)
	}
	first, err := cl.Resolve(ctx, "revision", from)
	if err != nil {
		return nil, err
	}
	last, err := cl.Resolve(ctx, "revision", to)
	if err != nil {
		return nil, err
	}
	r := &pembav1.RevisionRange{First: first.GetRevision(), Last: cmp.Or(last, first).GetRevision()}
	if isRange && first.GetAsOf() != nil && first.GetTime().AsTime().Before(first.GetAsOf().AsTime()) {
		r.First++ // it was written before the range
	}
	if r.First > r.Last {
		return nil, cli.Usagef("the range %q contains no revision; the older bound comes first", text)
	}
	return r, nil
}

func rangesText(ranges ...*pembav1.RevisionRange) string {
	parts := make([]string, len(ranges))
	for i, r := range ranges {
		if parts[i] = fmt.Sprint(r.First); r.Last > r.First {
			parts[i] += fmt.Sprint("..", r.Last)
		}
	}
	return strings.Join(parts, ",")
}
