package relationshipcmd

import (
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
)

// refuseRoundedIDs is for the relationships of a validation file, which savedInput.inspect skips.
func refuseRoundedIDs(relationships ...engine.Relationship) error {
	var found doubts
	for i := range relationships {
		found.endLine(0, &relationships[i])
	}
	return cli.RefuseDoubts(found.faults())
}
