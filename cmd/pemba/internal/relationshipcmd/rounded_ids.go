package relationshipcmd

import (
	"fmt"

	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

// refuseRoundedIDs is for commands that delete what a file omits, where such ids would take the
// place of the real ones.
func refuseRoundedIDs(ids ...string) error {
	for _, id := range ids {
		if objectid.IsRounded(id) {
			return fmt.Errorf("%s. If it is a real id, remove its line, and write it afterwards", objectid.DescribeRounded(id))
		}
	}
	return nil
}
