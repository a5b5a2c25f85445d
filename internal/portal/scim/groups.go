package scim

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/portal"
)

// group is a group as SCIM responses show it.
type group struct {
	Schemas     []string `json:"schemas"`
	ID          string   `json:"id"`
	ExternalID  string   `json:"externalId,omitempty"`
	DisplayName string   `json:"displayName"`
	Members     []member `json:"members,omitzero"` // nil if not requested
	Meta        *meta    `json:"meta,omitempty"`
}

type member struct {
	Value string `json:"value"`
	Ref   string `json:"$ref"`
	Type  string `json:"type"`
	Name  string `json:"display,omitempty"`
}

// group returns the response for a group. called has the display names of its members.
// Without members, the response has no version.
func (h *handler) group(g *portal.DirectoryGroup, members bool, called map[string]string) *group {
	out := &group{Schemas: []string{groupSchema}, ID: g.ID, ExternalID: g.ExternalID, DisplayName: g.Name}
	version := ""
	if members {
		for _, m := range g.Members {
			out.Members = append(out.Members, member{Value: m.ID, Ref: h.url("Users", m.ID), Type: "User"})
			if m.Group {
				last := &out.Members[len(out.Members)-1]
				last.Type = "Group"
				last.Ref = h.url("Groups", m.ID)
			}
		}
		version = versionOf(out)
		if out.Members == nil { // some clients take a missing list for unknown, and then add nobody
			out.Members = []member{}
		}
		for i := range out.Members {
			out.Members[i].Name = called[out.Members[i].Value]
		}
	}
	out.Meta = &meta{"Group", g.Created, h.url("Groups", g.ID), version}
	return out
}

func (h *handler) groupReply(r *http.Request, status int, g *portal.DirectoryGroup) (*reply, error) {
	wanted := selectionOf(r)
	var called map[string]string
	members := wanted.has("members")
	if members {
		var err error
		if called, err = h.directory.Called(r.Context(), g.Members); err != nil {
			return nil, err
		}
	}
	out := h.group(g, members, called)
	return &reply{status, wanted.of(out), out.Meta.Location, out.Meta.Version}, nil
}

// groupAttributes returns a group in the form for filters and PATCH operations.
func groupAttributes(g *portal.DirectoryGroup) attributes {
	members := make([]any, len(g.Members))
	for i, m := range g.Members {
		members[i] = attributes{"value": m.ID, "type": memberType(m)}
	}
	out := attributes{
		"id": g.ID, "displayname": g.Name, "members": members,
		"meta": attributes{"resourcetype": "Group", "created": timeparse.Format(g.Created)},
	}
	if g.ExternalID != "" {
		out["externalid"] = g.ExternalID
	}
	return out
}

func memberType(m portal.DirectoryMember) string {
	if m.Group {
		return "Group"
	}
	return "User"
}

// takeGroup copies the attributes of a resource to a group. It clears the fields that the
// resource does not have.
func (h *handler) takeGroup(r *http.Request, g *portal.DirectoryGroup, a attributes) error {
	var err error
	if g.Name, err = a.text("displayname"); err != nil {
		return err
	}
	if g.Name == "" {
		return invalidValue("displayName: a value is required")
	}
	if g.ExternalID, err = a.text("externalid"); err != nil {
		return err
	}
	if err := checkMembers(a["members"]); err != nil {
		return err
	}
	known := map[string]portal.DirectoryMember{}
	for _, m := range g.Members {
		known[m.ID] = m
	}
	g.Members = nil
	for _, v := range a.values("members") {
		id, _ := valueIn(v).(string)
		m, ok := known[id]
		if !ok {
			if m, err = h.directory.Member(r.Context(), id); err != nil {
				return err
			}
		}
		g.Members = append(g.Members, m)
	}
	return nil
}

func (h *handler) listGroups(r *http.Request) (*reply, error) {
	p, err := pageOf(r)
	if err != nil {
		return nil, err
	}
	f, err := filterOf(r, groupFilters)
	if err != nil {
		return nil, err
	}
	wanted := selectionOf(r)
	members := wanted.has("members")
	all, total, err := h.directory.Groups(r.Context(), portal.DirectoryGroupQuery{
		ID: f.equal("id", ""), Name: f.equal("displayname", ""), ExternalID: f.equal("externalid", ""), Members: members || f.about("members"),
		Also: func(g *portal.DirectoryGroup) bool { return f == nil || f.holds(groupAttributes(g)) },
	}, p.skip, p.count)
	if err != nil {
		return nil, err
	}
	var out []any
	for _, g := range all {
		var called map[string]string
		if members {
			if called, err = h.directory.Called(r.Context(), g.Members); err != nil {
				return nil, err
			}
		}
		out = append(out, wanted.of(h.group(g, members, called)))
	}
	return listOf(out, total, p), nil
}

// about reports whether a filter uses an attribute.
func (f *filter) about(attribute string) bool {
	return f != nil && (f.path.attribute == attribute || slices.ContainsFunc(f.parts, func(p *filter) bool { return p.about(attribute) }))
}

func (h *handler) getGroup(r *http.Request) (*reply, error) {
	g, err := h.directory.Group(r.Context(), r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	return h.groupReply(r, http.StatusOK, g)
}

func (h *handler) createGroup(r *http.Request) (*reply, error) {
	body, err := read(r)
	if err != nil {
		return nil, err
	}
	var g portal.DirectoryGroup
	if err := cmp.Or(body.checkNames("members"), h.takeGroup(r, &g, body)); err != nil {
		return nil, err
	}
	made, err := h.directory.CreateGroup(r.Context(), g)
	if err != nil {
		return nil, err
	}
	return h.groupReply(r, http.StatusCreated, made)
}

func (h *handler) replaceGroup(r *http.Request) (*reply, error) {
	body, err := read(r)
	if err != nil {
		return nil, err
	}
	g, err := h.changeGroup(r, replacement(body, "members"))
	if err != nil {
		return nil, err
	}
	return h.groupReply(r, http.StatusOK, g)
}

// patchGroup returns the group only if the request asks for attributes, because a group
// can be large.
func (h *handler) patchGroup(r *http.Request) (*reply, error) {
	body, err := read(r)
	if err != nil {
		return nil, err
	}
	steps, err := operationsOf(body, "members")
	if err != nil {
		return nil, err
	}
	g, err := h.changeGroup(r, patched(steps))
	if err != nil {
		return nil, err
	}
	if r.URL.Query().Get("attributes") == "" {
		return &reply{status: http.StatusNoContent}, nil
	}
	return h.groupReply(r, http.StatusOK, g)
}

func (h *handler) sameGroup(r *http.Request, g *portal.DirectoryGroup) error {
	if r.Header.Get("If-Match") == "" {
		return nil
	}
	return matches(r, h.group(g, true, nil).Meta.Version)
}

func (h *handler) deleteGroup(r *http.Request) (*reply, error) {
	err := h.directory.RemoveGroup(r.Context(), r.PathValue("id"), func(g *portal.DirectoryGroup) error { return h.sameGroup(r, g) })
	return &reply{status: http.StatusNoContent}, err
}
