package servecmd

import (
	"path"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// topics assigns flags to the sections of the help, by patterns of their names. The first
// match applies.
var topics = []struct{ title, patterns string }{
	{"General", "check config help output bootstrap bootstrap-update-schema drain shutdown-*"},
	{"Network", "grpc-addr http-addr public-url cors-* trusted-proxies max-connection-age"},
	{"Authentication and TLS", "allow-unauthenticated allow-plaintext grpc-preshared-key key-file key-group oidc-* tls-*"},
	{"Storage", "data-dir in-memory cache-size retention* disk-* min-free-disk verify-*"},
	{"Cluster", "bootstrap-expect join node-name non-voter raft-* peer-* election-timeout max-clock-skew max-cluster-version max-log-size"},
	{"Consistency", "consistent-reads max-staleness local-reads max-token-wait mismatch-*"},
	{"Backup", "backup-* bootstrap-new-cluster"},
	{"Monitoring", "log-* decision-log* metrics-* otlp-* trace-* slow-request"},
	{"Limits", "max-* memory-limit request-timeout stream-* *-per-call"},
	{"OpenFGA and AuthZEN", "openfga* authzen-*"},
	{"Customer Portal", "portal* smtp-* dns-server"},
	{"Other", "*"}, // TestDocsReference requires this to be empty
}

// FlagGroup holds the flags of one topic.
type FlagGroup struct {
	Title string
	Flags *pflag.FlagSet
}

// FlagGroups returns the visible flags of the serve command, by topic.
func FlagGroups(c *cobra.Command) []FlagGroup {
	seen := map[string]bool{}
	for _, f := range clientFlags {
		seen[f.name] = true
	}
	var groups []FlagGroup
	for _, topic := range topics {
		set := pflag.NewFlagSet(topic.title, pflag.ContinueOnError)
		add := func(f *pflag.Flag) {
			for _, pattern := range strings.Fields(topic.patterns) {
				if ok, _ := path.Match(pattern, f.Name); ok && !f.Hidden && !seen[f.Name] {
					seen[f.Name] = true
					set.AddFlag(f)
				}
			}
		}
		c.LocalFlags().VisitAll(add)
		c.InheritedFlags().VisitAll(add)
		if set.HasFlags() {
			groups = append(groups, FlagGroup{topic.title, set})
		}
	}
	return groups
}

func groupedUsage(c *cobra.Command) error {
	c.Printf("Usage:\n  %s\n\nExamples:\n%s\n", c.UseLine(), c.Example)
	for _, g := range FlagGroups(c) {
		c.Printf("\n%s:\n%s", g.Title, g.Flags.FlagUsages())
	}
	return nil
}
