package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// Verb is what messages call a command: its words after "pemba".
func Verb(c *cobra.Command) string {
	return strings.TrimPrefix(c.CommandPath(), "pemba ")
}

func Needs(c *cobra.Command, form string) error {
	return Usagef("%s needs %s (see %s --help)", Verb(c), form, c.CommandPath())
}

// MinArgs refuses fewer arguments than n.
func MinArgs(n int, form string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) < n {
			return Needs(c, form)
		}
		return nil
	}
}

// ExactArgs refuses another number of arguments than n.
func ExactArgs(n int, form string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		switch {
		case len(args) == n:
			return nil
		case n == 0 && givenSecretFlag(c) != "":
			return Usagef("%s takes no arguments; the extra one is not shown, because it may be a part of --%s",
				Verb(c), givenSecretFlag(c))
		case n == 0:
			return Usagef("%s takes no arguments, not %q", Verb(c), args[0])
		}
		return Needs(c, form)
	}
}

// RangeArgs refuses fewer arguments than least and more than most.
func RangeArgs(least, most int, form string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) < least || len(args) > most {
			return Needs(c, form)
		}
		return nil
	}
}
