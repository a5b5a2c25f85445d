package relationshipcmd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/internal/cli"
)

// advisedFlags finds the flags in the server's refusal of a tenant without relations.
var advisedFlags = regexp.MustCompile(`: add((?: --(?:cascade|owns) \S+#\S+)+), or pass`)

// offerCompleteCommand extends that refusal by the command that has them. c must have its RunE.
func offerCompleteCommand(c *cobra.Command) {
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		err := run(c, args)
		if err == nil || c.Flags().Changed("cascade") || c.Flags().Changed("owns") {
			return err
		}
		advice := advisedFlags.FindStringSubmatch(err.Error())
		if advice == nil {
			return err
		}
		words := append(givenWords(c, args), strings.Fields(advice[1])...)
		if strings.Contains(err.Error(), "The tenant points back") { // the flags may reach beyond it, so show the plan first
			words = slices.DeleteFunc(words, func(word string) bool { return word == "--yes" || word == "--force" })
		}
		for i, word := range words {
			words[i] = cli.ShellWord(word)
		}
		return fmt.Errorf("%w. If they all lead to its own objects, the complete command is: %s %s", err, c.CommandPath(), strings.Join(words, " "))
	}
}

// givenWords returns the arguments and flags of a command. The token stays out of logs.
func givenWords(c *cobra.Command, args []string) (words []string) {
	words = append(words, args...)
	c.Flags().Visit(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		if list, isList := f.Value.(pflag.SliceValue); isList {
			values = list.GetSlice()
		}
		for _, value := range values {
			switch {
			case f.Name == "token":
			case f.NoOptDefVal == "":
				words = append(words, "--"+f.Name, value)
			case value == f.NoOptDefVal:
				words = append(words, "--"+f.Name)
			default:
				words = append(words, "--"+f.Name+"="+value)
			}
		}
	})
	return words
}
