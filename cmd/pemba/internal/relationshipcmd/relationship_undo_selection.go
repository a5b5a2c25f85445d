package relationshipcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/protocol/changeid"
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
	if len(u.changeIDs) == 0 {
		return nil
	}
	runs, err := u.identifiedRuns(ctx)
	u.selection.Revisions = append(u.selection.Revisions, firstRevisions(runs)...)
	u.selection.Whole = true
	return err
}

func (u *undoRun) identifiedRuns(ctx context.Context) ([]*pembav1.ChangeRun, error) {
	const hint = `"pemba relationship changes" lists the revisions`
	ids, after, err := parseChangeIDs(u.changeIDs)
	if err != nil {
		return nil, err
	}
	found, err := u.client.Changes.FindChange(ctx, &pembav1.FindChangeRequest{ChangeIds: ids})
	all := found.GetRuns()
	runs := slices.DeleteFunc(slices.Clone(all), func(run *pembav1.ChangeRun) bool { return run.LastRevision <= after })
	earlier, latest := splitLatestChange(runs)
	switch {
	case err != nil:
		return nil, err
	case len(latest) == 0 && len(all) > 0:
		return nil, cli.Refusedf("this run has written nothing, so nothing was undone; to revert the earlier run of the same command, which had completed, select %d with --whole", all[len(all)-1].FirstRevision)
	case len(latest) == 0:
		return nil, cli.Refusedf("no retained revision with this change ID has changed anything, so nothing was undone; %s", hint)
	case len(earlier) > 0:
		return nil, cli.Refusedf("several runs with this change ID have changed relationships, at the revisions %s; select those to undo by number, with --whole", rangesText(firstRevisions(runs)...))
	}
	return latest, nil
}

// parseChangeIDs takes ID or ID@REVISION, and also returns the highest revision.
func parseChangeIDs(texts []string) (ids []string, after uint64, _ error) {
	for _, text := range texts {
		id, bound, bounded := strings.Cut(text, "@")
		if _, err := changeid.Parse(id); err != nil {
			return nil, 0, cli.Usagef("--change-id: %w", err)
		}
		revision, err := strconv.ParseUint(bound, 10, 64)
		if bounded && err != nil {
			return nil, 0, cli.Usagef("--change-id %q: a revision number must follow the @", text)
		}
		ids = append(ids, id)
		after = max(after, revision)
	}
	return ids, after, nil
}

// revisionRange resolves REVISION or FIRST..LAST.
func revisionRange(ctx context.Context, cl *cli.Client, text string) (*pembav1.RevisionRange, error) {
	from, to, isRange := strings.Cut(text, "..")
	if from == "" || (isRange && to == "") {
		return nil, cli.Usagef("%q: specify a revision such as 1234, or a range such as 1234..1240", text)
	}
	if m, err := timeparse.Parse(from); err == nil && !isRange && m.Revision == 0 && m.Token == "" {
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
		parts[i] = fmt.Sprint(r.First)
		if r.Last > r.First {
			parts[i] += fmt.Sprint("..", r.Last)
		}
	}
	return strings.Join(parts, ",")
}
