package portal

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/normalize"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// overseeing is the permission that a caller needs to ask who has access to an object, by
// type.
var overseeing = map[string]string{
	"company": "list_users", "subscription": "list_users", "model": "share", "project": "share", "group": "manage",
}

// overseen parses an object of the caller's company, and refuses callers who may not ask
// who has access to it.
func (v *view) overseen(ctx context.Context, text, permission string) (engine.Object, error) {
	if err := v.byPerson(); err != nil {
		return engine.Object{}, err
	}
	on, err := engine.ParseObject(text)
	if err != nil {
		return on, invalid("resource", "%v; expected TYPE:ID, such as model:ID", err)
	}
	key := ""
	switch c := v.caller.Company; on.Type {
	case "company":
		if on.ID == c {
			key = companyKey(c)
		}
	case "subscription":
		key = subscriptionKey(c, on.ID)
	case "model", "project":
		key = workspaceKey(c, on.ID)
	case "diagram":
		key = diagramKey(c, on.ID)
	case "group":
		key = groupKey(c, on.ID)
	default:
		return on, invalid("resource", "%.40q is not one of company, subscription, model, project, diagram and group", on.Type)
	}
	if key == "" {
		return on, notFound(on.Type, on.ID)
	}
	if err := v.exists("resource", on.Type, on.ID, key); err != nil {
		return on, err
	}
	if _, err := engine.Resolve(v.engine.Schema, on.Type, permission); err != nil {
		return on, invalid("permission", "%v", err)
	}
	at := on
	if on.Type == "diagram" {
		model, err := v.single(on, "model", "model")
		if err != nil {
			return on, err
		}
		at = engine.Object{Type: "model", ID: model}
	}
	return on, v.needNow(ctx, at, overseeing[at.Type])
}

// ListAccessTo returns the users who have a permission, and why.
func (s *auditService) ListAccessTo(ctx context.Context, r *portalv1.ListAccessToRequest) (*portalv1.ListAccessToResponse, error) {
	v, err := s.readPast(ctx, r.At)
	if err != nil {
		return nil, err
	}
	defer v.close()
	on, err := v.overseen(ctx, r.Resource, r.Permission)
	if err != nil {
		return nil, err
	}
	rows, err := v.usersWith(ctx, on, r.Permission, r.Search)
	if err != nil {
		return nil, err
	}
	total := len(rows)
	page, next, err := cut(rows, r.Paging, false)
	if err != nil {
		return nil, err
	}
	resp := &portalv1.ListAccessToResponse{Page: v.page(next, total), Permissions: workspacePermissions[on.Type]}
	if resp.Holders, err = v.accessHolders(ctx, on, r.Permission, page); err != nil {
		return nil, err
	}
	for _, holder := range resp.Holders {
		if !r.Why {
			holder.Why = nil
		}
		if err := v.addAuthors(holder.Why); err != nil {
			return nil, err
		}
	}
	return resp, nil
}

// usersWith returns the ids of the users who have a permission, and whose name contains every
// word of a search.
func (v *view) usersWith(ctx context.Context, on engine.Object, permission, search string) ([]sorted[string], error) {
	if len(search) > maxSearch {
		return nil, invalid("search", "the value has %d bytes; at most %d are allowed", len(search), maxSearch)
	}
	search = normalize.Fold(strings.TrimSpace(search))
	var rows []sorted[string]
	for found, err := range v.engine.LookupSubjects(ctx, on, permission, "user", "", "") {
		if err != nil {
			return nil, err
		}
		if found.ID == engine.Wildcard {
			continue
		}
		if search == "" || v.userMatches(found.ID, search) {
			rows = append(rows, sorted[string]{normalize.Fold(v.person(found.ID)), found.ID, found.ID})
		}
	}
	return rows, nil
}

// accessHolders describes users who have a permission, each with the reason.
func (v *view) accessHolders(ctx context.Context, on engine.Object, permission string, ids []string) ([]*portalv1.AccessHolder, error) {
	var holders []*portalv1.AccessHolder
	for _, id := range ids {
		person, err := v.someone(id)
		if err != nil {
			return nil, err
		}
		steps, err := v.why(ctx, id, on, permission)
		if err != nil {
			return nil, err
		}
		holders = append(holders, &portalv1.AccessHolder{Person: person, How: how(on, id, steps), Why: steps})
	}
	return holders, v.describeHolders(ctx, on, holders)
}

// describeHolders fills in the roles and permissions of users, if on is a workspace.
func (v *view) describeHolders(ctx context.Context, on engine.Object, holders []*portalv1.AccessHolder) error {
	if workspaceRoles[on.Type] == nil {
		return nil
	}
	id, err := v.single(on, "subscription", "subscription")
	if err != nil {
		return err
	}
	var questions, roles []permissionOn
	for _, permission := range workspacePermissions[on.Type] {
		questions = append(questions, permissionOn{on, permission})
	}
	for _, role := range workspaceRoles[on.Type] {
		roles = append(roles, permissionOn{on, role})
	}
	roles = append(roles, v.rolesAbove(subscription(id))...)
	for _, h := range holders {
		holds, err := v.rights(ctx, h.Person.Id, questions)
		if err != nil {
			return err
		}
		for i, q := range questions {
			if holds[i] {
				h.Permissions = append(h.Permissions, q.permission)
			}
		}
		if h.Roles, err = v.heldRoles(h.Person.Id, roles); err != nil {
			return err
		}
	}
	return nil
}

// heldRoles returns which of some roles a user has, once for each way to have it.
func (v *view) heldRoles(userID string, roles []permissionOn) ([]*portalv1.HeldRole, error) {
	in, err := v.belongings(userID)
	if err != nil {
		return nil, err
	}
	var out []*portalv1.HeldRole
	for _, role := range roles {
		for _, b := range in {
			has, err := v.has(role.on, role.permission, b.as)
			if err != nil {
				return nil, err
			}
			if !has {
				continue
			}
			held := &portalv1.HeldRole{Role: role.permission, On: role.on.Type}
			if b.as.Type != "user" {
				if held.Through, err = v.member(b.as); err != nil {
					return nil, err
				}
			}
			out = append(out, held)
		}
	}
	return out, nil
}

// how returns how a user got a permission: "direct", "group" or "inherited".
func how(on engine.Object, id string, steps []*portalv1.Step) string {
	out := "inherited"
	for _, s := range steps {
		if strings.HasPrefix(s.Subject, "group:") || strings.HasPrefix(s.Subject, "job_title:") {
			return "group"
		}
		if s.Resource == on.String() && s.Subject == "user:"+id {
			out = "direct"
		}
	}
	return out
}

// maxRemedies is how many ways to get a permission an explanation names.
const maxRemedies = 5

// Explain reports whether a user has a permission, and why or why not. Everybody may ask
// about themselves.
func (s *auditService) Explain(ctx context.Context, r *portalv1.ExplainRequest) (*portalv1.ExplainResponse, error) {
	v, err := s.readPast(ctx, r.At)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.needNow(ctx, v.company(), "sign_in"); err != nil {
		return nil, err
	}
	on, err := v.overseen(ctx, r.Resource, r.Permission)
	if fault, ok := err.(*Error); ok && fault.Code == NotAllowed && r.UserId == v.caller.User {
		err = nil
	}
	if err != nil {
		return nil, err
	}
	if err := v.exists("user_id", "user", r.UserId, userKey(v.caller.Company, r.UserId)); err != nil {
		return nil, err
	}
	resp := &portalv1.ExplainResponse{ReadAt: v.token()}
	if resp.Why, err = v.why(ctx, r.UserId, on, r.Permission); err != nil {
		return nil, err
	}
	resp.Holds = len(resp.Why) > 0
	who := v.person(r.UserId)
	has, lacks := "has", "does not have"
	if v.present != nil {
		has = "had"
		lacks = "did not have"
	}
	if resp.Holds {
		resp.Sentence = fmt.Sprintf("%s %s the permission %s on %s: %s.", who, has, r.Permission, v.called(on), reason(resp.Why))
		for _, step := range resp.Why {
			if step.Relation == "pool_user" && r.Permission != step.Relation { // permissions use it only in active_user
				step.Sentence += " and is not deactivated"
			}
		}
		return resp, v.addAuthors(resp.Why)
	}
	resp.Sentence = fmt.Sprintf("%s %s the permission %s on %s.", who, lacks, r.Permission, v.called(on))
	ended, err := v.hasEnded(on)
	if err != nil {
		return nil, err
	}
	if ended {
		resp.Sentence += " " + humanize.Capital(v.endedReason(on)) + "."
		return resp, nil
	}
	_, refusal, err := v.engine.Explain(ctx, on, r.Permission, subject(user(r.UserId), ""))
	if err != nil {
		return nil, err
	}
	for _, cause := range excludedBy(refusal) {
		resp.Sentence += " " + v.sentence(cause) + "."
	}
	if v.present != nil {
		return resp, nil
	}
	return resp, v.remedies(ctx, resp, on, r.Permission, r.UserId, refusal)
}

// reason returns a sentence that says why a user has a permission: the role that grants
// it, and the groups that lead from there to the user. It leaves out relationships such
// as a model's company.
func reason(steps []*portalv1.Step) string {
	belongs := []string{"company", "subscription", "model", "service", "pool_user"}
	i := max(slices.IndexFunc(steps, func(s *portalv1.Step) bool { return !slices.Contains(belongs, s.Relation) }), 0)
	words := []string{steps[i].Sentence}
	for set := steps[i].Subject; strings.Contains(set, "#"); {
		of, _, _ := strings.Cut(set, "#")
		next := slices.IndexFunc(steps, func(s *portalv1.Step) bool {
			return s.Resource == of && (s.Relation == "direct_member" || s.Relation == "holder")
		})
		if next < 0 {
			break
		}
		sentence := steps[next].Sentence
		if rest, ok := strings.CutPrefix(sentence, "The "); ok {
			sentence = "the " + rest
		}
		words = append(words, sentence)
		set = steps[next].Subject
	}
	return enumerate(words, "and")
}

// remedies adds the changes that would grant a permission, and who can make them.
func (v *view) remedies(ctx context.Context, resp *portalv1.ExplainResponse, on engine.Object, permission, userID string, refusal *engine.Step) error {
	who := subject(user(userID), "")
	found, err := v.engine.Remedies(ctx, on, permission, who, refusal, maxRemedies)
	if err != nil {
		return err
	}
	for _, remedy := range found {
		for i, change := range remedy {
			step := v.step(change.Relationship)
			if change.Remove {
				step.Sentence = "Remove: " + step.Sentence
			}
			if i > 0 { // the list is flat, and this change is not an alternative
				step.Sentence = "Together with the previous change: " + step.Sentence
			}
			resp.Remedies = append(resp.Remedies, step)
		}
	}
	ids, err := v.grantorIDs(ctx, on)
	if err != nil {
		return err
	}
	for _, id := range ids {
		p, err := v.someone(id)
		if err != nil {
			return err
		}
		resp.Grantors = append(resp.Grantors, p)
	}
	return nil
}
