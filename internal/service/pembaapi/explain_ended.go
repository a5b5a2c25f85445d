package pembaapi

import (
	"fmt"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// explainEnded corrects the denial of a check that leads through an ended subscription of the
// portal. Its company has no users on purpose, so adding one is no remedy.
func explainEnded(resp *pembav1.ExplainResponse) {
	i := slices.IndexFunc(resp.Steps, func(s *pembav1.ExplainStep) bool {
		r := s.Relationship
		return s.Stored && r.GetResource().GetObjectType() == "subscription" && isEndedCompany(r.GetSubject().GetObject())
	})
	if i < 0 || resp.Permissionship != v1.CheckPermissionResponse_PERMISSIONSHIP_NO_PERMISSION {
		return
	}
	resp.Remedies = slices.DeleteFunc(resp.Remedies, func(r *pembav1.Remedy) bool {
		return slices.ContainsFunc(r.Changes, func(u *v1.RelationshipUpdate) bool { return isEndedCompany(u.Relationship.Resource) })
	})
	if root := resp.Steps[0]; root.Reason == "" {
		root.Reason = fmt.Sprintf("the subscription %s has ended; an operator can resume it", resp.Steps[i].Relationship.Resource.ObjectId)
	}
}

func isEndedCompany(o *v1.ObjectReference) bool {
	return o.GetObjectType() == "company" && strings.HasSuffix(o.GetObjectId(), apiconv.EndedCompanySuffix)
}
