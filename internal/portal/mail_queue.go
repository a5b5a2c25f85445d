package portal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// Mails wait as documents, so that none is lost in a restart. A one-time link is created
// when its mail is sent, and again for each retry: no secret is stored while a mail
// waits, and no link has expired when it arrives.
//
// Before a member sends a mail, it writes the time of the next try. So no other member
// sends it meanwhile, and if this member dies, another one sends it later. A mail is sent
// twice only if the mail server's acceptance is lost: the connection breaks before the
// reply, or the member fails before the document is deleted.

const (
	mailPrefix  = DocumentPrefix + "mail/"
	mailsMost   = 20_000           // waiting mails; more are refused and logged
	mailTimeout = time.Minute      // for one try
	mailKept    = 72 * time.Hour   // then a mail is given up
	mailEvery   = time.Second      // how often the queue is checked for due mails
	mailOthers  = 30 * time.Second // how long followers leave a due mail to the leader
)

// mailPauses are the pauses between tries; the last one repeats. Each is longer than a
// try.
var mailPauses = []time.Duration{2 * time.Minute, 5 * time.Minute, 15 * time.Minute, time.Hour, 4 * time.Hour}

func mailKey(company, user, id string) string { return mailPrefix + company + "/" + user + "/" + id }

// mailDoc is a waiting mail: either a text, or a mail with a link, which is written when
// it is sent.
type mailDoc struct {
	Company string `json:"company"`
	User    string `json:"user"`

	Link     bool     `json:"link,omitempty"`
	Note     string   `json:"note,omitempty"` // of the person who invites
	By       string   `json:"by,omitempty"`   // id of that person
	Occasion occasion `json:"occasion,omitempty"`
	Urgent   bool     `json:"urgent,omitempty"` // somebody waits for it, so it is sent before the others

	To      string `json:"to,omitempty"`
	Subject string `json:"subject,omitempty"`
	Text    string `json:"text,omitempty"`

	Made    time.Time `json:"made"`
	Next    time.Time `json:"next"` // when it is tried
	Tries   int       `json:"tries,omitempty"`
	Problem string    `json:"problem,omitempty"` // of the last try
}

// queueLink plans to mail a link to a user, if planLink would create one now. A user has
// at most one link waiting at a time.
func (v *view) queueLink(ctx context.Context, a *action, userID, note string, on occasion) error {
	m, err := v.planLink(ctx, &action{}, userID, "", on)
	if err != nil {
		return err
	}
	key := mailKey(v.caller.Company, userID, "link")
	var old mailDoc
	version, err := v.document(key, &old)
	if err != nil {
		return err
	}
	if m != nil && version != 0 && on == forgot && old.Tries == 0 && !old.Urgent {
		old.Urgent = true // the waiting invitation serves as the reset
		a.document(at(version, putSealed(key, old)))
		return nil
	}
	if m == nil || (version != 0 && on != invited && on != reset) {
		a.unchanged = true
		return nil
	}
	a.document(at(version, putSealed(key, mailDoc{
		Company: v.caller.Company, User: userID, Link: true, Note: note, By: v.caller.User, Occasion: on, Made: v.engine.Now, Next: v.engine.Now,
		Urgent: on.resets() || m.kind == linkReset,
	})))
	return nil
}

// dueNow returns the keys of the mails that this member should send now, urgent ones first.
func (m *mailer) dueNow(ctx context.Context) ([]string, error) {
	v, err := m.portal.readAt(ctx, replica.Consistency{Mode: replica.MinimizeLatency})
	if err != nil {
		return nil, err
	}
	defer v.close()
	since := v.engine.Now
	if !m.portal.replica.Status().Leader {
		since = since.Add(-mailOthers)
	}
	var urgent, due []string
	waiting := int64(0)
	for doc, err := range v.snap.Documents(ctx, mailPrefix, "") {
		if err != nil {
			return nil, err
		}
		var d mailDoc
		if err := decode(doc, &d); err != nil {
			return nil, err
		}
		waiting++
		switch {
		case d.Next.After(since):
		case d.Urgent || d.Occasion == forgot: // mail that an earlier release queued lacks Urgent
			urgent = append(urgent, doc.Key)
		default:
			due = append(due, doc.Key)
		}
	}
	m.waiting.Store(waiting)
	return append(urgent, due...), nil
}

// outgoing is a mail that is being sent.
type outgoing struct {
	mailDoc
	key     string
	version store.Revision
}

// takeMail claims a mail and writes its text, with a new link if it needs one. The result
// is nil if there is nothing to send anymore.
func (p *Portal) takeMail(ctx context.Context, key string) (*outgoing, error) {
	var out *outgoing
	token := newLinkToken()
	written, err := p.act(ctx, func(v *view, a *action) error {
		a.name = "link.send"
		a.system = true
		a.quiet = true
		out = nil
		var d mailDoc
		version, err := v.document(key, &d)
		if err != nil || version == 0 || d.Next.After(v.engine.Now) {
			a.unchanged = true // another member sends it, or has sent it
			return err
		}
		if wanted, err := v.mailWanted(&d); err != nil || !wanted {
			a.document(at(version, drop(key)))
			return err
		}
		if v.portal.ConfirmedTime(v.engine.Now).Sub(d.Made) > mailKept {
			v.portal.log.Error("a mail was dropped: it expired before the mail server accepted it", "user", d.User, "tries", d.Tries, "problem", d.Problem)
			a.document(at(version, drop(key)), d.undelivered(v.engine.Now, cmp.Or(d.Problem, "it expired in the queue")))
			return nil
		}
		mail := d
		if d.Link {
			of := *v.caller
			of.Company = d.Company
			v.caller = &of
			m, err := v.planLink(ctx, a, d.User, token, d.Occasion.whenSent())
			if err != nil {
				return err
			}
			if m == nil {
				*a = action{name: a.name, system: true, quiet: true}
				a.document(at(version, drop(key)))
				return nil
			}
			if err := v.introduce(m, &d); err != nil {
				return err
			}
			m.with(v.portal.linkURL(m, token))
			mail.To = m.to
			mail.Subject = m.subject()
			mail.Text = m.text()
		}
		d.Next = v.engine.Now.Add(mailPauses[min(d.Tries, len(mailPauses)-1)])
		d.Tries++
		mail.Tries = d.Tries
		a.document(at(version, putSealed(key, d)))
		out = &outgoing{mailDoc: mail, key: key}
		return nil
	})
	if err != nil || out == nil {
		return nil, err
	}
	out.version, err = p.replica.ParseToken(written.WrittenAt.Token)
	return out, err
}

// mailWanted reports whether a waiting mail still has a purpose, and fills in its company.
func (v *view) mailWanted(d *mailDoc) (bool, error) {
	if d.Link { // a try that seemed to fail may have arrived, and its link been used
		password, _, err := v.password(d.Company, d.User)
		return d.Tries == 0 || !password.Changed.After(d.Made), err
	}
	var holder emailDoc
	if _, err := v.document(emailKey(d.To), &holder); err != nil {
		return false, err
	}
	if holder.User != "" && holder.User != d.User {
		return false, nil
	}
	d.Company = cmp.Or(d.Company, holder.Company)
	if d.Company == "" {
		return true, nil
	}
	left, err := v.has(company(d.Company), "deactivated", subject(user(d.User), ""))
	return !left, err
}

// introduce says who a mail with a link comes from, so that it does not look like phishing.
func (v *view) introduce(m *message, d *mailDoc) error {
	var c companyDoc
	if _, err := v.document(companyKey(d.Company), &c); err != nil {
		return err
	}
	m.note = d.Note
	m.companyName = c.Name
	var by userDoc
	_, err := v.document(userKey(d.Company, d.By), &by)
	if by.Email != "" {
		m.inviter = fmt.Sprintf("%s (%s)", by.name(), by.Email)
	}
	return err
}

// sendMails sends the due mails. If the mail server accepts nothing at all, the rest
// waits for the next round.
//
// A long queue must not delay a password reset, so the queue is read again after a request
// for a link, and every mailEvery for the resets that other members have queued.
func (m *mailer) sendMails(ctx context.Context) error {
	due, err := m.dueNow(ctx)
	if err != nil || len(due) == 0 || m.portal.config.Mailer == nil {
		return err
	}
	read := time.Now()
	for len(due) > 0 {
		mail, err := m.portal.takeMail(ctx, due[0])
		due = due[1:]
		if err != nil {
			return err
		}
		if mail == nil {
			continue
		}
		problem := m.portal.send(ctx, mail.id(), mail.To, mail.Subject, mail.Text)
		if err := m.portal.sentMail(ctx, mail, problem); err != nil {
			return err
		}
		if problem != nil && !permanent(problem) {
			return nil
		}
		if m.answerWaiting(ctx) || time.Since(read) >= mailEvery {
			if due, err = m.dueNow(ctx); err != nil {
				return err
			}
			read = time.Now()
		}
	}
	return nil
}

// id is the same for all tries with the same text, so that mailboxes drop a duplicate
// but never the mail with the link that works.
func (o *outgoing) id() string {
	return hashSecret(o.key + o.Made.Format(time.RFC3339Nano) + o.Text)[:32]
}

// send hands a mail to the mail server.
func (p *Portal) send(ctx context.Context, id, to, subject, text string) error {
	ctx, end := context.WithTimeout(ctx, mailTimeout)
	defer end()
	if m, ok := p.config.Mailer.(NamedMailer); ok {
		return m.SendNamed(ctx, id, to, subject, text)
	}
	return p.config.Mailer.Send(ctx, to, subject, text)
}

// permanent reports whether a mail server will never accept a mail.
func permanent(err error) bool {
	var p interface{ Permanent() bool }
	return errors.As(err, &p) && p.Permanent()
}

// sentMail records the result of a try.
func (p *Portal) sentMail(ctx context.Context, mail *outgoing, problem error) error {
	patience := mailTimeout
	if ctx.Err() != nil { // the portal is closed
		ctx = context.WithoutCancel(ctx)
		patience = time.Second
	}
	ctx, end := context.WithTimeout(ctx, patience)
	defer end()
	updates := []store.DocumentUpdate{at(mail.version, drop(mail.key))}
	switch {
	case problem == nil:
		updates = append(updates, drop(mail.undeliveredKey()))
	case permanent(problem):
		updates = append(updates, mail.undelivered(p.now(), problem.Error()))
		p.log.Error("the mail server rejected a mail permanently", "user", mail.User, "error", problem)
	default:
		p.log.Warn("a mail could not be sent; retrying", "user", mail.User, "tries", mail.Tries, "error", problem)
		v, err := p.newest(ctx)
		if err != nil {
			return err
		}
		defer v.close()
		var d mailDoc
		if _, err := v.document(mail.key, &d); err != nil {
			return err
		}
		d.Problem = cutText(problem.Error(), maxOrigin)
		updates[0] = at(mail.version, putSealed(mail.key, d))
	}
	_, err := p.replica.Propose(ctx, replica.Proposal{Tx: store.Transaction{Actor: "portal", Documents: updates}})
	if overtaken(err) { // another link is being sent to the same user
		return nil
	}
	if err != nil {
		return fmt.Errorf("recording the delivery status of a mail: %w", err)
	}
	return nil
}
