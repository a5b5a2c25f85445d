package relationshipcmd

import (
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
)

// errWithinIgnored keeps a review of everything from passing for that of one tenant.
var errWithinIgnored = cli.Refusedf("the server has ignored --within, because it runs an earlier release: upgrade it, or connect to an upgraded member")

// declareForReview adds the flags that restrict a review to one tenant, to a command that has its RunE.
func (f *withinFlags) declareForReview(c *cobra.Command) {
	c.Flags().Var(&f.tenant, "within", "only this tenant, `TYPE:ID`, and the resources that belong to it")
	c.Flags().StringSliceVar(&f.links.parents, "cascade", nil, "with --within, the resources that belong to it through `TYPE#RELATION`; repeatable")
	c.Flags().StringSliceVar(&f.links.owns, "owns", nil, "with --within, the resources to which its resources point through `TYPE#RELATION`; repeatable")
	cli.AllowRemainingFlag(c, "with --within, succeed even if the tenant does not exist, or the flags miss some of its resources")
	offerCompleteCommand(c)
}
