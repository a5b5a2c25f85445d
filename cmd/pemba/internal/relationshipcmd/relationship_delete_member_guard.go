package relationshipcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// removalGuard is the value of --fail-on in delete-object, which also accepts "remaining".
type removalGuard struct {
	*failOn
	remaining bool
}

// declare extends the flag that changeFlags has declared.
func (g *removalGuard) declare(c *cobra.Command) {
	flag := c.Flags().Lookup("fail-on")
	flag.Value = g
	flag.Usage += "; with --within, remaining does so if the member would keep more access than a stranger has"
}

func (g *removalGuard) String() string {
	if g.remaining {
		return strings.TrimPrefix(g.failOn.String()+",remaining", ",")
	}
	return g.failOn.String()
}

func (g *removalGuard) Set(text string) error {
	for word := range strings.SplitSeq(text, ",") {
		if strings.TrimSpace(word) == "remaining" {
			g.remaining = true
		} else if g.failOn.Set(word) != nil {
			return errors.New("expected gain, loss or gain,loss, and with --within also remaining")
		}
	}
	return nil
}

// guardRemaining makes a dry run fail, and refuses a write, if the plan leaves access.
func (m *memberRemoval) guardRemaining(p *proposal, plan *pembav1.CascadePlan) {
	why := whyIncomplete(plan.GetMember())
	if why == "" {
		return
	}
	var verdict error = &cli.CodedError{Code: cli.ExitNegative, Err: fmt.Errorf("--fail-on remaining applies, so %s: %s", m.nothing(), why)}
	p.judge = func(_ *pembav1.AccessSummary, err error) error { return cmp.Or(err, verdict) }
	p.examine = func(context.Context) error {
		if m.flags.yes || m.flags.digest != "" { // otherwise the plan was shown for the question
			m.noteKeeps(plan)
		}
		return verdict
	}
}

// whyIncomplete returns "" for a complete removal.
func whyIncomplete(plan *pembav1.MemberPlan) string {
	if plan.GetIncomplete() != "" {
		return plan.Incomplete
	}
	for _, access := range plan.GetRemaining() { // a server of 0.11.0 reports only these
		if !access.Subtracted {
			return "the member would keep " + access.Permission
		}
	}
	return ""
}
