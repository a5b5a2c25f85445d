package pembaapi

import (
	"cmp"
	"context"

	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/openfga"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// DeleteWithin implements pemba.v1.
func (t *transactionService) DeleteWithin(r *pembav1.DeleteWithinRequest, stream pembav1.TransactionService_DeleteWithinServer) error {
	c, err := toMembership("", r.Membership)
	if err != nil {
		return err
	}
	return runCascade(stream.Context(), t.runner, c, r, stream.Send)
}

// deleteTuplesWithin is DeleteWithin for a store.
func deleteTuplesWithin(ctx context.Context, runner *largechange.Runner, r *pembav1.DeleteTuplesWithinRequest, send func(*pembav1.DeleteCascadeResponse) error) error {
	if r.StoreId == "" {
		return errNoStoreID
	}
	c, err := toMembership(r.StoreId, r.Membership)
	if err != nil {
		return err
	}
	return runCascade(ctx, runner, c, r, send)
}

func toMembership(storeID string, m *pembav1.Membership) (largechange.Cascade, error) {
	member, memberErr := toObjectIn(storeID, m.GetMember(), "membership.member")
	root, rootErr := toObjectIn(storeID, m.GetWithin().GetObject(), "membership.within.object")
	c, relationsErr := withRelations(largechange.Cascade{StoreID: storeID, Root: root, Member: member}, m.GetWithin())
	return c, cmp.Or(memberErr, rootErr, relationsErr)
}

// cascadeRequest has a cascade or a membership.
type cascadeRequest interface {
	GetCascade() *pembav1.Cascade
	GetMembership() *pembav1.Membership
}

func toSelected(storeID string, r cascadeRequest) (largechange.Cascade, error) {
	if r.GetMembership() == nil {
		return toCascade(storeID, r.GetCascade())
	}
	return toMembership(storeID, r.GetMembership())
}

func fromMemberKeeps(in *openfga.State, keeps *largechange.MemberKeeps) (*pembav1.MemberPlan, error) {
	if keeps == nil {
		return nil, nil
	}
	bans, bansErr := fromGroups(in, keeps.Bans)
	shared, sharedErr := fromGroups(in, keeps.Shared)
	unfollowed, unfollowedErr := fromGroups(in, keeps.Unfollowed)
	lifted, liftedErr := fromGroups(in, keeps.Lifted)
	unlinked, unlinkedErr := fromGroups(in, keeps.Unlinked)
	plan := &pembav1.MemberPlan{Bans: bans, Shared: shared, Unreached: byPlainType(in, keeps.Unreached), Unfollowed: unfollowed, Lifted: lifted, Unlinked: unlinked, Incomplete: keeps.Incomplete}
	for _, r := range keeps.Remaining {
		plan.Remaining = append(plan.Remaining, &pembav1.RemainingAccess{
			Permission: in.PlainType(r.Permission.String()), Objects: r.Count, ExampleIds: r.Examples, Subtracted: r.Subtracted,
		})
	}
	return plan, cmp.Or(bansErr, sharedErr, unfollowedErr, liftedErr, unlinkedErr)
}
