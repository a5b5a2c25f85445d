package portal

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func (o *office) setLicenses(n uint32) error {
	_, err := (&operatorService{Portal: o.Portal}).SetLicences(operator(o.t), &portalv1.SetLicencesRequest{Id: "acme-modeler", Licences: n})
	return err
}

func (o *office) wantInUse(want uint32) {
	o.t.Helper()
	got, err := (&subscriptionService{Portal: o.Portal}).GetSubscription(o.as("ada"), &portalv1.GetSubscriptionRequest{Id: "acme-modeler"})
	done(o.t, err)
	if got.Subscription.LicencesUsed != want {
		o.t.Errorf("%d licenses are in use, want %d", got.Subscription.LicencesUsed, want)
	}
	seats(o.t, o.Portal, "acme", "acme-modeler") // the stored count keeps its meaning
}

func TestLicenses_Excess(t *testing.T) {
	o := newOffice(t)
	const sub = "acme-modeler"
	o.join("nina")
	o.deactivate("eli")
	o.deactivate("uli")
	o.wantInUse(3)
	done(t, o.setLicenses(3))
	refuses(t, o.include(sub, "otto", roleUser), Rule, "19")
	o.deactivate("cora")
	done(t, o.include(sub, "otto", roleUser))

	done(t, o.turn("uli", true))
	written, err := (&peopleService{Portal: o.Portal}).ActivateUser(o.as("ada"), &portalv1.ActivateUserRequest{Id: o.id["eli"]})
	done(t, err)
	if len(written.Effects) != 2 || written.Effects[0].Kind != effectNoLink || written.Effects[1].Kind != "licences_exceeded" {
		t.Errorf("effects: %v", written.Effects)
	}
	o.wantInUse(5)
	log := fmt.Sprint(newAPI(o.Portal).do(t, o.as("ada"), "AuditService/ListAuditRecords", `{}`))
	if !strings.Contains(log, "has 5 active users for 3 licenses") {
		t.Errorf("the excess is not audited: %s", log)
	}

	wantRefusal(t, o.include(sub, "nina", roleUser), "19", "5 active users for 3 licenses")
	done(t, o.includeGroup(o.group("Present", o.member("eli"), o.member("cora")))) // adds nobody
	done(t, o.setLicenses(2))
	done(t, o.setLicenses(4))
	done(t, o.remove("ada", sub, "otto"))
	o.wantInUse(4)
}

func TestLicenses_ConcurrentReactivations(t *testing.T) {
	o := newOffice(t)
	const leavers = 3 * tries
	for i := range leavers {
		name := fmt.Sprint("user", i)
		o.join(name)
		done(t, o.include("acme-modeler", name, roleUser))
		o.deactivate(name)
	}
	var wg sync.WaitGroup
	for i := range leavers {
		wg.Go(func() {
			if err := o.turn(fmt.Sprint("user", i), true); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	o.wantInUse(5 + leavers)
}

func TestLicenses_Import(t *testing.T) {
	o := newOffice(t)
	done(t, o.includeGroup(o.group("Analysts", o.titled("eli", "Analyst"))))
	done(t, o.setLicenses(5))
	for _, rows := range []string{
		"new@acme.example,New,Analyst,true\nuli@acme.example,Uli,,false\n", // the hire comes before the leaver
		"uli@acme.example,Uli,Analyst,true\n",
	} {
		for _, dry := range []bool{true, false} {
			resp, err := (&peopleService{Portal: o.Portal}).ImportUsers(o.as("ada"), &portalv1.ImportUsersRequest{
				Csv: "email,given_name,job_title,active\n" + rows, Update: true, DryRun: dry,
			})
			done(t, err)
			if resp.Failed != 0 {
				t.Errorf("dry run %t: %v", dry, resp.Rows)
			}
		}
	}
	o.wantInUse(6)
}

// A reactivation may exceed the licenses. An inclusion in the same row or file may not.
func TestLicenses_ImportReactivates(t *testing.T) {
	o := newOffice(t)
	o.join("nina")
	o.deactivate("nina")
	o.deactivate("uli")
	o.deactivate("eli")
	done(t, o.setLicenses(4))
	for _, c := range []struct {
		rows   string
		failed uint32
		excess bool
	}{
		{rows: "new@acme.example,New,true,Modeler\nuli@acme.example,Uli,true,\n", failed: 1},
		{rows: "nina@acme.example,Nina,true,Modeler\n", failed: 1},
		{rows: "eli@acme.example,Eli,true,Modeler\n", excess: true},
		{rows: "new@acme.example,New,true,Modeler\neli@acme.example,Eli,false,\n", failed: 1},
	} {
		for _, dry := range []bool{true, false} {
			resp, err := (&peopleService{Portal: o.Portal}).ImportUsers(o.as("ada"), &portalv1.ImportUsersRequest{
				Csv: "email,given_name,active,services\n" + c.rows, Update: true, DryRun: dry,
			})
			done(t, err)
			warned := strings.Contains(fmt.Sprint(resp.Warnings), "5 active users for 4 licenses")
			if resp.Failed != c.failed || warned != c.excess {
				t.Errorf("%q, dry run %t: %v", c.rows, dry, resp)
			}
		}
	}
	o.wantInUse(4)
}

func TestLicenses_FirstActivation(t *testing.T) {
	o := newOffice(t)
	f := o.firm()
	directory := f.asDirectory()
	done(t, o.includeGroup(o.group("Analysts", o.titled("eli", "Analyst"))))
	done(t, o.setLicenses(5))
	for _, name := range []string{"hal", "ivy", "jon"} {
		address := name + "@acme.example"
		u, err := o.Directory().CreateUser(directory, DirectoryUser{UserName: address, Email: address, GivenName: name, JobTitle: "Analyst"})
		done(t, err)
		o.id[name] = u.ID
	}
	full := ruled(t, o.include("acme-modeler", "otto", roleUser), "19").Msg
	wantRefusal(t, o.turn("hal", true), "19", full)
	_, err := o.Directory().ChangeUser(directory, o.id["hal"], func(u *DirectoryUser) error {
		u.Active = true
		return nil
	})
	wantRefusal(t, err, "19", full)

	// The leaver in the last row frees a license for the first.
	const file = "email,active\nhal@acme.example,true\nivy@acme.example,true\njon@acme.example,true\nuli@acme.example,false\n"
	for _, dry := range []bool{true, false} {
		resp, err := f.people.ImportUsers(o.as("ada"), &portalv1.ImportUsersRequest{Csv: file, Update: true, DryRun: dry})
		done(t, err)
		if resp.Failed != 2 || resp.Rows[0].Error != "" {
			t.Errorf("dry run %t: %v", dry, resp.Rows)
		}
	}
	o.deactivate("hal")
	done(t, o.turn("ivy", true))
	done(t, o.turn("hal", true)) // now a reactivation
	o.wantInUse(6)
}
