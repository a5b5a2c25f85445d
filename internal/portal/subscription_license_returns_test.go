package portal

import (
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// newReturns has moved Nina, who has no roles, out of a subscription that has five other users
// besides Otto.
func newReturns(t *testing.T, licenses uint32) *mover {
	m := newMover(t)
	m.join("nina")
	m.join("hire")
	done(t, m.provision(m.scim, m.sales, "nina", true))
	done(t, m.provision(m.scim, m.sales, "nina", false))
	done(t, m.setLicenses(licenses))
	return m
}

func TestLicenses_Return(t *testing.T) {
	m := newReturns(t, 6)
	m.cleanUp()
	ruled(t, m.changes("ada", m.sales, m.member("nina"), nil), "19") // a person needs a license
	done(t, m.provision(m.scim, m.sales, "nina", true))
	m.wantInUse(7)
	ruled(t, m.provision(m.scim, m.sales, "hire", true), "19")

	done(t, m.provision(m.scim, m.sales, "nina", false))
	m.clock.move(roleRetention)
	ruled(t, m.provision(m.scim, m.sales, "nina", true), "19")
	m.cleanUp()
	m.wantNoRetentions()
}

func TestLicenses_ReturnWithHire(t *testing.T) {
	for _, licenses := range []uint32{5, 6, 7} {
		m := newReturns(t, licenses)
		_, err := m.Directory().ChangeGroup(m.scim, m.sales, nil, func(g *DirectoryGroup) error {
			g.Members = []DirectoryMember{{ID: m.id["hire"]}, {ID: m.id["nina"]}, {ID: m.id["otto"]}, {ID: m.id["eli"]}}
			return nil
		})
		wantRefusal(t, err, "19", "only the members who need no new license were added")
		g, err := m.Directory().Group(m.scim, m.sales)
		done(t, err)
		if len(g.Members) != 3 || strings.Contains(m.access("ada", "hire"), "Sales") {
			t.Errorf("%d licenses: the members are %v", licenses, g.Members)
		}
		m.wantInUse(7)
	}
}

func TestLicenses_MoveDoesNotLicenseFutureHire(t *testing.T) {
	m := newReturns(t, 6)
	u, err := m.Directory().CreateUser(m.scim, DirectoryUser{UserName: "hal@acme.example", Email: "hal@acme.example", GivenName: "Hal"})
	done(t, err)
	m.id["hal"] = u.ID
	done(t, m.provision(m.scim, m.sales, "hal", true))
	done(t, m.provision(m.scim, m.sales, "hal", false))
	done(t, m.turn("hal", true))
	ruled(t, m.provision(m.scim, m.sales, "hal", true), "19")
}

func TestLicenses_ImportedReturnPrecedesHires(t *testing.T) {
	for _, licenses := range []uint32{6, 7} {
		m := newReturns(t, licenses)
		for _, dry := range []bool{true, false} {
			resp, err := m.firm().people.ImportUsers(m.as("ada"), &portalv1.ImportUsersRequest{
				Csv: "email,groups\nhire@acme.example,Sales\nnina@acme.example,Sales\n", Update: true, DryRun: dry,
			})
			done(t, err)
			if resp.Rows[0].Error == "" || resp.Rows[1].Error != "" {
				t.Errorf("%d licenses, dry run %t: %v", licenses, dry, resp.Rows)
			}
		}
		m.wantInUse(7)
	}
}

func TestLicenses_RefusedTitleEndsPreviousAccess(t *testing.T) {
	o := newOffice(t)
	model := o.workspace("cora", "acme-modeler")
	o.join("nina")
	lead := o.titled("eli", "Lead")
	payroll := o.group("Payroll", o.titled("otto", "Clerk"))
	staff := o.group("Staff", o.titled("nina", "Junior"), lead)
	done(t, o.includeGroup(payroll))
	done(t, o.includeGroup(staff))
	o.changeAccess(t, model, oneChange(theGroup(payroll), roleEditor, ""))
	full := buy(t, o.Portal, "acme", portalv1.Service_SERVICE_AI, 2)
	o.effectsOf("SubscriptionService/IncludeUsers", `{"id": %q, "members": [{"group": %q}], "role": "user"}`, full, o.group("Leads", lead))
	for _, dry := range []bool{true, false} {
		resp, err := o.firm().people.ImportUsers(o.as("ada"), &portalv1.ImportUsersRequest{
			Csv: "email,job_title\notto@acme.example,Lead\nnina@acme.example,Lead\n", Update: true, DryRun: dry,
		})
		done(t, err)
		// Nina's new title is in all groups of her previous one, so she has nothing to lose.
		if resp.Failed != 2 || !strings.Contains(resp.Rows[0].Error, "previous job title is removed") || len(resp.Rows[1].Changes) > 0 {
			t.Errorf("dry run %t: %v", dry, resp.Rows)
		}
		if !strings.Contains(sentencesOf(resp.Effects), "as editor") || o.may(model, "otto", "edit") != dry {
			t.Errorf("dry run %t: the previous access stays, or its loss is not reported: %v", dry, resp.Effects)
		}
	}
}

// Both titles grant the model. Only the row's service lacks a license.
func TestLicenses_RefusedServiceKeepsCommonAccess(t *testing.T) {
	o := newOffice(t)
	model := o.workspace("cora", "acme-modeler")
	for _, g := range []string{o.group("Clerks", o.titled("otto", "Clerk")), o.group("Leads", o.titled("eli", "Lead"))} {
		done(t, o.includeGroup(g))
		o.changeAccess(t, model, oneChange(theGroup(g), roleEditor, ""))
	}
	buy(t, o.Portal, "acme", portalv1.Service_SERVICE_AI, 1)
	for _, dry := range []bool{true, false} {
		resp, err := o.firm().people.ImportUsers(o.as("ada"), &portalv1.ImportUsersRequest{
			Csv: "email,job_title,services\notto@acme.example,Lead,ai\n", Update: true, DryRun: dry,
		})
		done(t, err)
		if resp.Failed != 1 || !strings.Contains(resp.Rows[0].Error, "only the job title is changed") || !o.may(model, "otto", "edit") {
			t.Errorf("dry run %t: %v", dry, resp)
		}
	}
}
