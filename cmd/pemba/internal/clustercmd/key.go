package clustercmd

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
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
	return cli.Group("key", "Create, check and list API keys", "", keyCreateCommand(a), keyCheckCommand(a), keyListCommand(a))
}

func keyCreateCommand(a *cli.App) *cobra.Command {
	var roleName string
	var limits keyLimits
	c := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a key, and its line for the key file",
		Long: `Generates a random key. The key goes to the client and is shown only now; the line,
which holds its hash, goes into the file of serve --key-file. A running server
reads that file again when it changes: to rotate a key, add the line of a new
one, move the clients, and remove the line of the old one.

Roles: check may query permissions; read may also see schema, relationships
and changes; write may also change relationships; admin may also change the
schema.

--types, --writes, --stores and --documents give the key a scope. A scoped key cannot
use the console, the portal, backups or cluster commands. See docs/operate/keys.md.`,
		Example: "  pemba key create portal --role write\n  pemba key create ci -o json\n  pemba key create billing --role write --types 'billing/*,user' --writes 'billing/*' --rate 2000",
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
			if line, err = limits.extend(c, line); err != nil {
				return err
			}
			return a.One([]string{"name", "role", "key", "line"}, cli.Item{
				Text:  strings.Join([]string{"key:  " + key, "line: " + line}, "\n"),
				Cells: []string{args[0], role.String(), key, line},
				Value: keyJSON{args[0], role.String(), key, line},
			})
		},
	}
	c.Flags().StringVar(&roleName, "role", "check", "role of the key: check, read, write or admin")
	limits.declare(c)
	cli.Complete(c, "role", "check", "read", "write", "admin")
	return c
}

// keyLimits holds the flags that become words on a key's line.
type keyLimits struct {
	types, writes, stores, documents []string
	rate                             int
	until                            string
}

func (l *keyLimits) declare(c *cobra.Command) {
	c.Flags().StringArrayVar(&l.types, "types", nil, "types that requests may name, comma-separated: TYPE or PREFIX/*")
	c.Flags().StringArrayVar(&l.writes, "writes", nil, "what the key may change within --types, comma-separated: TYPE, PREFIX/* or TYPE#RELATION")
	c.Flags().StringArrayVar(&l.stores, "stores", nil, "ids of the OpenFGA stores that the key may access, comma-separated")
	c.Flags().StringArrayVar(&l.documents, "documents", nil, "prefixes of the document keys that the key may access, comma-separated")
	c.Flags().IntVar(&l.rate, "rate", 0, "requests, or items of bulk requests, per second on each node")
	c.Flags().StringVar(&l.until, "until", "", "expiry of the key: an RFC 3339 timestamp, or a date for the end of that day in UTC")
}

// words returns names and values in the order of a line.
func (l *keyLimits) words() [][2]string {
	rate := ""
	if l.rate != 0 {
		rate = strconv.Itoa(l.rate)
	}
	return [][2]string{
		{"types", strings.Join(l.types, ",")}, {"writes", strings.Join(l.writes, ",")},
		{"stores", strings.Join(l.stores, ",")}, {"documents", strings.Join(l.documents, ",")}, {"rate", rate}, {"until", l.until},
	}
}

// extend adds the flags to a line.
func (l *keyLimits) extend(c *cobra.Command, line string) (string, error) {
	if l.until != "" {
		end, err := server.ParseKeyExpiry(l.until)
		if err != nil {
			return "", cli.Usagef("--until %q: %w", l.until, err)
		}
		if !end.After(time.Now()) {
			return "", cli.Usagef("--until %s is in the past", l.until)
		}
		if len(l.until) > len(time.DateOnly) { // a key file separates its fields by spaces
			l.until = end.Format(time.RFC3339Nano)
		}
	}
	if c.Flags().Changed("rate") && l.rate == 0 {
		return "", cli.Usagef("--rate must be at least 1; omit it for no limit")
	}
	for _, word := range l.words() {
		if strings.ContainsFunc(word[1], unicode.IsSpace) {
			return "", cli.Usagef("--%s %q: separate entries with commas, without spaces", word[0], word[1])
		}
		if word[1] != "" {
			line += " " + word[0] + "=" + word[1]
		}
	}
	if err := server.CheckKeyLine(line); err != nil {
		return "", cli.Usagef("%w", err)
	}
	return line, nil
}

func keyCheckCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "check FILE",
		Short: "Check a key file for errors",
		Long: `Reports every invalid line of a file for serve --key-file, without contacting a server.
Run it before you deploy the file: a server refuses the keys of invalid lines.

Exit codes: 0 valid, 3 the file has errors or no key.`,
		Example: "  pemba key check /etc/pemba/keys",
		Args:    cli.ExactArgs(1, "FILE"),
		RunE: func(_ *cobra.Command, args []string) error {
			n, err := server.CheckKeyFile(args[0])
			switch _, unreadable := errors.AsType[*fs.PathError](err); {
			case unreadable:
				return err
			case err != nil:
				return &cli.CodedError{Code: cli.ExitNegative, Err: err}
			case n == 0:
				return &cli.CodedError{Code: cli.ExitNegative, Err: fmt.Errorf("%s contains no key: a server cannot start with it, and a running one revokes all its keys", args[0])}
			}
			return a.One([]string{"file", "keys"}, cli.Item{
				Text: args[0] + " is valid: " + humanize.Count(n, "key"), Cells: []string{args[0], strconv.Itoa(n)},
				Value: map[string]any{"file": args[0], "keys": n},
			})
		},
	}
}
