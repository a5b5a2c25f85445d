package servecmd

import (
	"strings"

	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/server"
)

// origin is where a setting comes from: a variable of the environment or a file.
type origin struct {
	source server.Source
	from   string
}

// inForce tells what the settings are, and where each comes from.
func inForce(flags *pflag.FlagSet, origins map[string]origin) []server.Setting {
	var all []server.Setting
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Name == "help" {
			return
		}
		s := server.Setting{
			Name: f.Name, Value: flagText(f), Default: strings.Trim(f.DefValue, "[]"), Usage: f.Usage,
			Secret: cli.IsSecretFlag(f.Name), Source: origins[f.Name].source, Origin: origins[f.Name].from,
		}
		if s.Secret && s.Value != "" {
			s.Value = cli.Hidden
		}
		all = append(all, s)
	})
	return all
}

// flagText is the value of a flag as it would be given, without the credentials in URLs.
func flagText(f *pflag.Flag) string {
	var shown []string
	for _, value := range cli.FlagValues(f) {
		shown = append(shown, cli.Redact(value))
	}
	return strings.Join(shown, ",")
}
