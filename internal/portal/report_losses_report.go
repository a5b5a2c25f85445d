package portal

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// lossReport has one line for each kind of loss, so its length does not depend on the number
// of users or workspaces.
type lossReport map[lossKind]*loss

type lossKind struct {
	scope string // type of the objects
	sub   string // id, if the object is a subscription
	role  string // roleUser: membership in the company or subscription
	keeps string // the lower role that remains; "": none
}

type loss struct {
	users   map[string]bool
	objects map[engine.Object]bool
	pairs   int // of a user and an object
}

func (r lossReport) line(kind lossKind) *loss {
	l := r[kind]
	if l == nil {
		l = &loss{users: map[string]bool{}, objects: map[engine.Object]bool{}}
		r[kind] = l
	}
	return l
}

func (r lossReport) add(kind lossKind, userID string, on engine.Object) {
	l := r.line(kind)
	l.users[userID] = true
	l.objects[on] = true
	l.pairs++
}

func (r lossReport) addLeaver(userID string, sub engine.Object) {
	r.add(roleLoss(sub, roleUser, ""), userID, sub)
}

func roleLoss(on engine.Object, role, keeps string) lossKind {
	kind := lossKind{scope: on.Type, role: role, keeps: keeps}
	if on.Type == "subscription" {
		kind.sub = on.ID
	}
	return kind
}

// compare puts the widest loss first.
func (k lossKind) compare(other lossKind) int {
	scopes := []string{"company", "subscription", "model", "project"}
	roles := []string{roleUser, roleAdministrator, roleOwner, roleEditor, roleDeveloper, roleContributor, roleViewer}
	return cmp.Or(
		cmp.Compare(slices.Index(scopes, k.scope), slices.Index(scopes, other.scope)),
		cmp.Compare(slices.Index(roles, k.role), slices.Index(roles, other.role)),
		cmp.Compare(accessRank[k.keeps], accessRank[other.keeps]),
		cmp.Compare(k.sub, other.sub),
	)
}

func (r lossReport) effects(v *view) []*portalv1.Effect {
	var effects []*portalv1.Effect
	for _, kind := range slices.SortedFunc(maps.Keys(r), lossKind.compare) {
		l := r[kind]
		objects := slices.Collect(maps.Keys(l.objects))
		where := v.objectNames(objects)
		if l.pairs < len(l.users)*len(objects) {
			where = "one or more of " + where
		}
		predicate := kind.predicate(where, "are", "lose")
		e := &portalv1.Effect{Kind: "access_lost", Resource: firstResource(objects), Users: uint32(len(l.users)), Predicate: predicate + "."}
		switch {
		case e.Users == 1:
			e.Sentence = fmt.Sprintf("%s %s.", v.userNames(l.users), kind.predicate(where, "is", "loses"))
		case e.Users <= namedUsers:
			e.Sentence = fmt.Sprintf("%d users %s: %s.", e.Users, predicate, v.userNames(l.users))
		default:
			e.Sentence = fmt.Sprintf("%d users %s.", e.Users, predicate)
		}
		effects = append(effects, e)
	}
	return effects
}

// predicate says what is lost, with the given forms of the verbs.
func (k lossKind) predicate(where, be, lose string) string {
	var text string
	switch {
	case k.role == roleAdministrator:
		text = lose + " access as company administrator"
	case k.scope == "company":
		text = fmt.Sprintf("%s deactivated and %s all access", be, lose)
	case k.role == roleUser:
		text = fmt.Sprintf("%s no longer in %s", be, where)
	default:
		text = fmt.Sprintf("%s access to %s as %s", lose, where, k.role)
	}
	if k.keeps != "" {
		text += fmt.Sprintf(", but %s still %s", be, k.keeps)
	}
	return text
}

// objectNames names one object, or counts several of one type and names the first few:
// "12 models (“Budget”, “Claims”, “Hiring” and 9 more)".
func (v *view) objectNames(objects []engine.Object) string {
	if len(objects) == 1 {
		return v.called(objects[0])
	}
	const named = 3
	kind := objects[0].Type
	var names []string
	for _, on := range objects {
		names = append(names, strings.TrimPrefix(v.called(on), "the "+kind+" "))
	}
	slices.Sort(names)
	if len(names) > named {
		names = append(names[:named], fmt.Sprintf("%d more", len(names)-named))
	}
	return fmt.Sprintf("%d %ss (%s)", len(objects), kind, enumerate(names, "and"))
}

// firstResource is the resource of an effect that concerns one or more objects of one type.
func firstResource(objects []engine.Object) string {
	return slices.MinFunc(objects, func(a, b engine.Object) int { return cmp.Compare(a.ID, b.ID) }).String()
}
