package portal

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// turnstile is a mail server that accepts one mail for each value in pass.
type turnstile struct {
	tried letters
	pass  chan struct{}
}

func (s turnstile) Send(ctx context.Context, to, _, text string) error {
	s.tried <- to + "\n" + text
	select {
	case <-s.pass:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// TestMailQueue_ResetFirst asks for resets while invitations are being sent.
func TestMailQueue_ResetFirst(t *testing.T) {
	mails := turnstile{tried: make(letters, 100), pass: make(chan struct{})}
	f, end := newStation(t).open(mails)
	defer end()
	f.founds()
	waiting := map[string]string{} // ids by address
	for i := range 40 {
		address := fmt.Sprintf("user%d@acme.example", i)
		made, err := f.people.CreateUser(as(t, "acme", f.ada), &portalv1.CreateUserRequest{Email: address, GivenName: "User"})
		done(t, err)
		waiting[address] = made.User.Id
	}
	sending := func() string {
		to, _, _ := strings.Cut(mails.tried.next(t), "\n")
		delete(waiting, to)
		return to
	}
	next := func() string {
		mails.pass <- struct{}{}
		return sending()
	}
	last := func() (address string) { // in the queue
		for other, id := range waiting {
			if id > waiting[address] {
				address = other
			}
		}
		return address
	}
	sending()
	next()

	for _, address := range []string{"admin@acme.example", last()} { // the second has an invitation waiting
		f.mailer.ask(address)
		if to := next(); to != address {
			t.Errorf("the mail to %s goes before the reset for %s", to, address)
		}
	}

	// Another member's reset reaches this one only as a document.
	address := last()
	done(t, f.mailer.link(t.Context(), address))
	time.Sleep(mailEvery)
	if to := next(); to != address {
		t.Errorf("the mail to %s goes before the queued reset for %s", to, address)
	}
}
