package servecmd

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/pemba-authz/pemba/internal/backup/archive"
)

// bootstrapGuard keeps lost disks from looking like a first start. It returns nil if the node
// may start empty in any case.
func (f *serveFlags) bootstrapGuard(c *archive.Config) func(context.Context) error {
	if c == nil || f.inMemory || f.backup.newCluster {
		return nil
	}
	const anew = "To start without that data, restart all empty nodes once with --bootstrap-new-cluster"
	search := &archive.PredecessorSearch{In: c.To, Name: f.cluster.nodeName()}
	return func(ctx context.Context) error {
		found, err := search.Find(ctx)
		if err != nil {
			return fmt.Errorf("the node has no data, and waits until it can read --backup-to, which may have its backup: %w. %s", err, anew)
		}
		if len(found) == 0 {
			return nil
		}
		what := "a backup that records no member names and may be this cluster's"
		if found[0].Named {
			what = "a backup of a cluster with a member named " + search.Name
		}
		if len(found) > 1 {
			what += fmt.Sprintf(" (the last written of %d histories; compare them with `pemba backup list`)", len(found))
		}
		command := fmt.Sprintf("pemba backup restore %s --history %s --data-dir %s --replace --supersede", shellWord(f.backup.to), found[0].Timeline, shellWord(f.dataDir))
		if c.Key.Secret != nil {
			command += " --backup-key " + shellWord(f.backup.key)
		} else if c.Key.Public != "" {
			command += " --backup-key PRIVATE_KEY_FILE"
		}
		return fmt.Errorf("the node has no data, but --backup-to has %s. If no member still has the data, stop one node and restore it with `%s`. %s", what, command, anew)
	}
}

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

func shellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
