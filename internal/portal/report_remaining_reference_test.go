package portal

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// rolePermissions has, for each type, the roles from the highest, each with a permission that
// lower roles lack.
var rolePermissions = map[string][]struct{ role, permission string }{
	"group":        {{grantMember, "member"}},
	"subscription": {{roleOwner, "manage"}, {roleViewer, "view"}, {roleUser, "member"}},
	"model":        {{roleOwner, "remove_user"}, {roleEditor, "edit"}, {roleContributor, "comment"}, {roleViewer, "read"}},
	"diagram":      {{grantPublished, "view"}},
}

type userOn struct {
	user string
	on   engine.Object
}

// engineRoles are the effective roles that the engine's checks imply.
type engineRoles map[userOn]string

func (w *removalWorld) askEngine() engineRoles {
	v, err := w.read(w.as("ada"))
	done(w.t, err)
	defer v.close()
	roles := engineRoles{}
	for _, name := range w.users {
		w.fullNames[name] = v.person(w.id[name])
		for on := range w.objects {
			for _, r := range rolePermissions[on.Type] {
				allowed, err := v.can(w.t.Context(), w.id[name], on, r.permission)
				done(w.t, err)
				if allowed {
					roles[userOn{name, on}] = r.role
					break
				}
			}
		}
	}
	return roles
}

// claim is what a sentence says. The world is so small that sentences name every user and object.
type claim struct {
	role, keeps string
	pairs       []userOn
}

var (
	claimedRole  = regexp.MustCompile(` as (\w+)|(published) diagrams|(member)ship in`)
	claimedKeeps = regexp.MustCompile(` still (\w+)`)
	afterClaim   = regexp.MustCompile(`( through |, like all |\. To end this).*`)
)

func (w *removalWorld) readClaim(sentence string) claim {
	sentence = afterClaim.ReplaceAllString(sentence, "")
	c := claim{role: roleUser}
	if m := claimedRole.FindStringSubmatch(sentence); m != nil {
		c.role = strings.Join(m[1:], "")
	}
	if m := claimedKeeps.FindStringSubmatch(sentence); m != nil {
		c.keeps = m[1]
	}
	for on, called := range w.objects {
		if !strings.Contains(sentence, called) || (on.Type == "diagram") != (c.role == grantPublished) {
			continue
		}
		for _, name := range w.users {
			if strings.Contains(sentence, w.fullNames[name]) {
				c.pairs = append(c.pairs, userOn{name, on})
			}
		}
	}
	if len(c.pairs) == 0 {
		w.t.Fatalf("no user or object in %q", sentence)
	}
	return c
}

// lostRole is a loss as the engine sees it.
type lostRole struct {
	userOn
	role, keeps string
}

// engineLosses omits what follows from another loss: a viewer of the subscription reads its models.
func engineLosses(before, after engineRoles) map[lostRole]bool {
	lost := map[lostRole]bool{}
	for pair, had := range before {
		has := after[pair]
		if accessRank[has] >= accessRank[had] || pair.on.Type == "model" && had == roleViewer {
			continue
		}
		if pair.on.Type == "subscription" && has == "" {
			lost[lostRole{pair, roleUser, ""}] = true
		}
		if has == roleUser {
			has = ""
		}
		lost[lostRole{pair, had, has}] = true
	}
	return lost
}

// checkLosses requires the effects to begin with exactly the losses that the engine sees.
func (w *removalWorld) checkLosses(effects []*portalv1.Effect, before, after engineRoles) error {
	unreported := engineLosses(before, after)
	for i, e := range effects {
		if e.Kind != "access_lost" {
			continue
		}
		if i > 0 && effects[i-1].Kind != e.Kind {
			return fmt.Errorf("%q follows another kind of effect", e.Sentence)
		}
		c := w.readClaim(e.Sentence)
		users := map[string]bool{}
		objects := map[engine.Object]bool{}
		confirmed := 0
		for _, pair := range c.pairs {
			lost := lostRole{pair, c.role, c.keeps}
			if unreported[lost] {
				delete(unreported, lost)
				users[pair.user] = true
				objects[pair.on] = true
				confirmed++
			}
		}
		counted := len(users) == 1 || strings.HasPrefix(e.Sentence, fmt.Sprint(len(users), " users "))
		partial := strings.Contains(e.Sentence, "one or more of")
		if !counted || int(e.Users) != len(users) || len(users)*len(objects) != len(c.pairs) || partial != (confirmed < len(c.pairs)) {
			return fmt.Errorf("the engine contradicts %q", e.Sentence)
		}
	}
	if len(unreported) > 0 {
		return fmt.Errorf("unreported losses: %v", slices.Collect(maps.Keys(unreported)))
	}
	return nil
}

// checkPaths requires that the engine confirms every reported path, and that the paths explain
// what the user still has, of the access that the change concerns.
func (w *removalWorld) checkPaths(c *drawnChange, effects []*portalv1.Effect, after engineRoles) error {
	explained := map[engine.Object][]string{}
	for _, e := range effects {
		if e.Kind != "role_kept" {
			continue
		}
		kept := w.readClaim(e.Sentence)
		for _, pair := range kept.pairs {
			if after[pair] == "" || accessRank[after[pair]] < accessRank[kept.role] {
				return fmt.Errorf("the engine contradicts %q", e.Sentence)
			}
			if pair.user == c.user {
				explained[pair.on] = append(explained[pair.on], kept.role)
			}
		}
	}
	for _, on := range w.concerned(c, after) {
		has := after[userOn{c.user, on}]
		if has != "" && has != c.keeps && !slices.Contains(slices.Concat(explained[on], explained[w.sub]), has) {
			return fmt.Errorf("no path explains that %s is still %s of %s", c.user, has, w.objects[on])
		}
	}
	return nil
}

// concerned returns the objects on which a change must report the remaining paths.
func (w *removalWorld) concerned(c *drawnChange, after engineRoles) []engine.Object {
	objects := []engine.Object{c.on}
	witness, fromGroup := w.witnesses[c.on]
	if fromGroup && after[userOn{c.user, c.on}] == "" { // membership would explain everything
		for on := range w.objects {
			conferred := after[userOn{witness, on}]
			if on == w.sub && conferred != "" || accessRank[conferred] > accessRank[roleViewer] {
				objects = append(objects, on)
			}
		}
	}
	for model, published := range w.published {
		if c.keeps == "" && slices.Contains(objects, model) {
			objects = append(objects, published)
		}
	}
	return objects
}

// checkDirectRoles requires the roles of otto to take effect exactly while he is in the subscription.
func (w *removalWorld) checkDirectRoles(direct map[engine.Object]string, roles engineRoles) error {
	included := roles[userOn{"otto", w.sub}] != ""
	for model, role := range direct {
		has := roles[userOn{"otto", model}]
		if included && accessRank[has] < accessRank[role] || !included && has != "" {
			return fmt.Errorf("the role %s of %s gives %q; included: %t", role, w.objects[model], has, included)
		}
	}
	return nil
}
