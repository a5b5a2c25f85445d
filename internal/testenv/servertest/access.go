package servertest

import (
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// ComparedSchema is the schema of the tests that compare access.
const ComparedSchema = `use expiration
definition user {}
definition group {
	relation member: user
}
definition document {
	relation viewer: user | user with expiration | group#member
	relation banned: user
	permission view = viewer - banned
}`

// PlanOf returns a request to compare ComparedSchema with one that has another expression for
// view.
func PlanOf(view string) *pembav1.CompareAccessRequest {
	text := strings.Replace(ComparedSchema, "viewer - banned", view, 1)
	return &pembav1.CompareAccessRequest{After: &pembav1.CompareAccessRequest_Schema{Schema: &pembav1.ProposedSchema{Text: text}}}
}

// CompareAccess returns the differences and the summary of a comparison. It may be called from
// any goroutine.
func (h *Harness) CompareAccess(r *pembav1.CompareAccessRequest) (found []*pembav1.AccessDifference, summary *pembav1.AccessSummary) {
	stream, err := pembav1.NewAccessServiceClient(h.Conn).CompareAccess(h.Context(), r)
	for err == nil {
		var m *pembav1.CompareAccessResponse
		if m, err = stream.Recv(); err == nil {
			found = append(found, m.Differences...)
			summary = m.Summary
		}
	}
	if summary == nil {
		h.Errorf("no summary: %v", err)
	}
	return found, summary
}

// MayView reports whether a user has the permission view on a document.
func (h *Harness) MayView(document, user string) bool {
	r, err := h.Permissions.CheckPermission(h.Context(), &v1.CheckPermissionRequest{Resource: Object(h, document), Permission: "view", Subject: Subject(h, user)})
	if err != nil {
		h.Error(err)
	}
	return r.GetPermissionship() == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION
}
