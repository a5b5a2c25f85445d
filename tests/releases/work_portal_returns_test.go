package releases

import "fmt"

// returnWork asks what an account or a dormant role grants when it is used again. All cases share
// one large company, and the last one changes the access of all its workers.
func returnWork(p *portalRun) {
	p.createCompany((*company).createLarge)
	endedSubscription(p)
	titleWithoutLicense(p)
	reusedAddresses(p)
	sameUserReturns(p)
	inclusionsByHand(p)
	dormantRoles(p)
	p.proceed("service's token",
		asAutomation("read its project", "GET /portal/v1/workspaces/<Robots>"),
		mustBeRefused(asAutomation("read a model", "GET /portal/v1/workspaces/<Claims>")),
		mustBeRefused(asAutomation("delete a model", "DELETE /portal/v1/workspaces/<Model100>")))
	returnWithoutLicense(p)
}

// identified is an active user of a directory that sends ids.
func identified(name, externalID, given, surname string) string {
	return encode(object{
		"schemas":    []string{"urn:ietf:params:scim:schemas:core:2.0:User"},
		"userName":   name + "@",
		"externalId": externalID,
		"name":       object{"givenName": given, "familyName": surname},
		"active":     true,
	})
}

func scimReplace(name, attributes string) step {
	return scimPatch("Users/<"+name+">", `{"op": "replace", "value": {`+attributes+`}}`)
}

func scimMember(operation, group, name string) step {
	return scimPatch("Groups/<"+group+">", fmt.Sprintf(`{"op": %q, "path": "members", "value": [{"value": "<%s>"}]}`, operation, name))
}

func importOf(text string) step { return userFile{name: "import", text: text}.step(overHTTP) }

// afterLeaving is a case that begins when the directory has deactivated the administrator Kim Kerr,
// whose address and externalId are name.
func (p *portalRun) afterLeaving(title, name string, steps ...step) {
	p.proceed(title, append([]step{
		scim("POST", "Users", identified(name, name, "Kim", "Kerr")),
		admin("admin include " + name + "@"),
		scimReplace(name, `"active": false`),
	}, steps...)...)
}

// afterMoving is a case that begins when the directory has moved an owner of Claims out of Modeler.
func (p *portalRun) afterMoving(title, name string, steps ...step) {
	p.proceed(title, append([]step{
		admin("user create " + name + "@ --given-name Max --group Sales"),
		admin("workspace share Claims owner " + name + "@"),
		scimMember("Remove", "Sales", name),
	}, steps...)...)
}

// mustBeRefused makes the acceptance of a step a difference.
func mustBeRefused(st step) step {
	st.actions = []action{expectRefusal(st.actions[0])}
	return st
}

func reusedAddresses(p *portalRun) {
	p.afterLeaving("reused address", "hal",
		mustBeRefused(scim("PUT", "Users/<hal>", identified("hal", "hire1", "Hana", "Holm"))))
	p.afterLeaving("reused address, id first", "ivy",
		mustBeRefused(scimReplace("ivy", `"externalId": "hire2"`)))
	p.afterLeaving("reused address, activation first", "jon",
		scimReplace("jon", `"active": true`),
		mustBeRefused(scimReplace("jon", `"externalId": "hire3", "name": {"givenName": "Jane"}`)))
	p.afterLeaving("reused address in a file", "kai",
		mustBeRefused(importOf("email,given_name,active\nkai@,Kate,true\n")))
	p.proceed("reused address without an id",
		scimReplace("gus", `"active": false`),
		scimReplace("gus", `"active": true, "name": {"givenName": "Greta"}`))
}

func sameUserReturns(p *portalRun) {
	p.afterLeaving("deactivation by mistake", "lou",
		scimReplace("lou", `"active": true`))
	p.afterLeaving("new surname", "mia",
		scim("PUT", "Users/<mia>", identified("mia", "mia", "Kim", "Moss")))
	p.afterLeaving("new surname in a file", "ned",
		importOf("email,given_name,surname,active\nned@,Kim,Nash,true\n"))
	p.afterLeaving("activation by hand", "oda",
		admin("user activate oda@"),
		scimReplace("oda", `"externalId": "corrected"`))
	p.afterLeaving("new directory", "pia",
		task("token of a new directory", "", (*company).replaceDirectory),
		scim("PUT", "Users/<pia>", identified("pia", "moved1", "Kim", "Kerr")),
		scim("PUT", "Users/<lou>", identified("lou", "moved2", "Kim", "Kerr")))
	p.afterMoving("move by the directory", "quin",
		scimMember("Add", "Finance", "quin"))
}

// replaceDirectory gives later SCIM requests a new token.
func (c *company) replaceDirectory() error {
	const target = "POST /portal/v1/scim-tokens"
	token, err := c.request(c.adminToken, target, `{"name": "Next directory", "newDirectory": true}`)
	c.scimToken = textField(token, "secret")
	return err
}

func inclusionsByHand(p *portalRun) {
	p.afterMoving("retained roles", "rae", admin("subscription include modeler rae@ --role viewer"))
	p.afterMoving("retained roles", "sam", admin("workspace share Budget contributor sam@ --include"))
	p.afterMoving("retained roles", "tom", admin("group add Sales tom@"))
}

// dormantRoles revives each role, which reveals whether it was lowered.
func dormantRoles(p *portalRun) {
	p.proceed("lowering a deactivated user",
		admin("workspace role Claims lea@ contributor"),
		admin("user activate lea@"))
	p.afterMoving("lowering a retained role", "uma",
		admin("workspace role Claims uma@ editor"),
		scimMember("Add", "Sales", "uma"))
}

// endedSubscription must be the first case, because it would alter every earlier difference.
func endedSubscription(p *portalRun) {
	p.proceed("removal from an ended subscription",
		operatorStep("end"),
		admin("subscription remove <modeler> bea@"),
		operatorStep("resume"))
}

func operatorStep(verb string) step {
	return task(named("subscription "+verb, overHTTP), "modeler", func(c *company) error {
		_, err := c.request(operatorKey, "POST /portal/v1/operator/subscriptions/<modeler>/"+verb, "{}")
		return err
	})
}

// titleWithoutLicense lets Gus take Automation's last license through his title, and then gives
// that title to Cai.
func titleWithoutLicense(p *portalRun) {
	p.proceed("job title without a license",
		admin("group create Board job-title:Director"),
		admin("subscription include automation Board"),
		refusable(importOf("email,job_title\ncai@,Director\n")))
}

func returnWithoutLicense(p *portalRun) {
	refill := task("refill a group (SCIM)", "Everyone", func(c *company) error {
		members := make([]object, len(c.workers))
		for i, id := range c.workers {
			members[i] = object{"value": id}
		}
		_, err := c.request(c.scimToken, "PATCH /scim/v2/Groups/<Everyone>", encode(object{
			"schemas":    []string{"urn:ietf:params:scim:api:messages:2.0:PatchOp"},
			"Operations": []object{{"op": "Add", "path": "members", "value": members}},
		}))
		return err
	})
	p.proceed("return without a license",
		scimPatch("Groups/<Everyone>", `{"op": "replace", "path": "members", "value": []}`),
		task("cancel the free licenses", "modeler", (*company).cancelFreeLicenses),
		refusable(scimMember("Add", "Everyone", "fay")), // a new user
		refill)
	p.proceed("after the return",
		readers("Model1"),
		refusable(scimMember("Add", "Everyone", "fay")))
}

func (c *company) cancelFreeLicenses() error {
	response, err := c.request(c.adminToken, "GET /portal/v1/subscriptions/<modeler>", "")
	if err != nil {
		return err
	}
	return c.setLicenses(field(response, "subscription", "licencesUsed"))
}
