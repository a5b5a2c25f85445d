package pembaapi

import (
	"context"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	"github.com/pemba-authz/pemba/internal/request/scope"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func undoCounts(plan *undo.Plan, c undo.Counts) *pembav1.UndoSummary {
	out := &pembav1.UndoSummary{
		Revisions: uint64(plan.Revisions), Restored: c[undo.Restored], Reverted: c[undo.Reverted], Deleted: c[undo.Deleted],
		Unchanged: c[undo.Unchanged], Expired: c[undo.Expired], Conflicted: c[undo.Conflicted],
	}
	if plan.Excludes() {
		out.Excluded = new(c[undo.Excluded])
	}
	return out
}

func undoSummary(ctx context.Context, in *openfga.State, plan *undo.Plan, asked *pembav1.UndoSelection) (*pembav1.UndoSummary, error) {
	counts, conflicts := plan.Summary(maxChanges)
	out := undoCounts(plan, counts)
	out.Unsafe = unsafeUndo(ctx, in, plan, asked)
	out.InheritedBans = uint64(plan.InheritedBans)
	out.UnfinishedUndos = plan.Unfinished
	out.ExpiredUndos = plan.Expired
	for _, c := range conflicts {
		r, err := apiconv.FromRelationship(in.Plain(c.Relationship))
		if err != nil {
			return nil, err
		}
		conflict := &pembav1.UndoConflict{Relationship: r, Revision: uint64(c.By.Revision), Actor: c.By.Actor, Unsafe: c.Unsafe, Leaver: c.Leaver, Ineffective: c.Ineffective}
		if c.By.Revision != 0 {
			conflict.Time = apiconv.FromTime(c.By.Time)
		}
		out.Conflicts = append(out.Conflicts, conflict)
	}
	for _, d := range plan.SubjectDeletions(conflicts, maxChanges) {
		out.SubjectDeletions = append(out.SubjectDeletions, subjectDeletion(ctx, in, d))
	}
	count, leavers := plan.Leavers(maxChanges)
	out.PossibleLeaverCount = uint64(count)
	size := 0
	for _, l := range leavers {
		if size > changesBytes/2 { // with the conflicts, long ids could exceed a client's limit for messages
			break
		}
		plain := in.Plain(l.Relationship)
		lost, err := apiconv.FromRelationship(plain)
		if err != nil {
			return nil, err
		}
		if in == nil && !scope.Of(ctx).Type(plain.Resource.Type) {
			lost = nil
		}
		out.PossibleLeavers = append(out.PossibleLeavers, &pembav1.PossibleLeaver{
			Subject: relproto.Object(plain.Subject.Object), Updates: l.Updates,
			Lost: lost, Revision: uint64(l.By.Revision), Actor: l.By.Actor, Time: apiconv.FromTime(l.By.Time),
		})
		size += proto.Size(out.PossibleLeavers[len(out.PossibleLeavers)-1])
	}
	return out, plan.Err()
}

func subjectDeletion(ctx context.Context, in *openfga.State, d undo.SubjectDeletion) *pembav1.SubjectDeletion {
	out := &pembav1.SubjectDeletion{Revision: uint64(d.Revision), Actor: d.Actor, Others: d.Others, Selected: d.Selected}
	if in == nil && !scope.Of(ctx).Type(d.Subject.Type) {
		return out
	}
	subject := in.PlainType(d.Subject.Type)
	if d.Subject.ID != "" {
		subject += ":" + d.Subject.ID
	}
	out.Subject = fmt.Sprintf("%.200s", subject) // with the conflicts, long ids could exceed a client's limit for messages
	return out
}

// unsafeUndo returns nil for a safe plan.
func unsafeUndo(ctx context.Context, in *openfga.State, plan *undo.Plan, asked *pembav1.UndoSelection) *pembav1.UnsafeUndo {
	gain := plan.Unsafe
	if gain == nil {
		return nil
	}
	out := &pembav1.UnsafeUndo{}
	if key := scope.Of(ctx); in != nil || (key.Type(gain.Resource.Type) && key.Type(gain.Subject.Type)) {
		out.Resource = &v1.ObjectReference{ObjectType: in.PlainType(gain.Resource.Type), ObjectId: gain.Resource.ID}
		out.Permission = gain.Permission
		out.Subject = &v1.ObjectReference{ObjectType: in.PlainType(gain.Subject.Type), ObjectId: gain.Subject.ID}
	}
	if safe := plan.Safe; safe != nil && len(safe.Ranges) <= maxChanges {
		out.SafeSelection = proto.CloneOf(asked)
		if len(safe.Filters) == 0 {
			out.SafeSelection.Filter = nil
		}
		out.SafeSelection.Actor = safe.Actor
		out.SafeSelection.Whole = safe.Whole
		out.SafeSelection.Ineffective = safe.Ineffective
		out.SafeSelection.Revisions = nil
		for _, r := range safe.Ranges {
			out.SafeSelection.Revisions = append(out.SafeSelection.Revisions, &pembav1.RevisionRange{First: uint64(r.First), Last: uint64(r.Last)})
		}
	}
	return out
}
