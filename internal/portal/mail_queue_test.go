package portal

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// relay is a mail server: it refuses as long as there are answers, and then takes mails.
type relay struct {
	mu      sync.Mutex
	refuses []error
	tried   letters // ids of mails, with whom they are for
	taken   letters
}

func newRelay(refuses ...error) *relay {
	return &relay{refuses: refuses, tried: make(letters, 100), taken: make(letters, 100)}
}

func (p *relay) Send(context.Context, string, string, string) error { panic("mails have ids") }

func (p *relay) SendNamed(_ context.Context, id, to, _, text string) error {
	p.tried <- id + " " + to
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.refuses) > 0 {
		err := p.refuses[0]
		p.refuses = p.refuses[1:]
		return err
	}
	p.taken <- to + "\n" + text
	return nil
}

// never is an error that trying again does not mend.
type never struct{ error }

func (never) Permanent() bool { return true }

// station is a node whose portal is closed and opened again, with a mail server.
type station struct {
	*testing.T
	replica *replica.Replica
	clock   *clock
}

func newStation(t *testing.T) *station {
	t.Helper()
	s := &station{T: t, clock: &clock{at: time.Now()}}
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, MaxClockSkew: -1, Now: s.clock.now, Logger: slog.New(slog.DiscardHandler)})
	done(t, err)
	t.Cleanup(func() { done(t, r.Close()) })
	s.replica = r
	return s
}

// open opens the portal; close closes it.
func (s *station) open(m Mailer) (f *firm, end func()) {
	s.Helper()
	p, err := Open(Config{Replica: s.replica, Now: s.clock.now, Mailer: m, Logger: slog.New(slog.DiscardHandler)})
	done(s, err)
	done(s, p.Install(s.Context()))
	return &firm{p, s, "acme", "", &peopleService{Portal: p}}, p.Close
}

// founds creates the company, whose administrator gets no mail.
func (f *firm) founds() {
	f.t.Helper()
	made, err := (&operatorService{Portal: f.Portal}).CreateCompany(operator(f.t), &portalv1.CreateCompanyRequest{
		Id: f.id, Name: f.id, AdministratorEmail: "admin@acme.example", AdministratorGivenName: "Ada", NoLink: true,
	})
	done(f.t, err)
	f.ada = made.AdministratorId
}

func (s *station) waiting(f *firm) *portalv1.GetMailResponse {
	s.Helper()
	r, err := (&mailService{Portal: f.Portal}).GetMail(operator(s), &portalv1.GetMailRequest{})
	done(s, err)
	return r
}

// TestMailQueue_Restart has a mail that was not taken sent after a restart, with a link
// that is good, under a new id because the link is new, and once.
func TestMailQueue_Restart(t *testing.T) {
	s := newStation(t)
	busy := newRelay(errors.New("451 try later"))
	f, end := s.open(busy)
	f.founds()
	_, err := f.people.CreateUser(as(t, "acme", f.ada), &portalv1.CreateUserRequest{Email: "nia@acme.example", GivenName: "Nia", Message: "Welcome aboard."})
	done(t, err)
	first := busy.tried.next(t)
	end()

	s.clock.move(mailPauses[0] + time.Second)
	good := newRelay()
	f, end = s.open(good)
	defer end()
	mail := good.taken.next(t)
	if again := good.tried.next(t); again == first || !strings.Contains(mail, "Portal of acme") || !strings.Contains(mail, "Welcome aboard.") {
		t.Errorf("first %s and then %s: %s", first, again, mail)
	}
	_, err = f.redeem(linkIn(mail))
	done(t, err)
	testenv.Eventually(t, "the mail is recorded as sent", func() bool { return s.waiting(f).Waiting == 0 })
	s.clock.move(24 * time.Hour)
	done(t, f.mailer.sendMails(t.Context()))
	if len(good.tried) > 0 {
		t.Errorf("it is sent again: %s", good.tried.next(t))
	}
}

// TestMailQueue_GivesUp sends nothing to who was deactivated meanwhile, and nothing again
// that is refused for good.
func TestMailQueue_GivesUp(t *testing.T) {
	s := newStation(t)
	server := newRelay(never{errors.New("550 no such user")}, errors.New("451 try later"))
	f, end := s.open(server)
	defer end()
	f.founds()
	create := func(name string) string {
		t.Helper()
		made, err := f.people.CreateUser(as(t, "acme", f.ada), &portalv1.CreateUserRequest{Email: name + "@acme.example", GivenName: name})
		done(t, err)
		server.tried.next(t)
		return made.User.Id
	}
	create("nobody")
	gone := create("gone")
	testenv.Eventually(t, "the problem is reported", func() bool { return s.waiting(f).Problem != "" })
	if w := s.waiting(f); w.Waiting != 1 || w.Problem != "451 try later" {
		t.Errorf("what waits: %v", w)
	}
	done(t, f.turn(gone, false))
	s.clock.move(mailPauses[0] + time.Second)
	done(t, f.mailer.sendMails(t.Context()))
	if w := s.waiting(f); w.Waiting != 0 || len(server.tried) > 0 {
		t.Errorf("what waits for who is gone: %v, and %d tries", w, len(server.tried))
	}
}

// textRelay delivers every mail, and loses the reply.
type textRelay struct{ letters }

func (r textRelay) Send(_ context.Context, _, _, text string) error {
	r.letters <- text
	return errors.New("EOF")
}

// TestMailQueue_ReplyLost sends no second link to a user who has used the first.
func TestMailQueue_ReplyLost(t *testing.T) {
	s, server := newStation(t), textRelay{make(letters, 10)}
	f, end := s.open(server)
	defer end()
	f.founds()
	_, err := f.people.CreateUser(as(t, "acme", f.ada), &portalv1.CreateUserRequest{Email: "nia@acme.example", GivenName: "Nia"})
	done(t, err)
	link := linkIn(server.next(t))
	s.clock.move(time.Second)
	_, err = f.redeem(link)
	done(t, err)
	s.clock.move(mailPauses[0])
	done(t, f.mailer.sendMails(t.Context()))
	if w := s.waiting(f); w.Waiting != 0 || len(server.letters) != 0 {
		t.Errorf("%d more mails; status: %v", len(server.letters), w)
	}
}

// TestMailQueue_Undelivered lists refused and expired mails until another is accepted.
func TestMailQueue_Undelivered(t *testing.T) {
	for _, problem := range []error{never{errors.New("550 <nia@acme.example> no")}, errors.New("451 <nia@acme.example> no")} {
		s, server := newStation(t), newRelay(problem)
		f, end := s.open(server)
		t.Cleanup(end)
		f.founds()
		ada := as(t, "acme", f.ada)
		made, err := f.people.CreateUser(ada, &portalv1.CreateUserRequest{Email: "nia@acme.example", GivenName: "Nia"})
		done(t, err)
		testenv.Eventually(t, "the try is recorded", func() bool { w := s.waiting(f); return w.Waiting == 0 || w.Problem != "" })
		s.clock.move(mailKept + time.Hour)
		done(t, f.mailer.sendMails(t.Context()))
		w, err := (&mailService{Portal: f.Portal}).GetMail(ada, &portalv1.GetMailRequest{})
		done(t, err)
		if u := w.Undelivered; len(u) != 1 || u[0].Email != "nia@acme.example" || !strings.HasSuffix(u[0].Problem, "<…> no") {
			t.Errorf("after %v: %v", problem, w)
		}
		_, err = f.people.ResendInvitation(ada, &portalv1.ResendInvitationRequest{Id: made.User.Id})
		done(t, err)
		if mail := server.taken.next(t); !strings.Contains(mail, "Ada (admin@acme.example) invited you to the Customer Portal of acme.") {
			t.Errorf("the invitation is %q", mail)
		}
		testenv.Eventually(t, "the failure is cleared", func() bool { return len(s.waiting(f).Undelivered) == 0 })
	}
}

// TestMailQueue_Notice retries a notice under one id, until its recipient is deactivated.
func TestMailQueue_Notice(t *testing.T) {
	s, server := newStation(t), newRelay(nil, errors.New("451 one"), errors.New("451 two"))
	f, end := s.open(server)
	defer end()
	f.founds()
	ada := as(t, "acme", f.ada)
	made, err := f.people.CreateUser(ada, &portalv1.CreateUserRequest{Email: "nia@acme.example", GivenName: "Nia"})
	done(t, err)
	server.tried.next(t)
	f.tell(ada, &notice{Path: "/console", given: []gift{{subject(user(made.User.Id), ""), "shared a model"}}})
	first := server.tried.next(t)
	s.clock.move(time.Hour)
	f.mailer.wake()
	if again := server.tried.next(t); again != first {
		t.Errorf("first %s, then %s", first, again)
	}
	if w, err := (&mailService{Portal: f.Portal}).GetMail(ada, &portalv1.GetMailRequest{}); w.GetWaiting() != 1 {
		t.Errorf("the administrator sees %v, %v", w, err)
	}
	done(t, f.turn(made.User.Id, false))
	s.clock.move(time.Hour)
	done(t, f.mailer.sendMails(t.Context()))
	if w := s.waiting(f); w.Waiting != 0 || len(server.tried) != 0 {
		t.Errorf("%d more tries; status: %v", len(server.tried), w)
	}
}

// TestTestMail says what the mail server says.
func TestTestMail(t *testing.T) {
	f := found(t)
	s := &mailService{Portal: f.Portal}
	r, err := s.SendTestMail(as(t, "acme", f.ada), &portalv1.SendTestMailRequest{})
	done(t, err)
	if !strings.Contains(r.Problem, "--smtp-addr") {
		t.Errorf("without a mail server: %v", r)
	}
	f.config.Mailer = newRelay(errors.New("504 need a fully qualified name"))
	for _, want := range []string{"504 need a fully qualified name", ""} {
		r, err = s.SendTestMail(as(t, "acme", f.ada), &portalv1.SendTestMailRequest{})
		done(t, err)
		if r.To != "admin@acme.example" || r.Problem != want {
			t.Errorf("the answer is %v, want %q", r, want)
		}
	}
	if _, err := s.SendTestMail(as(t, "acme", f.ada), &portalv1.SendTestMailRequest{To: "x@elsewhere.example"}); refusal(t, err).Field != "to" {
		t.Errorf("to a stranger: %v", err)
	}
}
