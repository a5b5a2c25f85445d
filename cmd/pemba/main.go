// Command pemba is Pemba's one binary.
//
// It holds the words a user types and nothing of what they mean: rules are in
// engine and schema, data in server. Files are named after the command that they hold:
// pemba check is in check.go, pemba relationship import in relationship_import.go, and
// the flags of pemba serve in serve_*.go. The commands of the Customer Portal are in
// portal_*.go. What commands share has these prefixes:
//
//   - main.go has the table of commands; app*.go the flags that all have, exit codes,
//     and the checks of arguments.
//   - client*.go: every command that needs stored data talks to a client, of a server
//     (client_dial.go) or of a node in this process (client_inprocess.go), whichever
//     client_target.go finds named.
//   - input*.go reads files, output*.go prints answers.
package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

func main() {
	os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// run is the whole program: it parses args, does what they say and returns the
// exit code. Data goes to stdout, all else to stderr.
func run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	a := &app{stdin: stdin, stdout: stdout, stderr: stderr}
	root := newRoot(a)
	root.SetArgs(args)
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	c, err := root.ExecuteContextC(ctx)
	return a.report(withForeignAdvice(err, c, args))
}

func newRoot(a *app) *cobra.Command {
	root := group("pemba", "Answers who may do what, from relationships", `Pemba answers "may this user do that on this resource?" from relationships and a schema.

A first try, without a store:    pemba validate testdata/portal
A store in a directory:          pemba schema write schema.zed --data-dir DIR
                                 pemba relationship import relationships.txt --data-dir DIR
                                 pemba check document:plan view user:ana --explain --data-dir DIR
A server:                        pemba context set dev localhost:50051 KEY --insecure
                                 pemba check document:plan view user:ana --explain

Exit codes: 0 done, 1 failure, 2 wrong command line, 3 negative result
(check --exit-status without permission, validate failed, diff differs),
4 refused by a rule, 5 unavailable, 6 conflict.`)
	a.addCommands(root)
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return usagef("%w (see %s --help)", err, c.CommandPath())
	})
	root.InitDefaultCompletionCmd()
	if completion, _, err := root.Find([]string{"completion"}); err == nil {
		demandCommand(completion) // cobra's own only prints help
	}
	a.declareFlags(root)
	complete(root, "output", formats...)
	completeFrom(root, "context", completeContexts)
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		if err := c.ValidateFlagGroups(); err != nil {
			return usagef("%w", err)
		}
		a.running = c
		return a.checkFormat(c)
	}
	return root
}

// addCommands adds every command in its group of the help. Commands that are made by
// cobra belong to the tools.
func (a *app) addCommands(root *cobra.Command) {
	const tools = "Tools:"
	for _, g := range []struct {
		title    string
		commands []*cobra.Command
	}{
		{"Permissions and data:", []*cobra.Command{
			checkCommand(a), expandCommand(a), lookupResourcesCommand(a), lookupSubjectsCommand(a), permissionCommands(a), openFGACommands(a),
			relationshipCommands(a), schemaCommands(a), assertionCommands(a), watchCommand(a), setsCommands(a), syncCommands(a),
		}},
		{"Server and cluster:", []*cobra.Command{
			serveCommand(a), serveTestingCommand(a), healthCommand(a), keyCommands(a), nodeCommands(a), clusterCommands(a),
			backupCommands(a), importCommands(a), exportCommands(a), debugCommands(a),
		}},
		{"Customer Portal:", []*cobra.Command{
			loginCommand(a), logoutCommand(a), whoamiCommand(a), meCommands(a), tokenCommands(a), companyCommands(a),
			subscriptionCommands(a), userCommands(a), adminCommands(a), groupCommands(a), workspaceCommands(a),
			diagramCommands(a), settingsCommands(a), operatorCommands(a), auditCommands(a),
		}},
		{tools, []*cobra.Command{
			validateCommand(a), contextCommands(a), demoCommand(a), demoModelerCommand(a), lspCommand(a), versionCommand(a),
		}},
	} {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title})
		for _, c := range g.commands {
			c.GroupID = g.title
		}
		root.AddCommand(g.commands...)
	}
	root.SetHelpCommandGroupID(tools)
	root.SetCompletionCommandGroupID(tools)
}
