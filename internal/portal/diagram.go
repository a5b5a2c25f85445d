package portal

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/normalize"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// diagramService is pemba.portal.v1.DiagramService. This file lists diagrams,
// diagram_changes.go creates, saves and deletes them, diagram_lifecycle.go locks and
// publishes them, and diagram_comments.go has comments and audiences.
type diagramService struct {
	portalv1.UnimplementedDiagramServiceServer
	*Portal
}

func contentKey(company, id string) string { return companyPrefix(company) + "content/" + id }

// commentPrefix begins the keys of the comments on a diagram. The rest of the key sorts
// by time.
func commentPrefix(company, id string) string { return companyPrefix(company) + "comment/" + id + "/" }

// diagramsKey is a document that every creation and deletion of a diagram in a model
// writes, so that deleting the model fails if it missed one.
func diagramsKey(company, workspace string) string {
	return companyPrefix(company) + "diagrams/" + workspace
}

// commentedKey is a document that every comment on a diagram writes, so that deleting the
// diagram fails if it missed one.
func commentedKey(company, id string) string { return companyPrefix(company) + "commented/" + id }

type commentedDoc struct {
	Newest string `json:"newest"` // id of the newest comment
}

type diagramsDoc struct {
	Count uint32 `json:"count"`
}

// diagramPermissions are the permissions that answers list if the caller has them.
var diagramPermissions = []string{
	"view", "comment", "check_out", "save", "force_check_in", "publish", "unpublish", "delete", "work_offline",
}

// findDiagram reads a diagram of the caller's company.
func (v *view) findDiagram(id string) (on engine.Object, d diagramDoc, version store.Revision, err error) {
	if v.caller.User == "" {
		return on, d, 0, v.nobody()
	}
	if engine.CheckObjectID(id) != nil {
		return on, d, 0, notFound("diagram", id)
	}
	version, err = v.document(diagramKey(v.caller.Company, id), &d)
	if err == nil && version == 0 {
		err = notFound("diagram", id)
	}
	return diagram(id), d, version, err
}

// diagramsOf returns the ids of the diagrams of a model.
func (v *view) diagramsOf(workspace string) ([]string, error) {
	return collect(v.resources(subject(engine.Object{Type: "model", ID: workspace}, ""), "diagram", "model"))
}

// model reads a workspace and refuses it if it is not a model.
func (v *view) model(id string) (engine.Object, workspaceDoc, error) {
	on, d, _, err := v.findWorkspace(id)
	if err == nil && d.Kind != "model" {
		err = invalid("workspace_id", "it is a %s, and only models have diagrams", d.Kind)
	}
	return on, d, err
}

// ListDiagrams returns the diagrams of a model that the caller may view.
func (s *diagramService) ListDiagrams(ctx context.Context, r *portalv1.ListDiagramsRequest) (*portalv1.ListDiagramsResponse, error) {
	if r.State != "" && r.State != "draft" && r.State != "published" {
		return nil, invalid("state", "%.40q is unknown; use draft, published or empty", r.State)
	}
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	on, d, err := v.model(r.WorkspaceId)
	if err != nil {
		return nil, err
	}
	// Users of the subscription who may not read the model still see its published
	// diagrams.
	if ok, err := v.may(ctx, on, "read"); err != nil || !ok {
		if err != nil {
			return nil, err
		}
		if err := v.need(ctx, subscription(d.Subscription), "access_portal"); err != nil {
			return nil, err
		}
	}
	ids, err := v.diagramsOf(r.WorkspaceId)
	if err != nil {
		return nil, err
	}
	return v.diagramPage(ctx, ids, r.Paging, normalize.Fold(strings.TrimSpace(r.Search)), r.State)
}

// ListMyProcesses returns the published diagrams that name the caller (rule 16).
func (s *diagramService) ListMyProcesses(ctx context.Context, r *portalv1.ListMyProcessesRequest) (*portalv1.ListDiagramsResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.need(ctx, v.company(), "sign_in"); err != nil {
		return nil, err
	}
	var ids []string
	for r, err := range v.engine.LookupResources(ctx, "diagram", "listed_in_my_processes", subject(user(v.caller.User), ""), "") {
		if err != nil {
			return nil, err
		}
		if r.State == engine.Yes {
			ids = append(ids, r.ID)
		}
	}
	return v.diagramPage(ctx, ids, r.Paging, "", "")
}

// diagramRow is a diagram in a list that is being built.
type diagramRow struct {
	id        string
	doc       diagramDoc
	version   store.Revision
	published bool
}

// diagramPage returns a page of those diagrams that the caller may view, by name.
func (v *view) diagramPage(ctx context.Context, ids []string, p *portalv1.Paging, search, state string) (*portalv1.ListDiagramsResponse, error) {
	questions := make([]permissionOn, len(ids))
	for i, id := range ids {
		questions[i] = permissionOn{diagram(id), "view"}
	}
	visible, err := v.rights(ctx, v.caller.User, questions)
	if err != nil {
		return nil, err
	}
	var rows []sorted[*diagramRow]
	for i, id := range ids {
		if !visible[i] {
			continue
		}
		row := &diagramRow{id: id}
		if row.version, err = v.document(diagramKey(v.caller.Company, id), &row.doc); err != nil {
			return nil, err
		}
		if row.published, err = v.has(diagram(id), "published", everybody); err != nil {
			return nil, err
		}
		name := normalize.Fold(row.doc.Name)
		if strings.Contains(name, search) && (state == "" || (state == "published") == row.published) {
			rows = append(rows, sorted[*diagramRow]{name, id, row})
		}
	}
	return v.diagramRows(ctx, rows, p, false)
}

// diagramRows returns a page of diagrams that the caller may view.
func (v *view) diagramRows(ctx context.Context, rows []sorted[*diagramRow], p *portalv1.Paging, backward bool) (*portalv1.ListDiagramsResponse, error) {
	total := len(rows)
	page, next, err := cut(rows, p, backward)
	if err != nil {
		return nil, err
	}
	modeler, err := v.portalOf(ctx, "modeler")
	if err != nil {
		return nil, err
	}
	resp := &portalv1.ListDiagramsResponse{Page: v.page(next, total)}
	for _, row := range page {
		d, err := v.diagramMessage(ctx, row, modeler)
		if err != nil {
			return nil, err
		}
		resp.Diagrams = append(resp.Diagrams, d)
	}
	return resp, nil
}

// diagramMessage converts a diagram for the API. modeler is the result of portalOf.
func (v *view) diagramMessage(ctx context.Context, row *diagramRow, modeler *clientDoc) (*portalv1.Diagram, error) {
	on := diagram(row.id)
	d := &row.doc
	out := &portalv1.Diagram{
		Id: row.id, WorkspaceId: d.Workspace, Name: d.Name, Published: row.published, Version: uint64(row.version),
		CreatedAt: timestamppb.New(d.Created), ChangedAt: timestamppb.New(d.Changed),
	}
	var err error
	if out.ChangedBy, err = v.someone(d.ChangedBy); err != nil {
		return nil, err
	}
	holder, err := v.single(on, "checked_out_by", "user")
	if err != nil {
		return nil, err
	}
	if holder != "" {
		out.Offline = d.Offline
		out.CheckedOutAt = timestamppb.New(d.CheckedOut)
		if out.CheckedOutBy, err = v.someone(holder); err != nil {
			return nil, err
		}
	}
	for _, err := range v.snap.Documents(ctx, commentPrefix(v.caller.Company, row.id), "") {
		if err != nil {
			return nil, err
		}
		out.Comments++
	}
	var w workspaceDoc
	if _, err := v.document(workspaceKey(v.caller.Company, d.Workspace), &w); err != nil {
		return nil, err
	}
	out.WorkspaceName = w.Name
	if out.Audience, err = v.audience(on); err != nil {
		return nil, err
	}
	if out.Allowed, err = v.allowed(ctx, on, diagramPermissions...); err != nil {
		return nil, err
	}
	out.RequiresPublish = row.published && !slices.Contains(out.Allowed, "publish")
	out.PortalUrl, err = modeler.diagramURL(d.Workspace, row.id)
	return out, err
}

// audience returns the people and groups that a process names.
func (v *view) audience(on engine.Object) ([]*portalv1.Member, error) {
	var out []*portalv1.Member
	for _, kind := range []engine.Subject{subject(user(""), ""), subject(group(""), "member")} {
		for id, err := range v.subjects(on, "audience", kind.Type, kind.Relation) {
			if err != nil {
				return nil, err
			}
			kind.ID = id
			m, err := v.member(kind)
			if err != nil {
				return nil, err
			}
			out = append(out, m)
		}
	}
	return out, nil
}

// GetDiagram returns a diagram with its content.
func (s *diagramService) GetDiagram(ctx context.Context, r *portalv1.GetDiagramRequest) (*portalv1.GetDiagramResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	on, d, version, err := v.findDiagram(r.Id)
	if err != nil {
		return nil, err
	}
	if err := v.need(ctx, on, "view"); err != nil {
		return nil, err
	}
	row := &diagramRow{id: r.Id, doc: d, version: version}
	if row.published, err = v.has(on, "published", everybody); err != nil {
		return nil, err
	}
	modeler, err := v.portalOf(ctx, "modeler")
	if err != nil {
		return nil, err
	}
	out, err := v.diagramMessage(ctx, row, modeler)
	if err != nil {
		return nil, err
	}
	content, encoding, err := v.content(r.Id)
	return &portalv1.GetDiagramResponse{Diagram: out, Content: content, Encoding: encoding, ReadAt: v.token()}, err
}

// GetPermissionMatrix returns what one person may do on each diagram of a model, or what
// each person of a model may do on one diagram.
func (s *diagramService) GetPermissionMatrix(ctx context.Context, r *portalv1.GetPermissionMatrixRequest) (*portalv1.GetPermissionMatrixResponse, error) {
	if (r.UserId == "") == (r.DiagramId == "") {
		return nil, invalid("user_id", "specify either user_id or diagram_id")
	}
	if r.Paging == nil {
		r.Paging = &portalv1.Paging{}
	}
	if r.Paging.Size == 0 {
		r.Paging.Size = 50
	}
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	on, _, err := v.model(r.WorkspaceId)
	if err != nil {
		return nil, err
	}
	if err := v.need(ctx, on, "share"); err != nil {
		return nil, err
	}
	rows, err := v.matrixRows(on, r)
	if err != nil {
		return nil, err
	}
	search := normalize.Fold(strings.TrimSpace(r.Search))
	rows = slices.DeleteFunc(rows, func(row sorted[matrixRow]) bool { return !strings.Contains(row.key, search) })
	total := len(rows)
	page, next, err := cut(rows, r.Paging, false)
	if err != nil {
		return nil, err
	}
	resp := &portalv1.GetPermissionMatrixResponse{Permissions: diagramPermissions, Page: v.page(next, total)}
	for _, row := range page {
		questions := make([]permissionOn, len(diagramPermissions))
		for i, permission := range diagramPermissions {
			questions[i] = permissionOn{diagram(row.diagram), permission}
		}
		holds, err := v.rights(ctx, row.user, questions)
		if err != nil {
			return nil, err
		}
		resp.Rows = append(resp.Rows, &portalv1.MatrixRow{Id: row.id, Name: row.name, Holds: holds})
	}
	return resp, nil
}

// matrixRow is one line of the matrix.
type matrixRow struct{ id, name, user, diagram string }

// matrixRows returns the rows: for a person, the diagrams of the model; for a diagram,
// the people who have a role on the model.
func (v *view) matrixRows(on engine.Object, r *portalv1.GetPermissionMatrixRequest) ([]sorted[matrixRow], error) {
	var rows []sorted[matrixRow]
	if r.UserId != "" {
		if err := v.exists("user_id", "user", r.UserId, userKey(v.caller.Company, r.UserId)); err != nil {
			return nil, err
		}
		ids, err := v.diagramsOf(on.ID)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			var d diagramDoc
			if _, err := v.document(diagramKey(v.caller.Company, id), &d); err != nil {
				return nil, err
			}
			rows = append(rows, sorted[matrixRow]{normalize.Fold(d.Name), id, matrixRow{id, d.Name, r.UserId, id}})
		}
		return rows, nil
	}
	if _, d, _, err := v.findDiagram(r.DiagramId); err != nil || d.Workspace != on.ID {
		if err == nil {
			err = notFound("diagram", r.DiagramId)
		}
		return nil, err
	}
	all, err := v.holdings(on)
	if err != nil {
		return nil, err
	}
	for _, h := range all {
		if h.who.Type == "user" {
			name := v.person(h.who.ID)
			rows = append(rows, sorted[matrixRow]{normalize.Fold(name), h.who.ID, matrixRow{h.who.ID, name, h.who.ID, r.DiagramId}})
		}
	}
	return rows, nil
}
