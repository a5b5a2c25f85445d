package cli

import (
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const maxSuggestions = 4

// synonyms are names that different commands use for similar things. --force is not one of
// --yes, because it can also override a safety check.
var synonyms = map[string][]string{
	"list": {"read"}, "get": {"read", "show"}, "add": {"create"}, "remove": {"delete"}, "delete": {"remove"},

	"--from": {"--since"}, "--since": {"--from"}, "--to": {"--until"}, "--until": {"--to"}, "--force": {"--yes"},
	"--caveat-context": {"--condition-context"}, "--condition-context": {"--caveat-context"},
	"--filter": {"--subject-filter"}, "--user": {"--subject-filter", "--filter"}, "--subject-filter": {"--user", "--filter"},
}

func unknownCommand(group *cobra.Command, name string) error {
	return Usagef("unknown command %q%s (see %s --help)", name, suggest(similarCommands(group, name)), group.CommandPath())
}

// similarCommands returns the best kind of match that exists: the name or a synonym in the
// group, a misspelling, a top-level command, or, for a file, the group's namesake under "relationship".
func similarCommands(group *cobra.Command, name string) []string {
	named := func(among []*cobra.Command, names ...string) (paths []string) {
		for _, c := range among {
			if c.IsAvailableCommand() && slices.Contains(names, c.Name()) {
				paths = append(paths, strconv.Quote(c.CommandPath()))
			}
		}
		return paths
	}
	for _, paths := range [][]string{
		named(group.Commands(), synonyms[name]...),
		named(Commands(group), name),
		named(group.Commands(), group.SuggestionsFor(name)...),
		named(group.Root().Commands(), name),
	} {
		if len(paths) > 0 {
			return paths
		}
	}
	if isFileArgument(name) {
		for _, c := range group.Root().Commands() {
			if c.Name() == relationshipGroup {
				return named(c.Commands(), group.Name())
			}
		}
	}
	return nil
}

// relationshipGroup has the import and the export of files. The top-level ones are for other engines.
const relationshipGroup = "relationship"

func isFileArgument(arg string) bool {
	_, err := os.Stat(arg)
	return err == nil || arg == "-" || strings.ContainsAny(arg, `./\`)
}

func flagError(c *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok && IsSecretFlag(invalid.GetFlag().Name) {
		return Usagef("invalid value for --%s: %w (see %s --help)", invalid.GetFlag().Name, invalid.Unwrap(), c.CommandPath())
	}
	var similar []string
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		if args := c.Flags().Args(); len(args) > 0 && c.HasSubCommands() && c.Use == c.Name() {
			return unknownCommand(c, args[0]) // the flag belongs to the command that was meant
		}
		if unknown.GetSpecifiedShortnames() == "" {
			similar = similarFlags(c, "--"+unknown.GetSpecifiedName())
		}
	}
	return Usagef("%w%s (see %s --help)", err, suggest(similar), c.CommandPath())
}

func similarFlags(c *cobra.Command, name string) []string {
	if name == "--dry-run" && c.Name() == "write" {
		return similarCommands(c.Parent(), "plan")
	}
	for _, other := range synonyms[name] {
		if c.Flag(strings.TrimPrefix(other, "--")) != nil {
			return []string{other}
		}
	}
	// cobra matches only commands, so the flags pose as commands. Short names must be closer.
	flags := &cobra.Command{SuggestionsMinimumDistance: min(2, (len(name)-1)/3)}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		flags.AddCommand(&cobra.Command{Use: "--" + f.Name, Hidden: f.Hidden, Run: func(*cobra.Command, []string) {}})
	})
	return flags.SuggestionsFor(name)
}

func suggest(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "; try " + strings.Join(names[:min(len(names), maxSuggestions)], " or ")
}
