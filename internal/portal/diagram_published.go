package portal

import (
	"context"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// ListPublishedDiagrams returns the published diagrams of all models that the caller may
// view (rule 14).
func (s *diagramService) ListPublishedDiagrams(ctx context.Context, r *portalv1.ListPublishedDiagramsRequest) (*portalv1.ListDiagramsResponse, error) {
	order, backward := strings.CutPrefix(r.Order, "-")
	if !slices.Contains([]string{"", "name", "changed"}, order) {
		return nil, invalid("order", "%.40q is unknown; use name or changed, prefixed with - for descending order", r.Order)
	}
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.need(ctx, v.company(), "sign_in"); err != nil {
		return nil, err
	}
	rows, err := v.published(ctx, strings.ToLower(strings.TrimSpace(r.Search)))
	if err != nil {
		return nil, err
	}
	questions := make([]permissionOn, len(rows))
	for i, row := range rows {
		questions[i] = permissionOn{diagram(row.id), "view"}
	}
	visible, err := v.rights(ctx, v.caller.User, questions)
	if err != nil {
		return nil, err
	}
	var found []sorted[*diagramRow]
	for i, row := range rows {
		key := strings.ToLower(row.doc.Name)
		if order == "changed" {
			key = row.doc.Changed.Format(sortableTime)
		}
		if visible[i] {
			found = append(found, sorted[*diagramRow]{key, row.id, row})
		}
	}
	return v.diagramRows(ctx, found, r.Paging, backward)
}

// published returns the published diagrams of the company that match a search in their
// name or that of their model.
func (v *view) published(ctx context.Context, search string) ([]*diagramRow, error) {
	var rows []*diagramRow
	models := map[string]string{}
	for doc, err := range v.snap.Documents(ctx, diagramKey(v.caller.Company, ""), "") {
		if err != nil {
			return nil, err
		}
		row := &diagramRow{version: doc.Version, published: true}
		if err := decode(doc, &row.doc); err != nil {
			return nil, err
		}
		_, _, row.id = splitKey(doc.Key)
		model, known := models[row.doc.Workspace]
		if !known {
			var w workspaceDoc
			if _, err := v.document(workspaceKey(v.caller.Company, row.doc.Workspace), &w); err != nil {
				return nil, err
			}
			model = w.Name
			models[row.doc.Workspace] = model
		}
		if !strings.Contains(strings.ToLower(row.doc.Name+"\n"+model), search) {
			continue
		}
		is, err := v.has(diagram(row.id), "published", everybody)
		if err != nil {
			return nil, err
		}
		if is {
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// firstPublished returns the id of a published diagram of a workspace; "": it has none. All of
// them have the same readers.
func (v *view) firstPublished(on engine.Object) (string, error) {
	diagrams, err := v.diagramsOf(on.ID)
	if err != nil {
		return "", err
	}
	for _, id := range diagrams {
		published, err := v.has(diagram(id), "published", everybody)
		if err != nil || published {
			return id, err
		}
	}
	return "", nil
}
