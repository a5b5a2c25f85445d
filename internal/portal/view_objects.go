package portal

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/normalize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const (
	maxNamed = 200 // objects whose names one call asks for
	maxHits  = 20  // objects that a search gives
)

// ListObjects says what objects are called. An administrator is told of their own company,
// a key with the role admin of all companies, and an observer only what other calls tell
// them too.
func (s *auditService) ListObjects(ctx context.Context, r *portalv1.ListObjectsRequest) (*portalv1.ListObjectsResponse, error) {
	l, err := s.list(ctx)
	if err != nil {
		return nil, err
	}
	defer l.close()
	of := []string{l.caller.Company}
	all := true
	if l.caller.Admin {
		of = slices.Sorted(maps.Keys(l.listIndex.companies))
	} else if all, err = l.may(ctx, l.company(), "read_audit"); err == nil && !all {
		err = l.need(ctx, installation, "observe")
	}
	words := strings.Fields(normalize.Fold(r.Search)) // none if all characters are invisible
	switch {
	case err != nil:
		return nil, err
	case len(r.Objects) > 0 && (r.Search != "" || r.Type != ""):
		return nil, invalid("objects", "specify objects or a search, not both")
	case len(r.Objects) == 0 && len(words) == 0:
		return nil, invalid("search", "specify objects or a search")
	case len(r.Objects) > maxNamed:
		return nil, invalid("objects", "the list has %d entries; at most %d are allowed", len(r.Objects), maxNamed)
	case len(r.Search) > maxSearch:
		return nil, invalid("search", "the value has %d bytes; at most %d are allowed", len(r.Search), maxSearch)
	}
	var found []*portalv1.NamedObject
	most := maxNamed
	if len(r.Objects) == 0 {
		most = maxHits
		found, err = l.find(ctx, of, words, r.Type)
	} else {
		found, err = l.nameAll(of, r.Objects)
	}
	if err == nil && !all {
		found, err = l.knownToCaller(ctx, found, most)
	}
	return &portalv1.ListObjectsResponse{Objects: found[:min(len(found), most)]}, err
}

// opens is the permission with which the portal shows an object, by type.
var opens = map[string]string{
	"company": "sign_in", "subscription": "access_portal", "model": "read", "project": "read", "diagram": "view", "group": "manage",
}

// knownToCaller returns the first objects whose names the caller may see without being an
// administrator.
func (l *listing) knownToCaller(ctx context.Context, objects []*portalv1.NamedObject, most int) ([]*portalv1.NamedObject, error) {
	var out []*portalv1.NamedObject
	for _, n := range objects {
		o, err := engine.ParseObject(n.Object)
		known := o.Type == "service" || o == user(l.caller.User)
		if permission := opens[o.Type]; err == nil && permission != "" {
			known, err = l.may(ctx, o, permission)
		}
		if err != nil {
			return nil, err
		}
		if known {
			out = append(out, n)
		}
		if len(out) == most {
			break
		}
	}
	return out, nil
}

// nameAll returns those of the objects that have a name in one of the companies.
func (l *listing) nameAll(of, objects []string) ([]*portalv1.NamedObject, error) {
	var out []*portalv1.NamedObject
	for _, text := range objects {
		o, err := engine.ParseObject(text)
		if err != nil {
			return nil, invalid("objects", "%v; expected TYPE:ID, such as model:ID", err)
		}
		for _, company := range of {
			named, err := l.named(company, o)
			if err != nil {
				return nil, err
			}
			if named.Name != "" {
				out = append(out, named)
				break
			}
		}
	}
	return out, nil
}

// named returns an object with what it is called in a company; without a name it is not
// one of that.
func (l *listing) named(of string, o engine.Object) (*portalv1.NamedObject, error) {
	n := &portalv1.NamedObject{Object: o.String()}
	var err error
	switch o.Type {
	case "company":
		if o.ID == of {
			n.Name = l.listIndex.companies[of]
		}
	case "service":
		if name := serviceName(o.ID); name != o.ID {
			n.Name = name
		}
	case "user":
		if row := l.listIndex.people[of][o.ID]; row != nil {
			n.Name = row.doc.name()
			n.About = row.doc.Email
		}
	case "model", "project":
		if row := l.listIndex.workspaces[of][o.ID]; row != nil && row.doc.Kind == o.Type {
			n.Name = row.doc.Name
		}
	case "subscription":
		var d subscriptionDoc
		_, err = l.document(subscriptionKey(of, o.ID), &d)
		n.Name = serviceName(d.Service)
	case "diagram":
		var d diagramDoc
		_, err = l.document(diagramKey(of, o.ID), &d)
		n.Name = d.Name
		n.About = l.workspaceName(of, d.Workspace)
	case "group":
		var d groupDoc
		_, err = l.document(groupKey(of, o.ID), &d)
		n.Name = d.Name
	case "job_title":
		var d titleDoc
		_, err = l.document(titleKey(of, o.ID), &d)
		n.Name = d.Name
	}
	return n, err
}

func (l *listing) workspaceName(of, id string) string {
	if row := l.listIndex.workspaces[of][id]; row != nil {
		return row.doc.Name
	}
	return ""
}

// find returns the objects of companies whose names have all words, those that begin
// with what is searched for first. An empty type is any.
func (l *listing) find(ctx context.Context, of, words []string, typeName string) ([]*portalv1.NamedObject, error) {
	var found []*portalv1.NamedObject
	add := func(o engine.Object, name, about, search string) {
		has := func(word string) bool { return strings.Contains(search, word) }
		if (typeName == "" || typeName == o.Type) && !slices.ContainsFunc(words, func(w string) bool { return !has(w) }) {
			found = append(found, &portalv1.NamedObject{Object: o.String(), Name: name, About: about})
		}
	}
	for _, c := range of {
		for id, row := range l.listIndex.people[c] {
			add(user(id), row.doc.name(), row.doc.Email, normalize.Fold(row.doc.name()+" "+row.doc.Email))
		}
		for id, row := range l.listIndex.workspaces[c] {
			add(engine.Object{Type: row.doc.Kind, ID: id}, row.doc.Name, "", row.name)
		}
		for _, kind := range []struct{ object, prefix string }{{"group", groupKey(c, "")}, {"job_title", titleKey(c, "")}, {"diagram", diagramKey(c, "")}} {
			if typeName != "" && typeName != kind.object {
				continue
			}
			for doc, err := range l.snap.Documents(ctx, kind.prefix, "") {
				var d struct{ Name, Workspace string }
				if err == nil {
					err = json.Unmarshal(doc.Value, &d)
				}
				if err != nil {
					return nil, err
				}
				add(engine.Object{Type: kind.object, ID: strings.TrimPrefix(doc.Key, kind.prefix)}, d.Name, l.workspaceName(c, d.Workspace), normalize.Fold(d.Name))
			}
		}
	}
	begins := func(n *portalv1.NamedObject) int {
		if strings.HasPrefix(normalize.Fold(n.Name), words[0]) {
			return 0
		}
		return 1
	}
	slices.SortFunc(found, func(a, b *portalv1.NamedObject) int {
		return cmp.Or(begins(a)-begins(b), strings.Compare(normalize.Fold(a.Name), normalize.Fold(b.Name)), strings.Compare(a.Object, b.Object))
	})
	return found, nil
}
