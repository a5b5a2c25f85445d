package servecmd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/portalcmd"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const (
	demoDay  = 24 * time.Hour
	demoDays = 42 // the age of the company

	// demoActive bounds how many people ever sign in: each time a password is hashed.
	demoActive = 200
)

// demoClock is the clock of the demo's server. It starts in the past and catches up, so
// that the history comes from ordinary calls and its audit log can be verified.
type demoClock struct{ behind atomic.Int64 }

func (c *demoClock) now() time.Time { return time.Now().Add(-time.Duration(c.behind.Load())) }

// travel sets the clock to a time before the present.
func (d *demo) travel(ctx context.Context, ago time.Duration) {
	d.flushAudit(ctx) // a record gets the time at which it is written
	d.clock.behind.Store(int64(ago))
}

// live plays the weeks from the founding of the company until now.
func (d *demo) live(ctx context.Context) error {
	d.Note("generating six weeks of history (--history=false skips this) …")
	p := portalcmd.NewClient(d.App, d.conn)
	if err := d.onboard(ctx, p); err != nil {
		return err
	}
	events := d.events()
	for day := demoDays - 2; day >= 0; day-- {
		ago := time.Duration(day)*demoDay + 3*time.Hour
		d.travel(ctx, ago)
		if err := d.workday(ctx, p, day); err != nil {
			return fmt.Errorf("%d days ago: %w", day, err)
		}
		for _, e := range events[day] {
			ago -= 50 * time.Minute
			d.travel(ctx, ago)
			if err := visit(ctx, p, *e.who, e.does); err != nil {
				return fmt.Errorf("%s, %d days ago: %w", e.who.email, day, err)
			}
		}
	}
	d.travel(ctx, 0)
	d.suggestRevocation()
	return nil
}

// onboard has the people accept their invitations.
func (d *demo) onboard(ctx context.Context, p *portalcmd.Client) error {
	const atOnce = 20 // the server limits anonymous calls from one address
	d.staff = make([]account, min(len(d.people), demoActive))
	for first := 0; first < len(d.staff); first += atOnce {
		d.travel(ctx, demoDays*demoDay-time.Duration(first)*time.Second)
		err := together(min(atOnce, len(d.staff)-first), func(i int) error {
			person := d.people[first+i]
			who := account{id: person.id, email: person.email, password: rand.Text()}
			d.staff[first+i] = who
			sent, err := p.People.ResendInvitation(portalcmd.WithToken(ctx, d.admin.token), &portalv1.ResendInvitationRequest{Id: who.id})
			if err != nil {
				return err
			}
			_, err = p.Session.RedeemLink(ctx, &portalv1.RedeemLinkRequest{Token: path.Base(sent.GetLink()), Password: who.password})
			return err
		})
		if err != nil {
			return err
		}
	}
	// The last one will leave the company, and so has no part in the daily work.
	d.leaver = d.staff[len(d.staff)-1]
	d.staff = d.staff[:len(d.staff)-1]
	return nil
}

// workday has some people sign in. Each revises a diagram, if they may edit any.
func (d *demo) workday(ctx context.Context, p *portalcmd.Client, day int) error {
	n := 1 + len(d.staff)*(3+day*7%4)/130
	if weekday := d.clock.now().UTC().Weekday(); weekday == time.Saturday || weekday == time.Sunday {
		n /= 6
	}
	before := d.visits
	d.visits += n
	return together(n, func(i int) error {
		who := d.staff[(before+i)*211%len(d.staff)] // a prime above demoActive: everyone in turn, but not in order
		return visit(ctx, p, who, func(ctx context.Context, p *portalcmd.Client) error {
			own := d.diagrams[d.edits[who.id]]
			if len(own) == 0 {
				return nil
			}
			return d.revise(ctx, p, own[day%len(own)])
		})
	})
}

// visit signs somebody in, and does something in their name.
func visit(ctx context.Context, p *portalcmd.Client, who account, does deed) error {
	session, err := p.Session.SignIn(ctx, &portalv1.SignInRequest{Email: who.email, Password: who.password})
	if err != nil {
		return err
	}
	return does(portalcmd.WithToken(ctx, session.GetToken()), p)
}

// together calls f for 0 to n-1 at the same time.
func together(n int, f func(i int) error) error {
	errs := make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { errs[i] = f(i) })
	}
	all.Wait()
	return errors.Join(errs...)
}
