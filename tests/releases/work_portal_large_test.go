package releases

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// largePortalWork is the work whose cost depends on the size of the company.
func largePortalWork(p *portalRun) {
	p.createCompany((*company).createLarge)
	p.repeat(func() {
		model := fmt.Sprint("Model", p.round)
		preview := userFile{name: "preview of job titles", text: workersFile(fmt.Sprint("Grade ", p.round)), options: importOptions{dryRun: true}}
		p.proceed("removal", removeEveryone(model), readers(model), readers(fmt.Sprint("Model", largeModels)))
		p.proceed("import", preview.step(overHTTP))
	})
	p.proceed("lists",
		listed("user list --service modeler --all -o csv"),
		listed("user export --service modeler"),
		listed("subscription users modeler --all -o csv"),
		listed("user list --service automation --all -o csv"),
		listed("user export"))
	p.proceed("reimport",
		reimport("user export --service modeler"),
		directUsers(),
		admin("group remove Everyone worker1@"),
		admin("group remove Sales job-title:Analyst"))
}

// removeEveryone uses HTTP, because the start of a command would cost more than the removal.
func removeEveryone(model string) step {
	return task(named("remove a group from one model", overHTTP), model, func(c *company) error {
		const removal = `{"changes": [{"member": {"group": "<Everyone>"}, "presentRole": "contributor"}]}`
		_, err := c.request(c.adminToken, "POST /portal/v1/workspaces/<"+model+">/access", c.expand(removal))
		return err
	})
}

// listed compares the addresses that a command prints.
func listed(line string) step {
	return query(named(line, overCLI), line, func(c *company) (any, error) {
		output, err := c.command(strings.Fields(line)...)
		return addressesIn(string(output)), err
	})
}

// directUsers compares the users who would keep Modeler without their groups.
func directUsers() step {
	return query(named("direct users", overHTTP), "modeler", func(c *company) (any, error) {
		users, err := c.list("subscriptions/<modeler>/users", "users")
		return addressesIn(encode(users)), err
	})
}

func addressesIn(text string) []any {
	found := regexp.MustCompile(`\w+@`).FindAllString(text, -1)
	slices.Sort(found)
	addresses := []any{}
	for _, address := range slices.Compact(found) {
		addresses = append(addresses, address)
	}
	return addresses
}

// reimport imports what a command prints on the same side.
func reimport(line string) step {
	return task(named("import of an export", overCLI), line, func(c *company) error {
		export, err := c.command(strings.Fields(line)...)
		if err != nil {
			return err
		}
		return c.importOverCLI(string(export), importOptions{})
	})
}
