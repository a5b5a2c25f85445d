package releases

import "strings"

// admin is a command of the company's administrator.
func admin(line string) step {
	args := strings.Fields(line)
	return task(named(args[0]+" "+args[1], overCLI), line, func(c *company) error {
		_, err := c.command(args...)
		return err
	})
}

func sharingWork(p *portalRun) {
	p.compare("users",
		admin("workspace share Budget editor bea@ --dry-run"),
		admin("workspace share Budget contributor bea@ cai@"),
		admin("workspace role Budget bea@ owner"),
		admin("workspace role Budget dan@ editor"),
		refusable(admin("workspace share Budget editor fay@")),
		admin("workspace share Budget editor fay@ --include"),
		admin("workspace set-owner modeler eli@ Claims"))
	p.compare("groups",
		admin("group create Clerks job-title:Clerk"),
		admin("workspace share Budget contributor Clerks --include"),
		admin("workspace role Budget Clerks editor"),
		admin("group add Staff group:Finance fay@"),
		admin("user create hal@ --given-name Hal --group Sales"),
		refusable(admin("workspace share Claims owner Finance")))
	p.compare("demotion to the group's role",
		admin("workspace share Claims editor cai@"),
		refusable(admin("workspace role Claims cai@ contributor")))
	p.compare("subscriptions",
		admin("subscription include modeler fay@ --role viewer"),
		admin("subscription role modeler fay@ owner"),
		admin("subscription role modeler fay@ user"),
		admin("subscription switches modeler --on editor_share_open --off create_open,publish_open"),
		admin("subscription create-user automation hal@ --given-name Hal"),
		refusable(admin("subscription include automation fay@"))) // no license is free
	p.compare("diagrams",
		admin("diagram publish <Intake>"),
		admin("diagram audience <Intake> Staff"),
		admin("subscription remove modeler bea@"),
		admin("diagram unpublish <Intake>"))
}

// removalWork also readmits users, which reveals the roles that a removal has left dormant.
func removalWork(p *portalRun) {
	p.compare("roles",
		admin("workspace unshare Claims bea@"),
		refusable(admin("workspace unshare Claims cai@")), // through a group
		refusable(admin("workspace unshare Budget dan@")), // the only owner
		admin("workspace unshare Claims Staff"),
		admin("admin remove gus@"),
		admin("workspace delete Budget --yes"))
	p.compare("subscription",
		admin("subscription remove modeler bea@ --dry-run"),
		admin("subscription remove modeler bea@"),
		admin("subscription include modeler bea@"),
		admin("subscription include modeler cai@ --role viewer"),
		admin("subscription remove modeler cai@ --direct-only"),
		admin("subscription remove modeler Staff --successor ada@"),
		admin("subscription include modeler Staff"))
	p.compare("group members",
		admin("group remove Finance fay@"), // not a member
		admin("group remove Finance eli@"),
		admin("group remove Sales job-title:Analyst"),
		admin("group remove Sales dan@"),
		admin("group add Sales dan@"))
	p.compare("nested group",
		admin("group remove Staff group:Sales --dry-run"),
		admin("group remove Staff group:Sales"),
		admin("group add Staff group:Sales"))
	p.compare("leavers",
		admin("user deactivate bea@"),
		admin("user deactivate gus@"),
		refusable(admin("user deactivate dan@")), // the only owner
		admin("user deactivate dan@ --successor ada@"),
		admin("user activate dan@"),
		admin("user activate bea@"),
		admin("user erase lea@ --yes"),
		admin("user create lea@ --given-name Lea --group Finance"))
}

// randomPortalWork combines the operations in orders that no case has. Many steps break a rule,
// and must then have no effect.
func randomPortalWork(p *portalRun) {
	commands := []string{
		"group add GROUP USER",
		"group remove GROUP USER",
		"subscription include modeler MEMBER",
		"subscription remove modeler MEMBER",
		"workspace share MODEL ROLE MEMBER --include",
		"workspace role MODEL MEMBER ROLE",
		"workspace unshare MODEL MEMBER",
		"user deactivate USER --without-owner",
		"user activate USER",
	}
	steps := make([]step, 60)
	for i := range steps {
		user := pick(p.Rand, []string{"bea@", "cai@", "dan@", "lea@"})
		group := pick(p.Rand, []string{"Sales", "Staff", "Finance"})
		values := strings.NewReplacer(
			"USER", user,
			"GROUP", group,
			"MEMBER", pick(p.Rand, []string{user, user, group}),
			"MODEL", pick(p.Rand, []string{"Claims", "Budget"}),
			"ROLE", pick(p.Rand, []string{"owner", "editor", "contributor"}))
		steps[i] = refusable(admin(values.Replace(pick(p.Rand, commands))))
	}
	p.compare("", steps...)
}
