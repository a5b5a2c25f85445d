package opscmd

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/server"
)

// keyJSON is a new key as data.
type keyJSON struct {
	Name string `json:"name"`
	Role string `json:"role"`
	Key  string `json:"key"`
	Line string `json:"line"` // for the key file
}

func KeyCommands(a *cli.App) *cobra.Command {
	return cli.Group("key", "Create API keys for a server", "", keyCreateCommand(a))
}

func keyCreateCommand(a *cli.App) *cobra.Command {
	var roleName, until string
	c := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a key, and its line for the key file",
		Long: `Generates a random key. The key goes to the client and is shown only now; the line,
which holds its hash, goes into the file of serve --key-file. A running server
reads that file again when it changes: to rotate a key, add the line of a new
one, move the clients, and remove the line of the old one.

Roles: check may query permissions; read may also see schema, relationships
and changes; write may also change relationships; admin may also change the
schema.`,
		Example: "  pemba key create portal --role write\n  pemba key create ci -o json",
		Args:    cli.ExactArgs(1, "NAME"),
		RunE: func(c *cobra.Command, args []string) error {
			role, err := server.ParseRole(roleName)
			if err != nil {
				return cli.Usagef("--role: %w", err)
			}
			key, line, err := server.NewKey(args[0], role)
			if err != nil {
				return cli.Usagef("%w", err)
			}
			if c.Flags().Changed("until") {
				end, err := server.ParseKeyExpiry(until)
				if err != nil {
					return cli.Usagef("--until %q: %w", until, err)
				}
				if !end.After(time.Now()) {
					return cli.Usagef("--until %s is in the past", until)
				}
				line += " until=" + until
			}
			return a.One([]string{"name", "role", "key", "line"}, cli.Item{
				Text:  strings.Join([]string{"key:  " + key, "line: " + line}, "\n"),
				Cells: []string{args[0], role.String(), key, line},
				Value: keyJSON{args[0], role.String(), key, line},
			})
		},
	}
	c.Flags().StringVar(&roleName, "role", "check", "role of the key: check, read, write or admin")
	c.Flags().StringVar(&until, "until", "", "expiry of the key: an RFC 3339 timestamp, or a date for the end of that day in UTC")
	cli.Complete(c, "role", "check", "read", "write", "admin")
	return c
}
