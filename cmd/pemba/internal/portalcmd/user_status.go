package portalcmd

import (
	"regexp"
	"strings"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const (
	activeWords   = `active|activated|enabled|aktiv|aktiviert|actif|activo`
	inactiveWords = `inactive|disabled?|deactivated?|suspended|blocked|locked|terminated|deprovisioned|archived|deleted|inaktiv|deaktiviert|gesperrt|inactif|désactivé|inactivo`
	statusOf      = `^(is|account|user|login|signin|employee|employment|worker|konto|benutzer)*`
)

// Names of columns are matched in lower case, without what headerNoise matches.
var (
	headerNoise    = regexp.MustCompile(`\[.*|\(.*|\PL`)
	inactiveColumn = regexp.MustCompile(statusOf + `(` + inactiveWords + `|blockcredential|blocksignin)$`)
	statusColumn   = regexp.MustCompile(statusOf + `(` + activeWords + `|status|activestatus|statut|accountstate|userstate|accountcontrol)$`)
	statusValue    = regexp.MustCompile(`(?i)^(` + activeWords + `|` + inactiveWords + `)$`)
)

// refuseStatusColumn returns an error if a column that would be left out gives the account
// status: the import would succeed and deactivate nobody. hasActive is whether another column
// is imported as active.
func refuseStatusColumn(c *portalv1.UserFileColumn, hasActive bool) error {
	name := c.GetName()
	bare := headerNoise.ReplaceAllString(strings.ToLower(name), "")
	switch {
	case c.GetSample() == "":
		return nil
	case inactiveColumn.MatchString(bare):
		return cli.Usagef(`the column %q gives the account status, but cannot be imported; replace it with a column "active" that is false for the users to deactivate, or leave it out with --map %q`, name, name+"=")
	case !hasActive && (statusColumn.MatchString(bare) || statusValue.MatchString(c.GetSample())):
		return cli.Usagef("the column %q seems to give the account status; import it with --map %q, or leave it out with --map %q", name, name+"=active", name+"=")
	}
	return nil
}
