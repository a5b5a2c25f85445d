package portal

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// reportColumns are the columns of an access report. That of a workspace continues with one
// for each permission.
var reportColumns = []string{"as_of", "resource", "resource_name", "permission", "user_id", "name", "email", "roles", "how", "reason"}

// viewPublished is the last column of a model's report, and the permission of the users who can
// open only its published diagrams.
const viewPublished = "view_published_diagrams"

// ExportAccess streams who has or had a permission as CSV, ordered by name.
func (s *auditService) ExportAccess(r *portalv1.ExportAccessRequest, stream grpc.ServerStreamingServer[portalv1.ExportAccessResponse]) error {
	lines, err := s.accessReport(stream.Context(), r)
	if err != nil {
		return err
	}
	p := &parts{send: func(text string) error { return stream.Send(&portalv1.ExportAccessResponse{Csv: text}) }}
	for _, line := range lines {
		if err := p.line(line); err != nil {
			return err
		}
	}
	return p.flush()
}

// accessReport returns the lines of a report. They are complete before the first is sent, so
// that a failure leaves no partial file and a slow client holds no snapshot.
func (s *auditService) accessReport(ctx context.Context, r *portalv1.ExportAccessRequest) ([]string, error) {
	v, err := s.readPast(ctx, r.At)
	if err != nil {
		return nil, err
	}
	defer v.close()
	on, err := v.overseen(ctx, r.Resource, r.Permission)
	if err != nil {
		return nil, err
	}
	published := ""
	permissions := workspacePermissions[on.Type]
	if on.Type == "model" && r.Permission == "read" {
		permissions = append(slices.Clone(permissions), viewPublished)
		published, err = v.firstPublished(on)
		if err != nil {
			return nil, err
		}
	}
	listed := permissionOn{on, r.Permission}
	if published != "" {
		listed = permissionOn{diagram(published), "view"} // includes the model's readers
	}
	users, err := v.usersWith(ctx, listed.on, listed.permission, r.Search)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(users, func(a, b sorted[string]) int { return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.id, b.id)) })
	asOf := timeparse.Format(v.engine.Now)
	name := v.called(on)
	if _, quoted, ok := strings.Cut(name, "“"); ok { // the type has its own column
		name = exactCell(strings.TrimSuffix(quoted, "”"))
	}
	lines := []string{byteOrderMark + csvLine(slices.Concat(reportColumns, permissions)...)}
	for _, row := range users {
		// One user at a time, because an explanation is much larger than its line.
		cells, err := v.reportCells(ctx, permissionOn{on, r.Permission}, row.id, permissions, published != "")
		if err != nil {
			return nil, err
		}
		lines = append(lines, csvLine(append([]string{asOf, on.String(), name}, cells...)...))
	}
	return lines, nil
}

// reportCells returns the cells of a user, from the column "permission" on. published says that
// the user can view published diagrams of the model.
func (v *view) reportCells(ctx context.Context, asked permissionOn, id string, permissions []string, published bool) ([]string, error) {
	holders, err := v.accessHolders(ctx, asked.on, asked.permission, []string{id})
	if err != nil {
		return nil, err
	}
	h := holders[0]
	held := asked.permission
	why := ""
	switch {
	case len(h.Why) > 0:
		why = reason(h.Why)
	case published:
		held = viewPublished
		h.How = "published"
		why = "Every user of the subscription can view published diagrams"
	}
	if published {
		h.Permissions = append(h.Permissions, viewPublished)
	}
	person := strings.TrimSpace(h.Person.GivenName + " " + h.Person.Surname)
	cells := []string{held, exactCell(id), exactCell(person), exactCell(h.Person.Email), roleList(h.Roles), h.How, why}
	for _, permission := range permissions {
		cells = append(cells, strconv.FormatBool(slices.Contains(h.Permissions, permission)))
	}
	return cells, nil
}

// roleList formats roles: "model editor through Reviewers, subscription viewer".
func roleList(roles []*portalv1.HeldRole) string {
	var all []string
	for _, held := range roles {
		text := held.On + " " + held.Role
		if held.Through != nil {
			text += " through " + held.Through.Name
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}
