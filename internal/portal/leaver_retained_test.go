package portal

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func (o *office) firm() *firm {
	return &firm{o.Portal, o.t, "acme", o.id["ada"], &peopleService{Portal: o.Portal}}
}

// provision adds a user to a group, or removes them, as a directory does.
func (o *office) provision(directory context.Context, group, name string, member bool) error {
	_, err := o.Directory().ChangeGroup(directory, group, nil, func(g *DirectoryGroup) error {
		g.Members = slices.DeleteFunc(g.Members, func(m DirectoryMember) bool { return m.ID == o.id[name] })
		if member {
			g.Members = append(g.Members, DirectoryMember{ID: o.id[name]})
		}
		return nil
	})
	return err
}

// mover is an office in which a group includes Otto, who owns one model and edits another.
type mover struct {
	*office
	clock              *clock
	scim               context.Context
	sales, own, shared string
}

func newMover(t *testing.T) *mover {
	m := &mover{clock: &clock{at: time.Now()}}
	m.office = newOfficeIn(t, openAt(t, m.clock.now))
	m.scim = m.firm().asDirectory()
	m.sales = m.group("Sales", m.member("otto"))
	done(t, m.includeGroup(m.sales))
	m.own = m.workspace("otto", "acme-modeler")
	m.shared = m.workspace("uli", "acme-modeler")
	done(t, m.give("uli", m.shared, "otto", roleEditor, ""))
	return m
}

func (m *mover) leave()   { done(m.t, m.provision(m.scim, m.sales, "otto", false)) }
func (m *mover) rejoin()  { done(m.t, m.provision(m.scim, m.sales, "otto", true)) }
func (m *mover) cleanUp() { done(m.t, m.finishDeletions(m.t.Context())) }

// restart replaces the portal with a new one on the same node.
func (m *mover) restart(downtime time.Duration) {
	m.Close()
	m.clock.move(downtime)
	p, err := Open(m.config)
	done(m.t, err)
	m.t.Cleanup(p.Close)
	m.Portal = p
}

func (o *office) wantNoRetentions() {
	o.t.Helper()
	for doc, err := range o.firm().state().snap.Documents(o.t.Context(), retentionPrefix("acme"), "") {
		done(o.t, err)
		o.t.Errorf("%s remains", doc.Key)
	}
}

func TestMove(t *testing.T) {
	for name, c := range map[string]struct {
		then     func(m *mover)
		restored bool
		audited  string
	}{
		"leaves twice, and returns just in time": {restored: true, audited: "restored 2 retained roles of Otto", then: func(m *mover) {
			for range 2 {
				m.leave()
				m.clock.move(roleRetention - time.Millisecond)
				m.cleanUp()
				m.rejoin()
			}
			m.clock.move(roleRetention)
			m.cleanUp()
		}},
		"expires": {audited: "cleared 2 roles and gave 1 workspace to Ada", then: func(m *mover) {
			m.clock.move(roleRetention)
			m.cleanUp()
		}},
		"expires in an ended subscription": {audited: "cleared 2 roles and gave 1 workspace to Ada", then: func(m *mover) {
			setEnded(m.t, m.Portal, "acme-modeler", true)
			m.clock.move(roleRetention)
			m.cleanUp()
			m.wantNoRetentions()
			setEnded(m.t, m.Portal, "acme-modeler", false)
			m.rejoin()
		}},
		"returns after a restart": {restored: true, then: func(m *mover) {
			m.restart(roleRetention / 2)
			m.cleanUp()
			m.rejoin()
		}},
		"expires while the portal is down": {then: func(m *mover) {
			m.restart(roleRetention)
			testenv.Eventually(m.t, "the roles are cleared at startup", func() bool { return m.roleOf(m.own, "otto") == "" })
		}},
		"returns late, before the cleanup": {then: func(m *mover) {
			m.clock.move(roleRetention)
			m.rejoin()
		}},
		"is removed": {audited: "removed the retained roles of Otto", then: func(m *mover) {
			done(m.t, m.remove("ada", "acme-modeler", "otto"))
			m.rejoin()
		}},
		"returns after an interrupted removal": {then: func(m *mover) {
			l, err := m.firm().state().leaving(leaver{"acme-modeler", subject(user(m.id["otto"]), "")})
			done(m.t, err)
			a := &action{}
			a.endRetention(l, false)
			propose(m.t, m.Portal, a.tx)
			m.rejoin()
		}},
		"is deleted": {then: func(m *mover) { done(m.t, m.Directory().RemoveUser(m.scim, m.id["otto"], anyUser)) }},
		"is erased": {then: func(m *mover) {
			f := m.firm()
			done(m.t, f.succeed(f.ada, m.id["otto"], f.ada))
			_, err := f.people.EraseUser(m.as("ada"), &portalv1.EraseUserRequest{Id: m.id["otto"]})
			done(m.t, err)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMover(t)
			d := m.diagram("uli", m.shared)
			done(t, m.checkOut("otto", d))
			m.leave()
			m.wantInUse(5)
			done(t, m.checkOut("uli", d))
			_, err := (&diagramService{Portal: m.Portal}).Publish(m.as("uli"), &portalv1.PublishRequest{Id: d})
			done(t, err)
			everyRevision(t, m.Portal, m.replica.Head()-1)

			c.then(m)
			if m.may(m.own, "otto", "share") != c.restored || (m.roleOf(m.shared, "otto") == roleEditor) != c.restored {
				t.Errorf("want restored roles: %t", c.restored)
			}
			if (m.roleOf(m.own, "ada") == roleOwner) == c.restored {
				t.Errorf("want a handover: %t", !c.restored)
			}
			log := fmt.Sprint(newAPI(m.Portal).do(t, m.as("ada"), "AuditService/ListAuditRecords", `{}`))
			if !strings.Contains(log, "retained 2 roles") || !strings.Contains(log, c.audited) {
				t.Errorf("the audit log lacks the move or %q: %s", c.audited, log)
			}
			m.wantNoRetentions()
			atRest(t, m.Portal)
		})
	}
}

func TestMove_RetainedOwnerDoesNotCount(t *testing.T) {
	m := newMover(t)
	done(t, m.give("otto", m.own, "eli", roleOwner, ""))
	m.leave()
	ruled(t, m.give("eli", m.own, "eli", "", roleOwner), "12")
	if r := refusal(t, m.give("cora", m.own, "uli", roleEditor, "")); strings.Contains(r.Msg, "Otto") {
		t.Errorf("a retained owner is named as a grantor: %s", r.Msg)
	}
	done(t, m.remove("ada", "acme-modeler", "eli"))
	if m.roleOf(m.own, "ada") != roleOwner {
		t.Error("only a retained owner is left")
	}
}

// Version 0.5.0 includes a user without deleting their retentionDoc.
func TestMove_StaleRetention(t *testing.T) {
	m := newMover(t)
	stale := put(retentionKey("acme", "acme-modeler", m.id["otto"]), retentionDoc{Expires: m.clock.now()})
	propose(t, m.Portal, store.Transaction{Documents: []store.DocumentUpdate{stale}})
	m.clock.move(time.Second)
	m.cleanUp()
	m.wantNoRetentions()
	if !m.may(m.own, "otto", "share") {
		t.Error("an included user lost a role")
	}
}

func TestMove_ImportRemembersSuccessor(t *testing.T) {
	c := &clock{at: time.Now()}
	o := newOfficeIn(t, openAt(t, c.now))
	o.join("nina")
	done(t, o.include("acme-modeler", "nina", roleOwner))
	o.join("pia")
	o.titled("pia", "Mover")
	done(t, o.includeGroup(o.group("Movers", o.titled("otto", "Mover"))))
	successors := map[string]string{} // by model
	for name, successor := range map[string]string{"otto": "nina", "pia": "ada"} {
		successors[o.workspace(name, "acme-modeler")] = successor
		o.firm().imports(&portalv1.ImportUsersRequest{Csv: "email,job_title\n" + name + "@acme.example,\n", Update: true, Successors: []string{o.id[successor]}})
	}
	c.move(roleRetention)
	done(t, o.finishDeletions(t.Context()))
	for model, successor := range successors {
		if o.roleOf(model, successor) != roleOwner {
			t.Errorf("%s did not get the model", successor)
		}
	}
}
