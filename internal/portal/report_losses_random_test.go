package portal

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/testenv"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// The preview, the result and the repetition of each change report what plainLosses finds.
func TestLosses_AgreeWithPlainComparison(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	lost := map[string]bool{} // by method
	for n := 0; n < testenv.Size(2, 12) || len(lost) < 7; n++ {
		if n == 50 {
			t.Fatalf("only these methods had losses: %v", lost)
		}
		c := newRandomCompany(t, random)
		for range 150 {
			c.grant()
		}
		for step := range 120 {
			c.grant()
			c.grant()
			if step%20 == 0 {
				setEnded(t, c.Portal, c.pick(c.subs), random.IntN(4) == 0)
			}
			change := c.removal()
			if c.check(t, change, fmt.Sprint(step)) {
				lost[change.method] = true
			}
		}
	}
}

// randomCompany has nested groups, job titles, models and projects.
type randomCompany struct {
	*office
	api                         *api
	random                      *rand.Rand
	names, groups, titles, subs []string
	workspaces                  []engine.Object
}

// randomChange is a request, and how to preview it; preview is "" if it cannot be.
type randomChange struct {
	method, preview, request string
}

func newRandomCompany(t *testing.T, random *rand.Rand) *randomCompany {
	o := newOffice(t)
	c := &randomCompany{office: o, api: newAPI(o.Portal), random: random, subs: []string{"acme-modeler", "acme-automation"},
		names: []string{"vera", "eli", "cora", "uli", "otto"}}
	for i := range 6 + random.IntN(7) {
		name := fmt.Sprint("user", i)
		o.join(name)
		c.names = append(c.names, name)
	}
	for i := range 3 + random.IntN(4) {
		c.groups = append(c.groups, o.group(fmt.Sprint("Group ", i)))
	}
	for i := range 3 {
		c.titles = append(c.titles, o.titled(c.names[5+i], fmt.Sprint("Title ", i)).GetJobTitle())
	}
	for range 2 + random.IntN(3) {
		c.workspaces = append(c.workspaces,
			engine.Object{Type: "model", ID: o.workspace("cora", c.subs[0])},
			engine.Object{Type: "project", ID: o.workspace("ada", c.subs[1])})
	}
	return c
}

func (c *randomCompany) pick(from []string) string { return from[c.random.IntN(len(from))] }

func (c *randomCompany) anyUser() string { return c.id[c.pick(c.names)] }

func (c *randomCompany) anyHolder() engine.Subject {
	if c.random.IntN(3) == 0 {
		return subject(user(c.anyUser()), "")
	}
	return subject(group(c.pick(c.groups)), "member")
}

func memberJSON(who engine.Subject) string {
	return fmt.Sprintf(`{%q: %q}`, strings.Replace(who.Type, "job_title", "jobTitle", 1), who.ID)
}

// grant tries to give somebody a role or a membership.
func (c *randomCompany) grant() {
	method := "GroupService/ChangeMembers"
	who := subject(user(c.anyUser()), "")
	var request string
	switch n := c.random.IntN(30); {
	case n == 0:
		method = "PeopleService/IncludeAdministrator"
		request = fmt.Sprintf(`{"userId": %q}`, who.ID)
	case n < 5:
		method = "SubscriptionService/IncludeUsers"
		request = fmt.Sprintf(`{"id": %q, "members": [%s], "role": %q}`, c.pick(c.subs), memberJSON(c.anyHolder()), c.pick([]string{roleUser, roleUser, roleViewer, roleOwner}))
	case n < 18:
		on := c.workspaces[c.random.IntN(len(c.workspaces))]
		method = "WorkspaceService/ChangeAccess"
		request = fmt.Sprintf(`{"id": %q, "changes": [{"member": %s, "role": %q}], "noMail": true}`, on.ID, memberJSON(c.anyHolder()), c.pick(workspaceRoles[on.Type]))
	case n < 21:
		who = c.anyHolder()
	case n < 24:
		who = subject(jobTitle(c.pick(c.titles)), "holder")
	}
	if request == "" {
		request = fmt.Sprintf(`{"id": %q, "add": [%s]}`, c.pick(c.groups), memberJSON(who))
	}
	if _, err := c.api.call(c.as("ada"), method, request); !errtype.Is[*Error](err) {
		done(c.t, err)
	}
}

// stored returns a random subject of a relation, or any user.
func (c *randomCompany) stored(v *view, on engine.Object, relation string) engine.Subject {
	var all []engine.Subject
	for _, who := range groupKinds {
		ids, err := collect(v.subjects(on, relation, who.Type, who.Relation))
		done(c.t, err)
		// Ids are random, so the order of creation keeps the test seeded.
		for _, id := range slices.Concat(c.userIDs(), c.groups, c.titles) {
			if slices.Contains(ids, id) {
				who.ID = id
				all = append(all, who)
			}
		}
	}
	if len(all) == 0 {
		return subject(user(c.anyUser()), "")
	}
	return all[c.random.IntN(len(all))]
}

func (c *randomCompany) userIDs() []string {
	var ids []string
	for _, name := range c.names {
		ids = append(ids, c.id[name])
	}
	return ids
}

func (c *randomCompany) removal() randomChange {
	v, err := c.read(c.as("ada"))
	done(c.t, err)
	defer v.close()
	sub := subscription(c.pick(c.subs))
	switch c.random.IntN(9) {
	case 0:
		return randomChange{"SubscriptionService/RemoveSubscriptionUser", "SubscriptionService/PreviewRemoval",
			fmt.Sprintf(`{"id": %q, "member": %s, "directOnly": true}`, sub.ID, memberJSON(c.stored(v, sub, "participant")))}
	case 1:
		return randomChange{"SubscriptionService/SetSubscriptionRole", "SubscriptionService/PreviewSubscriptionRole",
			fmt.Sprintf(`{"id": %q, "member": %s, "role": "user"}`, sub.ID, memberJSON(c.stored(v, sub, c.pick([]string{roleViewer, roleOwner}))))}
	case 2:
		return randomChange{"PeopleService/RemoveAdministrator", "", fmt.Sprintf(`{"userId": %q}`, c.stored(v, v.company(), roleAdministrator).ID)}
	case 3:
		return randomChange{"PeopleService/UpdateUser", "PeopleService/PreviewUpdate", fmt.Sprintf(`{"id": %q, "jobTitle": "Title %d"}`, c.anyUser(), c.random.IntN(4))}
	case 4:
		file := "email,job_title,groups,active\n"
		for _, i := range c.random.Perm(len(c.names))[:6] {
			file += fmt.Sprintf("%s@acme.example,Title %d,%s,%t\n", c.names[i], c.random.IntN(4), c.pick([]string{"", "", "Group 0"}), c.random.IntN(8) > 0)
		}
		const method = "PeopleService/ImportUsers"
		return randomChange{method, method, fmt.Sprintf(`{"csv": %q, "update": true, "withoutOwner": true}`, file)}
	case 5, 6:
		on := group(c.pick(c.groups))
		return randomChange{"GroupService/ChangeMembers", "GroupService/PreviewMembers",
			fmt.Sprintf(`{"id": %q, "add": [{"user": %q}], "remove": [%s]}`, on.ID, c.anyUser(), memberJSON(c.stored(v, on, "direct_member")))}
	}
	on := c.workspaces[c.random.IntN(len(c.workspaces))]
	present := c.pick(workspaceRoles[on.Type])
	return randomChange{"WorkspaceService/ChangeAccess", "WorkspaceService/PreviewAccess",
		fmt.Sprintf(`{"id": %q, "changes": [{"member": %s, "presentRole": %q, "role": %q}], "noMail": true}`,
			on.ID, memberJSON(c.stored(v, on, present)), present, c.pick(append([]string{"", ""}, workspaceRoles[on.Type]...)))}
}

func (c *randomCompany) effects(ctx context.Context, method, request string) ([]*portalv1.Effect, error) {
	response, err := c.api.call(ctx, method, request)
	if err != nil {
		return nil, err
	}
	return response.(interface{ GetEffects() []*portalv1.Effect }).GetEffects(), nil
}

// check makes a change, and reports whether anything was lost.
func (c *randomCompany) check(t *testing.T, change randomChange, name string) bool {
	ctx := c.as("ada")
	before, err := c.read(ctx)
	done(t, err)
	defer before.close()
	reports := map[string][]*portalv1.Effect{}
	var previewErr error
	if change.preview != "" {
		request := strings.Replace(change.request, `"update": true`, `"update": true, "dryRun": true`, 1)
		reports["preview"], previewErr = c.effects(ctx, change.preview, request)
	}
	ctx = named(ctx, name, change.request)
	reports["result"], err = c.effects(ctx, change.method, change.request)
	if errtype.Is[*Error](err) {
		return false
	}
	done(t, err)
	done(t, previewErr)
	after, err := c.read(ctx)
	done(t, err)
	defer after.close()
	reports["repetition"], err = c.effects(ctx, change.method, change.request)
	done(t, err)
	want := plainLosses(t, before, after, slices.Collect(maps.Values(c.id)))
	kept := ofKind(reports["result"], "role_kept")
	for name, effects := range reports {
		if !sameEffects(ofKind(effects, "access_lost"), want) || !sameEffects(ofKind(effects, "role_kept"), kept) {
			t.Fatalf("%v: the %s is\n%v\nwant the losses\n%v\nand the paths\n%v", change, name, effects, want, kept)
		}
	}
	return len(want) > 0
}

func ofKind(effects []*portalv1.Effect, kind string) []*portalv1.Effect {
	return slices.DeleteFunc(slices.Clone(effects), func(e *portalv1.Effect) bool { return e.Kind != kind })
}

func sameEffects(a, b []*portalv1.Effect) bool {
	return slices.EqualFunc(a, b, func(a, b *portalv1.Effect) bool { return proto.Equal(a, b) })
}
