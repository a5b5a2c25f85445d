package pembaapi

import (
	"cmp"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// DeleteWithin implements pemba.v1.
func (t *transactionService) DeleteWithin(r *pembav1.DeleteWithinRequest, stream pembav1.TransactionService_DeleteWithinServer) error {
	c, err := toMembership(r.Membership)
	if err != nil {
		return err
	}
	if r.DryRun {
		return previewCascade(stream.Context(), t.runner, c, stream.Send)
	}
	return deleteCascade(stream.Context(), t.runner, c, r.ExpectedDigest, stream.Send)
}

func toMembership(m *pembav1.Membership) (largechange.Cascade, error) {
	member, memberErr := apiconv.ToObject(m.GetMember(), "membership.member")
	root, rootErr := apiconv.ToObject(m.GetWithin().GetObject(), "membership.within.object")
	c, relationsErr := withRelations(largechange.Cascade{Root: root, Member: member}, m.GetWithin())
	return c, cmp.Or(memberErr, rootErr, relationsErr)
}

// cascadeRequest has a cascade or a membership.
type cascadeRequest interface {
	GetCascade() *pembav1.Cascade
	GetMembership() *pembav1.Membership
}

func toSelected(storeID string, r cascadeRequest) (largechange.Cascade, error) {
	switch {
	case r.GetMembership() == nil:
		return toCascade(storeID, r.GetCascade())
	case storeID != "":
		return largechange.Cascade{}, apiconv.Invalid("a membership is for the main schema: in a store, use DeleteTuples with the user, for each object")
	}
	return toMembership(r.GetMembership())
}

func fromMemberKeeps(keeps *largechange.MemberKeeps) (*pembav1.MemberPlan, error) {
	if keeps == nil {
		return nil, nil
	}
	bans, bansErr := fromGroups(nil, keeps.Bans)
	shared, sharedErr := fromGroups(nil, keeps.Shared)
	unfollowed, unfollowedErr := fromGroups(nil, keeps.Unfollowed)
	lifted, liftedErr := fromGroups(nil, keeps.Lifted)
	unlinked, unlinkedErr := fromGroups(nil, keeps.Unlinked)
	plan := &pembav1.MemberPlan{Bans: bans, Shared: shared, Unreached: keeps.Unreached, Unfollowed: unfollowed, Lifted: lifted, Unlinked: unlinked, Incomplete: keeps.Incomplete}
	for _, r := range keeps.Remaining {
		plan.Remaining = append(plan.Remaining, &pembav1.RemainingAccess{
			Permission: r.Permission.String(), Objects: r.Count, ExampleIds: r.Examples, Subtracted: r.Subtracted,
		})
	}
	return plan, cmp.Or(bansErr, sharedErr, unfollowedErr, liftedErr, unlinkedErr)
}
