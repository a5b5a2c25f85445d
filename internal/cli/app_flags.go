package cli

import (
	"reflect"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/internal/lib/timeparse"
)

// Commands returns a command and all below it, breadth first.
func Commands(root *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{root}
	for i := 0; i < len(all); i++ {
		all = append(all, all[i].Commands()...)
	}
	return all
}

// YesOrForceFlag declares --yes for a command that was released with --force in that meaning.
func YesOrForceFlag(c *cobra.Command, yes *bool) {
	c.Flags().BoolVar(yes, "yes", false, "delete without confirmation")
	c.Flags().BoolVar(yes, "force", false, "alias of --yes")
}

// duration is pflag's duration with the syntax of timeparse.ParseDuration.
type duration struct{ pflag.Value }

func (d duration) Set(text string) error {
	parsed, err := timeparse.ParseDuration(text)
	if err != nil {
		return err
	}
	return d.Value.Set(parsed.String())
}

// extendDurations replaces the parser of every duration flag, and so of the variables and
// configuration values that set one.
func extendDurations(root *cobra.Command) {
	standard := reflect.TypeOf(root.Flag("retention").Value) // pflag does not export it
	extend := func(f *pflag.Flag) {
		if reflect.TypeOf(f.Value) == standard {
			f.Value = duration{f.Value}
		}
	}
	for _, c := range Commands(root) {
		c.Flags().VisitAll(extend)
		c.PersistentFlags().VisitAll(extend)
	}
	// pflag omits "(default 0s)" only for its own type.
	help := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if d, ok := f.Value.(duration); ok {
				f.Value = d.Value
			}
		})
		help(c, args)
	})
}

// plainSwitch hides the method IsBoolFlag, for which pflag prints "[=true|false]".
type plainSwitch struct{ pflag.Value }

// shortenSwitches makes the help show a value only for switches that are on by default.
func shortenSwitches(root *cobra.Command) {
	help := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() == "bool" && f.DefValue == "false" {
				f.Value = plainSwitch{f.Value}
			}
		})
		help(c, args)
	})
}
