package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

const commandReferenceIntro = `# Command reference

Subcommands inherit the [global flags](#pemba). A flag that means the same in several commands is described once, under [Shared flags](#shared-flags), and each of those commands links to it. See also [Command line](cli.md).
`

const sharedFlagsIntro = `
## Shared flags

A command takes only the shared flags that it lists. Where a name has several meanings, they are numbered.
`

// commandPage holds what commands.md states only once.
type commandPage struct {
	commands   []*cobra.Command                  // in the order of the page, without aliases
	aliases    map[*cobra.Command]*cobra.Command // to the first command with the same help
	serveFlags []flagRow                         // described in configuration.md
	shared     []flagRow                         // in several commands, sorted by name
}

func commandReference(t *testing.T, root *cobra.Command) string {
	serve, _, err := root.Find([]string{"serve"})
	if err != nil {
		t.Fatal(err)
	}
	page := commandPage{aliases: map[*cobra.Command]*cobra.Command{}, serveFlags: flagRows(serve.LocalFlags())}
	all := documentedCommands(root)
	for _, c := range all {
		first := slices.IndexFunc(page.commands, func(other *cobra.Command) bool { return sameHelp(c, other) })
		if first >= 0 {
			page.aliases[c] = page.commands[first]
		} else {
			page.commands = append(page.commands, c)
		}
	}
	page.shared = page.repeatedFlags()

	text := commandReferenceIntro
	for _, c := range all {
		text += "\n## " + c.CommandPath() + "\n\n"
		switch original := page.aliases[c]; {
		case original != nil:
			path := original.CommandPath()
			text += fmt.Sprintf("The same as [%s](#%s).\n", path, strings.ReplaceAll(path, " ", "-"))
		case c == serve:
			text += commandHelp(c) + "\nSee [Configuration](configuration.md) for the flags.\n"
		default:
			text += commandHelp(c) + page.flagsOf(c)
		}
	}
	text += sharedFlagsIntro + flagTableHeader
	for _, row := range page.shared {
		number, anchor := page.label(row)
		text += row.tableRow(fmt.Sprintf(`%s<a id="%s"></a>`, number, anchor))
	}
	return text
}

// documentedCommands returns c and the commands under it, each before its subcommands.
func documentedCommands(c *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{c}
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() && c.Name() != "completion" {
			all = append(all, documentedCommands(sub)...)
		}
	}
	return all
}

// sameHelp reports whether only the parents of two commands differ, as for "check" and
// "permission check".
func sameHelp(a, b *cobra.Command) bool {
	return a.Use == b.Use && a.Short == b.Short && a.Long == b.Long && a.Example == b.Example &&
		slices.Equal(flagRows(a.LocalFlags()), flagRows(b.LocalFlags()))
}

// commandHelp returns the summary, usage and description of a command. It omits a usage
// line that would only repeat the heading.
func commandHelp(c *cobra.Command) string {
	usage := strings.TrimSuffix(c.UseLine(), " [flags]")
	if usage == c.CommandPath() {
		usage = ""
	}
	parts := slices.DeleteFunc([]string{usage, c.Long, c.Example}, func(part string) bool { return part == "" })
	if len(parts) == 0 {
		return c.Short + ".\n"
	}
	return c.Short + ".\n\n```text\n" + strings.Join(parts, "\n\n") + "\n```\n"
}

// repeatedFlags returns the rows that would stand under more than one command.
func (p commandPage) repeatedFlags() []flagRow {
	var repeated []flagRow
	count := map[flagRow]int{}
	for _, c := range p.commands {
		for _, row := range flagRows(c.LocalFlags()) {
			count[row]++
			if count[row] == 2 && !slices.Contains(p.serveFlags, row) {
				repeated = append(repeated, row)
			}
		}
	}
	slices.SortStableFunc(repeated, func(a, b flagRow) int { return strings.Compare(a.name, b.name) })
	return repeated
}

// label returns the anchor of a shared flag, and the number that tells it from others of
// its name. The number is empty if there are none.
func (p commandPage) label(row flagRow) (number, anchor string) {
	namesakes := slices.DeleteFunc(slices.Clone(p.shared), func(other flagRow) bool { return other.name != row.name })
	if len(namesakes) == 1 {
		return "", "flag-" + row.name
	}
	n := slices.Index(namesakes, row) + 1
	return fmt.Sprintf("<sup>%d</sup>", n), fmt.Sprintf("flag-%s-%d", row.name, n)
}

// flagsOf returns a list of the command's own flags, and links to its others.
func (p commandPage) flagsOf(c *cobra.Command) string {
	var own, shared, ofServe []string
	for _, row := range flagRows(c.LocalFlags()) {
		switch {
		case !c.HasParent(): // the global flags stay together
			own = append(own, row.listItem())
		case slices.Contains(p.serveFlags, row):
			ofServe = append(ofServe, "`--"+row.name+"`")
		case slices.Contains(p.shared, row):
			number, anchor := p.label(row)
			shared = append(shared, fmt.Sprintf("[`--%s`%s](#%s)", row.name, number, anchor))
		default:
			own = append(own, row.listItem())
		}
	}
	text := ""
	if len(own) > 0 {
		text += "\n" + strings.Join(own, "")
	}
	if len(shared) > 0 {
		text += "\nShared flags: " + strings.Join(shared, ", ") + ".\n"
	}
	if len(ofServe) > 0 {
		text += "\nAs for [pemba serve](configuration.md): " + strings.Join(ofServe, ", ") + ".\n"
	}
	return text
}
