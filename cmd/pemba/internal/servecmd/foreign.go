package servecmd

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/internal/cli"
)

// The commands, flags and variables of SpiceDB and OpenFGA are answered with Pemba's. Values
// are never printed: they include keys and database passwords.

// acceptSpiceDBFlags declares flags that test libraries pass and that need no action. They
// are persistent, which keeps them out of the settings and their variables.
func acceptSpiceDBFlags(c *cobra.Command) {
	flags := c.PersistentFlags()
	flags.Bool("skip-release-check", false, "")
	flags.BoolFunc("http-enabled", "", func(text string) error {
		if on, _ := strconv.ParseBool(text); !on {
			return errors.New("HTTP is always served; a loopback --http-addr keeps it private")
		}
		return nil
	})
	flags.VisitAll(func(f *pflag.Flag) {
		f.Hidden = true
		f.Usage = "as in SpiceDB"
	})
}

// advice returns what replaces a flag, or a variable without its prefix; "" if it is unknown.
func (p foreignServer) advice(name string) string {
	plain := strings.NewReplacer("-", "", "_", "").Replace
	name = plain(strings.ToLower(name))
	for _, s := range p.settings {
		for pattern := range strings.FieldsSeq(plain(s.names)) {
			if ok, _ := path.Match(pattern, name); ok {
				return s.advice
			}
		}
	}
	return ""
}

// foreignAdvice says whose flag a name is, and what replaces it; "" if it is nobody's.
func foreignAdvice(name string) string {
	switch s, o := spiceDBServer.advice(name), openFGAServer.advice(name); {
	case s == unneeded && o != "":
		return "a setting of SpiceDB or OpenFGA; " + o
	case s != "" && o != "":
		return "a setting of SpiceDB or OpenFGA; " + s
	case s != "":
		return "a setting of SpiceDB; " + s
	case o != "":
		return "a setting of OpenFGA; " + o
	}
	return ""
}

// foreignGuides names the guide of the server that a command and its flags belong to, or both
// guides if that is ambiguous.
func foreignGuides(command string, flags []string) string {
	hasAll := func(p foreignServer) bool {
		return !slices.ContainsFunc(flags, func(name string) bool { return p.advice(name) == "" })
	}
	switch s, o := hasAll(spiceDBServer), hasAll(openFGAServer); {
	case command == "run" || (o && !s):
		return openFGAServer.guide
	case command == "datastore" || (s && !o):
		return spiceDBServer.guide
	}
	return spiceDBServer.guide + " or " + openFGAServer.guide
}

// WithForeignAdvice adds Pemba's equivalents to the error for a command line of another
// server, all at once.
func WithForeignAdvice(err error, c *cobra.Command, args []string) error {
	if err == nil || cli.ExitCode(err) != cli.ExitUsage || len(args) == 0 {
		return err
	}
	switch {
	case args[0] == "migrate" || args[0] == "datastore":
		return cli.Usagef("unknown command %q: pemba serve maintains its own storage, so remove this step; pemba import copies the data of SpiceDB or OpenFGA (see %s)", args[0], foreignGuides(args[0], nil))
	case args[0] == "run":
		err = errors.New(`unknown command "run": OpenFGA's run is pemba serve`)
	case (c.Name() != "serve" && c.Name() != "serve-testing") || !cli.Is[*pflag.NotExistError](err):
		return err
	}
	serve, _, _ := c.Root().Find([]string{"serve"})
	var lines strings.Builder
	var names []string
	for _, arg := range args {
		flag, _, _ := strings.Cut(arg, "=")
		name, ok := strings.CutPrefix(flag, "--")
		if advice := foreignAdvice(name); ok && advice != "" && serve.Flag(name) == nil && c.Flag(name) == nil {
			fmt.Fprintf(&lines, "\n  %s: %s%s", flag, advice, onlyInServe(c, advice))
			names = append(names, name)
		}
	}
	if lines.Len() == 0 {
		return cli.Usagef("%w", err)
	}
	return cli.Usagef("%w%s\n%s lists all equivalents", err, lines.String(), foreignGuides(args[0], names))
}

var advisedFlag = regexp.MustCompile(`--([a-z-]+)`)

// onlyInServe qualifies advice that names a flag which serve-testing lacks.
func onlyInServe(c *cobra.Command, advice string) string {
	if m := advisedFlag.FindStringSubmatch(advice); m != nil && c.Name() == "serve-testing" && c.Flag(m[1]) == nil {
		return " (with pemba serve only)"
	}
	return ""
}

// serviceLink matches the variables that Kubernetes sets for a Service, such as one named
// spicedb or openfga-datastore.
var serviceLink = regexp.MustCompile(`^\w*(_SERVICE_HOST=|_SERVICE_PORT(_\w+)?=|_PORT_\d+_(TCP|UDP|SCTP)|_PORT=(tcp|udp|sctp)://)`)

// warnOfForeignSettings logs the variables of other servers, except those that are applied. It does
// not refuse them, because Pemba may share its environment with such a server or its clients.
func warnOfForeignSettings(log *slog.Logger, c *cobra.Command, environ, applied []string) {
	if c.Flags().Changed("http-enabled") {
		log.Warn("--http-enabled has no effect: HTTP is always served, at --http-addr", "address", c.Flag("http-addr").Value.String())
	}
	for _, entry := range slices.Sorted(slices.Values(environ)) {
		name, value, _ := strings.Cut(entry, "=")
		for _, p := range []foreignServer{spiceDBServer, openFGAServer} {
			setting, ok := strings.CutPrefix(name, p.prefix)
			if !ok || value == "" || serviceLink.MatchString(entry) || slices.Contains(applied, name) {
				continue
			}
			advice := cmp.Or(p.advice(setting), "Pemba has no equivalent")
			if own := strings.ReplaceAll(strings.ToLower(setting), "_", "-"); slices.Contains(strings.Fields(p.same), own) {
				advice = "use --" + own
			}
			if m := advisedFlag.FindStringSubmatch(advice); m != nil {
				advice = strings.Replace(advice, m[0], m[0]+" ("+variable(m[1])+")", 1)
			}
			log.Warn(name+" is ignored: "+advice+onlyInServe(c, advice), "see", p.guide)
		}
	}
}
