package servecmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
)

// clientFlags are the global flags that configure a connection to a server, each with what
// configures the server's end.
var clientFlags = []struct{ name, instead string }{
	{"token", "takes keys from --grpc-preshared-key or --key-file"},
	{"cert", "takes its certificate from --tls-cert"},
	{"key", "takes its private key from --tls-key, and API keys from --grpc-preshared-key or --key-file"},
	{"ca", "verifies client certificates with --tls-client-ca"},
	{"endpoint", "listens on --grpc-addr and --http-addr"},
	{"context", "takes settings from --config"},
	{"insecure", "uses plain text unless it has --tls-cert"},
}

// withoutClientFlags makes a server command refuse the client flags: if it ignored them, it
// would serve without the key or certificate that it was given.
func withoutClientFlags(c *cobra.Command) *cobra.Command {
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		var faults []error
		for _, f := range clientFlags {
			if c.Flags().Changed(f.name) {
				faults = append(faults, fmt.Errorf("--%s is a client flag; pemba serve %s", f.name, f.instead))
			}
		}
		if len(faults) > 0 {
			return cli.Usagef("%w", errors.Join(faults...))
		}
		return nil
	}
	c.SetHelpFunc(func(c *cobra.Command, args []string) {
		for _, f := range clientFlags {
			flag := c.Flag(f.name)
			flag.Hidden = true
			defer func() { flag.Hidden = false }() // all commands share it
		}
		c.Root().HelpFunc()(c, args)
	})
	return c
}
