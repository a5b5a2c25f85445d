package portal

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/replica"
)

// Mailer sends mails. Send returns when the mail server has accepted or refused the mail.
type Mailer interface {
	Send(ctx context.Context, to, subject, text string) error
}

// NamedMailer is a Mailer that sets the id of a mail, which stays the same for retries
// with the same text.
type NamedMailer interface {
	SendNamed(ctx context.Context, id, to, subject, text string) error
}

// asksWaiting bounds the queue of addresses for which a link was requested; further
// requests are dropped and logged.
const asksWaiting = 1_000

// notified is the kind of a message that tells users what they were given access to;
// title and what describe it, and the link opens it.
const notified = "notice"

// message is a mail, most often with a one-time link.
type message struct {
	title, what string

	user           string // id
	to, name, kind string
	note           string // of the person who invites; may be empty
	companyName    string
	inviter        string // name and address; may be empty
	expires        time.Time
	link           string
}

func (m *message) with(link string) *message {
	m.link = link
	return m
}

// mailer does the slow work that callers do not wait for, one task after the other.
// mail_queue.go says how mails wait.
type mailer struct {
	portal  *Portal
	asks    chan string // addresses for which a link was requested
	due     chan struct{}
	waiting atomic.Int64 // number of mails at the last count
}

func newMailer(p *Portal) *mailer {
	return &mailer{portal: p, asks: make(chan string, asksWaiting), due: make(chan struct{}, 1)}
}

// wake makes the mailer check for mails at once.
func (m *mailer) wake() {
	select {
	case m.due <- struct{}{}:
	default:
	}
}

// ask queues a request for a link to an address.
func (m *mailer) ask(address string) {
	select {
	case m.asks <- address:
	default:
		m.portal.log.Error("a requested one-time link was not sent: the queue is full", "waiting", asksWaiting)
	}
}

// run works until the portal is closed.
func (m *mailer) run() {
	ctx := m.portal.ctx
	tick := time.NewTicker(mailEvery)
	defer tick.Stop()
	for {
		select {
		case <-m.due:
			m.sendDue(ctx)
		case <-tick.C:
			m.sendDue(ctx)
		case address := <-m.asks:
			m.answer(ctx, address)
		case <-ctx.Done():
			return
		}
	}
}

// sendDue sends the due mails. Without a leader nothing is sent.
func (m *mailer) sendDue(ctx context.Context) {
	err := m.sendMails(ctx)
	if err != nil && ctx.Err() == nil && !errtype.Is[*replica.UnavailableError](err) {
		m.portal.log.Error("queued mails could not be sent", "error", err)
	}
}

// answerWaiting answers the requests for links that wait now, and reports whether there were
// any. It leaves later ones, so that a flood of requests cannot stop the mails.
func (m *mailer) answerWaiting(ctx context.Context) bool {
	waiting := len(m.asks)
	for range waiting {
		select {
		case address := <-m.asks:
			m.answer(ctx, address)
		default:
		}
	}
	return waiting > 0
}

// answer answers a request for a link, and logs a failure.
func (m *mailer) answer(ctx context.Context, address string) {
	if err := m.link(ctx, address); err != nil && ctx.Err() == nil {
		m.portal.log.Error("a requested one-time link could not be created", "error", err)
	}
}

// link creates a link for the user with an address, if there is one.
func (m *mailer) link(ctx context.Context, address string) error {
	who, err := m.portal.holder(ctx, address)
	if err != nil || who.User == "" {
		return err
	}
	_, err = m.portal.sendLink(ctx, who.Company, who.User, "", forgot)
	return err
}

// holder returns the user with an address; the result is empty if there is none.
func (p *Portal) holder(ctx context.Context, address string) (emailDoc, error) {
	var who emailDoc
	v, err := p.newest(ctx)
	if err != nil {
		return who, err
	}
	defer v.close()
	_, err = v.document(emailKey(address), &who)
	return who, err
}

func (m *message) subject() string {
	switch m.kind {
	case linkReset:
		return "Your new password in the Customer Portal"
	case notified:
		return m.title
	}
	return "Your account in " + m.portalName()
}

func (m *message) portalName() string {
	if m.companyName == "" {
		return "the Customer Portal"
	}
	return "the Customer Portal of " + m.companyName
}

func (m *message) invitation() string {
	name := strings.TrimSuffix(m.portalName(), ".")
	if m.inviter == "" {
		return "An account was created for you in " + name + "."
	}
	return m.inviter + " invited you to " + name + "."
}

func (m *message) text() string {
	what := m.invitation() + " Choose your password here:"
	end := "The link can be used once, until " + m.expires.UTC().Format("2 January 2006, 15:04 UTC") + ". It replaces any earlier link."
	switch m.kind {
	case linkReset:
		what = "Choose a new password for " + m.portalName() + " here:"
	case notified:
		what = m.what + " It opens here:"
		end = "Sign in with your email address."
	case linkSignIn:
		what = m.invitation() + " Sign in with your email address here:"
		end = "Your company signs you in: you do not need a separate password."
	}
	if m.note != "" {
		what = m.note + "\n\n" + what
	}
	return fmt.Sprintf(`Hello %s,

%s

%s

%s If you did not expect this mail, do nothing.
`, strings.TrimSpace(m.name), what, m.link, end)
}
