package relationshipcmd

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
)

func ContextCommands(a *cli.App) *cobra.Command {
	return cli.Group("context", "Manage saved connections", `A context is a saved connection: a name, the endpoint and token of a server, and how to
connect to it. Contexts are kept in $XDG_CONFIG_HOME/pemba/config.yaml (~/.config without
it), which only its owner can read. Commands use the current context unless --endpoint,
--context, --data-dir, PEMBA_ENDPOINT or PEMBA_DATA_DIR overrides it.`,
		contextSetCommand(a),
		contextUseCommand(a),
		contextListCommand(a),
		contextShowCommand(a),
		contextRemoveCommand(a),
	)
}

func contextSetCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "set NAME ENDPOINT [TOKEN|-]",
		Short: "Create or replace a context, and make it the current one",
		Long: `Creates or replaces a context and makes it the current one. If the token is "-" it is read
from stdin, which keeps it out of the shell history. --insecure, --ca, --cert and --key are saved
too, the files as absolute paths.`,
		Example: "  pemba context set dev localhost:50051 - --insecure < key",
		Args:    cli.RangeArgs(2, 3, "NAME ENDPOINT [TOKEN|-]"),
		RunE: func(_ *cobra.Command, args []string) error {
			server, err := newAccess(a, args[1:])
			if err != nil {
				return err
			}
			if err := checkContextName(args[0]); err != nil {
				return err
			}
			return a.ChangeContexts(func(c *cli.Contexts) error {
				c.Contexts[args[0]] = server
				c.Current = args[0]
				warnOfOverrides(a, server)
				return printContext(a, *c, args[0])
			})
		},
		ValidArgsFunction: completeOneContext,
	}
}

// newAccess makes what a context keeps of the arguments ENDPOINT [TOKEN|-] and
// the flags.
func newAccess(a *cli.App, args []string) (cli.Access, error) {
	endpoint, err := cli.ParseEndpoints(args[0])
	if err != nil {
		return cli.Access{}, err
	}
	server := cli.Access{Endpoint: endpoint, Token: a.Token, Insecure: a.Insecure, CA: a.CA, Cert: a.Cert, Key: a.Key}
	if len(args) == 2 {
		if a.Root.PersistentFlags().Changed("token") {
			return cli.Access{}, cli.Usagef("the token is given twice: as an argument and as --token")
		}
		server.Token = args[1]
	}
	if server.Token == cli.StdinName {
		line, err := a.Answers().ReadString('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return cli.Access{}, err
		}
		server.Token = strings.TrimSpace(line)
		if server.Token == "" {
			return cli.Access{}, cli.Usagef("no token on stdin")
		}
	}
	// A context is used from any directory.
	for _, file := range []*string{&server.CA, &server.Cert, &server.Key} {
		if *file == "" {
			continue
		}
		if *file, err = filepath.Abs(*file); err != nil {
			return cli.Access{}, err
		}
	}
	return server, server.Check()
}

// warnOfOverrides names the variables that take precedence over the current context.
// It omits their values, because one is a secret.
func warnOfOverrides(a *cli.App, server cli.Access) {
	for _, variable := range []string{"PEMBA_DATA_DIR", "PEMBA_ENDPOINT"} {
		if os.Getenv(variable) != "" {
			a.Note("warning: %s is set, so commands ignore the current context; unset it, or pass --context", variable)
		}
	}
	for _, setting := range []struct{ variable, saved string }{
		{"PEMBA_TOKEN", server.Token},
		{"PEMBA_CA", server.CA},
		{"PEMBA_CERT", server.Cert},
		{"PEMBA_KEY", server.Key},
		{"PEMBA_INSECURE", strconv.FormatBool(server.Insecure)},
	} {
		if value := os.Getenv(setting.variable); value != "" && value != setting.saved {
			a.Note("warning: %s is set, and overrides that setting of the context; unset it to use the context as saved", setting.variable)
		}
	}
}

func checkContextName(name string) error {
	for _, r := range name {
		if !(('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z') || ('0' <= r && r <= '9') || strings.ContainsRune("._-", r)) {
			return cli.Usagef("context name %q: must contain only letters, digits and . _ -", name)
		}
	}
	if name == "" {
		return cli.Usagef("the context needs a name")
	}
	return nil
}

func contextUseCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "use NAME",
		Short: "Make a context the current one",
		Args:  cli.ExactArgs(1, "NAME"),
		RunE: func(_ *cobra.Command, args []string) error {
			return a.ChangeContexts(func(c *cli.Contexts) error {
				name, server, err := c.Find(args[0])
				if err != nil {
					return err
				}
				c.Current = name
				warnOfOverrides(a, server)
				return printContext(a, *c, name)
			})
		},
		ValidArgsFunction: completeOneContext,
	}
}

func contextListCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the contexts; * marks the current one",
		Args:  cli.ExactArgs(0, ""),
		RunE: func(*cobra.Command, []string) error {
			c, err := cli.LoadContexts()
			if err != nil {
				return err
			}
			p := a.List(contextColumns...)
			for _, name := range c.Names() {
				if err := p.Add(contextItem(c, name)); err != nil {
					return err
				}
			}
			return p.Close()
		},
	}
}

func contextShowCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "show [NAME]",
		Short: "Show a context; without NAME, the current one",
		Args:  cli.RangeArgs(0, 1, "[NAME]"),
		RunE: func(_ *cobra.Command, args []string) error {
			c, err := cli.LoadContexts()
			if err != nil {
				return err
			}
			name, _, err := c.Find(strings.Join(args, ""))
			if err != nil {
				return err
			}
			return printContext(a, c, name)
		},
		ValidArgsFunction: completeOneContext,
	}
}

func contextRemoveCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "remove NAME",
		Short: "Delete a context and its token",
		Args:  cli.ExactArgs(1, "NAME"),
		RunE: func(_ *cobra.Command, args []string) error {
			return a.ChangeContexts(func(c *cli.Contexts) error {
				name, _, err := c.Find(args[0])
				if err != nil {
					return err
				}
				delete(c.Contexts, name)
				if c.Current == name {
					c.Current = ""
				}
				return nil
			})
		},
		ValidArgsFunction: completeOneContext,
	}
}

// contextJSON is a context as data. The token is never printed.
type contextJSON struct {
	Name     string `json:"name"`
	Endpoint string `json:"endpoint"`
	Current  bool   `json:"current"`
	Token    bool   `json:"token"` // whether it has one
	Insecure bool   `json:"insecure"`
	CA       string `json:"ca,omitempty"`
	Cert     string `json:"cert,omitempty"`
	Key      string `json:"key,omitempty"` // its file
}

var contextColumns = []string{"current", "name", "endpoint", "token", "transport"}

func contextItem(c cli.Contexts, name string) cli.Item {
	server := c.Contexts[name]
	data := contextJSON{name, server.Endpoint, name == c.Current, server.Token != "", server.Insecure, server.CA, server.Cert, server.Key}
	mark := ""
	token := "without a token"
	transport := "TLS"
	if data.Current {
		mark = "*"
	}
	if data.Token {
		token = "with a token"
	}
	switch {
	case data.Insecure:
		transport = "plain text"
	case data.CA != "":
		transport = "TLS by " + data.CA
	}
	if data.Cert != "" {
		transport += " with " + data.Cert
	}
	text := name + ": " + data.Endpoint + ", " + token + ", " + transport
	if data.Current {
		text = "* " + text
	} else {
		text = "  " + text
	}
	return cli.Item{Text: text, Cells: []string{mark, name, data.Endpoint, token, transport}, Value: data}
}

func printContext(a *cli.App, c cli.Contexts, name string) error {
	return a.One(contextColumns, contextItem(c, name))
}

// completeOneContext offers the names of the contexts for the first argument.
func completeOneContext(c *cobra.Command, before []string, prefix string) ([]string, cobra.ShellCompDirective) {
	if len(before) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return cli.CompleteContexts(c, before, prefix)
}
