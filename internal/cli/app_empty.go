package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// nonEmptyFlags are the flags for which an empty value, as from an unset shell variable, must
// not count as absent. An entry is "FLAG" for all commands, or "COMMAND --FLAG" for a command
// and its subcommands.
var nonEmptyFlags = []string{
	// They narrow a delete, an undo, or the listing that precedes one.
	"exclude-subject", "include-subject", "source setup --delete", "source setup --release",
	"filter", "object", "relation", "subject-filter", "type", "where", "openfga --user", "relationship --actor",
	"relationship --confirm", "openfga tuple --confirm", "relationship import --replace", "cascade", "owns", "within", "change-id", "everywhere",
	"backup repeat-revocations --except", "backup repeat-revocations --repeat",
	// They keep the access of others out of a review.
	"access list --resource", "access list --subject",
	// They limit a grant or a key, or require authentication.
	"caveat", "expiration-time", "expires-at", "documents", "stores", "types", "writes",
	"grpc-preshared-key", "key-file", "tls-client-ca", "trust-addresses",
	// It sets a threshold.
	"min-coverage",
	// They select a time.
	"at", "from", "history", "revision", "since", "to", "until",
	// They select a target.
	"context", "data-dir", "end", "endpoint", "model-id", "prefix", "relationships", "schema", "store", "successor",
	"if-version", "part", "group create --service", "settings --id", "source --url", "sync --url", "watch --append",
}

// emptyArgs are the only positional arguments that may be empty, as usage lines name them.
var emptyArgs = []string{"[TEXT]", "[TOKEN|-]"}

// RefusesEmpty reports whether a command refuses an empty value for a flag.
func RefusesEmpty(c *cobra.Command, flag string) bool {
	for ; c != nil; c = c.Parent() {
		if slices.Contains(nonEmptyFlags, Verb(c)+" --"+flag) {
			return true
		}
	}
	return slices.Contains(nonEmptyFlags, flag)
}

// checkEmpty refuses flags and arguments that are empty or only white space.
func checkEmpty(c *cobra.Command, args []string) (err error) {
	if c.Name() == cobra.ShellCompRequestCmd || c.Name() == "help" {
		return nil
	}
	names := strings.Fields(c.Use)[1:]
	for i, arg := range args {
		if blank(arg) && (i >= len(names) || !slices.Contains(emptyArgs, names[i])) {
			return Usagef("argument %d of %s is empty (see %s --help)", i+1, Verb(c), c.CommandPath())
		}
	}
	c.Flags().Visit(func(f *pflag.Flag) {
		values := FlagValues(f)
		if RefusesEmpty(c, f.Name) && (len(values) == 0 || slices.ContainsFunc(values, blank)) {
			err = Usagef("--%s is empty: specify a value, or omit the flag\n  --%[1]s: %s", f.Name, f.Usage)
		}
	})
	return err
}

func blank(text string) bool { return strings.TrimSpace(text) == "" }
