package portal

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// notice is the mail to people who were included in a subscription or given a role (rule
// 13). A plan fills it in, perhaps more than once. If a call is repeated, only Path is
// known, because the people were told by the first call.
type notice struct {
	Path string `json:"path,omitempty"` // page of the console that opens what was given; "": nothing was given

	message string // from the caller; may be empty
	title   string // of the mail
	given   []gift
}

// gift is what somebody was given, in words that follow the giver's name: "made you
// editor of …".
type gift struct {
	who   engine.Subject
	words string
}

// shares fills in the notice about roles on a workspace.
func (n *notice) shares(v *view, sub string, on engine.Object, name string, given map[engine.Subject]string) {
	n.given = nil
	n.Path = ""
	n.title = fmt.Sprintf("“%s” was shared with you", name)
	if len(given) > 0 {
		n.Path = "/console/services/" + sub + "/workspaces/" + on.ID
	}
	for _, who := range slices.SortedFunc(maps.Keys(given), engine.Subject.Compare) {
		words := fmt.Sprintf("made you %s of %s", given[who], v.called(on))
		if who.Type == "group" {
			words = fmt.Sprintf("shared %s with %s, which you are in: you are %s", v.called(on), v.called(who.Object), given[who])
		}
		n.given = append(n.given, gift{who, words})
	}
}

// includes fills in the notice about users and groups that were included in a
// subscription.
func (n *notice) includes(v *view, sub, service, role string, members []engine.Subject) {
	n.given = nil
	n.Path = "/console/services/" + sub
	n.title = "You can use " + serviceName(service)
	for _, who := range members {
		words := fmt.Sprintf("included you in %s as %s", v.called(subscription(sub)), subscriptionRoleName(role))
		if who.Type == "group" {
			words = fmt.Sprintf("included %s, which you are in, in %s", v.called(who.Object), v.called(subscription(sub)))
		}
		n.given = append(n.given, gift{who, words})
	}
}

// tell sends the mails of a notice. Without a mail server, it returns a link for the
// caller to pass on. A failure is only logged, because the action is already done.
func (p *Portal) tell(ctx context.Context, n *notice) (link string) {
	if n.Path == "" {
		return ""
	}
	link = p.publicURL() + n.Path
	if p.config.Mailer == nil {
		return link
	}
	if err := p.mail(ctx, n, link); err != nil {
		p.log.Warn("some users could not be notified of their new access", "error", err)
	}
	return ""
}

// mail sends each person one mail, about the first gift that concerns them. It leaves out
// the caller and deactivated users.
func (p *Portal) mail(ctx context.Context, n *notice, link string) error {
	v, err := p.read(ctx)
	if err != nil {
		return err
	}
	defer v.close()
	var mails []store.DocumentUpdate
	told := map[string]bool{v.caller.User: true}
	by := v.person(v.caller.User)
	for _, g := range n.given {
		people := []string{g.who.ID}
		if g.who.Type == "group" {
			if people, err = v.inGroup(ctx, g.who.ID); err != nil {
				return err
			}
		}
		for _, id := range people {
			if told[id] {
				continue
			}
			told[id] = true
			who, err := v.someone(id)
			if err != nil {
				return err
			}
			if who.Active {
				m := &message{to: who.Email, name: v.person(id), kind: notified, title: n.title, what: by + " " + g.words + ".", note: n.message, link: link}
				d := mailDoc{User: id, To: m.to, Subject: m.subject(), Text: m.text(), Made: v.engine.Now, Next: v.engine.Now}
				mails = append(mails, at(0, putSealed(mailKey("", id, newID()), d)))
			}
		}
	}
	if waiting := p.mailer.waiting.Load(); waiting+int64(len(mails)) > mailsMost {
		return fmt.Errorf("%d mails are queued; %d more would exceed the limit", waiting, len(mails))
	}
	for part := range slices.Chunk(mails, sweepBatch) {
		if _, err := p.replica.Propose(ctx, replica.Proposal{Tx: store.Transaction{Actor: "portal", Documents: part}}); err != nil {
			return err
		}
	}
	p.mailer.wake()
	return nil
}

// inGroup returns all active users who are in a group, directly or through other groups
// and job titles.
func (v *view) inGroup(ctx context.Context, id string) ([]string, error) {
	var out []string
	for found, err := range v.engine.LookupSubjects(ctx, group(id), "member", "user", "", "") {
		if err != nil {
			return nil, err
		}
		out = append(out, found.ID)
	}
	return out, nil
}

// alert plans a security notice to active users of the caller's company. It is queued by
// the action's own transaction, so the change cannot happen without it.
func (v *view) alert(a *action, subject, text string, users ...string) error {
	if v.portal.config.Mailer == nil {
		return nil
	}
	var of companyDoc
	if _, err := v.document(companyKey(v.caller.Company), &of); err != nil {
		return err
	}
	for _, id := range users {
		who, err := v.someone(id)
		if err != nil {
			return err
		}
		if who.Active {
			a.document(putSealed(mailKey("", id, newID()), mailDoc{
				User: id, To: who.Email, Subject: subject + " in the Customer Portal of " + of.Name,
				Text: fmt.Sprintf("Hello %s,\n\n%s\n", v.person(id), text), Made: v.engine.Now, Next: v.engine.Now,
			}))
		}
	}
	return nil
}
