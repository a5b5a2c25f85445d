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

// --fail-on remaining judges two plans: the dry run, so that nothing is deleted in vain, and the
// removal's last plan, which deletes nothing. A digest could not replace the second, because it covers
// only the deletions, and not a wildcard that another client writes meanwhile.

// removalGuard is the value of --fail-on in delete-object, which also accepts "remaining".
type removalGuard struct {
	*failOn
	remaining bool
}

// declare extends the flag that changeFlags has declared.
func (g *removalGuard) declare(c *cobra.Command) {
	flag := c.Flags().Lookup("fail-on")
	flag.Value = g
	flag.Usage += "; with --within, remaining does so if the member would keep any access"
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
	verdict := m.judgeRemaining(plan)
	if verdict == nil {
		return
	}
	verdict = fmt.Errorf("%w: %s", verdict, m.nothing())
	p.judge = func(_ *pembav1.AccessSummary, err error) error { return cmp.Or(err, verdict) }
	p.examine = func(context.Context) error {
		if m.flags.yes || m.flags.digest != "" { // otherwise the plan was shown for the question
			m.noteKeeps(plan)
		}
		return verdict
	}
}

// checkRemoved judges what the finished removal has left.
func (m *memberRemoval) checkRemoved() error {
	if m.latest == nil { // the server has recognized a repeated call, and sent no plan
		return cli.Refusedf("the removal is complete, but --fail-on remaining could not examine its result: repeat the command")
	}
	if err := m.judgeRemaining(m.latest); err != nil {
		return fmt.Errorf("%w: the removal is complete, but another client has given that access meanwhile", err)
	}
	return nil
}

func (m *memberRemoval) judgeRemaining(plan *pembav1.CascadePlan) error {
	for _, access := range plan.GetMember().GetRemaining() {
		if !access.Subtracted {
			return &cli.CodedError{Code: cli.ExitNegative, Err: fmt.Errorf("--fail-on remaining applies to %s", access.Permission)}
		}
	}
	return nil
}
