package portalcmd

import (
	"context"
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func mailCommands(a *cli.App) *cobra.Command {
	return cli.Group("mail", "Check the mail server that sends one-time links", "", mailStatusCommand(a), mailTestCommand(a))
}

func mailStatusCommand(a *cli.App) *cobra.Command {
	return ask(a, "status", "Show the mail queue", "", cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		r, err := p.mail.GetMail(ctx, &portalv1.GetMailRequest{})
		if err != nil {
			return err
		}
		for _, u := range r.GetUndelivered() {
			a.Note("not delivered to %s (%s): %s", u.GetEmail(), when(u.GetFailedAt()), u.GetProblem())
		}
		return facts(p.App, r, []string{"mail server", "waiting", "oldest", "problem"},
			yesNo(r.GetConfigured()), strconv.FormatUint(uint64(r.GetWaiting()), 10), when(r.GetOldestAt()), r.GetProblem())
	})
}

func mailTestCommand(a *cli.App) *cobra.Command {
	var r portalv1.SendTestMailRequest
	c := ask(a, "test", "Send a test mail to yourself", "Sends a mail now. If the mail server refuses it, its answer is printed.", cli.ExactArgs(0, ""),
		func(ctx context.Context, p *Client, _ []string) error {
			sent, err := p.mail.SendTestMail(ctx, &r)
			if err != nil {
				return err
			}
			if sent.GetProblem() != "" {
				return errors.New("the mail to " + sent.GetTo() + " was not accepted: " + sent.GetProblem())
			}
			return facts(p.App, sent, []string{"sent to"}, sent.GetTo())
		})
	c.Flags().StringVar(&r.To, "to", "", "recipient, for operators who use a key")
	return c
}
